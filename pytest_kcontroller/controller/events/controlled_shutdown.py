"""ControlledShutdown: a broker that is about to stop asks the controller to move its leaders away.

In older Kafka, this is KafkaController.shutdownBroker.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)
from pytest_kcontroller.model.cluster import Broker, TopicPartition, is_stale_epoch
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import ControllerControlledShutdown
from pytest_kcontroller.utils.turns import Chunks
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ControlledShutdownResponse, RemainingPartition


@dataclass(frozen=True, slots=True)
class ControlledShutdown(RequestEvent):
    """Moves leadership off the broker and removes it from ISRs (KafkaController.doControlledShutdown).

    The broker counts as shutting down until it unregisters, so it is never elected even if it keeps running.
    """

    name = "ControlledShutdown"
    source = "a ControlledShutdown request from a broker"
    metric = "ControlledShutdownRateAndTimeMs"

    async def respond(self, term: Term) -> Any:
        context = term.context
        broker = int(self.request.broker_id)
        known = context.brokers.get(broker)
        if known is None:
            return self.error_response(ErrorCode.BROKER_NOT_AVAILABLE)
        if is_stale_epoch(self.request.broker_epoch, known.epoch):
            return self.error_response(ErrorCode.STALE_BROKER_EPOCH)
        context.begin_shutdown(broker)
        partitions = await self._move_partitions(term, broker)
        remaining: list[TopicPartition] = []
        if not partitions:
            self._record(term, known, ())
        async for chunk in Chunks(partitions):
            remaining += self._record(term, known, chunk)
        return _response(ErrorCode.NONE, remaining)

    def _record(self, term: Term, broker: Broker, tps: Sequence[TopicPartition]) -> list[TopicPartition]:
        """Records the outcome for these partitions in the history. Returns those that the broker still leads."""
        leadership = term.context.leadership
        remaining = [tp for tp in tps if leadership[tp].leader == broker.id]
        term.record(
            ControllerControlledShutdown(
                broker=broker.id,
                broker_epoch=broker.epoch,
                epoch=term.context.epoch,
                relieved={str(tp): leadership[tp].partition_epoch for tp in tps if leadership[tp].leader != broker.id},
                remaining=[str(tp) for tp in remaining],
                zxid=term.store.session.last_zxid,
            )
        )
        return remaining

    async def _move_partitions(self, term: Term, broker: int) -> list[TopicPartition]:
        """Moves the broker's leaders in one batch, then stops its followers and removes them from their ISRs.

        Returns the affected partitions: those that have other replicas and are not queued for deletion.
        """
        context = term.context
        leadership = term.context.leadership
        partitions = context.excluding_deleted(
            [
                tp
                async for chunk in Chunks(context.hosted_by(broker))
                for tp in chunk
                if len(context.assignments[tp].replicas) > 1 and tp in leadership
            ]
        )
        led: list[TopicPartition] = []
        followed: list[TopicPartition] = []
        for tp in partitions:
            (led if leadership[tp].leader == broker else followed).append(tp)
        elect = PartitionTransition(
            target=PartitionState.ONLINE, cause=self.name, election=ElectionReason.CONTROLLED_SHUTDOWN
        )
        await term.partitions.transition(led, elect)
        batch = term.requests.batch()
        async for chunk in Chunks(followed):
            batch.stop_replicas(broker, chunk, delete=False)
        await term.requests.send(batch)
        offline = ReplicaTransition(target=ReplicaState.OFFLINE, cause=self.name)
        await term.replicas.transition({broker: followed}, offline)
        return partitions

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return _response(error)


def _response(error: ErrorCode, remaining: Sequence[TopicPartition] = ()) -> Any:
    return ControlledShutdownResponse(
        error_code=int(error),
        remaining_partitions=[
            RemainingPartition(topic_name=tp.topic, partition_index=tp.partition) for tp in remaining
        ],
    )
