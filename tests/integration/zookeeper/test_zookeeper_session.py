"""KazooSession on a real ZooKeeper: delivery order, session identity, and connection loss in every phase."""

import asyncio
import errno
import gc
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

import pytest
from kazoo.client import KazooClient

from pytest_kcontroller.fixtures.zk.zookeeper import TestZooKeeper
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector, KazooSession
from pytest_kcontroller.zookeeper.session import (
    CLOSE_GRACE_S,
    BadVersionError,
    Check,
    Children,
    ConnectionLossError,
    Create,
    Created,
    Delete,
    Exists,
    GetChildren,
    GetData,
    Multi,
    MultiRead,
    Node,
    NodeExistsError,
    NoNodeError,
    RequestTooBigError,
    RolledBackError,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    SetData,
    Stat,
    StateEvent,
    WatchEvent,
    WatchKind,
)
from tests.tools.waiting import wait_until_async

LIMIT_S = 30
TIMEOUT_MS = 30_000
"""Long enough that a busy machine does not cost the session or its connection."""
RACES = 1000
BURST = 5
SET_DATA, GET_DATA = 5, 4
SUSPENDED, CONNECTED = StateEvent(SessionState.SUSPENDED), StateEvent(SessionState.CONNECTED)
EXPIRED, CLOSED = StateEvent(SessionState.EXPIRED), StateEvent(SessionState.CLOSED)


def run(work: Coroutine[Any, Any, None]) -> None:
    async def limited() -> None:
        async with within(scaled(LIMIT_S)):
            await work

    asyncio.run(limited())


@asynccontextmanager
async def session(
    address: Address | str, zookeeper: TestZooKeeper, *, timeout_ms: int = TIMEOUT_MS, chroot: str | None = None
) -> AsyncIterator[tuple[KazooSession, list[SessionEvent]]]:
    events: list[SessionEvent] = []
    hosts = f"{address}{zookeeper.chroot if chroot is None else chroot}"
    opened = await KazooConnector(hosts, timeout_ms=timeout_ms).open(events.append)
    try:
        yield opened, events
    finally:
        await opened.close()


def test_creates_the_chroot_on_request(zookeeper: TestZooKeeper, zk: KazooClient) -> None:
    async def main() -> None:
        connector = KazooConnector(f"{zookeeper.connect_string}/a/b:9", timeout_ms=TIMEOUT_MS, create_chroot=True)
        for path in ("/one", "/two"):
            opened = await connector.open(lambda event: None)
            await opened.submit(Create(path))
            await opened.close()

    run(main())
    assert sorted(zk.get_children("/a/b:9")) == ["one", "two"]


# --- delivery order


class PlainSession:
    """KazooSession without its FIFO: kazoo's two delivery threads each post to the loop."""

    def __init__(self, hosts: str, listener: Callable[[SessionEvent], None]) -> None:
        self._client, self._listener = KazooClient(hosts), listener
        self._client.start(timeout=scaled(LIMIT_S))
        self._loop = asyncio.get_running_loop()

    def submit(self, request: GetData) -> asyncio.Future[Any]:
        future = self._loop.create_future()

        def watched(event: Any) -> None:
            self._loop.call_soon_threadsafe(self._listener, WatchEvent(WatchKind.CHANGED, event.path))

        def answered(result: Any) -> None:
            data, stat = result.get()
            self._loop.call_soon_threadsafe(future.set_result, Node(data, stat))

        self._client.get_async(request.path, watched if request.watch else None).rawlink(answered)
        return future

    async def close(self) -> None:
        self._client.stop()
        self._client.close()


async def is_overtaken(reader: Any, writer: KazooSession, events: list[SessionEvent]) -> bool:
    """Runs one race. True: the watch event came after a reply with the new state, or before one with the old."""
    events.clear()
    before = await reader.submit(GetData("/raced", watch=True))
    write = writer.submit(SetData("/raced", b""))
    newer = late = False
    while not newer:  # reads follow each other closely, so that one is just behind the event
        for reply in [reader.submit(GetData("/raced")) for _ in range(BURST)]:
            newer = newer or (await reply).stat.mzxid > before.stat.mzxid
            late = late or newer == (not events)
    await wait_until_async(lambda: bool(events))
    assert events == [WatchEvent(WatchKind.CHANGED, "/raced")]
    written: Any = await write
    assert written.mzxid > before.stat.mzxid
    return late


async def overtaken(reader: Any, writer: KazooSession, events: list[SessionEvent], races: int) -> int:
    """Counts the lost races. Each has its own time limit, because their total time depends on the machine."""
    count = 0
    for _ in range(races):
        async with within(scaled(LIMIT_S)):
            count += await is_overtaken(reader, writer, events)
    return count


@pytest.mark.slow
def test_a_reply_never_overtakes_the_watch_event_before_it(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        async with session(zookeeper.server, zookeeper) as (writer, _):
            await writer.submit(Create("/raced"))
            async with session(zookeeper.server, zookeeper) as (reader, events):
                assert await overtaken(reader, writer, events, RACES) == 0

    asyncio.run(main())


@pytest.mark.exhaustive
def test_plain_kazoo_loses_the_same_race(zookeeper: TestZooKeeper) -> None:
    """Shows that the previous test exercises a real race."""

    async def main() -> None:
        events: list[SessionEvent] = []
        async with session(zookeeper.server, zookeeper) as (writer, _):
            await writer.submit(Create("/raced"))
            reader = PlainSession(zookeeper.connect_string, events.append)
            try:
                lost = 0
                for _ in range(10):  # the first thousand is enough, unless the machine is very busy
                    if not lost:
                        lost = await overtaken(reader, writer, events, RACES)
                assert lost
            finally:
                await reader.close()

    asyncio.run(main())


def test_loss_is_reported_before_failed_requests_and_reconnection(zookeeper: TestZooKeeper, cutting_proxy: Any) -> None:
    async def main() -> None:
        order: list[object] = []
        async with cutting_proxy(zookeeper.server) as proxy:
            hosts = f"{proxy.address}{zookeeper.chroot}"
            opened = await KazooConnector(hosts, timeout_ms=TIMEOUT_MS).open(order.append)
            proxy.cut_at("request", GET_DATA)
            for number in range(3):
                opened.submit(GetData("/")).add_done_callback(
                    lambda done, number=number: order.append((number, type(done.exception())))
                )
            await wait_until_async(lambda: CONNECTED in order)
            lost = [(number, ConnectionLossError) for number in range(3)]
            assert order == [SUSPENDED, *lost, CONNECTED]
            await opened.close()
            assert order[-1] == CLOSED

    run(main())


def test_a_deletion_fires_data_and_child_watch_once(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        async with session(zookeeper.server, zookeeper) as (opened, events):
            await opened.submit(Create("/gone"))
            opened.submit(GetData("/gone", watch=True))
            opened.submit(GetChildren("/gone", watch=True))
            await opened.submit(Delete("/gone"))
            await opened.submit(Exists("/gone"))
            assert events == [WatchEvent(WatchKind.DELETED, "/gone")]

    run(main())


# --- connection loss


async def cut_idle(proxy: Any, opened: KazooSession) -> None:
    proxy.cut()
    await wait_until_async(lambda: opened.state == SessionState.SUSPENDED)


async def before_send(proxy: Any, opened: KazooSession) -> None:
    proxy.hold()
    await cut_idle(proxy, opened)
    asyncio.get_running_loop().call_later(0.1, proxy.release)


async def during_reconnect(proxy: Any, opened: KazooSession) -> None:
    proxy.refuse(3)
    await cut_idle(proxy, opened)


async def after_send(proxy: Any, opened: KazooSession) -> None:
    proxy.cut_at("request", SET_DATA)


async def after_effect(proxy: Any, opened: KazooSession) -> None:
    proxy.cut_at("reply", SET_DATA)


@pytest.mark.parametrize(
    ("cut", "lost", "version"),
    [
        pytest.param(before_send, False, 1, id="before-send"),
        pytest.param(during_reconnect, False, 1, id="during-reconnect"),
        pytest.param(after_send, True, 0, id="after-send-before-effect"),
        pytest.param(after_effect, True, 1, id="after-effect-before-reply"),
    ],
)
def test_cut_in_every_phase(
    zookeeper: TestZooKeeper,
    cutting_proxy: Any,
    cut: Callable[[Any, KazooSession], Awaitable[None]],
    lost: bool,
    version: int,
) -> None:
    async def main() -> None:
        async with (
            cutting_proxy(zookeeper.server) as proxy,
            session(proxy.address, zookeeper) as (opened, events),
        ):
            await opened.submit(Create("/x"))
            await cut(proxy, opened)
            future = opened.submit(SetData("/x", b"1"))
            if lost:
                with pytest.raises(ConnectionLossError):
                    await future
            else:
                stat: Any = await future
                assert stat.version == 1
            stat = await opened.submit(Exists("/x"))
            assert stat.version == version
            assert proxy.cuts == 1
            assert events == [SUSPENDED, CONNECTED]
            assert proxy.handshakes[0] == 0
            assert set(proxy.handshakes[1:]) == {opened.session_id}  # always the same session

    run(main())


@pytest.mark.slow
def test_many_requests_during_a_cut_do_not_block_and_all_complete(zookeeper: TestZooKeeper, cutting_proxy: Any) -> None:
    """Plain kazoo blocks the caller after about 280 requests."""

    async def main() -> None:
        async with (
            cutting_proxy(zookeeper.server) as proxy,
            session(proxy.address, zookeeper) as (opened, _),
        ):
            proxy.hold()
            await cut_idle(proxy, opened)
            futures = [opened.submit(GetData("/")) for _ in range(3000)]
            assert not any(future.done() for future in futures)
            proxy.release()
            for future in futures:
                assert isinstance(await future, Node)

    run(main())


@pytest.mark.slow
def test_unawaited_lost_requests_are_not_logged(
    zookeeper: TestZooKeeper, cutting_proxy: Any, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        async with (
            cutting_proxy(zookeeper.server) as proxy,
            session(proxy.address, zookeeper) as (opened, events),
        ):
            proxy.cut_at("request", GET_DATA)
            for _ in range(10):
                opened.submit(GetData("/"))
            opened.submit(Create("/big", b"x" * 2_000_000))
            await wait_until_async(lambda: CONNECTED in events)
            gc.collect()

    gc.collect()  # garbage of earlier tests
    with caplog.at_level(logging.ERROR):
        run(main())
    assert caplog.records == []


# --- the end of a session


async def connected(server: Address) -> set[int]:
    """Returns the ids of the sessions that the server lists as connected."""
    reader, writer = await asyncio.open_connection(server.host, server.port)
    writer.write(b"cons")
    text = (await reader.read(-1)).decode()
    writer.close()
    return {int(field.partition("=")[2], 16) for field in text.split(",") if field.startswith("sid=0x")}


def test_an_expired_session_never_becomes_another_one(zookeeper: TestZooKeeper, cutting_proxy: Any) -> None:
    async def main() -> None:
        order: list[object] = []
        async with (
            cutting_proxy(zookeeper.server) as proxy,
            session(zookeeper.server, zookeeper) as (other, _),
        ):
            await other.submit(Create("/x"))
            connector = KazooConnector(f"{proxy.address}{zookeeper.chroot}", timeout_ms=TIMEOUT_MS)
            old = await connector.open(order.append)
            await old.submit(GetData("/x", watch=True))
            proxy.hold()
            for number in range(3):
                old.submit(SetData("/x", b"old")).add_done_callback(
                    lambda done, number=number: order.append((number, type(done.exception())))
                )
            proxy.cut()
            await wait_until_async(lambda: old.state == SessionState.SUSPENDED)
            await close_session(zookeeper.server, old.session_id, old.password, timeout_s=scaled(LIMIT_S))
            waiting = old.submit(SetData("/x", b"old"))  # would be the first request of a new connection
            proxy.release()
            with pytest.raises(SessionExpiredError):
                await waiting
            lost = [(number, ConnectionLossError) for number in range(3)]
            assert order == [SUSPENDED, *lost, EXPIRED]
            # kazoo would open a new session after its retry delay, so the thread must exit without a call of close().
            await wait_until_async(lambda: old._ended.done() or proxy.handshakes.count(0) > 1)
            assert proxy.handshakes == [0, old.session_id]
            assert other.session_id in await connected(zookeeper.server)
            assert old.session_id not in await connected(zookeeper.server)

            fresh: list[SessionEvent] = []
            new = await connector.open(fresh.append)
            assert new.session_id != old.session_id
            await other.submit(SetData("/x", b"new"))
            with pytest.raises(SessionExpiredError):
                await old.submit(SetData("/x", b"old"))
            node: Any = await new.submit(GetData("/x"))
            assert (node.data, node.stat.version) == (b"new", 1)
            assert fresh == []  # the watch was the old session's
            await old.close()
            assert old.state == SessionState.EXPIRED
            assert order == [SUSPENDED, *lost, EXPIRED]
            assert proxy.handshakes == [0, old.session_id, 0]  # the last handshake is the explicit open
            await new.close()

    run(main())


@pytest.mark.slow
def test_natural_expiry(zookeeper: TestZooKeeper, cutting_proxy: Any) -> None:
    """ZooKeeper expires a session that sends no pings."""

    async def main() -> None:
        async with (
            cutting_proxy(zookeeper.server) as proxy,
            session(zookeeper.server, zookeeper) as (other, other_events),
            session(proxy.address, zookeeper, timeout_ms=4000) as (opened, events),
        ):
            await opened.submit(Create("/mine", ephemeral=True))
            assert isinstance(await other.submit(Exists("/mine", watch=True)), Stat)
            proxy.hold()
            await wait_until_async(lambda: WatchEvent(WatchKind.DELETED, "/mine") in other_events)
            proxy.cut()
            proxy.release()
            await wait_until_async(lambda: EXPIRED in events)
            with pytest.raises(SessionExpiredError):
                await opened.submit(GetData("/"))
            assert proxy.handshakes.count(0) == 1

    run(main())


def test_close_ends_the_session_in_zookeeper_at_once(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        async with session(zookeeper.server, zookeeper) as (other, _):
            async with session(zookeeper.server, zookeeper) as (opened, events):
                created = opened.submit(Create("/mine", ephemeral=True))
                await opened.close()
                assert await created == Created("/mine")  # earlier requests complete first
                assert await other.submit(Exists("/mine")) is None
                assert (opened.state, events) == (SessionState.CLOSED, [CLOSED])
                with pytest.raises(SessionExpiredError):
                    await opened.submit(GetData("/"))
            assert events == [CLOSED]  # closed twice, reported once

    run(main())


def test_close_ends_although_the_listener_raises(zookeeper: TestZooKeeper) -> None:
    """A node's listener writes the history, and the disk may be full."""

    async def main() -> None:
        def full(event: SessionEvent) -> None:
            raise OSError(errno.ENOSPC, f"{event} could not be written")

        raised: list[str] = []
        asyncio.get_running_loop().set_exception_handler(lambda _, context: raised.append(str(context["exception"])))
        opened = await KazooConnector(zookeeper.connect_string, timeout_ms=TIMEOUT_MS).open(full)
        await opened.close()
        assert len(raised) == 1, raised
        assert "could not be written" in raised[0]

    run(main())


@pytest.mark.parametrize("state", ["connected", "suspended"])
def test_close_does_not_wait_for_a_host_that_does_not_answer(
    zookeeper: TestZooKeeper, cutting_proxy: Any, state: str
) -> None:
    async def main() -> None:
        async with cutting_proxy(zookeeper.server) as proxy:
            events: list[SessionEvent] = []
            connector = KazooConnector(f"{proxy.address}{zookeeper.chroot}", timeout_ms=TIMEOUT_MS)
            opened = await connector.open(events.append)
            proxy.hold()
            if state == "suspended":
                await cut_idle(proxy, opened)
                await wait_until_async(lambda: len(proxy.handshakes) > 1)
            waiting = opened.submit(GetData("/"))
            async with within(scaled(CLOSE_GRACE_S + 2)):
                await opened.close()
            assert events[-1] == CLOSED
            with pytest.raises((SessionExpiredError, ConnectionLossError)):
                await waiting

    run(main())


def test_open_can_be_cancelled_while_the_server_is_silent(zookeeper: TestZooKeeper, cutting_proxy: Any) -> None:
    async def main() -> None:
        async with cutting_proxy(zookeeper.server) as proxy:
            proxy.hold()
            connector = KazooConnector(str(proxy.address), timeout_ms=TIMEOUT_MS)
            opening = asyncio.create_task(connector.open(lambda event: None))
            await wait_until_async(lambda: bool(proxy.handshakes))
            opening.cancel()
            with pytest.raises(asyncio.CancelledError):
                await opening
            assert proxy.handshakes == [0]

    run(main())


# --- requests and responses


async def negotiated(server: Address, session_id: int) -> int | None:
    """Returns the session timeout that the server lists, or None if the session is not connected."""
    reader, writer = await asyncio.open_connection(server.host, server.port)
    writer.write(b"cons")
    text = (await reader.read(-1)).decode()
    writer.close()
    lines = [line for line in text.splitlines() if f"sid={session_id:#x}," in line]
    return int(lines[0].partition("to=")[2].partition(",")[0]) if lines else None


@pytest.mark.parametrize("requested_ms", [300, 4000, 3_600_000])
def test_timeout_is_the_one_that_the_server_granted(zookeeper: TestZooKeeper, requested_ms: int) -> None:
    async def main() -> None:
        while True:
            async with session(zookeeper.server, zookeeper, timeout_ms=requested_ms) as (opened, _):
                granted = await negotiated(zookeeper.server, opened.session_id)
            if granted is not None:  # the shortest session may expire before the query
                break
        assert opened.timeout_ms == granted
        assert (granted == requested_ms) == (requested_ms == 4000)

    run(main())


@pytest.mark.parametrize("in_chroot", [True, False])
def test_every_request_with_and_without_a_chroot(zookeeper: TestZooKeeper, in_chroot: bool) -> None:
    async def main() -> None:
        root = "" if in_chroot else zookeeper.chroot
        chroot = zookeeper.chroot if in_chroot else ""
        async with (
            session(zookeeper.server, zookeeper, chroot=chroot) as (opened, events),
            session(zookeeper.server, zookeeper, chroot="") as (bare, _),
        ):
            submit = opened.submit
            top: Any = await submit(GetChildren(root or "/", watch=True))
            assert top.names == ()
            assert await submit(Exists(f"{root}/a", watch=True)) is None
            assert await submit(Create(f"{root}/a", b"1")) == Created(f"{root}/a")
            sequence: Any = await submit(Create(f"{root}/a/s-", sequence=True, ephemeral=True))
            assert sequence == Created(f"{root}/a/s-0000000000")
            node: Any = await submit(GetData(f"{root}/a", watch=True))
            assert (node.data, node.stat.children, node.stat.ephemeral_owner) == (b"1", 1, 0)
            owned: Any = await submit(Exists(sequence.path))
            assert owned.ephemeral_owner == opened.session_id
            stat: Any = await submit(SetData(f"{root}/a", b"2", 0))
            assert stat.version == 1
            results: Any = await submit(
                Multi((Check(f"{root}/a", 1), Create(f"{root}/b"), SetData(f"{root}/a", b"3"), Delete(f"{root}/b")))
            )
            assert results[:2] == (None, Created(f"{root}/b"))
            assert (results[2].version, results[3]) == (2, None)
            read: Any = await submit(
                MultiRead((GetData(f"{root}/a"), GetChildren(f"{root}/a"), GetData(f"{root}/no"), GetData(root or "/")))
            )
            assert (read[0].data, read[0].stat.version) == (b"3", 2)
            assert read[1] == Children(("s-0000000000",))
            assert isinstance(read[2], NoNodeError)
            assert read[2].path == f"{root}/no"
            assert read[3].stat.children == 1
            at: Any = await bare.submit(GetData(f"{zookeeper.chroot}/a"))  # the real path
            assert at.data == b"3"
            assert await submit(Delete(sequence.path)) is None
            assert events == [
                WatchEvent(WatchKind.CREATED, f"{root}/a"),
                WatchEvent(WatchKind.CHILDREN, root or "/"),
                WatchEvent(WatchKind.CHANGED, f"{root}/a"),
            ]

    run(main())


def test_errors_by_request_and_by_operation(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        async with session(zookeeper.server, zookeeper) as (opened, _):
            submit = opened.submit
            await submit(Create("/a"))
            for request, error in (
                (Create("/a"), NodeExistsError),
                (Create("/no/child"), NoNodeError),
                (SetData("/a", b"", 7), BadVersionError),
                (Delete("/no"), NoNodeError),
                (GetData("/no"), NoNodeError),
                (GetChildren("/no"), NoNodeError),
            ):
                with pytest.raises(error) as raised:
                    await submit(request)
                assert raised.value.path == request.path
            results: Any = await submit(Multi((SetData("/a", b"x"), Check("/a", 7), Create("/b"))))
            assert [type(result) for result in results] == [RolledBackError, BadVersionError, RolledBackError]
            node: Any = await submit(GetData("/a"))
            assert node.stat.version == 0
            assert await submit(Exists("/b")) is None

    run(main())


def test_a_request_over_the_packet_limit_is_not_sent(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        async with session(zookeeper.server, zookeeper) as (opened, events):
            half = b"x" * 600_000
            with pytest.raises(RequestTooBigError):
                await opened.submit(Multi((Create("/a", half), Create("/b", half))))
            with pytest.raises(RequestTooBigError):
                await opened.submit(Create("/a", half + half))
            assert await opened.submit(Create("/a", b"x" * 990_000)) == Created("/a")
            assert events == []

    run(main())
