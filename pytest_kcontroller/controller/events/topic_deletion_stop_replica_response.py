"""TopicDeletionStopReplicaResponseReceived: a broker reports the result of deleting replicas of a deleted topic.

In older Kafka, this is the stopReplicaResponseCallback of a replica's transition.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.topic_deletion import complete_replica_deletion, fail_replica_deletion
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.seams import seam
from pytest_kcontroller.wire.errors import ErrorCode


@dataclass(frozen=True, slots=True)
class TopicDeletionStopReplicaResponseReceived(TermEvent):
    """`errors` has the error code for each replica on `broker` that belongs to a topic whose deletion has started.

    Source: KafkaController.processTopicDeletionStopReplicaResponseReceived.
    """

    broker: int
    errors: Mapping[TopicPartition, int]
    epoch: int
    """The controller epoch of the request."""
    broker_epoch: int
    """The broker epoch of the request."""

    name = "TopicDeletionStopReplicaResponseReceived"
    source = "a response to a StopReplica that deletes replicas"
    metric = "TopicDeletionRateAndTimeMs"

    async def process(self, term: Term) -> None:
        if term.context.epoch != self.epoch or not self._broker_epoch_is_current(term.context):
            return
        failed = sorted(tp for tp, error in self.errors.items() if error != ErrorCode.NONE)
        done = sorted(tp for tp, error in self.errors.items() if error == ErrorCode.NONE)
        if failed:
            await fail_replica_deletion(term, {self.broker: failed})
        if done:
            await complete_replica_deletion(term, {self.broker: done})

    def _broker_epoch_is_current(self, context: Context) -> bool:
        """Whether the broker epoch is current. If not, the broker's restart or death has already been handled."""
        known = context.brokers.get(self.broker)
        return known is not None and known.epoch == self.broker_epoch


def deletion_response_event(
    context: Context, broker: int, request: Any, response: Any
) -> TopicDeletionStopReplicaResponseReceived | None:
    """Returns the event for a StopReplica response, or None if it concerns no topic being deleted.

    A top-level error applies to every partition. Otherwise, a partition missing from the response is neither deleted
    nor failed. Source: ControllerBrokerRequestBatch.sendStopReplicaRequests.
    """
    codes = {
        TopicPartition(error.topic_name, error.partition_index): error.error_code for error in response.partition_errors
    }
    errors: dict[TopicPartition, int] = {}
    for topic in request.topic_states:
        if topic.topic_name not in context.deletions.started:
            continue
        for entry in topic.partition_states:
            tp = TopicPartition(topic.topic_name, entry.partition_index)
            if counts_as_deleted(entry.delete_partition) and (response.error_code or tp in codes):
                errors[tp] = response.error_code or codes[tp]
    if not errors:
        return None
    return TopicDeletionStopReplicaResponseReceived(broker, errors, request.controller_epoch, request.broker_epoch)


@seam("controller.counts-as-deleted")
def counts_as_deleted(delete: bool) -> bool:
    """Whether a successful StopReplica means that the replica is deleted: only if it requested deletion (KAFKA-9946)."""
    return delete
