"""TopicDeletion: the children of /admin/delete_topics changed. Each child marks a topic for deletion.

Kafka's watch is TopicDeletionHandler, formerly DeleteTopicsListener.
"""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.events.topic_change import TopicChange
from pytest_kcontroller.controller.loading import existing_topics, topics_to_delete
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.topic_deletion import DISABLED, enqueue, reject
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC


@dataclass(frozen=True, slots=True)
class TopicDeletion(TermEvent):
    """Queues the marked topics for deletion (KafkaController.processTopicDeletion).

    A marked topic may be unknown because it was just created or its znode is corrupt; it is still deleted. If the topic
    does not exist, only the marker is removed. Kafka delays the deletion of a topic that is being reassigned, possibly
    forever, although the deletion would end the reassignment.
    """

    name = "TopicDeletion"
    source = "the children of /admin/delete_topics"
    metric = "TopicDeletionRateAndTimeMs"

    async def process(self, term: Term) -> None:
        marked = await topics_to_delete(term)
        context = term.context
        if unknown := [topic for topic in marked if not context.has_topic(topic)]:
            await TopicChange().process(term)
            existing = await existing_topics(term, unknown)
            await reject(term, [topic for topic in unknown if topic not in existing], "the topic does not exist")
            marked = [topic for topic in marked if topic not in unknown or topic in existing]
        if not DELETE_TOPIC.of(term.config):
            await reject(term, marked, DISABLED)
        elif marked:
            await enqueue(term, marked)
