"""The simulated network and its faults, as seen by the processes at both ends."""

import asyncio
import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import RESET_PEER, Toxic, cut_toxics, streams_of
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop, StuckError
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.sim.link import MAX_DELAY_US, MIN_DELAY_US, Direction, Link
from pytest_kcontroller.sim.network import SimNetwork, SimServerSocket, SimTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import ApiVersionsRequest
from pytest_kcontroller.wire.server import Service, serve

SERVER = Address("server", 9092)
LONG_US = 1_000_000
Serve = Callable[[Stream], Awaitable[None]]


class World:
    """A client and a server process, with a log of what they received: (time, process, data)."""

    def __init__(self, seed: int = 1) -> None:
        self.scheduler = Scheduler()
        self.network = SimNetwork(self.scheduler, NamedRng(seed))
        self.log: list[tuple[int, str, str]] = []
        self.transports: dict[str, SimTransport] = {}
        self.client, self.server = self.process("client"), self.process("server")

    def __enter__(self) -> World:
        return self

    def __exit__(self, *_: object) -> None:
        self.scheduler.close()

    def process(self, name: str) -> SimLoop:
        loop = self.scheduler.process(name)
        self.transports[name] = self.network.transport(loop)
        return loop

    @property
    def link(self) -> Link:
        return self.network.link("client", "server")

    @property
    def now_us(self) -> int:
        return self.scheduler.now_us

    def record(self, who: str, what: object) -> None:
        self.log.append((self.now_us, who, what.decode() if isinstance(what, bytes) else str(what)))

    def received(self, who: str) -> list[str]:
        return [what for _, by, what in self.log if by == who]

    def do(self, coroutine: Coroutine[Any, Any, Any], within: SimLoop | None = None) -> Any:
        """Runs a coroutine to completion, by default in the client."""
        return self.scheduler.run_until_complete((within or self.client).create_task(coroutine))

    def start(self, coroutine: Coroutine[Any, Any, Any], within: SimLoop | None = None) -> asyncio.Task[Any]:
        return (within or self.client).create_task(coroutine)

    def advance_us(self, duration_us: int = LONG_US) -> None:
        self.scheduler.run(until_us=self.now_us + duration_us)

    def listen(self, serve_one: Serve | None = None, address: Address = SERVER, name: str = "server") -> Address:
        """Makes the process `name` listen. The default handler logs and echoes every byte."""
        listening = self.transports[name].listen(address, serve_one or self.echo)
        return self.do(listening, self.scheduler.processes[name]).address  # type: ignore[no-any-return]

    async def echo(self, stream: Stream) -> None:
        try:
            while True:
                byte = await stream.read_exactly(1)
                self.record("server", byte)
                stream.write(byte)
        except ConnectionClosedError:
            self.record("server", "end")

    async def read_all(self, stream: Stream) -> None:
        """Logs what the client reads until the stream ends."""
        try:
            while True:
                self.record("client", await stream.read_exactly(1))
        except ConnectionClosedError as ended:
            self.record("client", f"end: {ended}")

    def connect(self) -> Stream:
        """Connects the client, and starts a task that logs what it reads."""
        stream: Stream = self.do(self.transports["client"].connect(SERVER))
        self.start(self.read_all(stream))
        return stream


def slow(link: Link, min_us: int, max_us: int, direction: Direction = "both") -> None:
    for stream in streams_of(direction):
        side = getattr(link, stream)
        side.min_delay_us, side.max_delay_us = min_us, max_us


def cut(link: Link, direction: Direction = "both") -> None:
    for toxic in cut_toxics(direction):
        link.impair(toxic)


def reset(link: Link, direction: Direction = "both") -> None:
    for stream in streams_of(direction):
        link.impair(Toxic(RESET_PEER, stream))


def heal(link: Link) -> None:
    link.enable()
    slow(link, MIN_DELAY_US, MAX_DELAY_US)
    for toxic in link.toxics:
        link.restore(toxic)
    link.release()


def arrival_times(world: World, since_us: int, who: str = "client") -> list[int]:
    return [at_us - since_us for at_us, by, _ in world.log if by == who]


# --- delays -----------------------------------------------------------------------------------------------------------


def test_delay_is_random_within_its_range() -> None:
    delays: list[int] = []
    with World() as world:
        world.listen()
        stream = world.connect()
        for _ in range(200):
            stream.write(b"x")
            sent_us = world.now_us
            world.advance_us(10_000)
            delays.append(arrival_times(world, sent_us, "server")[-1])
    assert MIN_DELAY_US <= min(delays) < 75
    assert 475 < max(delays) <= MAX_DELAY_US
    assert len(set(delays)) > 100


def test_delay_can_be_set_per_direction() -> None:
    with World() as world:
        world.listen()
        slow(world.link, 3000, 3000, "upstream")
        slow(world.link, 7, 7, "downstream")
        stream = world.connect()
        assert world.now_us == 3007, "connecting takes one round trip"
        stream.write(b"x")
        world.advance_us()
        assert world.log == [(6007, "server", "x"), (6014, "client", "x")]


def test_order_is_kept_when_the_link_becomes_faster() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        slow(world.link, 9000, 9000)
        stream.write(b"a")
        slow(world.link, 0, 0)
        began_us = world.now_us
        stream.write(b"b")
        world.advance_us()
        assert world.received("client") == ["a", "b"]
        assert arrival_times(world, began_us, "server") == [9000, 9000]


DELAYING = (
    Toxic("latency", "upstream", {"latency": 5000, "jitter": 0}),
    Toxic("bandwidth", "upstream", {"rate": 1}),
    Toxic("slicer", "upstream", {"average_size": 100, "size_variation": 0, "delay": LONG_US}),
    Toxic("slow_close", "upstream", {"delay": 5000}),
)


@pytest.mark.parametrize("during_a_cut", [False, True])
@pytest.mark.parametrize("toxic", DELAYING, ids=lambda toxic: toxic.type)
def test_removing_a_toxic_forwards_what_it_delayed(toxic: Toxic, during_a_cut: bool) -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        world.link.impair(toxic)
        for letter in (b"a", b"b", b"c"):
            stream.write(letter * 700)
        stream.close()
        if during_a_cut:
            cut(world.link)
        world.advance_us()
        assert "end" not in world.received("server")
        heal(world.link)
        world.advance_us(MAX_DELAY_US)
        assert "".join(world.received("server")) == "a" * 700 + "b" * 700 + "c" * 700 + "end"
        world.advance_us(60 * LONG_US)
        assert world.received("server").count("end") == 1


@pytest.mark.parametrize(("latency_ms", "received"), [(2000, []), (2001, ["a"])])
def test_data_in_flight_keeps_a_short_latency(latency_ms: int, received: list[str]) -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        world.link.impair(toxic := Toxic("latency", "upstream", {"latency": latency_ms, "jitter": 0}))
        stream.write(b"a")
        world.link.restore(toxic)
        world.advance_us(MAX_DELAY_US)
        assert world.received("server") == received


@pytest.mark.parametrize("staying", DELAYING, ids=lambda toxic: toxic.type)
def test_removing_a_toxic_leaves_the_delay_of_another(staying: Toxic) -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        for toxic in DELAYING:
            world.link.impair(toxic)
        stream.write(b"a" * 2000)
        stream.close()
        for toxic in DELAYING:
            if toxic is not staying:
                world.link.restore(toxic)
        world.advance_us()
        assert "end" not in world.received("server")
        world.advance_us(60 * LONG_US)
        assert len(world.received("server")) == 2001


def test_each_link_has_an_independent_delay_stream() -> None:
    """Traffic on other links does not change a link's delays."""

    def arrivals(others: bool) -> list[tuple[int, str, str]]:
        with World() as world:
            world.listen()
            if others:
                third = world.process("third")
                for _ in range(5):
                    world.start(world.transports["third"].connect(SERVER), third)
            stream = world.connect()
            for _ in range(20):
                stream.write(b"x")
                world.advance_us(10_000)
            return [(at_us, who, what) for at_us, who, what in world.log if what == "x"]

    assert arrivals(others=True) == arrivals(others=False)


# --- cut --------------------------------------------------------------------------------------------------------------


def test_a_link_cut_in_one_direction_passes_the_other_and_heals_without_loss() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        cut(world.link, "downstream")
        stream.write(b"a")
        stream.write(b"b")
        world.advance_us()
        assert (world.received("server"), world.received("client")) == (["a", "b"], [])
        cut(world.link, "upstream")
        stream.write(b"c")
        world.advance_us()
        assert (world.received("server"), world.received("client")) == (["a", "b"], [])
        heal(world.link)
        healed_us = world.now_us
        world.advance_us()
        assert (world.received("server"), world.received("client")) == (["a", "b", "c"], ["a", "b", "c"])
        assert min(arrival_times(world, healed_us)) >= -LONG_US + MIN_DELAY_US


def test_cut_stops_data_in_flight_until_healed() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        slow(world.link, 1000, 1000)
        stream.write(b"a")
        world.advance_us(500)
        cut(world.link)
        world.advance_us()
        assert world.log == []
        heal(world.link)
        healed_us = world.now_us
        world.advance_us()
        ((at_us, who, what), _) = world.log
        assert (who, what) == ("server", "a")
        assert MIN_DELAY_US <= at_us - healed_us <= MAX_DELAY_US


def test_a_cut_that_is_healed_before_the_arrival_changes_nothing() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        slow(world.link, 1000, 1000)
        sent_us = world.now_us
        stream.write(b"a")
        cut(world.link)
        world.advance_us(999)
        heal(world.link)
        world.advance_us()
        assert arrival_times(world, sent_us, "server") == [1000]


def test_connecting_over_a_cut_link_waits_until_it_heals() -> None:
    with World() as world:
        world.listen()
        for direction in ("upstream", "downstream"):
            cut(world.link, direction)
            connecting = world.start(world.transports["client"].connect(SERVER))
            world.advance_us()
            assert not connecting.done()
            heal(world.link)
            world.advance_us()
            assert connecting.done()
            connecting.result().close()


def test_a_cut_link_leaves_other_links_alone() -> None:
    with World() as world:
        third = world.process("third")
        world.listen()
        cut(world.link)
        stream = world.do(world.transports["third"].connect(SERVER), third)
        stream.write(b"x")
        world.advance_us()
        assert world.received("server") == ["x"]


# --- hold and release -------------------------------------------------------------------------------------------------


def test_held_writes_are_released_one_by_one_in_their_order() -> None:
    with World() as world:
        world.listen()
        first, second = world.connect(), world.connect()
        first.write(b"0")
        world.link.hold("upstream")
        for stream, byte in ((first, b"a"), (second, b"b"), (first, b"c"), (second, b"d")):
            stream.write(byte)
        world.advance_us()
        assert world.received("server") == ["0"], "data in flight still arrives"
        assert world.link.upstream.holding == 4
        for count, expected in ((1, "0a"), (2, "0abc")):
            assert world.link.release(count, "upstream") == count
            world.advance_us()
            assert sorted(world.received("server")) == sorted(expected)
        first.write(b"e")
        world.advance_us()
        assert len(world.received("server")) == 4, "still held"
        assert world.link.release() == 2
        first.write(b"f")
        world.advance_us()
        assert sorted(world.received("server")) == list("0abcdef")
        assert [what for what in world.received("server") if what in "0acef"] == list("0acef")
        assert world.link.release(5) == 0


def test_held_data_is_lost_when_the_connection_breaks() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        world.link.hold()
        stream.write(b"a")
        world.link.disable()
        heal(world.link)
        world.advance_us()
        assert world.received("server") == ["end"]


# --- reset, disable ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("direction", ["upstream", "downstream", "both"])
def test_reset_triggers_on_data_in_its_direction(direction: Direction) -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        reset(world.link, direction)
        world.advance_us()
        assert world.log == [], "an idle connection stays"
        stream.write(b"a")
        world.advance_us()
        assert world.received("server") == (["a", "end"] if direction == "downstream" else ["end"])
        assert world.received("client") == ["end: connection with server:9092 ended: connection reset"]
        heal(world.link)
        world.connect().write(b"b")
        world.advance_us()
        assert world.received("client")[1:] == ["b"]


def test_disabling_breaks_at_once_and_refuses_until_enabled() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        stream.write(b"a")
        world.link.disable()
        broken_us = world.now_us
        world.advance_us()
        assert [(at_us - broken_us, what.partition(":")[0]) for at_us, _, what in world.log] == [(0, "end")] * 2
        with pytest.raises(ConnectionClosedError, match="no connection to server:9092: connection refused"):
            world.do(world.transports["client"].connect(SERVER))
        world.link.enable()
        world.connect().write(b"b")
        world.advance_us()
        assert world.received("client")[-1] == "b"


def test_disabling_fails_a_pending_connect() -> None:
    with World() as world:
        world.listen()
        cut(world.link)
        connecting = world.start(world.transports["client"].connect(SERVER))
        world.advance_us()
        world.link.disable()
        world.advance_us(1)
        with pytest.raises(ConnectionClosedError, match="broken by a network fault"):
            connecting.result()


def test_a_connection_that_broke_before_it_reached_its_target_is_never_accepted() -> None:
    with World() as world:
        world.listen()
        world.link.hold()
        connecting = world.start(world.transports["client"].connect(SERVER))
        world.advance_us(1)
        world.link.disable()
        heal(world.link)
        world.advance_us()
        assert isinstance(connecting.exception(), ConnectionClosedError)
        assert world.transports["server"].streams == {}


def test_heal_reverts_all_faults() -> None:
    with World() as world:
        world.process("third")
        world.listen()
        links = [world.link, world.network.link("third", "server")]
        for link in links:
            cut(link)
            link.hold()
            reset(link)
            slow(link, LONG_US, LONG_US)
            link.disable()
        for link in links:
            heal(link)
        assert world.network.links == tuple(links)
        began_us = world.now_us
        world.connect().write(b"x")
        world.advance_us()
        assert world.received("client") == ["x"]
        assert max(arrival_times(world, began_us)) <= 4 * MAX_DELAY_US


# --- killed and paused processes --------------------------------------------------------------------------------------


def test_kill_closes_streams_after_delivering_written_data() -> None:
    async def write_and_wait(stream: Stream) -> None:
        stream.write(b"ab")
        try:
            await stream.read_exactly(1)
        finally:
            world.record("server", "finally")

    with World() as world:
        world.listen(write_and_wait)
        stream = world.do(world.transports["client"].connect(SERVER))
        world.start(world.read_all(stream))
        world.advance_us()
        stream.write(b"x")
        world.scheduler.kill(world.server)
        killed_us = world.now_us
        world.advance_us()
        assert world.received("server") == [], "killed before the byte came: no code of it ran"
        assert [what for _, _, what in world.log] == [
            "a",
            "b",
            "end: connection with server:9092 ended: closed by the peer",
        ]
        assert MIN_DELAY_US <= arrival_times(world, killed_us)[-1] <= MAX_DELAY_US
        stream.write(b"y")  # does nothing
        with pytest.raises(ConnectionClosedError):
            world.do(stream.drain())
        with pytest.raises(ConnectionClosedError, match="refused"):
            world.do(world.transports["client"].connect(SERVER))
        world.process("server")
        assert world.listen() == SERVER, "the port is free again"
        world.connect().write(b"z")
        world.advance_us()
        assert world.received("server") == ["z"]


def test_close_of_a_killed_process_does_not_cross_a_cut() -> None:
    with World() as world:
        world.listen()
        world.connect()
        cut(world.link, "downstream")
        world.scheduler.kill(world.server)
        world.advance_us()
        assert world.received("client") == []
        heal(world.link)
        world.advance_us()
        assert len(world.received("client")) == 1


def test_a_kill_of_the_client_is_seen_by_the_server_also_while_it_connects() -> None:
    with World() as world:
        world.listen()
        world.connect()
        world.start(world.transports["client"].connect(SERVER))
        world.advance_us(1)
        world.scheduler.kill(world.client)
        world.advance_us()
        assert world.received("server") == ["end", "end"]


def test_paused_process_accepts_connections_and_reads_on_resume() -> None:
    with World() as world:
        world.listen()
        world.scheduler.pause(world.server)
        stream = world.connect()
        stream.write(b"a")
        stream.write(b"b")
        world.advance_us()
        assert world.log == []
        world.scheduler.resume(world.server)
        resumed_us = world.now_us
        world.advance_us()
        assert world.received("server") == ["a", "b"]
        assert arrival_times(world, resumed_us, "server") == [0, 0], "the bytes were already buffered"
        assert world.received("client") == ["a", "b"]


def test_paused_process_sees_a_close_on_resume() -> None:
    with World() as world:
        world.listen()
        world.connect()
        world.scheduler.pause(world.client)
        world.scheduler.kill(world.server)
        world.advance_us()
        assert world.received("client") == []
        world.scheduler.resume(world.client)
        world.advance_us(0)
        assert len(world.received("client")) == 1


# --- listening, closing -----------------------------------------------------------------------------------------------


def test_connect_is_refused_without_a_listener() -> None:
    with World() as world:
        began_us = world.now_us
        with pytest.raises(ConnectionClosedError, match="no connection to nowhere:1: connection refused"):
            world.do(world.transports["client"].connect(Address("nowhere", 1)))
        assert 2 * MIN_DELAY_US <= world.now_us - began_us <= 2 * MAX_DELAY_US


def test_a_port_is_taken_once_and_port_0_gives_a_free_one() -> None:
    with World() as world:
        world.process("third")
        world.listen()
        with pytest.raises(OSError) as taken:
            world.listen(name="third")
        assert taken.value.strerror == "Address already in use"
        free = [world.listen(address=Address("server", 0)).port for _ in range(3)]
        assert len(set(free)) == 3
        assert 0 not in free
        assert world.listen(address=Address("elsewhere", SERVER.port), name="third").host == "elsewhere"


def test_closing_a_listener_closes_its_connections() -> None:
    with World() as world:
        listening = world.do(world.transports["server"].listen(SERVER, world.echo), world.server)
        world.connect()
        world.do(listening.close(), world.server)
        world.do(listening.close(), world.server)
        world.advance_us()
        assert (len(world.received("client")), world.received("server")) == (1, ["end"])
        with pytest.raises(ConnectionClosedError):
            world.connect()
        world.listen()
        world.connect()


def test_close_delivers_earlier_writes_and_closes_both_ends() -> None:
    with World() as world:
        world.listen()
        stream = world.connect()
        stream.write(b"a")
        stream.close()
        stream.close()
        stream.write(b"b")
        world.advance_us()
        assert world.received("server") == ["a", "end"]
        assert world.received("client") == ["end: connection with server:9092 ended: closed locally"]
        assert world.transports["client"].streams == world.transports["server"].streams == {}
        assert world.link.open == {}


def test_nothing_is_read_from_a_stream_after_closing_it() -> None:
    with World() as world:
        world.listen()
        stream = world.do(world.transports["client"].connect(SERVER))
        stream.write(b"ab")
        world.advance_us()
        assert world.do(stream.read_exactly(1)) == b"a"
        stream.close()
        with pytest.raises(ConnectionClosedError, match="closed locally"):
            world.do(stream.read_exactly(1))


def test_simulator_bug_fails_the_run(monkeypatch: pytest.MonkeyPatch) -> None:
    def accept(listening: SimServerSocket, stream: Stream) -> None:
        raise ZeroDivisionError

    monkeypatch.setattr(SimServerSocket, "accept", accept)
    with World() as world:
        world.listen()
        with pytest.raises(ZeroDivisionError):
            world.connect()


def test_stream_is_closed_when_its_handler_returns() -> None:
    async def greet(stream: Stream) -> None:
        stream.write(b"hello")

    with World() as world:
        world.listen(greet)
        world.connect()
        world.advance_us()
        assert "".join(world.received("client")[:-1]) == "hello"
        assert world.received("client")[-1].startswith("end")


def test_handler_exception_goes_to_the_loop_exception_handler() -> None:
    async def fail(stream: Stream) -> None:
        raise ZeroDivisionError

    calls: list[dict[str, Any]] = []
    with World() as world:
        world.server.set_exception_handler(lambda _, context: calls.append(context))
        world.listen(fail)
        world.connect()
        world.advance_us()
        assert [(type(context["exception"]), context["message"]) for context in calls] == [
            (ZeroDivisionError, "serving client failed")
        ]
        assert world.received("client")[0].startswith("end")


def test_short_read_waits_and_can_be_cancelled() -> None:
    async def read(stream: Stream) -> object:
        try:
            async with within(0.5):
                await stream.read_exactly(3)
        except TimeoutError:
            return world.now_us, await stream.read_exactly(2)
        return "did not time out"

    with World() as world:
        world.listen()
        stream = world.do(world.transports["client"].connect(SERVER))
        stream.write(b"ab")
        began_us = world.now_us
        assert world.do(read(stream)) == (began_us + 500_000, b"ab")
        world.start(stream.read_exactly(1))
        world.advance_us(1)
        with pytest.raises(RuntimeError, match="two tasks"):
            world.do(stream.read_exactly(1))


def test_cancelling_connect_closes_the_connection() -> None:
    with World() as world:
        world.listen()
        connecting = world.start(world.transports["client"].connect(SERVER))
        world.advance_us(1)
        connecting.cancel()
        world.advance_us()
        assert connecting.cancelled()
        assert world.received("server") == ["end"]


def test_stuck_reader_is_reported_with_its_peer() -> None:
    with World() as world:
        world.listen()
        world.connect()
        with pytest.raises(StuckError) as stuck:
            world.scheduler.run()
        client, server = stuck.value.waiting
        assert client.startswith("client, task ")
        assert client.endswith(", for server:9092")
        assert server.endswith(", for client")


# --- on_send ----------------------------------------------------------------------------------------------------------


def test_on_send_is_called_before_each_request() -> None:
    calls: list[tuple[str, int, int]] = []
    with World() as world:
        world.network.on_send = lambda link, number: calls.append((str(link), number, world.now_us))
        world.listen()
        for byte in (b"a", b"b"):
            stream = world.connect()
            stream.write(byte)
            world.advance_us()
        assert [(link, number) for link, number, _ in calls] == [("client -> server", 1), ("client -> server", 2)]
        assert [at_us for _, _, at_us in calls] < [at_us for at_us, who, _ in world.log if who == "server"]


@pytest.mark.parametrize("what,arrived", [("kill", ["a", "end"]), ("hold", ["a"]), ("disable", ["a", "end"])])
def test_on_send_can_inject_a_fault(what: str, arrived: list[str]) -> None:
    def inject(link: Link, number: int) -> None:
        if number == 2:
            {"kill": lambda: world.scheduler.kill(world.client), "hold": link.hold, "disable": link.disable}[what]()

    with World() as world:
        world.network.on_send = inject
        world.listen()
        stream = world.connect()
        stream.write(b"a")
        world.advance_us()
        world.client.call_soon(stream.write, b"b")
        world.client.call_soon(stream.write, b"c")
        world.advance_us()
        assert world.received("server") == arrived
        if what == "hold":
            heal(world.link)
            world.advance_us()
            assert world.received("server") == ["a", "b", "c"]


# --- order ------------------------------------------------------------------------------------------------------------


def reconnecting(seed: int) -> str:
    """Sends `a`, closes the connection, and sends `b` on a new one. Returns the order of arrival."""

    async def impatient() -> None:
        for byte in (b"a", b"b"):
            stream = await world.transports["client"].connect(SERVER)
            stream.write(byte)
            if byte == b"a":
                stream.close()

    with World(seed) as world:
        world.listen()
        world.do(impatient())
        world.advance_us()
        return "".join(what for what in world.received("server") if what != "end")


def test_new_connection_can_overtake_the_old_one() -> None:
    orders = [reconnecting(seed) for seed in range(60)]
    assert set(orders) == {"ab", "ba"}


Step = tuple[str, int]
STEPS = st.lists(
    st.tuples(
        st.sampled_from(
            ["write", "write", "write", "cut", "hold", "release", "heal", "slow", "pass", "pause", "resume"]
        ),
        st.integers(0, 3),
    ),
    max_size=40,
)


@pytest.mark.slow
@settings(max_examples=150, deadline=None)
@given(STEPS, st.integers(0, 1000))
def test_non_breaking_faults_never_lose_or_reorder_data(steps: list[Step], seed: int) -> None:
    """With two connections and any sequence of non-breaking faults, all bytes arrive in order."""
    received: dict[int, bytes] = {0: b"", 1: b""}

    async def collect(stream: Stream) -> None:
        which = (await stream.read_exactly(1))[0]
        while True:
            received[which] += await stream.read_exactly(1)

    sent = {0: b"", 1: b""}
    with World(seed) as world:
        world.listen(collect)
        streams = [world.connect(), world.connect()]
        for which, stream in enumerate(streams):
            stream.write(bytes([which]))
        for number, (step, choice) in enumerate(steps):
            which = choice % 2
            if step == "write":
                streams[which].write(bytes([number]))
                sent[which] += bytes([number])
            elif step == "release":
                world.link.release(choice or None)
            elif step == "slow":
                slow(world.link, choice * 300, choice * 900)
            elif step == "pass":
                world.advance_us(choice * 400)
            elif step in ("pause", "resume"):
                getattr(world.scheduler, step)(world.server)
            else:
                {"cut": cut, "hold": Link.hold, "heal": heal}[step](world.link)
            assert all(sent[which].startswith(received[which]) for which in sent)
        world.scheduler.resume(world.server)
        heal(world.link)
        world.advance_us()
        assert received == sent


# --- integration ------------------------------------------------------------------------------------------------------


def test_carries_kafka_requests() -> None:
    async def serve_one(stream: Stream) -> None:
        await serve(stream, Service(handlers={}))

    with World() as world:
        world.listen(serve_one)
        client = RequestClient(world.transports["client"], SERVER)
        response = world.do(client.request(ApiVersionsRequest(client_software_name="t", client_software_version="1")))
        assert [entry.api_key for entry in response.api_keys] == [18]
        cut(world.link, "downstream")
        began_us = world.now_us
        with pytest.raises(ConnectionClosedError, match="did not answer"):
            world.do(client.request(ApiVersionsRequest(), timeout_us=250_000))
        assert world.now_us - began_us == 250_000


def test_runtime_exposes_its_parts_and_names_missing_ones() -> None:
    with World() as world:
        transport, disk = world.transports["client"], SimDisk(NamedRng(1), "client")
        runtime = SimRuntime(world.client, 1, [], transport=transport, disk=disk)
        assert runtime.transport is transport
        assert runtime.disk is disk
        with pytest.raises(NotOnThisBackend, match="no ZooKeeper"):
            _ = runtime.zookeeper
        bare = SimRuntime(world.client, 1, [])
        with pytest.raises(NotOnThisBackend, match="no network"):
            _ = bare.transport
        with pytest.raises(NotOnThisBackend, match="no disk"):
            _ = bare.disk


# --- determinism ------------------------------------------------------------------------------------------------------


def busy_history(seed: int) -> str:
    """Five fully connected processes. Links fail, one process is killed and restarted, and another is paused."""
    names = [f"node-{number}" for number in range(5)]
    addresses = {name: Address(name, 9092) for name in names}

    async def talk(name: str, other: str, rounds: int) -> None:
        for number in range(rounds):
            try:
                async with within(0.05):
                    stream = await world.transports[name].connect(addresses[other])
                    for part in range(3):
                        stream.write(b"%d" % part)
                        world.record(f"{name}<{other}", await stream.read_exactly(1))
            except (ConnectionClosedError, TimeoutError) as failed:
                world.record(name, f"{number} {failed!r}")
                await asyncio.sleep(0.01)
            else:
                stream.close()

    def begin(name: str) -> None:
        world.process(name)
        world.listen(address=addresses[name], name=name)
        for other in names:
            world.start(talk(name, other, 20), world.scheduler.processes[name])

    with World(seed) as world:
        for name in names:
            begin(name)
        world.advance_us(5_000)
        cut(world.network.link("node-0", "node-1"), "downstream")
        world.network.link("node-1", "node-2").hold()
        reset(world.network.link("node-2", "node-3"), "upstream")
        world.scheduler.pause(world.scheduler.processes["node-4"])
        world.advance_us(5_000)
        world.scheduler.kill(world.scheduler.processes["node-3"])
        world.advance_us(100_000)
        begin("node-3")
        for link in world.network.links:
            heal(link)
        world.scheduler.resume(world.scheduler.processes["node-4"])
        world.advance_us()
        return json.dumps(world.log)


@pytest.mark.slow
def test_history_is_determined_by_the_seed() -> None:
    histories = [busy_history(seed) for seed in (1, 1, 2)]
    assert len(json.loads(histories[0])) > 2000
    assert histories[0] == histories[1]
    assert histories[0] != histories[2]


@pytest.mark.slow
@pytest.mark.parametrize("hash_seed", ["0", "1"])
def test_the_history_is_the_same_in_other_processes(hash_seed: str) -> None:
    program = f"""
import hashlib, runpy
print(hashlib.sha256(runpy.run_path({str(Path(__file__))!r})["busy_history"](7).encode()).hexdigest())
"""
    env = {**os.environ, "PYTHONHASHSEED": hash_seed}
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, env=env)
    assert result.stdout.strip() == hashlib.sha256(busy_history(7).encode()).hexdigest()
