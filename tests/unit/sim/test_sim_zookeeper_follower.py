"""The guarantees of a lagging follower, which the differential tests cannot compare with a real server."""

import re
from collections.abc import Iterator

import pytest

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.sim.zookeeper.session import SimConnector, SimSession
from pytest_kcontroller.zookeeper.session import (
    Create,
    Created,
    Delete,
    Exists,
    GetChildren,
    GetData,
    MultiRead,
    Node,
    NoNodeError,
    Request,
    SessionEvent,
    SetData,
    Stat,
    WatchEvent,
    WatchKind,
)
from tests.tools.zookeeper_programs import Batch, program, run_on

SECOND = 1_000_000
LAG_US = SECOND


class World:
    """`near` talks to the leader, `far` to a follower."""

    def __init__(self, scheduler: Scheduler) -> None:
        self.scheduler = scheduler
        self.server = SimZooKeeper(scheduler, NamedRng(1))
        self.loop: SimLoop = scheduler.process("clients")
        self.events: list[SessionEvent | object] = []
        self.near = self._open("near")
        self.server.link("far").follow(LAG_US)
        self.far = self._open("far")

    def _open(self, link: str) -> SimSession:
        async def work() -> SimSession:
            connector = SimConnector(self.server, self.loop, timeout_ms=30_000, link=link)
            return await connector.open(self.events.append)

        return self.scheduler.run_until_complete(self.loop.create_task(work()))

    def request(self, session: SimSession, request: Request) -> object:
        async def work() -> object:
            return await session.submit(request)

        return self.scheduler.run_until_complete(self.loop.create_task(work()))

    def data(self, session: SimSession, path: str) -> bytes:
        node = self.request(session, GetData(path))
        assert isinstance(node, Node)
        return node.data

    def after(self, seconds: float) -> None:
        self.scheduler.run(self.scheduler.now_us + round(seconds * SECOND))


@pytest.fixture
def world() -> Iterator[World]:
    with Scheduler() as scheduler:
        yield World(scheduler)


def test_a_read_sees_what_was_written_before_the_lag(world: World) -> None:
    seen = []
    for value in (b"1", b"2", b"3", b"4"):
        world.request(world.near, SetData("/", value))
        world.after(0.4)
        assert world.data(world.near, "/") == value
        seen.append(world.data(world.far, "/"))
    assert seen == [b"", b"", b"1", b"2"]
    world.after(1)
    assert world.data(world.far, "/") == b"4"


def test_every_kind_of_read_is_stale(world: World) -> None:
    world.request(world.near, Create("/x", b"1"))
    assert world.request(world.far, Exists("/x")) is None
    with pytest.raises(NoNodeError):
        world.request(world.far, GetChildren("/x"))
    (result,) = world.request(world.far, MultiRead((GetData("/x"),)))  # type: ignore[misc]
    assert isinstance(result, NoNodeError)


def test_write_is_answered_once_the_follower_has_applied_it(world: World) -> None:
    began_us = world.scheduler.now_us
    write, read = world.far.submit(SetData("/", b"mine")), world.far.submit(GetData("/"))
    world.after(0.9)
    assert world.data(world.near, "/") == b"mine"
    assert not write.done()
    assert not read.done()
    world.after(0.2)
    stat, node = write.result(), read.result()
    assert isinstance(stat, Stat)
    assert isinstance(node, Node)
    assert (node.data, node.stat) == (b"mine", stat)
    assert world.scheduler.now_us - began_us < LAG_US + SECOND // 4


def test_write_is_checked_against_the_leaders_state(world: World) -> None:
    world.request(world.near, Create("/x"))
    assert world.request(world.far, Exists("/x")) is None
    with pytest.raises(Exception, match="NodeExists"):
        world.request(world.far, Create("/x"))
    assert world.request(world.far, Exists("/x")) is not None


def test_watch_fires_when_the_follower_applies_the_write_and_before_reads_see_it(world: World) -> None:
    assert world.request(world.far, Exists("/x", watch=True)) is None
    world.request(world.near, Create("/x"))
    world.after(0.9)
    assert world.events == []
    world.far.submit(SetData("/", b"")).add_done_callback(lambda future: world.events.append("written"))
    world.far.submit(Exists("/x")).add_done_callback(lambda future: world.events.append(future.result() is not None))
    world.after(3)
    assert world.events == [WatchEvent(WatchKind.CREATED, "/x"), "written", True]


def test_changing_the_lag_keeps_the_order(world: World) -> None:
    world.request(world.near, SetData("/", b"1"))
    world.server.link("far").follow(5 * LAG_US)
    world.after(2)
    assert world.data(world.far, "/") == b""
    world.request(world.near, SetData("/", b"2"))
    world.server.link("far").follow(0)
    world.after(0)
    assert world.data(world.far, "/") == b"2"


def test_late_follower_has_all_earlier_transactions(world: World) -> None:
    world.request(world.near, Create("/x", b"old", ephemeral=True))
    world.request(world.near, Create("/y"))
    world.request(world.near, Delete("/y"))
    world.server.link("near").follow(LAG_US)
    world.after(1)
    assert world.data(world.near, "/x") == b"old"
    assert world.request(world.near, Exists("/y")) is None


def test_a_restart_of_the_server_does_not_stop_the_follower(world: World) -> None:
    assert isinstance(world.request(world.near, Create("/x")), Created)
    world.server.stop()
    world.server.start()
    world.after(3)
    assert world.request(world.far, Exists("/x")) is not None


@pytest.mark.parametrize("seed", range(1, 6))
def test_reads_are_monotonic_and_converge_to_the_leader(seed: int) -> None:
    with Scheduler() as scheduler:
        server = SimZooKeeper(scheduler, NamedRng(seed))
        server.link("B").follow(3000)
        steps = [step for step in program(seed) if isinstance(step, Batch)]
        lines = run_on(server, steps)
        scheduler.run(scheduler.now_us + SECOND)
        follower = server.link("B").follower
        assert follower is not None
        copy, leader = follower.replica.tree.znodes, server.tree.znodes
        assert {path: copy[path].read() for path in copy} == {path: leader[path].read() for path in leader}
    seen: dict[str, int] = {}
    reads = [re.match(r"B: GetData\(path='(\S+)', .*Stat\(\[(\d+), (\d+)", line) for line in lines]
    for path, czxid, mzxid in [read.groups() for read in reads if read]:
        assert max(int(czxid), int(mzxid)) >= seen.get(path, 0)
        seen[path] = int(mzxid)
    assert len(seen) > 2
