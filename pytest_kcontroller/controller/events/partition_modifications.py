"""PartitionModifications: the data of a topic znode changed.

Kafka's watch is PartitionModificationsHandler, formerly AddPartitionsListener (registerPartitionChangeListener).
"""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.events.topic_change import on_new_partition_creation
from pytest_kcontroller.controller.fences import fence_of_topics
from pytest_kcontroller.controller.loading import read_topics
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import TopicState
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.utils.text import format_item
from pytest_kcontroller.zookeeper.session import SetData
from pytest_kcontroller.zookeeper.znodes import encode_topic, topic_path


@dataclass(frozen=True, slots=True)
class PartitionModifications(TermEvent):
    """Rereads one topic and creates its new partitions, unless the topic is being deleted.

    Deleting the znode also triggers this event: if the topic has been recreated since, TopicChange sees no new name,
    and nothing else would watch it. The event also loads a topic whose znode was unreadable until now. Source:
    KafkaController.processPartitionModifications.
    """

    topic: str

    name = "PartitionModifications"
    source = "the data of /brokers/topics/TOPIC"
    metric = "TopicChangeRateAndTimeMs"

    async def process(self, term: Term) -> None:
        context = term.context
        for topic in await read_topics(term, [self.topic]):
            if context.topic_id(topic.name) not in (None, topic.topic_id):
                context.drop_topic(topic.name)  # a new id means a new topic (KIP-516), which has no states yet
            context.add_topic(topic.name, topic.topic_id)
            known = frozenset(tp.partition for tp in context.partitions_of(topic.name))
            added = {number: replicas for number, replicas in topic.partitions.items() if number not in known}
            _report_ignored_changes(term, topic)
            if added and topic.name in context.deletions.queued:
                why = f"removed the new partitions {format_item(list(added))}: the topic is being deleted"
                term.skipped.report(topic_path(topic.name), why, version=topic.topic_id)
                await restore_assignment(term, topic.name)
            else:
                await on_new_partition_creation(term, context.assign(topic.name, added), self.name)


def _report_ignored_changes(term: Term, topic: TopicState) -> None:
    """As in Kafka, an edit of an existing partition has no effect until the next controller loads the topic."""
    context = term.context
    if topic.name in context.deletions.queued:
        return
    for tp in context.partitions_of(topic.name):
        written = topic.partitions.get(tp.partition)
        known = context.assignments[tp]
        if written != known and not context.is_reassigning(tp):
            change = "the removal" if written is None else f"the new replicas {list(written.replicas)}"
            why = f"ignored {change} of partition {tp.partition}, which stays on {list(known.replicas)}"
            term.skipped.report(topic_path(topic.name), why, version=topic.topic_id)


async def restore_assignment(term: Term, topic: str) -> None:
    """Removes partitions that were added to a topic being deleted from its znode (KAFKA-6612).

    Source: KafkaController.processPartitionModifications, restorePartitionReplicaAssignment.
    """
    context = term.context
    partitions = {tp.partition: context.assignments[tp] for tp in context.partitions_of(topic)}
    before = TopicState(name=topic, topic_id=context.topic_id(topic), partitions=partitions)
    await term.runtime.holds.reach(BEFORE_TOPIC_WRITE)
    write = SetData(topic_path(topic), encode_topic(before))
    await term.store.write_each([write], fence=fence_of_topics(context))
