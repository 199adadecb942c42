"""TopicChange: the children of /brokers/topics changed.

Kafka's watch is TopicChangeHandler, formerly TopicChangeListener, which calls onNewTopicCreation.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.loading import read_topics, topic_names
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import ElectionReason


@dataclass(frozen=True, slots=True)
class TopicChange(TermEvent):
    """Drops deleted topics, and reads and creates only the new ones (KafkaController.processTopicChange)."""

    name = "TopicChange"
    source = "the children of /brokers/topics"
    metric = "TopicChangeRateAndTimeMs"

    async def process(self, term: Term) -> None:
        context = term.context
        names = await topic_names(term)
        known = frozenset(context.topics())
        for deleted in sorted(known.difference(names)):
            context.drop_topic(deleted)
        new: list[TopicPartition] = []
        for topic in await read_topics(term, [name for name in names if name not in known]):
            context.add_topic(topic.name, topic.topic_id)
            new += context.assign(topic.name, topic.partitions)
        await on_new_partition_creation(term, new, self.name)


async def on_new_partition_creation(term: Term, new: Sequence[TopicPartition], cause: str) -> None:
    """Moves new partitions and their replicas to New, then Online (KafkaController.onNewPartitionCreation)."""
    context = term.context
    replicas: dict[int, list[TopicPartition]] = {}
    for tp in new:
        for broker in context.assignments[tp].replicas:
            replicas.setdefault(broker, []).append(tp)
    replicas = dict(sorted(replicas.items()))
    await term.partitions.transition(new, PartitionTransition(target=PartitionState.NEW, cause=cause))
    await term.replicas.transition(replicas, ReplicaTransition(target=ReplicaState.NEW, cause=cause))
    online = PartitionTransition(target=PartitionState.ONLINE, cause=cause, election=ElectionReason.OFFLINE)
    await term.partitions.transition(new, online)
    await term.replicas.transition(replicas, ReplicaTransition(target=ReplicaState.ONLINE, cause=cause))
