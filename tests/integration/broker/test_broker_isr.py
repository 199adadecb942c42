"""A broker on real sockets: its responses to controller requests, and its AlterPartition requests.

The controllers are scripts that speak the real protocol.
"""

import asyncio
import json
import os
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

import pytest

from pytest_kcontroller.broker.broker import BrokerHalf
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.history.event import rows
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import ServerSocket, Stream
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlteredPartition,
    AlteredTopic,
    AlterPartitionResponse,
    ApiKey,
    LeaderAndIsrPartitionState,
    LeaderAndIsrRequest,
    LeaderAndIsrTopicState,
    StopReplicaPartitionState,
    StopReplicaRequest,
    StopReplicaTopicState,
    UpdateMetadataBroker,
    UpdateMetadataEndpoint,
    UpdateMetadataRequest,
)
from pytest_kcontroller.wire.server import Service, serve
from pytest_kcontroller.wire.topic_ids import topic_uuid

pytestmark = pytest.mark.simulated

LIMIT_S = 10 * float(os.environ.get("KC_TIMEOUT_SCALE", "1"))
TOPIC_ID = "q8zHkq3VTyOqmVbGcUNWjA"
ANY = Address("127.0.0.1", 0)
Responder = Callable[[Any], Coroutine[Any, Any, Any]]


class Controller:
    """Records AlterPartition requests and responds with `responders` in turn, repeating the last one."""

    def __init__(self, *responders: Responder) -> None:
        self._responders = list(responders)
        self.requests: asyncio.Queue[Any] = asyncio.Queue()
        self._listening: ServerSocket | None = None

    @property
    def address(self) -> Address:
        assert self._listening is not None
        return self._listening.address

    async def _alter(self, request: Any) -> Any:
        respond = self._responders[0] if len(self._responders) == 1 else self._responders.pop(0)
        self.requests.put_nowait(request)
        return await respond(request)

    async def _serve(self, stream: Stream) -> None:
        await serve(stream, Service(handlers={ApiKey.ALTER_PARTITION: self._alter}))

    @asynccontextmanager
    async def listening(self) -> AsyncIterator[Controller]:
        self._listening = await SocketTransport().listen(ANY, self._serve)
        try:
            yield self
        finally:
            await self._listening.close()


async def accept(request: Any) -> Any:
    (topic,) = request.topics
    (partition,) = topic.partitions
    return AlterPartitionResponse(
        throttle_time_ms=0,
        error_code=0,
        topics=[
            AlteredTopic(
                topic_id=topic.topic_id,
                partitions=[
                    AlteredPartition(
                        partition_index=partition.partition_index,
                        error_code=0,
                        leader_id=0,
                        leader_epoch=partition.leader_epoch,
                        isr=tuple(b.broker_id for b in partition.new_isr_with_epochs),
                        leader_recovery_state=0,
                        partition_epoch=partition.partition_epoch + 1,
                    )
                ],
            )
        ],
    )


def reject(code: ErrorCode) -> Responder:
    async def respond(request: Any) -> Any:
        response = await accept(request)
        response.topics[0].partitions[0].error_code = int(code)
        return response

    return respond


def reject_all(code: ErrorCode) -> Responder:
    async def respond(request: Any) -> Any:
        return AlterPartitionResponse(throttle_time_ms=0, error_code=int(code), topics=[])

    return respond


async def never(request: Any) -> Any:
    await asyncio.Event().wait()


class Rig:
    """Broker 0 on a real socket, and a client that sends it controller requests."""

    def __init__(self, controllers: dict[int, Controller]) -> None:
        self.records: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self._controllers = controllers
        self.broker = BrokerHalf(
            0,
            transport=SocketTransport(),
            record=self._record,
            address_of=lambda broker: controllers[broker].address if broker in controllers else None,
        )
        self.broker.on_registered(100)
        self.client: RequestClient | None = None

    @asynccontextmanager
    async def running(self) -> AsyncIterator[Rig]:
        async def serve_one(stream: Stream) -> None:
            await serve(stream, Service(handlers=self.broker.handlers()))

        listening = await SocketTransport().listen(ANY, serve_one)
        self.client = RequestClient(SocketTransport(), listening.address)
        try:
            async with Nursery() as tasks:
                tasks.start(self.broker.run(), name="broker")
                yield self
        finally:
            self.client.close()
            await listening.close()

    async def send(self, message: Any) -> Any:
        assert self.client is not None
        return await self.client.request(message, timeout_us=int(LIMIT_S * 1e6))

    async def lead(self, *, epoch: int = 1, leader_epoch: int = 0, broker_epoch: int = 100) -> Any:
        state = LeaderAndIsrPartitionState(
            partition_index=0,
            controller_epoch=epoch,
            leader=0,
            leader_epoch=leader_epoch,
            isr=(0,),
            partition_epoch=leader_epoch,
            replicas=(0, 1),
            adding_replicas=(),
            removing_replicas=(),
            is_new=False,
            leader_recovery_state=0,
        )
        return await self.send(
            LeaderAndIsrRequest(
                controller_id=7,
                is_kraft_controller=False,
                controller_epoch=epoch,
                broker_epoch=broker_epoch,
                request_type=0,
                topic_states=[
                    LeaderAndIsrTopicState(topic_name="orders", topic_id=topic_uuid(TOPIC_ID), partition_states=[state])
                ],
                live_leaders=[],
            )
        )

    async def update_metadata(self, *live: int, controller: int = 7, epoch: int = 1) -> Any:
        brokers = [
            UpdateMetadataBroker(
                id=broker,
                endpoints=[
                    UpdateMetadataEndpoint(port=9092, host="127.0.0.1", listener="PLAINTEXT", security_protocol=0)
                ],
                rack=None,
            )
            for broker in live
        ]
        return await self.send(
            UpdateMetadataRequest(
                controller_id=controller,
                is_kraft_controller=False,
                controller_epoch=epoch,
                broker_epoch=100,
                request_type=0,
                topic_states=[],
                live_brokers=brokers,
            )
        )

    def _record(self, event: HistoryEvent, /) -> None:
        """Queues the event as one row per partition, as a history reader sees it."""
        for row in rows(json.loads(json.dumps({"kind": event.kind, **event.fields()}))):
            self.records.put_nowait(dict(row))

    async def wait_for(self, kind: str) -> dict[str, Any]:
        while (record := await self.records.get())["kind"] != kind:
            continue
        return record


def run_script(controllers: dict[int, Controller], script: Callable[[Rig], Coroutine[Any, Any, None]]) -> None:
    async def main() -> None:
        async with within(LIMIT_S), contextmanagers(controllers), Rig(controllers).running() as rig:
            await script(rig)

    asyncio.run(main())


@asynccontextmanager
async def contextmanagers(controllers: dict[int, Controller]) -> AsyncIterator[None]:
    if not controllers:
        yield
        return
    (_, first), *others = controllers.items()
    async with first.listening(), contextmanagers(dict(others)):
        yield


def _isr(request: Any) -> list[int]:
    return [b.broker_id for b in request.topics[0].partitions[0].new_isr_with_epochs]


def test_leader_adds_live_follower_to_isr() -> None:
    controller = Controller(accept)

    async def script(rig: Rig) -> None:
        await rig.lead()
        await rig.update_metadata(0)
        assert controller.requests.empty()
        await rig.update_metadata(0, 1)
        request = await controller.requests.get()
        assert (request.broker_id, request.broker_epoch, _isr(request)) == (0, 100, [0, 1])
        assert await rig.wait_for("broker.isr-changed") == {
            "kind": "broker.isr-changed",
            "topic": "orders",
            "partition": 0,
            "isr": [0, 1],
            "partition_epoch": 1,
        }

    run_script({7: controller}, script)


@pytest.mark.parametrize(
    "rejection",
    [
        reject(ErrorCode.INELIGIBLE_REPLICA),
        reject(ErrorCode.NOT_CONTROLLER),
        reject_all(ErrorCode.NOT_CONTROLLER),
        reject_all(ErrorCode.STALE_BROKER_EPOCH),
    ],
)
def test_retries_alter_partition_until_accepted(rejection: Responder) -> None:
    controller = Controller(rejection, rejection, accept)

    async def script(rig: Rig) -> None:
        await rig.lead()
        await rig.update_metadata(0, 1)
        assert (await rig.wait_for("broker.isr-changed"))["isr"] == [0, 1]
        assert controller.requests.qsize() == 3

    run_script({7: controller}, script)


def test_fenced_leader_waits_for_next_leader_and_isr() -> None:
    controller = Controller(reject(ErrorCode.FENCED_LEADER_EPOCH), accept)

    async def script(rig: Rig) -> None:
        await rig.lead()
        await rig.update_metadata(0, 1)
        await controller.requests.get()
        await rig.update_metadata(0, 1)
        await rig.lead(leader_epoch=1)
        request = await controller.requests.get()
        assert request.topics[0].partitions[0].leader_epoch == 1
        await rig.wait_for("broker.isr-changed")

    run_script({7: controller}, script)


def test_switches_from_unresponsive_controller_to_successor() -> None:
    silent, successor = Controller(never), Controller(accept)

    async def script(rig: Rig) -> None:
        await rig.lead()
        await rig.update_metadata(0, 1)
        await silent.requests.get()
        await rig.update_metadata(0, 1, controller=8, epoch=2)
        assert _isr(await successor.requests.get()) == [0, 1]
        await rig.wait_for("broker.isr-changed")

    run_script({7: silent, 8: successor}, script)


def test_responds_to_controller_requests_like_kafka() -> None:
    async def script(rig: Rig) -> None:
        assert (await rig.lead(broker_epoch=99)).error_code == ErrorCode.STALE_BROKER_EPOCH
        response = await rig.lead(epoch=2)
        assert response.error_code == ErrorCode.NONE
        assert response.topics[0].partition_errors[0].error_code == ErrorCode.NONE
        assert (await rig.wait_for("broker.become-leader"))["epoch"] == 2
        again = await rig.lead(epoch=2)
        assert again.topics[0].partition_errors[0].error_code == ErrorCode.STALE_CONTROLLER_EPOCH
        assert (await rig.lead(epoch=1, leader_epoch=1)).error_code == ErrorCode.STALE_CONTROLLER_EPOCH
        assert (await rig.update_metadata(0, epoch=1)).error_code == ErrorCode.STALE_CONTROLLER_EPOCH
        stopped = await rig.send(
            StopReplicaRequest(
                controller_id=7,
                is_kraft_controller=False,
                controller_epoch=3,
                broker_epoch=100,
                topic_states=[
                    StopReplicaTopicState(
                        topic_name="orders",
                        partition_states=[
                            StopReplicaPartitionState(partition_index=0, leader_epoch=-2, delete_partition=True)
                        ],
                    )
                ],
            )
        )
        assert [e.error_code for e in stopped.partition_errors] == [ErrorCode.NONE]
        assert rig.broker.state.replicas.hosted == ()
        assert (await rig.update_metadata(0, epoch=2)).error_code == ErrorCode.STALE_CONTROLLER_EPOCH

    run_script({}, script)
