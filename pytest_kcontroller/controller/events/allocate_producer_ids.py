"""AllocateProducerIds: a broker requests a block of producer ids (KIP-730).

This serves Kafka brokers whose controller is a built-in node. Built-in brokers reserve their blocks in ZooKeeper.
"""

from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.controller.events.event import RequestEvent
from pytest_kcontroller.controller.fences import fence_of_producer_ids
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import AllocateProducerIdsResponse
from pytest_kcontroller.zookeeper.producer_ids import BLOCK, LATEST_PRODUCER_ID_BLOCK, encode_block, next_start
from pytest_kcontroller.zookeeper.session import Create, SetData
from pytest_kcontroller.zookeeper.store import Written
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError


@dataclass(frozen=True, slots=True)
class AllocateProducerIds(RequestEvent):
    """Reserves the next block of ids (KafkaController.processAllocateProducerIds, ZkProducerIdManager)."""

    name = "AllocateProducerIds"
    source = "an AllocateProducerIds request from a broker"

    async def respond(self, term: Term) -> Any:
        known = term.context.brokers.get(self.request.broker_id)
        if known is None:
            return self.error_response(ErrorCode.BROKER_ID_NOT_REGISTERED)
        if known.epoch != self.request.broker_epoch:
            return self.error_response(ErrorCode.STALE_BROKER_EPOCH)
        try:
            start = await _next_block(term, known.id)
        except CorruptZnodeError as error:
            term.skipped.unreadable(error, None)
            return self.error_response(ErrorCode.UNKNOWN_SERVER_ERROR)
        return AllocateProducerIdsResponse(
            throttle_time_ms=0, error_code=int(ErrorCode.NONE), producer_id_start=start, producer_id_len=BLOCK
        )

    @staticmethod
    def error_response(error: ErrorCode) -> Any:
        return AllocateProducerIdsResponse(
            throttle_time_ms=0, error_code=int(error), producer_id_start=0, producer_id_len=0
        )


async def _next_block(term: Term, broker: int) -> int:
    """Reserves the next block and returns its first id. Raises CorruptZnodeError and FencedError."""
    while True:
        znode = await term.store.get(LATEST_PRODUCER_ID_BLOCK)
        start = next_start(b"" if znode is None else znode.data)
        data = encode_block(broker, start)
        op = (
            Create(LATEST_PRODUCER_ID_BLOCK, data)
            if znode is None
            else SetData(LATEST_PRODUCER_ID_BLOCK, data, znode.stat.version)
        )
        (result,) = await term.store.write_each([op], fence=fence_of_producer_ids(term.context))
        if isinstance(result, Written):
            return start
