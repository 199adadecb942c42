"""The controller's channels to brokers, on a simulated network."""

import asyncio
from typing import Any

import pytest

from pytest_kcontroller.controller.channels import Channels
from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.runtime.holds import SENDER, sender
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Stream
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.wire.messages import ApiKey, UpdateMetadataRequest, UpdateMetadataResponse
from pytest_kcontroller.wire.server import Service, serve

OLD, NEW = Broker(id=2, address=Address("old", 9092)), Broker(id=2, address=Address("new", 9092))


class Listener:
    """A broker at one address, which does not respond until `awake` is set."""

    def __init__(self) -> None:
        self.received: asyncio.Queue[int] = asyncio.Queue()
        """The controller epoch of each request."""
        self.awake = asyncio.Event()
        self.connections = 0

    async def listen(self, runtime: SimRuntime, address: Address) -> None:
        await runtime.transport.listen(address, self._serve)

    async def _serve(self, stream: Stream) -> None:
        self.connections += 1
        await serve(stream, Service(handlers={ApiKey.UPDATE_METADATA: self._update_metadata}))
        self.connections -= 1

    async def _update_metadata(self, request: UpdateMetadataRequest) -> UpdateMetadataResponse:
        self.received.put_nowait(request.controller_epoch)
        await self.awake.wait()
        return UpdateMetadataResponse(error_code=0)


def request(epoch: int) -> UpdateMetadataRequest:
    return UpdateMetadataRequest(controller_id=1, controller_epoch=epoch, broker_epoch=0, live_brokers=[])


def test_queued_requests_follow_broker_to_new_address_in_order() -> None:
    """The first request is in flight and may never get a response, so it is resent."""

    async def move(runtime: SimRuntime) -> None:
        responses: asyncio.Queue[tuple[int, int]] = asyncio.Queue()

        def on_response(broker: int, sent: Any, response: Any) -> None:
            responses.put_nowait((broker, sent.controller_epoch))

        old, new = Listener(), Listener()
        await old.listen(runtime, OLD.address)
        await new.listen(runtime, NEW.address)
        async with Nursery() as tasks:
            channels = Channels(
                tasks,
                runtime.transport,
                runtime.clock,
                lambda broker: broker.address,
                on_response,
                timeout_us=60_000_000,
                holds=runtime.holds,
            )
            channels.add(OLD)
            for epoch in (1, 2, 3):
                channels.send(2, request(epoch))
            assert await old.received.get() == 1
            new.awake.set()
            channels.move(NEW)
            assert channels.unanswered == 3
            assert [await responses.get() for _ in range(3)] == [(2, 1), (2, 2), (2, 3)]
            assert [await new.received.get() for _ in range(3)] == [1, 2, 3]
            old.awake.set()
            channels.send(2, request(4))
            assert await responses.get() == (2, 4)
            assert (old.received.qsize(), new.received.qsize(), channels.unanswered) == (0, 1, 0)
            channels.close()

    with Scheduler() as scheduler:
        loop = scheduler.process("controller")
        runtime = World(scheduler, seed=1).runtime(loop, "controller", session_timeout_ms=6000)
        scheduler.run_until_complete(loop.create_task(move(runtime)))


@pytest.fixture
def runtime(box):
    box.start()
    return box.controller.term.runtime


async def deliver(runtime: SimRuntime, disturb) -> list[int]:
    """Queues a request for OLD, which starts to listen after `disturb`. Returns the time of each response."""
    times_us: list[int] = []
    start_us = runtime.clock.now_us()
    async with Nursery() as tasks:
        channels = Channels(
            tasks,
            runtime.transport,
            runtime.clock,
            lambda broker: broker.address,
            lambda *_: times_us.append(runtime.clock.now_us() - start_us),
            timeout_us=60_000_000,
            holds=runtime.holds,
        )
        channels.add(OLD)
        channels.send(2, request(1))
        await runtime.clock.sleep_us(20_000)
        disturb(channels)
        listener = Listener()
        listener.awake.set()
        await listener.listen(runtime, OLD.address)
        await runtime.clock.sleep_us(1_000_000)
        channels.close()
        await runtime.clock.sleep_us(1_000_000)
        assert channels.unanswered == listener.connections == 0
    return times_us


def test_request_is_retried_after_100_ms(box, runtime) -> None:
    (time_us,) = box.run(deliver(runtime, lambda _: None))
    assert 100_000 < time_us < 200_000


@pytest.mark.parametrize("end", [Channels.close, lambda channels: channels.remove(2)])
def test_requests_to_a_removed_broker_are_dropped(box, runtime, end) -> None:
    assert box.run(deliver(runtime, end)) == []


@pytest.mark.parametrize(("point", "responses"), [(SENDER, 0), (sender(2), 0), (sender(3), 1)])
def test_hold_stops_only_its_channels(box, runtime, point, responses) -> None:
    box.hold(point)
    assert len(box.run(deliver(runtime, lambda _: None))) == responses
