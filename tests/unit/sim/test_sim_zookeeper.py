"""Sessions and links of the simulated ZooKeeper, in cases that the differential tests cannot time exactly."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import TypeVar
from unittest import mock

import pytest

from pytest_kcontroller.model.toxics import LATENCY, STREAMS, Stream, Toxic
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.sim.zookeeper.session import SimConnector, SimSession
from pytest_kcontroller.zookeeper.session import (
    ConnectionLossError,
    Create,
    Exists,
    GetChildren,
    GetData,
    Multi,
    Node,
    NoNodeError,
    Request,
    RequestTooBigError,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    SetData,
    StateEvent,
    WatchEvent,
    WatchKind,
)

T = TypeVar("T")

ROOT = Path(__file__).parents[3]

SECOND = 1_000_000
TIMEOUT_MS = 3000
CONNECTED, SUSPENDED = StateEvent(SessionState.CONNECTED), StateEvent(SessionState.SUSPENDED)
EXPIRED, CLOSED = StateEvent(SessionState.EXPIRED), StateEvent(SessionState.CLOSED)


class World:
    """A server, and processes that have one session each."""

    def __init__(self, scheduler: Scheduler, seed: int = 1) -> None:
        self.scheduler = scheduler
        self.server = SimZooKeeper(scheduler, NamedRng(seed))
        self.loops: dict[str, SimLoop] = {}
        self.events: dict[str, list[SessionEvent]] = {}

    def open(self, name: str, timeout_ms: int = TIMEOUT_MS, chroot: str = "") -> SimSession:
        if name not in self.loops:
            self.loops[name] = self.scheduler.process(name)
        events = self.events[name] = []
        connector = SimConnector(self.server, self.loops[name], timeout_ms=timeout_ms, chroot=chroot)
        return self.run(name, lambda: connector.open(events.append))

    def run(self, name: str, work: Callable[[], Awaitable[T]]) -> T:
        async def step() -> T:
            return await work()

        return self.scheduler.run_until_complete(self.loops[name].create_task(step()))

    def request(self, name: str, session: SimSession, request: Request) -> object:
        return self.run(name, lambda: session.submit(request))

    def after(self, seconds: float) -> None:
        self.scheduler.run(self.scheduler.now_us + round(seconds * SECOND))

    def data(self, path: str) -> bytes | None:
        znode = self.server.tree.znodes.get(path)
        return None if znode is None else znode.data


@pytest.fixture
def world() -> Iterator[World]:
    with Scheduler() as scheduler:
        yield World(scheduler)


@pytest.mark.parametrize(("requested_ms", "granted_ms"), [(100, 400), (3000, 3000), (100_000, 60_000)])
def test_the_server_grants_a_timeout_within_its_bounds(world: World, requested_ms: int, granted_ms: int) -> None:
    assert world.open("a", requested_ms).timeout_ms == granted_ms


@pytest.mark.parametrize("stream", STREAMS)
@pytest.mark.parametrize("same_direction", [True, False])
def test_removing_a_latency_forwards_what_it_delayed(world: World, stream: Stream, same_direction: bool) -> None:
    session, link = world.open("a", 60_000), world.server.link("a")
    toxics = {each: Toxic(LATENCY, each, {"latency": 5000 if each == stream else 1}) for each in STREAMS}
    for toxic in toxics.values():
        link.impair(toxic)

    async def create() -> object:
        return await session.submit(Create("/late"))

    created = world.loops["a"].create_task(create())
    world.after(1)
    link.restore(next(toxic for each, toxic in toxics.items() if (each == stream) == same_direction))
    world.after(0.01)
    assert created.done() == same_direction
    world.after(5)
    assert created.done()


def test_idle_session_survives_with_three_handles_per_timeout(world: World) -> None:
    session = world.open("a")
    with mock.patch.object(world.scheduler, "schedule", wraps=world.scheduler.schedule) as schedule:
        world.after(300)
    assert session.state == SessionState.CONNECTED
    assert world.events["a"] == []
    assert schedule.call_count <= 300 + 110


@pytest.mark.parametrize("how", ["kill", "pause"])
def test_silent_session_expires_on_the_tick_after_its_timeout(world: World, how: str) -> None:
    watcher = world.open("watcher", 60_000)
    session = world.open("a")
    world.request("a", session, Create("/e", ephemeral=True))
    world.request("watcher", watcher, Exists("/e", watch=True))
    silent_us = world.scheduler.now_us
    (world.scheduler.kill if how == "kill" else world.scheduler.pause)(world.loops["a"])
    world.after(10)
    assert world.events["watcher"] == [WatchEvent(WatchKind.DELETED, "/e")]
    t_us, txn = world.server.txns[-1]
    assert (txn.type, txn.session, txn.cxid, txn.closed) == ("close-session", session.session_id, 0, ("/e",))
    assert t_us % 200_000 == 0
    assert silent_us + 2 * SECOND <= t_us <= silent_us + 3 * SECOND + 400_000
    if how == "pause":
        world.scheduler.resume(world.loops["a"])
        world.after(1)
        assert world.events["a"] == [SUSPENDED, EXPIRED]


def test_short_hold_has_no_effect(world: World) -> None:
    session = world.open("a")
    world.server.link("a").hold()
    world.after(0.9)
    world.server.link("a").heal()
    world.after(10)
    assert world.events["a"] == []
    assert session.state == SessionState.CONNECTED


def test_client_is_suspended_after_two_thirds_of_its_timeout_and_recovers(world: World) -> None:
    session = world.open("a", 30_000)
    world.server.link("a").hold()
    world.after(24)
    assert world.events["a"] == [SUSPENDED]
    world.server.link("a").heal()
    world.after(1)
    assert world.events["a"] == [SUSPENDED, CONNECTED]
    assert list(world.server.sessions) == [session.session_id]


def test_hold_beyond_the_timeout_expires_the_session(world: World) -> None:
    session = world.open("a")
    world.server.link("a").hold()
    world.after(10)
    assert world.events["a"] == [SUSPENDED]
    assert world.server.sessions == {}
    world.server.link("a").heal()
    world.after(1)
    assert world.events["a"] == [SUSPENDED, EXPIRED]
    with pytest.raises(SessionExpiredError):
        world.request("a", session, GetData("/"))


@pytest.mark.parametrize(("arriving", "created"), [(0, []), (2, ["/0", "/1"]), (3, ["/0", "/1", "/2"])])
def test_reset_applies_the_given_number_of_requests_in_flight(world: World, arriving: int, created: list[str]) -> None:
    session = world.open("a")
    log: list[object] = []

    async def work() -> None:
        futures = [session.submit(Create(f"/{number}")) for number in range(3)]
        world.server.link("a").reset(arriving)
        for future in futures:
            try:
                log.append(await future)
            except ConnectionLossError as lost:
                log.append((lost.path, world.events["a"][-1]))

    world.run("a", work)
    world.after(1)
    assert log == [(f"/{number}", SUSPENDED) for number in range(3)]
    assert [path for path in ("/0", "/1", "/2") if world.data(path) is not None] == created
    assert world.events["a"] == [SUSPENDED, CONNECTED]


def test_number_of_surviving_requests_is_determined_by_the_seed() -> None:
    def arrived(seed: int) -> list[str]:
        with Scheduler() as scheduler:
            world = World(scheduler, seed)
            session = world.open("a")
            for number in range(9):
                session.submit(Create(f"/{number}"))
            world.server.link("a").cut()
            world.after(1)
            return sorted(path for path in world.server.tree.znodes if path[1:].isdigit())

    assert [arrived(seed) for seed in range(20)] == [arrived(seed) for seed in range(20)]
    assert len({len(arrived(seed)) for seed in range(20)}) > 4


def test_write_is_applied_although_its_reply_is_lost(world: World) -> None:
    session = world.open("a")
    lost = session.submit(Create("/x"))
    world.scheduler.run(world.scheduler.now_us + 300)
    assert world.data("/x") == b""
    world.server.link("a").reset(delivered=0)
    world.after(1)
    assert isinstance(lost.exception(), ConnectionLossError)


@pytest.mark.parametrize("delivered", range(4))
def test_reset_delivers_the_given_number_of_replies_and_events(world: World, delivered: int) -> None:
    """This includes a watch event without the reply that follows it."""
    session = world.open("a")
    world.request("a", session, Exists("/x", watch=True))
    log: list[object] = world.events["a"]  # type: ignore[assignment]  # replies and events in one list
    session.submit(SetData("/", b"")).add_done_callback(lambda future: log.append(future.exception() is None))
    session.submit(Create("/x")).add_done_callback(lambda future: log.append(future.exception() is None))
    world.scheduler.run(world.scheduler.now_us + 300)
    assert log == []
    world.server.link("a").reset(delivered=delivered)
    world.after(1)
    sent = [True, WatchEvent(WatchKind.CREATED, "/x"), True]
    lost = [False] * (delivered < 1) + [False] * (delivered < 3)
    assert log == [*sent[:delivered], SUSPENDED, *lost, CONNECTED]


def test_on_request_can_lose_a_write_before_or_after_it_is_applied(world: World) -> None:
    session = world.open("a")
    done_at = {"/before": False, "/after": True}

    def on_request(link: str, request: Request, done: bool) -> None:
        if isinstance(request, Create) and done_at[request.path] == done:
            world.server.link(link).reset()

    world.server.on_request = on_request
    for path, applied in done_at.items():
        with pytest.raises(ConnectionLossError):
            world.request("a", session, Create(path))
        world.after(1)
        assert (world.data(path) is not None) == applied


def test_requests_made_while_suspended_wait_and_keep_their_order(world: World) -> None:
    session = world.open("a")
    world.server.link("a").cut()
    world.after(0.1)
    waiting = [session.submit(SetData("/", bytes([number]))) for number in range(3)]
    world.after(1)
    assert not any(future.done() for future in waiting)
    world.server.link("a").heal()
    world.after(1)
    versions = [future.result().version for future in waiting]  # type: ignore[attr-defined]
    assert versions == [1, 2, 3]


def test_watches_are_lost_with_the_connection(world: World) -> None:
    watcher, writer = world.open("watcher"), world.open("writer")
    world.request("watcher", watcher, GetChildren("/", watch=True))
    world.server.link("watcher").reset()
    world.after(1)
    world.request("writer", writer, Create("/x"))
    world.after(1)
    assert world.events["watcher"] == [SUSPENDED, CONNECTED]


def test_a_deletion_fires_data_and_child_watches_once(world: World) -> None:
    session = world.open("a")
    for request in (Create("/x"), GetData("/x", watch=True), GetChildren("/x", watch=True), Exists("/x", watch=True)):
        world.request("a", session, request)
    world.server.tree.delete("/x", -1, zxid=9)
    world.server._fire()
    world.after(1)
    assert world.events["a"] == [WatchEvent(WatchKind.DELETED, "/x")]


def test_ephemerals_can_outlive_their_session(world: World) -> None:
    session = world.open("a")
    world.request("a", session, Create("/e", ephemeral=True))
    world.server.removal_delay_us = 5 * SECOND
    world.server.expire(session.session_id)
    world.after(1)
    assert world.events["a"] == [SUSPENDED, EXPIRED]
    assert world.data("/e") == b""
    with pytest.raises(KeyError):
        world.server.expire(session.session_id)
    again = world.open("a")
    assert world.request("a", again, Exists("/e")) is not None
    world.after(5)
    assert world.data("/e") is None
    assert world.server.txns[-1][1].closed == ("/e",)


def test_client_learns_of_expiry_on_reconnect(world: World) -> None:
    session = world.open("a")
    world.server.expire(session.session_id)
    world.after(1)
    assert world.events["a"] == [SUSPENDED, EXPIRED]
    with pytest.raises(KeyError):
        world.server.expire(session.session_id)


def test_unanswered_close_ends_after_the_grace_period(world: World) -> None:
    session = world.open("a")
    world.server.link("a").hold()
    begun_us = world.scheduler.now_us
    world.run("a", session.close)
    assert world.scheduler.now_us - begun_us == 1_000_000
    assert world.events["a"] == [CLOSED]
    assert len(world.server.sessions) == 1
    world.after(10)
    assert world.server.sessions == {}


def test_restarted_server_keeps_tree_and_sessions(world: World) -> None:
    session = world.open("a")
    world.request("a", session, Create("/e", ephemeral=True))
    world.server.stop()
    world.after(60)
    assert world.events["a"] == [SUSPENDED]
    world.server.start()
    world.after(60)
    assert world.events["a"] == [SUSPENDED, CONNECTED]
    assert isinstance(world.request("a", session, GetData("/e")), Node)


def test_session_survives_a_server_pause_if_its_client_reconnected(world: World) -> None:
    world.open("a")
    world.open("b")
    world.server.link("b").hold()
    world.scheduler.pause(world.server.loop)
    world.after(20)
    assert world.events == {"a": [SUSPENDED], "b": [SUSPENDED]}
    world.scheduler.resume(world.server.loop)
    world.after(1)
    world.server.link("b").heal()
    world.after(1)
    assert world.events == {"a": [SUSPENDED, CONNECTED], "b": [SUSPENDED, EXPIRED]}


def test_open_waits_for_the_server_and_can_be_cancelled(world: World) -> None:
    loop = world.loops["a"] = world.scheduler.process("a")
    world.server.link("a").cut()

    async def work() -> None:
        with pytest.raises(TimeoutError):
            async with within(5):
                await SimConnector(world.server, loop, timeout_ms=TIMEOUT_MS).open(lambda _: None)

    world.run("a", work)
    world.server.link("a").heal()
    world.after(10)
    assert world.server.sessions == {}


def test_open_cancelled_during_the_handshake_leaks_no_session(world: World) -> None:
    loop = world.loops["a"] = world.scheduler.process("a")
    events: list[SessionEvent] = []

    async def work() -> None:
        connector = SimConnector(world.server, loop, timeout_ms=TIMEOUT_MS)
        opening = loop.create_task(connector.open(events.append))
        await asyncio.sleep(0.0005)  # when the handshake response arrives
        opening.cancel()
        with pytest.raises(asyncio.CancelledError):
            await opening

    world.run("a", work)
    world.after(10)
    assert world.server.sessions == {}
    assert [txn.type for _, txn in world.server.txns] == ["create-session", "close-session"]
    assert loop.errors == []


def test_requests_of_a_killed_process_are_still_applied(world: World) -> None:
    session = world.open("a")
    for number in range(3):
        session.submit(Create(f"/{number}", ephemeral=True))
    world.scheduler.kill(world.loops.pop("a"))
    world.server.link("a").hold()
    again = world.scheduler.process("a")
    world.loops["a"] = again
    world.after(0.1)
    assert not [path for path in world.server.tree.znodes if path[1:].isdigit()]
    world.server.link("a").heal()
    world.after(0.1)
    assert [path for path in world.server.tree.znodes if path[1:].isdigit()] == ["/0", "/1", "/2"]
    successor = world.open("a")
    world.after(10)
    assert not [path for path in world.server.tree.znodes if path[1:].isdigit()]
    assert list(world.server.sessions) == [successor.session_id]


def test_connections_of_killed_processes_are_discarded(world: World) -> None:
    for _ in range(5):
        world.open("a")
        world.scheduler.kill(world.loops.pop("a"))
    assert len(world.server.link("a")._connections) <= 2


def test_a_request_over_the_packet_limit_is_not_sent(world: World) -> None:
    session = world.open("a")
    with pytest.raises(RequestTooBigError):
        world.request("a", session, Create("/x", b"x" * 1_048_576))
    with pytest.raises(NoNodeError):
        world.request("a", session, GetData("/x"))


def test_transaction_log_matches_the_real_format(world: World) -> None:
    session = world.open("a", chroot="/root")
    world.open("b")
    with pytest.raises(NoNodeError):
        world.request("a", session, Create("/x"))
    world.server.tree.create("/root", b"", owner=0, sequence=False, zxid=3, now_ms=0)
    world.server._fire()
    world.request("a", session, Create("/x", b"1", ephemeral=True))
    world.request("a", session, Multi((SetData("/x", b"2"), Create("/y/z"), Create("/q"))))
    output = [(txn.zxid, txn.type, txn.cxid, txn.error) for _, txn in world.server.txns]
    assert output == [
        (1, "create-session", 0, None),
        (2, "create-session", 0, None),
        (3, "error", 1, -101),
        (4, "create", 2, None),
        (5, "multi", 3, None),
    ]
    (created,) = world.server.txns[3][1].ops
    assert (created.path, created.data, created.version, created.ephemeral) == ("/root/x", b"1", 0, True)
    assert [(op.type, op.path, op.version, op.code) for op in world.server.txns[4][1].ops] == [
        ("set", "/root/x", 1, None),
        ("error", None, None, -101),
        ("error", None, None, -2),
    ]


def test_request_on_a_broken_connection_is_not_applied(world: World) -> None:
    session = world.open("a")

    async def work() -> None:
        world.server.link("a").reset(0)
        assert session.state == SessionState.CONNECTED
        with pytest.raises(ConnectionLossError):
            await session.submit(Create("/x"))

    world.run("a", work)
    world.after(1)
    assert world.data("/x") is None


@pytest.mark.slow
def test_results_are_independent_of_the_hash_seed() -> None:
    program = (
        "import hashlib\n"
        "from tests.tools.zookeeper_programs import program, silent_program, simulated\n"
        "from tests.tools.zookeeper_storm import storm\n"
        "for seed in range(1, 4):\n"
        "    server, clients = storm(seed)\n"
        "    said = [*simulated(program(seed)), *simulated(silent_program(seed))]\n"
        "    said += [server.txns, *(client.results for client in clients)]\n"
        "    print(hashlib.sha256('\\n'.join(map(str, said)).encode()).hexdigest())"
    )

    def printed(hash_seed: str) -> list[str]:
        environment = os.environ | {"PYTHONHASHSEED": hash_seed}
        done = subprocess.run(
            [sys.executable, "-c", program], cwd=ROOT, env=environment, capture_output=True, text=True, check=True
        )
        return done.stdout.split()

    output = printed("0")
    assert output == printed("1")
    assert len(set(output)) == 3


def test_expiry_during_a_long_hold_is_reported_after_healing(world: World) -> None:
    session = world.open("a")
    world.after(0.5)
    world.server.link("a").hold()
    world.server.expire(session.session_id)
    world.after(10)
    assert world.events["a"] == [SUSPENDED]
    world.server.link("a").heal()
    world.after(1)
    assert world.events["a"] == [SUSPENDED, EXPIRED]


def test_expiry_during_a_short_hold_is_reported_after_healing(world: World) -> None:
    session = world.open("a")
    world.server.link("a").hold()
    world.server.expire(session.session_id)
    world.after(0.1)
    assert world.events["a"] == []
    world.server.link("a").heal()
    world.after(1)
    assert world.events["a"] == [SUSPENDED, EXPIRED]
