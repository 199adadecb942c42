"""Admin actions that write and delete request and notification znodes without any check, as older tools and operators do."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.delete_topic import DeleteTopic
from kcontroller_chaos.admin.elect_preferred import ElectPreferred
from kcontroller_chaos.admin.reassign import MAX_REPLICAS, WHOLE_TOPIC, Reassign
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin import legacy
from pytest_kcontroller.cluster.admin.elections import request_preferred_election
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.topic_names import RULE, topic_name_error
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, encode_partitions
from pytest_kcontroller.zookeeper.session import Create
from pytest_kcontroller.zookeeper.znodes import ISR_CHANGE_NOTIFICATION, REASSIGN_PARTITIONS, delete_topic_path

NO_OP = 0.3
"""The share of generated plans that keep the current replicas."""
OVERWRITE = 0.6
"""The share of generated plans that replace a pending plan."""
REASSIGNMENT = "reassignment"
ELECTION = "election"
DELETION = "deletion"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Plan(AdminAction):
    topic: str = parameter(help="topic name")
    partition: int = parameter(0, "partition number, which need not exist", least=0)
    whole_topic: bool = parameter(default=False, help="also list all partitions that the topic has")

    def _partitions(self, tree: Tree) -> list[TopicPartition]:
        others = [tp for tp in sorted(tree.partitions) if self.whole_topic and tp.topic == self.topic]
        return list(dict.fromkeys([TopicPartition(self.topic, self.partition), *others]))

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Returns a random partition, which may be the first that its topic lacks."""
        topic = at.unchecked_topic(draw)
        partition = draw.randint(0, at.all_topics.get(topic, 0))
        return cls(topic=topic, partition=partition, whole_topic=draw.random() < WHOLE_TOPIC)


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyReassign(_Plan):
    """Writes a reassignment plan whose topic, partition and brokers need not exist."""

    kind = "legacy_reassign"
    needs = (BROKERS, ZNODES)

    replicas: tuple[int, ...] = parameter((), "broker ids of the new replicas; empty lists the current replicas")
    overwrite: bool = parameter(default=False, help="replace a pending plan, instead of being rejected")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        tree = await cluster.tree()
        current = {tp: partition.assignment.replicas for tp, partition in tree.partitions.items()}
        targets = {tp: self.replicas or current.get(tp, cluster.nodes[:1]) for tp in self._partitions(tree)}
        write = partial(legacy.write_plan, targets=targets, overwrite=self.overwrite)
        await cluster.write(f"a reassignment of {self.topic!r} was requested", write)
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return replace(
            super().generate_random(at, draw),
            replicas=() if draw.random() < NO_OP else at.unchecked_replicas(draw, MAX_REPLICAS),
            overwrite=draw.random() < OVERWRITE,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyElectPreferred(_Plan):
    """Requests a preferred election for a partition that need not exist, as `--path-to-json-file` does."""

    kind = "legacy_elect_preferred"
    needs = (BROKERS, ZNODES)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        write = partial(request_preferred_election, partitions=self._partitions(await cluster.tree()))
        await cluster.write("a preferred election was requested", write)
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class LegacyNotifyIsrChange(_Plan):
    """Announces an ISR change as a leader before Kafka 2.7 does, so that the controller rereads the partition state."""

    kind = "legacy_notify_isr_change"
    needs = (BROKERS, ZNODES)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        data = encode_partitions(self._partitions(await cluster.tree()))
        create = Create(f"{ISR_CHANGE_NOTIFICATION}/isr_change_", data, sequence=True)
        await cluster.write("an ISR change was announced", lambda session: session.submit(create))
        return ()


@dataclass(frozen=True, slots=True, kw_only=True)
class WithdrawRequest(AdminAction):
    """Deletes a pending request's znode, as an operator does with a stuck one. The controller may still complete it."""

    kind = "withdraw_request"
    needs = (BROKERS, ZNODES)

    request: str = parameter(help="the kind of request", choices=(REASSIGNMENT, ELECTION, DELETION))
    topic: str = parameter("", "the topic of a deletion request")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        paths = {
            REASSIGNMENT: REASSIGN_PARTITIONS,
            ELECTION: PREFERRED_ELECTION,
            DELETION: delete_topic_path(self.topic),
        }
        await cluster.write(f"the {self.request} was withdrawn", partial(legacy.delete_znode, path=paths[self.request]))
        return ()

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        why = topic_name_error(self.topic) if self.request == DELETION else None
        return None if why is None else ("topic", why, RULE)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Withdraws the latest request, which is the most likely to be pending."""
        action = at.latest(DeleteTopic, Reassign, LegacyReassign, ElectPreferred, LegacyElectPreferred)
        if isinstance(action, DeleteTopic):
            return cls(request=DELETION, topic=action.topic)
        return cls(request=REASSIGNMENT if isinstance(action, Reassign | LegacyReassign) else ELECTION)
