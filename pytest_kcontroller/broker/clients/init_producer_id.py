"""InitProducerId: gives an idempotent producer its id (TransactionCoordinator.handleInitProducerId).

The broker reserves blocks of ids in ZooKeeper itself, as Kafka did before KIP-730 (ZkProducerIdManager). Blocks are
never reused, so ids are unique across brokers and restarts.
"""

import asyncio

from pytest_kcontroller.broker.clients import znodes
from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.errors import NoSessionError
from pytest_kcontroller.broker.clients.find_coordinator import TRANSACTION, reject
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import InitProducerIdRequest, InitProducerIdResponse
from pytest_kcontroller.zookeeper.producer_ids import BLOCK, LATEST_PRODUCER_ID_BLOCK, encode_block, next_start
from pytest_kcontroller.zookeeper.session import Node, SessionExpiredError
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

RESERVE_S = 10.0
"""How long a request waits for ZooKeeper. After that, the producer gets a retriable error."""


class ProducerIds:
    """The unused ids of this broker's current block. The first request reserves the first block."""

    def __init__(self, context: ClientContext) -> None:
        self._context = context
        self._unused = range(0)
        self._lock = asyncio.Lock()

    async def handle(self, request: InitProducerIdRequest) -> InitProducerIdResponse:
        """Responds with a new id and epoch 0. As in Kafka, a producer that sends its old id also gets a new one."""
        if request.transactional_id == "" or (request.producer_id == -1) != (request.producer_epoch == -1):
            return _failed(ErrorCode.INVALID_REQUEST)
        if request.transactional_id is not None:
            return _failed(reject(self._context, TRANSACTION, request.transactional_id).error)
        try:
            async with within(RESERVE_S), self._lock:
                unused = self._unused or await self._reserve()
                self._unused = unused[1:]
        except NoSessionError, SessionExpiredError, TimeoutError:
            return _failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        except CorruptZnodeError as error:
            self._context.state.refusals.add(f"cannot reserve producer ids: {error}")
            return _failed(ErrorCode.UNKNOWN_SERVER_ERROR)
        return InitProducerIdResponse(error_code=int(ErrorCode.NONE), producer_id=unused[0], producer_epoch=0)

    async def _reserve(self) -> range:
        """Reserves the next block. A write whose response was lost only wastes a block."""
        start = 0

        def next_block(znode: Node | None) -> bytes:
            nonlocal start
            start = next_start(b"" if znode is None else znode.data)
            return encode_block(self._context.state.broker, start)

        await znodes.change(self._context.session_store(), LATEST_PRODUCER_ID_BLOCK, next_block)
        return range(start, start + BLOCK)


def _failed(error: ErrorCode) -> InitProducerIdResponse:
    return InitProducerIdResponse(error_code=int(error), producer_id=-1, producer_epoch=-1)
