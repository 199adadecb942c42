"""LeaderAndIsrResponseReceived: a broker has responded to LeaderAndIsr."""

import logging
from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import ResponseEvent
from pytest_kcontroller.controller.offline import on_replicas_become_offline
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.cluster import TopicPartition, is_stale_epoch
from pytest_kcontroller.wire.errors import ErrorCode

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class LeaderAndIsrResponseReceived(ResponseEvent):
    """Tracks replicas in failed log directories (KafkaController.processLeaderAndIsrResponseReceived).

    KAFKA_STORAGE_ERROR takes a replica offline (KIP-112). A later response without an error brings it back online.
    """

    name = "LeaderAndIsrResponseReceived"
    source = "a LeaderAndIsr response"
    metric = "LeaderAndIsrResponseReceivedRateAndTimeMs"

    async def process(self, term: Term) -> None:
        if (error := self.response.error_code) != ErrorCode.NONE:
            _log.error("broker %d rejected LeaderAndIsr with error %d", self.broker, error)
            return
        context = term.context
        if self.broker not in context.brokers:
            return
        if is_stale_epoch(self.request.broker_epoch, context.brokers[self.broker].epoch):
            return  # the broker has registered again, and a restart may have repaired its directory
        if context.failed_on(self.broker):
            context.set_on_failed_disk(self.broker, self._partitions_with(term, ErrorCode.NONE), failed=False)
        failed = self._partitions_with(term, ErrorCode.KAFKA_STORAGE_ERROR)
        if new := context.set_on_failed_disk(self.broker, failed, failed=True):
            await on_replicas_become_offline(term, {self.broker: sorted(new)}, self.name)

    def _partitions_with(self, term: Term, error: ErrorCode) -> list[TopicPartition]:
        """Returns the partitions that have this error code in the response and still exist."""
        names = {topic.topic_id: topic.topic_name for topic in self.request.topic_states}
        matching = [
            TopicPartition(names.get(topic.topic_id, ""), partition.partition_index)
            for topic in self.response.topics
            for partition in topic.partition_errors
            if partition.error_code == error
        ]
        return [tp for tp in matching if tp in term.context.assignments]
