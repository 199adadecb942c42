"""The client side of a session on the simulated ZooKeeper server.

It behaves like the kazoo adapter. After a connection loss it reports the state change first, then fails the requests in
flight. It does not restore watches, queues new requests, and keeps reconnecting until the server reports that the
session has expired.
"""

import asyncio
from collections import deque

from pytest_kcontroller.runtime.scheduler import SimLoop, SimTimer
from pytest_kcontroller.sim.zookeeper.link import Connection, Pipe, ZkLink
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.zookeeper.request_size import MAX_REQUEST_BYTES, path_of, size_of
from pytest_kcontroller.zookeeper.session import (
    CLOSE_GRACE_S,
    ConnectionLossError,
    Listener,
    Request,
    RequestTooBigError,
    SessionExpiredError,
    SessionState,
    StateEvent,
    WatchEvent,
    WatchKind,
    ZkError,
)

RETRY_US = (50_000, 200_000)
"""The range of the random delay between connection attempts."""

_ENDED = (SessionState.EXPIRED, SessionState.CLOSED)


class SimConnector:
    """Implements ZkConnector for one simulated process, over the link named `link` (default: the loop's name)."""

    def __init__(
        self, server: SimZooKeeper, loop: SimLoop, *, timeout_ms: int, chroot: str = "", link: str | None = None
    ) -> None:
        self._server = server
        self._loop = loop
        self.timeout_ms = timeout_ms
        self._chroot = chroot
        self._link = server.link(link or loop.name)

    async def open(self, listener: Listener) -> SimSession:
        """Opens a session. `listener` gets no event for the initial connection."""
        session = SimSession(self._link, self._loop, self.timeout_ms, self._chroot, listener)
        try:
            await session.connected()
        except BaseException:
            session.abandon()
            raise
        return session


class SimSession:
    """Implements ZkSession on the simulated server."""

    def __init__(self, link: ZkLink, loop: SimLoop, timeout_ms: int, chroot: str, listener: Listener) -> None:
        self._link = link
        self._loop = loop
        self._scheduler = loop.scheduler
        self._chroot = chroot
        self._listener = listener
        self._requested_timeout_ms = timeout_ms
        self.session_id = 0
        self.password = b""
        self.timeout_ms = 0
        self._state: SessionState | None = None
        self._closing = False
        self.last_zxid = 0
        self.connection: Connection | None = None
        self._ready = False
        """The handshake is done: requests can be sent."""
        self._xid = 0
        self._last_response_us = 0
        """When the server last responded."""
        self._unanswered_us = -1
        """When the last overdue ping was sent (-1: never)."""
        self._requests: deque[tuple[Request, asyncio.Future[object]]] = deque()
        """The unanswered requests, oldest first: in flight, or queued while there is no connection."""
        self._ping_timer: SimTimer | None = None
        self._first: asyncio.Future[None] = loop.create_future()
        self._end: asyncio.Future[None] = loop.create_future()
        self.inbox = Pipe(loop)
        self._connect()

    # --- ZkSession

    @property
    def state(self) -> SessionState:
        return self._state or SessionState.SUSPENDED

    def submit(self, request: Request) -> asyncio.Future[object]:
        future: asyncio.Future[object] = self._loop.create_future()
        if self._closing or self._state in _ENDED:
            _fail(future, SessionExpiredError(path_of(request)))
        elif size_of(request, self._chroot) > MAX_REQUEST_BYTES:
            _fail(future, RequestTooBigError(path_of(request)))
        else:
            self._requests.append((request, future))
            if self._ready:
                self._send(request)
        return future

    def _send(self, request: Request | None) -> None:
        assert self.connection is not None
        self._xid += 1
        self.connection.send(request, self._xid)

    async def close(self) -> None:
        self.abandon()
        await asyncio.shield(self._end)

    # --- lifecycle

    @property
    def alive(self) -> bool:
        """Whether the client's process is running."""
        return self._loop.alive

    async def connected(self) -> None:
        await self._first

    def abandon(self) -> None:
        """Closes the session in the background."""
        if self._closing:
            return
        self._closing = True
        if self._end.done():
            return
        if self._ready:
            self._send(None)
            self._loop.call_at((self._scheduler.now_us + round(CLOSE_GRACE_S * 1e6)) / 1e6, self._force_close)
        else:
            self._force_close()

    def _force_close(self) -> None:
        if not self._end.done():
            self._disconnect()
            self.inbox.abort()
            self.inbox.send(0, self._finish, SessionState.CLOSED)

    def _connect(self) -> None:
        """Tries to connect, and retries until it succeeds or the session ends."""
        if self._closing or self._state in _ENDED or self.connection is not None:
            return
        self.connection = self._link.connect(self, self._chroot)
        if self.connection is None:
            self._retry()
        else:
            self.connection.handshake(self.session_id, self.password, self._requested_timeout_ms)
            self._loop.call_at(
                (self._scheduler.now_us + self._requested_timeout_ms * 1000) / 1e6,
                self._on_handshake_timeout,
                self.connection,
            )

    def _on_handshake_timeout(self, connection: Connection) -> None:
        """Aborts a handshake if the link is too slow for a response within the session timeout.

        The server never sees the handshake, because a proxy drops the buffered data of a closed connection.
        """
        round_trip_us = self._link.base_delay_us("upstream") + self._link.base_delay_us("downstream")
        if connection is self.connection and not self._ready and round_trip_us >= self._requested_timeout_ms * 1000:
            connection.abort(arriving=0, delivered=0)

    def _retry(self) -> None:
        self._loop.call_at((self._scheduler.now_us + self._link.random.randint(*RETRY_US)) / 1e6, self._connect)

    def _ping(self) -> None:
        """Pings three times per session timeout, by updating the server's session timer directly.

        Like kazoo, drops the connection if a ping is still unanswered when the next one is due.
        """
        connection = self.connection
        if connection is None or not self._ready:
            return
        now_us = self._scheduler.now_us
        period_us = self.timeout_ms * 1000 // 3
        upstream_us = self._link.base_delay_us("upstream")
        round_trip_us = upstream_us + self._link.base_delay_us("downstream")
        responsive = connection.responsive and not self._link.resets("upstream")
        if responsive and upstream_us < 2 * period_us:
            self._link.server.touch(connection, now_us + upstream_us)
        if self._link.resets("upstream") or (responsive and self._link.resets("downstream")):
            connection.abort(delivered=0)  # reset by the ping or by its response
            return
        if responsive and not self.inbox.held and round_trip_us < period_us:
            self._last_response_us = now_us + round_trip_us
        elif self._last_response_us <= self._unanswered_us:
            connection.abort(delivered=0)
            return
        else:
            self._unanswered_us = now_us
        self._ping_timer = self._loop.call_at((now_us + period_us) / 1e6, self._ping)

    def _change(self, state: SessionState) -> None:
        if state == self._state or self._state in _ENDED:
            return
        self._state = state
        if self._first.done():
            self._listener(StateEvent(state))
        elif state == SessionState.CONNECTED:
            self._first.set_result(None)

    # --- messages from the server

    def on_connected(self, connection: Connection, session_id: int, password: bytes, timeout_ms: int) -> None:
        if connection is not self.connection:
            return
        self.session_id = session_id
        self.password = password
        self.timeout_ms = timeout_ms
        self._ready = True
        self._last_response_us = self._scheduler.now_us
        self._xid = 0
        for request, _ in self._requests:
            self._send(request)
        self._ping_timer = self._loop.call_at((self._scheduler.now_us + timeout_ms * 1000 // 3) / 1e6, self._ping)
        self._change(SessionState.CONNECTED)

    def on_expired(self) -> None:
        self._finish(SessionState.EXPIRED)

    def on_closed(self) -> None:
        self._finish(SessionState.CLOSED)

    def on_reply(self, result: object, zxid: int) -> None:
        """Completes the oldest request. `zxid` is the last transaction on the responding server."""
        self._last_response_us = self._scheduler.now_us
        self.last_zxid = zxid
        _, future = self._requests.popleft()
        if isinstance(result, ZkError):
            _fail(future, result)
        elif not future.done():
            future.set_result(result)

    def on_watch(self, kind: WatchKind, path: str) -> None:
        self._last_response_us = self._scheduler.now_us
        if not self._closing:  # like kazoo, ignore watches while closing, even for the session's own ephemerals
            self._listener(WatchEvent(kind, path))

    def on_loss(self, connection: Connection) -> None:
        """Reports the state change, then fails the requests in flight, one per loop iteration."""
        if connection is not self.connection:
            return
        was_ready = self._ready
        self._disconnect()
        if self._closing:
            self._finish(SessionState.CLOSED)
            return
        if was_ready:
            lost, self._requests = self._requests, deque()
            for request, future in lost:
                self.inbox.send(0, _fail, future, ConnectionLossError(path_of(request)))
        self._retry()
        self._change(SessionState.SUSPENDED)

    def _disconnect(self) -> None:
        connection, self.connection = self.connection, None
        self._ready = False
        if self._ping_timer is not None:
            self._ping_timer.cancel()
        if connection is not None:
            connection.abandon()
            self.inbox.release()  # only the client's own items remain, and a hold applies only to the network

    def _finish(self, state: SessionState) -> None:
        if self._end.done():
            return
        self._disconnect()
        self._end.set_result(None)
        self._change(state)
        while self._requests:
            request, future = self._requests.popleft()
            _fail(future, SessionExpiredError(path_of(request)))


def _fail(future: asyncio.Future[object], error: ZkError) -> None:
    if not future.done():
        future.set_exception(error)
        future.exception()  # marks it as retrieved, or asyncio would log every request of a lost session
