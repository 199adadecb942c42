"""Store on a real ZooKeeper: chunking, fencing, lost responses, and watches across reconnections."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

import pytest

from kcontroller_chaos.mutants.kafka_6082 import MUTANT
from pytest_kcontroller import seams
from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import create_topic, mark_for_deletion
from pytest_kcontroller.fixtures.zk.zookeeper import TestZooKeeper
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.recursive import delete_recursively
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    Check,
    Children,
    ConnectionLossError,
    Create,
    Created,
    Delete,
    Node,
    NodeExistsError,
    NoNodeError,
    RequestTooBigError,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    SetData,
    Stat,
    StateEvent,
    WatchEvent,
    WatchKind,
    WriteOp,
)
from pytest_kcontroller.zookeeper.store import Fence, FencedError, Stale, Store, TooBig, Written
from tests.tools.waiting import wait_until_async

LIMIT_S = 30
TIMEOUT_MS = 30_000
"""Long enough that a busy machine does not cost the session or its connection."""
CREATE, EXISTS, GET_DATA, GET_CHILDREN, MULTI, MULTI_READ = 1, 3, 4, 12, 14, 22
SYNC = 9
SUSPENDED, CONNECTED = StateEvent(SessionState.SUSPENDED), StateEvent(SessionState.CONNECTED)
TOPIC = "/brokers/topics/t"
CONFIG = "/config/topics/t"
MARKER = "/admin/delete_topics/t"
VALID_FENCE, STALE_FENCE = Fence(0), Fence(7)


def run(work: Coroutine[Any, Any, None]) -> None:
    async def limited() -> None:
        async with within(scaled(LIMIT_S)):
            await work

    asyncio.run(limited())


@asynccontextmanager
async def store_at(
    address: Address, zookeeper: TestZooKeeper, **settings: int
) -> AsyncIterator[tuple[Store, list[SessionEvent]]]:
    events: list[SessionEvent] = []
    stores: list[Store] = []
    connector = KazooConnector(f"{address}{zookeeper.chroot}", timeout_ms=TIMEOUT_MS)
    session = await connector.open(lambda event: stores[0].handle(event))
    stores.append(Store(session, on_event=events.append, **settings))
    try:
        yield stores[0], events
    finally:
        await session.close()


Scenario = Callable[[Store, Any, Store, list[SessionEvent]], Coroutine[Any, Any, None]]


@pytest.fixture
def run_scenario(zookeeper: TestZooKeeper, cutting_proxy: Any) -> Any:
    """Runs `scenario(store, proxy, other, events)` with one store behind a proxy and another connected directly."""

    def run_with(scenario: Scenario, **settings: int) -> None:
        async def main() -> None:
            async with (
                cutting_proxy(zookeeper.server) as proxy,
                store_at(zookeeper.server, zookeeper) as (other, _),
                store_at(proxy.address, zookeeper, **settings) as (store, events),
            ):
                await other.ensure_paths(["/controller_epoch", "/t"])
                await scenario(store, proxy, other, events)

        run(main())

    return run_with


def names(count: int) -> list[str]:
    return [f"/t/{number}" for number in range(count)]


async def versions(store: Store, paths: list[str]) -> list[int | None]:
    return [node and node.stat.version for node in await store.get_many(paths)]


# --- write_each


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "stale"),
    [
        (2000, (1999,)),
        (400, ()),
        (400, (0,)),
        (400, tuple(range(0, 400, 20))),
        (400, tuple(range(0, 400, 10))),
        (400, tuple(range(400))),
    ],
)
def test_reports_stale_writes_and_applies_the_rest(run_scenario: Any, count: int, stale: tuple[int, ...]) -> None:
    """Uses four chunks, with no, one, five, ten or only stale writes per chunk."""

    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        paths = names(count)
        assert await store.write_each([Create(path, b"0") for path in paths], fence=VALID_FENCE) == [Written(0)] * count
        await other.write_each([SetData(paths[number], b"theirs", 0) for number in stale], fence=VALID_FENCE)
        results = await store.write_each([SetData(path, b"ours", 0) for path in paths], fence=VALID_FENCE)
        for number, (result, node) in enumerate(zip(results, await store.get_many(paths), strict=True)):
            assert node is not None
            assert node.data == (b"theirs" if number in stale else b"ours")
            assert result == (Stale(node) if number in stale else Written(1))
        assert events == []

    run_scenario(scenario, chunk_ops=count // 4)


def test_creates_and_deletes(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.write_all([Create("/t/taken", b"x"), Create("/t/gone"), Create("/t/full"), Create("/t/full/child")])
        ops = [
            Create("/t/new", b"n"),
            Create("/t/taken", b"y"),
            Create("/t/no/parent"),
            Delete("/t/gone", 0),
            Delete("/t/never", 0),
            Delete("/t/full", 0),
            Delete("/t/taken", 4),
            SetData("/t/never", b"", 0),
            Create("/t/last"),
        ]
        results = await store.write_each(ops, fence=VALID_FENCE)
        full, taken = await store.get_many(["/t/full", "/t/taken"])
        assert results == [
            Written(0), Stale(taken), Stale(None), Written(-1), Written(-1),
            Stale(full), Stale(taken), Stale(None), Written(0),
        ]  # fmt: skip

    run_scenario(scenario)


def test_terminates_with_many_rejected_writes(run_scenario: Any) -> None:
    """Each attempt reveals one failure, and there are more failures than attempts."""

    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        ops = [Create(f"/no/{number}" if number % 2 else f"/t/{number}") for number in range(100)]
        results = await store.write_each(ops, fence=VALID_FENCE)
        assert results == [Stale(None) if number % 2 else Written(0) for number in range(100)]

    run_scenario(scenario)


def test_empty_batches(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        assert await store.write_each([], fence=STALE_FENCE) == []
        assert await store.get_many([]) == []
        await store.ensure_paths([])

    run_scenario(scenario)


@pytest.mark.parametrize("size", [1, 7, 500])
def test_over_one_mebibyte_in_all_is_cut_into_chunks(run_scenario: Any, size: int) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        paths = names(30)
        results = await store.write_each([Create(path, b"x" * 100_000) for path in paths], fence=VALID_FENCE)
        assert results == [Written(0)] * 30
        assert [len(node.data) for node in await store.get_many(paths) if node] == [100_000] * 30
        assert events == []  # ZooKeeper would have closed the connection over a larger request

    run_scenario(scenario, chunk_ops=size)


def test_oversized_write_fails_alone(run_scenario: Any) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        ops = [Create("/t/a"), Create("/t/big", b"x" * 1_100_000), Create("/t/b")]
        assert await store.write_each(ops, fence=VALID_FENCE) == [Written(0), TooBig("/t/big"), Written(0)]
        with pytest.raises(RequestTooBigError):
            await store.write_all(ops)
        assert events == []

    run_scenario(scenario)


@pytest.mark.parametrize("phase", ["request", "reply"])
@pytest.mark.parametrize("chunk", [0, 1, 2])
def test_lost_response_is_resolved_by_reading_back(run_scenario: Any, phase: str, chunk: int) -> None:
    """Each znode is written exactly once, whether or not the lost multi was applied."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        paths = names(30)
        await other.write_each([Create(path, b"0") for path in paths[:20]], fence=VALID_FENCE)
        await other.write_each([SetData(paths[3], b"theirs", 0)], fence=VALID_FENCE)
        theirs = await store.get(paths[3])
        proxy.cut_at(phase, MULTI, skip=chunk)
        ops = [*(SetData(path, b"1", 0) for path in paths[:20]), *(Create(path, b"1") for path in paths[20:])]
        results = await store.write_each(ops, fence=VALID_FENCE)
        assert proxy.cuts == 1
        assert results == [Stale(theirs) if number == 3 else Written(int(number < 20)) for number in range(30)]
        assert await versions(store, paths) == [1] * 20 + [0] * 10
        assert events == [SUSPENDED, CONNECTED]

    run_scenario(scenario, chunk_ops=10)


async def lose_write(
    write: Coroutine[Any, Any, Any], proxy: Any, phase: str, other: Store, meanwhile: list[WriteOp]
) -> Any:
    """Cuts the connection at the multi of `write`. The other store applies `meanwhile` before the reconnection."""
    proxy.cut_at(phase, MULTI)
    proxy.refuse(1000)
    writing = asyncio.ensure_future(write)
    await wait_until_async(lambda: proxy.cuts == 1)
    await other.write_all(meanwhile)
    proxy.refuse(0)
    return await writing


@pytest.mark.parametrize("version", [0, -1])
def test_a_lost_write_is_not_repeated_on_a_recreated_znode(run_scenario: Any, version: int) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await store.ensure_paths(names(3))
        ops = [Delete("/t/0", version), SetData("/t/1", b"ours", version), Delete("/t/2", version)]
        recreate = [Delete("/t/0"), Create("/t/0"), Delete("/t/1"), Create("/t/1")]
        results = await lose_write(store.write_each(ops, fence=VALID_FENCE), proxy, "request", other, recreate)
        assert results == [Written(-1), Stale(await other.get("/t/1")), Written(-1)]
        assert await versions(other, names(3)) == [0, 0, None]

    run_scenario(scenario)


def test_a_recursive_deletion_spares_a_recreated_tree(run_scenario: Any) -> None:
    """The second tree gets another child, so the deletion needs a second pass."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths(names(2))
        meanwhile = [Delete("/t/0"), Create("/t/0"), Create("/t/1/child")]
        await lose_write(delete_recursively(store, names(2), fence=VALID_FENCE), proxy, "request", other, meanwhile)
        assert await versions(other, names(2)) == [0, None]

    run_scenario(scenario)


@pytest.mark.parametrize("recreated", [False, True])
def test_a_lost_deletion_marker_is_repeated_only_for_the_same_topic(run_scenario: Any, recreated: bool) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths([TOPIC, "/admin/delete_topics"])
        stat = await store.exists(TOPIC)
        meanwhile = [Delete(TOPIC), Create(TOPIC)] if recreated else [SetData(TOPIC, b"changed")]
        await lose_write(mark_for_deletion(store, "t", stat.czxid), proxy, "request", other, meanwhile)
        assert (await other.exists(MARKER) is None) == recreated

    run_scenario(scenario)


@pytest.mark.parametrize(
    ("phase", "meanwhile", "data"),
    [
        ("request", Check(CONFIG, 0), b"ours"),
        ("reply", Check(TOPIC, 0), b"ours"),
        ("request", Create(TOPIC, b"theirs"), b"theirs"),
    ],
    ids=["lost request", "lost response", "created by another client"],
)
def test_a_lost_topic_creation_is_resolved(run_scenario: Any, phase: str, meanwhile: WriteOp, data: bytes) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await store.ensure_paths(["/brokers/topics", CONFIG])
        created = await lose_write(create_topic(store, "t", b"ours"), proxy, phase, other, [meanwhile])
        assert created == (data == b"ours")
        assert (await other.get(TOPIC)).data == data

    run_scenario(scenario)


@pytest.mark.parametrize(
    "deletion",
    [[Create(MARKER), Delete(TOPIC)], [Delete(TOPIC), Delete(CONFIG)], [Delete(TOPIC), Delete(CONFIG), Create(CONFIG)]],
    ids=["in progress", "complete", "another creation has begun"],
)
def test_a_lost_topic_creation_is_not_repeated_after_a_deletion(run_scenario: Any, deletion: list[WriteOp]) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await store.ensure_paths(["/brokers/topics", "/admin/delete_topics", CONFIG])
        with pytest.raises(RejectedError, match="marked for deletion meanwhile"):
            await lose_write(create_topic(store, "t", b"ours"), proxy, "reply", other, deletion)
        assert await other.exists(TOPIC) is None

    run_scenario(scenario)


def test_the_read_back_can_be_lost_too(run_scenario: Any) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.write_each([Create(path, b"0") for path in names(20)], fence=VALID_FENCE)
        await other.write_each([SetData("/t/3", b"theirs", 0)], fence=VALID_FENCE)
        proxy.cut_at("reply", MULTI_READ)
        results = await store.write_each([SetData(path, b"1", 0) for path in names(20)], fence=VALID_FENCE)
        assert proxy.cuts == 1
        assert [number for number, result in enumerate(results) if result != Written(1)] == [3]

    run_scenario(scenario)


def test_session_expiry_fails_pending_calls(run_scenario: Any, zookeeper: TestZooKeeper) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        proxy.hold()
        writing = asyncio.ensure_future(store.write_each([Create(path) for path in names(50)], fence=VALID_FENCE))
        reading = asyncio.ensure_future(store.get_watched(names(50)))
        await asyncio.sleep(0)
        session = store.session
        await close_session(zookeeper.server, session.session_id, session.password, timeout_s=scaled(LIMIT_S))
        proxy.cut()
        proxy.release()
        for waiting in (writing, reading):
            with pytest.raises(SessionExpiredError):
                await waiting
        assert await versions(other, names(50)) == [None] * 50
        assert events == [SUSPENDED, StateEvent(SessionState.EXPIRED)]

    run_scenario(scenario, chunk_ops=10)


# --- the fence


def test_stale_fence_rejects_creates(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        with pytest.raises(FencedError, match="/controller_epoch"):
            await store.write_each([Create(path) for path in names(25)], fence=STALE_FENCE)
        with pytest.raises(FencedError):
            await store.write_all([Create("/t/a")], fence=STALE_FENCE)
        with pytest.raises(FencedError):
            await store.write_all([Create("/t/a")], fence=Fence(0, "/no/fence"))
        assert await store.children("/t") == Children((), await store.exists("/t"))

    run_scenario(scenario, chunk_ops=10)


def test_stale_fence_rejects_updates(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        paths = names(25)
        await store.write_each([Create(path) for path in paths], fence=VALID_FENCE)
        await other.write_all([SetData("/controller_epoch", b"2", 0)])
        with pytest.raises(FencedError):
            await store.write_each([SetData(path, b"x", 0) for path in paths], fence=VALID_FENCE)
        assert await versions(other, paths) == [0] * 25

    run_scenario(scenario, chunk_ops=10)


def test_fence_that_goes_stale_during_a_connection_loss(run_scenario: Any) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        proxy.cut_at("request", MULTI)
        proxy.refuse(1000)  # until the other store has written
        writing = asyncio.ensure_future(store.write_each([Create(path) for path in names(5)], fence=VALID_FENCE))
        await wait_until_async(lambda: proxy.cuts == 1)
        await other.write_all([SetData("/controller_epoch", b"2", 0)])
        proxy.refuse(0)
        with pytest.raises(FencedError):
            await writing
        assert await versions(other, names(5)) == [None] * 5

    run_scenario(scenario)


def test_without_the_fence_a_deposed_writer_writes(run_scenario: Any) -> None:
    """With the mutant KAFKA-6082, results must also not be read as if a fence check came first."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        with seams.installed(MUTANT):
            await other.write_each([Create("/t/0", b"theirs")], fence=VALID_FENCE)
            theirs = await other.get("/t/0")
            results = await store.write_each([Create(path, b"x") for path in names(25)], fence=STALE_FENCE)
            assert results == [Stale(theirs), *[Written(0)] * 24]
            assert await store.write_all([Create("/t/all")], fence=STALE_FENCE) == (Created("/t/all"),)
            with pytest.raises(BadVersionError):
                await store.write_all([SetData("/t/all", b"", 9)], fence=STALE_FENCE)
            proxy.cut_at("reply", MULTI)
            assert await store.write_each([SetData("/t/1", b"y", 0)], fence=STALE_FENCE) == [Written(1)]
            assert seams.counts()["store.fence"] >= 5

    run_scenario(scenario, chunk_ops=10)


# --- write_all


def test_write_all_is_all_or_nothing(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        created, stat = await store.write_all([Create("/t/a"), SetData("/t/a", b"1")], fence=VALID_FENCE)
        assert created == Created("/t/a")
        assert isinstance(stat, Stat)
        assert stat.version == 1
        for bad, error in (
            (Create("/t/a"), NodeExistsError),
            (SetData("/t/a", b"", 9), BadVersionError),
            (Check("/t/a", 9), BadVersionError),
            (Delete("/t/none"), NoNodeError),
        ):
            with pytest.raises(error) as raised:
                await store.write_all([Create("/t/b"), bad, Create("/t/c")], fence=VALID_FENCE)
            assert raised.value.path == bad.path
        assert await versions(store, ["/t/b", "/t/c"]) == [None, None]

    run_scenario(scenario)


@pytest.mark.parametrize(("phase", "done"), [("request", False), ("reply", True)])
def test_write_all_raises_on_a_lost_response(run_scenario: Any, phase: str, done: bool) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        proxy.cut_at(phase, MULTI)
        with pytest.raises(ConnectionLossError):
            await store.write_all([Create("/t/a")], fence=VALID_FENCE)
        assert (await store.exists("/t/a") is not None) == done

    run_scenario(scenario)


# --- reads


@pytest.mark.parametrize("phase", ["request", "reply"])
def test_sync_is_retried_and_advances_the_last_zxid(run_scenario: Any, phase: str) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.write_all([Create("/t/a")])
        proxy.cut_at(phase, SYNC)
        await store.sync()
        assert proxy.cuts == 1
        assert store.session.last_zxid >= other.session.last_zxid

    run_scenario(scenario)


@pytest.mark.parametrize("phase", ["request", "reply"])
@pytest.mark.parametrize("skip", [0, 3])
def test_reads_are_retried(run_scenario: Any, phase: str, skip: int) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        paths = names(40)
        await other.write_each([Create(path, path.encode()) for path in paths if path != "/t/7"], fence=VALID_FENCE)
        for opcode, read in ((MULTI_READ, store.get_many), (GET_DATA, store.get_watched)):
            proxy.cut_at(phase, opcode, skip=skip)
            nodes = await read(paths)
            assert [node and node.data for node in nodes] == [None if p == "/t/7" else p.encode() for p in paths]
        for opcode in (EXISTS, GET_CHILDREN):
            proxy.cut_at(phase, opcode)
            assert await store.exists("/t/1") is not None
            assert (await store.children("/t") or Children(())).names == tuple(
                sorted(p[3:] for p in paths if p != "/t/7")
            )
        assert proxy.cuts == 4

    run_scenario(scenario, chunk_ops=10)


def test_missing_znode(run_scenario: Any) -> None:
    async def scenario(store: Store, _: Any, other: Store, events: list[SessionEvent]) -> None:
        assert await store.get("/t/a") is None
        assert await store.exists("/t/a") is None
        assert await store.children("/t/a", watch=True) is None
        assert await store.get("/t/a", watch=True) is None
        await other.write_all([Create("/t/a")])
        await wait_until_async(lambda: bool(events))
        assert events == [WatchEvent(WatchKind.CREATED, "/t/a")]

    run_scenario(scenario)


@pytest.mark.parametrize("skip", [0, 1, 3])
@pytest.mark.parametrize("phase", ["request", "reply"])
def test_ensure_paths_over_a_cut_connection(run_scenario: Any, phase: str, skip: int) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        proxy.cut_at(phase, CREATE, skip=skip)
        await store.ensure_paths(["/a/b/c", "/a/d", "/t"])
        assert proxy.cuts == 1
        assert await versions(other, ["/a", "/a/b", "/a/b/c", "/a/d"]) == [0] * 4

    run_scenario(scenario)


def test_ensure_paths_without_a_root(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        session = await KazooConnector(f"{zookeeper.server}/no/such/root", timeout_ms=TIMEOUT_MS).open(
            lambda event: None
        )
        with pytest.raises(NoNodeError):
            await Store(session).ensure_paths(["/a"])
        await session.close()

    run(main())


# --- watches that outlive a connection


async def watch_all(store: Store) -> None:
    await store.get_watched(["/t/changed", "/t/deleted", "/t/again", "/t/same", "/t/created"])
    await store.children("/t/parent", watch=True)
    await store.children("/t/same", watch=True)
    await store.children("/t/deleted", watch=True)


async def change_all(other: Store) -> None:
    await other.write_all([SetData("/t/changed", b"2"), Delete("/t/deleted"), Delete("/t/again"), Create("/t/created")])
    await other.write_all([Create("/t/again"), Create("/t/parent/child")])


CHANGES = {
    WatchEvent(WatchKind.CHANGED, "/t/changed"),
    WatchEvent(WatchKind.DELETED, "/t/deleted"),
    WatchEvent(WatchKind.CHANGED, "/t/again"),
    WatchEvent(WatchKind.CREATED, "/t/created"),
    WatchEvent(WatchKind.CHILDREN, "/t/parent"),
}


async def cut(proxy: Any, events: list[SessionEvent]) -> None:
    """Cuts the connection and blocks reconnection until `release`."""
    proxy.hold()
    proxy.cut()
    await wait_until_async(lambda: SUSPENDED in events)


@pytest.mark.parametrize("again", [None, ("request", EXISTS), ("reply", EXISTS), ("reply", GET_CHILDREN)])
def test_changes_during_a_cut_are_reported(run_scenario: Any, again: tuple[str, int] | None) -> None:
    """Each change is reported once, even if the connection breaks again while the watches are being restored."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths(["/t/changed", "/t/deleted", "/t/again", "/t/same", "/t/parent"])
        await watch_all(store)
        await cut(proxy, events)
        await change_all(other)
        if again is not None:
            proxy.cut_at(*again)
        proxy.release()
        await wait_until_async(lambda: CONNECTED in events)
        await wait_until_async(lambda: len(watch_events(events)) >= len(CHANGES))
        await store.exists("/t")  # flushes everything in flight
        assert set(watch_events(events)) == CHANGES
        assert len(watch_events(events)) == len(CHANGES)
        assert events.index(CONNECTED) < events.index(watch_events(events)[0])
        assert proxy.cuts == (1 if again is None else 2)

        events.clear()
        await other.write_all([SetData("/t/same", b"2"), Create("/t/same/child")])
        await wait_until_async(lambda: len(events) >= 2)  # watches on unchanged znodes were restored too
        assert events == [WatchEvent(WatchKind.CHANGED, "/t/same"), WatchEvent(WatchKind.CHILDREN, "/t/same")]

    run_scenario(scenario)


def watch_events(events: list[SessionEvent]) -> list[WatchEvent]:
    return [event for event in events if isinstance(event, WatchEvent)]


def test_a_loss_between_two_replies_of_one_read_misses_nothing(run_scenario: Any) -> None:
    """The connection is lost after the first znode is read and watched, while the reader waits for the second."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths(names(2))
        proxy.cut_at("reply", GET_DATA, skip=1)
        proxy.refuse(2)
        reading = asyncio.ensure_future(store.get_watched(names(2)))
        await wait_until_async(lambda: SUSPENDED in events)
        await other.write_all([SetData("/t/0", b"new")])
        first, _ = await reading
        assert isinstance(first, Node)
        if first.data != b"new":
            await wait_until_async(lambda: WatchEvent(WatchKind.CHANGED, "/t/0") in events)

    run_scenario(scenario)


def test_fired_or_unwatched_znodes_are_not_reported(run_scenario: Any) -> None:
    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths(names(3))
        await store.get_watched(["/t/0"])
        await store.get_many(["/t/1"])
        await store.get_watched(["/t/2"])
        await other.write_all([SetData("/t/0", b"1")])
        await wait_until_async(lambda: bool(events))
        await cut(proxy, events)
        await other.write_all([SetData("/t/0", b"2"), SetData("/t/1", b"2"), SetData("/t/2", b"2")])
        events.clear()
        proxy.release()
        await wait_until_async(lambda: WatchEvent(WatchKind.CHANGED, "/t/2") in events)
        await store.exists("/t")
        assert watch_events(events) == [WatchEvent(WatchKind.CHANGED, "/t/2")]

    run_scenario(scenario)


def test_a_read_that_waited_for_the_connection_hides_no_change(run_scenario: Any) -> None:
    """The watcher still gets its event if another read sees the new state first."""

    async def scenario(store: Store, proxy: Any, other: Store, events: list[SessionEvent]) -> None:
        await other.ensure_paths(["/t/0"])
        await store.get_watched(["/t/0"])
        await cut(proxy, events)
        reading = asyncio.ensure_future(store.get("/t/0", watch=True))
        await asyncio.sleep(0)
        await other.write_all([SetData("/t/0", b"new")])
        proxy.release()
        node = await reading
        assert node is not None
        assert node.data == b"new"
        await wait_until_async(lambda: WatchEvent(WatchKind.CHANGED, "/t/0") in events)

    run_scenario(scenario)
