"""What a probing client knows about the partitions. Any of it may be stale."""

from collections import defaultdict, deque
from collections.abc import Iterable
from dataclasses import dataclass, field

from pytest_kcontroller.cluster.records.client import NO_EPOCH
from pytest_kcontroller.model.cluster import NO_LEADER, TopicPartition
from pytest_kcontroller.wire.messages import MetadataResponse

REMEMBERED = 8
"""The number of former leaders and of timestamps that are kept per partition."""


@dataclass(slots=True)
class Known:
    """One partition. `end` is the last high watermark or end of a batch that a broker reported."""

    leader: int = NO_LEADER
    leader_epoch: int = NO_EPOCH
    replicas: tuple[int, ...] = ()
    end: int = 0
    former_leaders: deque[int] = field(default_factory=lambda: deque(maxlen=REMEMBERED))
    timestamps: deque[int] = field(default_factory=lambda: deque([0], maxlen=REMEMBERED))


class View:
    """`own` are the workload's partitions, and `others` the remaining ones in the last Metadata response."""

    def __init__(self, own: Iterable[TopicPartition]) -> None:
        self.own = list(own)
        self.others: list[TopicPartition] = []
        self.partitions = defaultdict[TopicPartition, Known](Known)
        self.is_stale = True

    def update(self, response: MetadataResponse) -> None:
        """Ignores an older leader epoch, except in other partitions, whose topic may have been recreated."""
        self.others = []
        self.is_stale = False
        for topic in response.topics:
            for entry in () if topic.is_internal or topic.name is None else topic.partitions:
                known = self.partitions[tp := TopicPartition(str(topic.name), entry.partition_index)]
                if tp not in self.own:
                    self.others.append(tp)
                elif entry.leader_epoch < known.leader_epoch:
                    continue
                if known.leader not in (NO_LEADER, entry.leader_id):
                    known.former_leaders.append(known.leader)
                known.leader = entry.leader_id
                known.leader_epoch = entry.leader_epoch
                known.replicas = tuple(entry.replica_nodes)


def by_topic[T](entries: Iterable[tuple[TopicPartition, T]]) -> Iterable[tuple[str, list[T]]]:
    topics = defaultdict[str, list[T]](list)
    for tp, entry in entries:
        topics[tp.topic].append(entry)
    return topics.items()
