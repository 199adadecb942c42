"""Implements ZkSession with kazoo, correcting three of kazoo's behaviours.

Ordering: kazoo reads the socket in one thread and passes replies and watch events to two others, so a reply can
overtake an earlier watch event. Here the reader thread posts everything to one FIFO in wire order, which the loop
drains one item at a time: replies through `_Reply`, watch events through `_Handler`, and states through kazoo's
listener.

Expiry: kazoo opens a new session after an expiry, so a request could run in an unintended session. Here the callback
that reports the expiry stops the client, so a KazooSession is always exactly one session.

Connection loss: the state change is reported first, then the pending requests fail. Queued requests fail too, as in
ZooKeeper's Java client, so that a later request is never applied after an earlier one was lost.
"""

import asyncio
import contextlib
import logging
import socket
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from types import FunctionType, SimpleNamespace
from typing import Any

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss
from kazoo.handlers.threading import SequentialThreadingHandler
from kazoo.protocol import serialization as jute
from kazoo.protocol.connection import ConnectionHandler
from kazoo.protocol.states import EventType, KazooState, KeeperState, WatchedEvent
from kazoo.retry import KazooRetry

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.zookeeper import session as port
from pytest_kcontroller.zookeeper.connect_string import ConnectString
from pytest_kcontroller.zookeeper.kazoo_codec import decode_response, encode_request, translate_error
from pytest_kcontroller.zookeeper.request_size import MAX_REQUEST_BYTES, path_of, size_of
from pytest_kcontroller.zookeeper.session import SessionState, StateEvent, WatchEvent, WatchKind

_log = logging.getLogger(__name__)
logging.getLogger("kazoo").addHandler(logging.NullHandler())  # or Python prints kazoo's warnings to stderr

_KINDS = {
    EventType.CREATED: WatchKind.CREATED,
    EventType.DELETED: WatchKind.DELETED,
    EventType.CHANGED: WatchKind.CHANGED,
    EventType.CHILD: WatchKind.CHILDREN,
}


class KazooConnector:
    """Opens sessions at `hosts` (HOST:PORT[,HOST:PORT][/chroot]), requesting the session timeout `timeout_ms`.

    `create_chroot` creates a missing chroot. `user` is USER:PASSWORD for the `digest` scheme, or None for no
    authentication.
    """

    def __init__(
        self,
        hosts: str,
        *,
        timeout_ms: int,
        create_chroot: bool = False,
        close_grace_s: float = port.CLOSE_GRACE_S,
        user: str | None = None,
    ) -> None:
        self._hosts = hosts
        self._timeout_ms = timeout_ms
        self._makes_chroot = create_chroot
        self._close_grace_s = close_grace_s
        self._user = user

    async def open(self, listener: port.Listener) -> KazooSession:
        """Opens a session. `listener` gets no event for the initial connection."""
        if self._makes_chroot:
            await self._ensure_chroot()
            self._makes_chroot = False
        session = KazooSession(self._hosts, self._timeout_ms, self._close_grace_s, listener, self._user)
        try:
            await session.connected()
        except BaseException:
            session.abandon()
            raise
        return session

    async def _ensure_chroot(self) -> None:
        """Creates the chroot like KafkaZkClient.createChrootIfNecessary. Raises EnvironmentFailure on a server error."""
        address = ConnectString.parse(self._hosts)
        if not address.chroot:
            return
        session = KazooSession(address.hosts, self._timeout_ms, self._close_grace_s, lambda _: None, self._user)
        try:
            await session.connected()
            for path in address.prefixes:
                if await session.submit(port.Exists(path)) is not None:
                    continue  # a create would be rejected under a read-only parent
                with contextlib.suppress(port.NodeExistsError):
                    await session.submit(port.Create(path))
            await session.close()
        except port.ZkError as error:
            raise EnvironmentFailure(
                f"cannot create the chroot {address.chroot}: {error}", where=address.hosts
            ) from None
        finally:
            session.abandon()


class KazooSession:
    """Implements ZkSession with a dedicated kazoo client."""

    def __init__(
        self, hosts: str, timeout_ms: int, close_grace_s: float, listener: port.Listener, user: str | None = None
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._close_grace_s = close_grace_s
        self._listener = listener
        self._state: SessionState | None = None
        self._closing = False
        self._close_timer: asyncio.TimerHandle | None = None
        self._inbox: deque[tuple[Callable[..., object], tuple[object, ...]]] = deque()
        self._draining = False
        self._posting = threading.Lock()
        self._outstanding: dict[int, _Reply] = {}
        self._submitted = 0
        self._first = self._loop.create_future()
        self._ended = self._loop.create_future()
        self._handler = _Handler(self._post)
        self._last_watch: WatchedEvent | None = None
        self.last_zxid = 0
        self._client = _Client(
            self._on_loss,
            hosts=hosts,
            timeout=timeout_ms / 1000,
            handler=self._handler,
            auth_data=[] if user is None else [("digest", user)],
            connection_retry=create_connection_retry(self._handler),
        )
        self._chroot = self._client.chroot
        self._connection = _Connection(self._client, self._on_thread_exit)
        self._client._connection = self._connection
        self._client.add_listener(self._on_state)
        self._client.start_async()

    # --- ZkSession

    @property
    def session_id(self) -> int:
        return self._connection.session_id

    @property
    def password(self) -> bytes:
        return self._connection.password

    @property
    def timeout_ms(self) -> int:
        return self._connection.timeout_ms

    @property
    def state(self) -> SessionState:
        return self._state or SessionState.SUSPENDED

    def submit(self, request: port.Request) -> asyncio.Future[object]:
        future: asyncio.Future[object] = self._loop.create_future()
        if self._closing or self._state in (SessionState.EXPIRED, SessionState.CLOSED):
            return _failed(future, port.SessionExpiredError(path_of(request)))
        if size_of(request, self._chroot) > MAX_REQUEST_BYTES:
            return _failed(future, port.RequestTooBigError(path_of(request)))
        self._submitted += 1
        reply = _Reply(self, self._submitted, request, future)
        self._outstanding[self._submitted] = reply
        # KazooClient._call without its checks. _finish fails whatever an exiting reader thread leaves in the queue.
        self._client._queue.append((encode_request(request, self._chroot, self._on_watch), reply))
        self._connection.wake()
        return future

    async def close(self) -> None:
        self.abandon()
        await asyncio.shield(self._ended)

    # --- lifecycle

    async def connected(self) -> None:
        await self._first

    def abandon(self) -> None:
        """Closes the session in the background, like KazooClient.stop without waiting for the reader thread."""
        if self._closing:
            return
        self._closing = True
        self._client._stopped.set()
        self._client._queue.append((jute.CloseInstance, None))
        self._connection.wake()
        if not self._ended.done():
            self._close_timer = self._loop.call_later(self._close_grace_s, self._hang_up)

    def _hang_up(self) -> None:
        """Ends the session locally. The reader thread may still wait for an unresponsive host, but is now ignored."""
        self._connection.hang_up()
        self._finish()

    def _on_loss(self) -> None:
        """Reports a connection loss from the reader thread, before the requests in flight are failed."""
        self._post(self._change, SessionState.SUSPENDED)

    def _on_state(self, state: str) -> None:
        """Handles a change of kazoo's connection state. Runs in the reader thread."""
        if state == KazooState.CONNECTED:
            self._post(self._change, SessionState.CONNECTED)
        elif self._client._state == KeeperState.EXPIRED_SESSION:
            self._client._stopped.set()
            self._post(self._change, SessionState.EXPIRED)

    def _change(self, state: SessionState) -> None:
        if state == self._state or self._state in (SessionState.EXPIRED, SessionState.CLOSED):
            return
        self._state = state
        if not self._first.done():
            if state == SessionState.CONNECTED:
                self._first.set_result(None)
            return
        self._listener(StateEvent(state))

    def _on_thread_exit(self) -> None:
        """Handles the exit of the reader thread, and is the last call in it."""
        self._client.close()
        self._post(self._finish)

    def _finish(self) -> None:
        if self._close_timer is not None:
            self._close_timer.cancel()
        try:
            self._change(SessionState.CLOSED)
        finally:  # even if the listener raises, waiters must be released
            for number in list(self._outstanding):
                self._outstanding[number].fail(port.SessionExpiredError())
            if not self._ended.done():
                self._ended.set_result(None)

    # --- handover from the reader thread

    def _post(self, call: Callable[..., object], *args: object) -> None:
        """Queues a call for the event loop. Runs in the reader thread."""
        with self._posting:
            self._inbox.append((call, args))
            if self._draining:
                return
            self._draining = True
        try:
            self._loop.call_soon_threadsafe(self._drain)
        except RuntimeError:
            _log.debug("the loop is closed: dropping %r", call)

    def _drain(self) -> None:
        """Delivers one item per loop iteration, so that its waiter runs before the next item.

        If two replies completed in one iteration, a task could see the second before a watch event that came between
        them.
        """
        call, args = self._inbox.popleft()
        try:
            call(*args)
        finally:
            with self._posting:
                self._draining = bool(self._inbox)
            if self._draining:
                self._loop.call_soon(self._drain)

    def _on_watch(self, event: WatchedEvent) -> None:
        if event is self._last_watch:
            return  # kazoo reports a deletion twice, to the data watch and to the child watch
        self._last_watch = event
        if (kind := _KINDS.get(event.type)) is not None:  # NONE: kazoo has forgotten its watches
            self._listener(WatchEvent(kind, event.path))


class _Handler(SequentialThreadingHandler):
    """A kazoo handler without callback threads: the reader thread posts each watch event itself."""

    def __init__(self, post: Callable[..., None]) -> None:
        super().__init__()
        self._post = post

    def start(self) -> None:
        self._running = True

    def stop(self) -> None:
        self._running = False

    def dispatch_callback(self, callback: Any) -> None:
        self._post(callback.func, *callback.args)


def create_connection_retry(handler: SequentialThreadingHandler) -> KazooRetry:
    """Reconnects promptly. kazoo's default doubles its pause after each attempt, until it outlasts the session."""
    return KazooRetry(
        max_tries=-1, delay=0.05, backoff=1.5, max_delay=0.2, max_jitter=0.2, sleep_func=handler.sleep_func
    )


class _Client(KazooClient):
    """Reports a connection loss first, then fails exactly the requests that were in flight or queued at that moment.

    Plain kazoo reports the loss last, and also fails the retries that the loop queues in response to the first
    failures.
    """

    def __init__(self, on_loss: Callable[[], None], **settings: Any) -> None:
        self._on_loss = on_loss
        super().__init__(**settings)

    def _notify_pending(self, state: str) -> None:
        if state != KeeperState.CONNECTING:
            super()._notify_pending(state)
            return
        replies = []
        for queue in (self._pending, self._queue):
            while queue:
                replies.append(queue.popleft()[1])
        self._on_loss()
        for reply in replies:
            if reply is not None:
                reply.set_exception(ConnectionLoss())


def _on_system_clock(method: Any) -> Any:
    """Returns a copy of a kazoo method that reads the machine's clock, even if a test has patched `time`."""
    if sys.platform == "win32":  # it has no `clock_gettime`, and runs no real servers
        return method
    now = partial(time.clock_gettime, time.CLOCK_MONOTONIC)
    return FunctionType(method.__code__, {**method.__globals__, "time": SimpleNamespace(monotonic=now)})


class _Connection(ConnectionHandler):
    """Records the negotiated session timeout (kazoo exposes only the requested one), and reports when its thread exits.

    kazoo wakes its thread by writing one byte per request to a blocking pipe. Nothing reads the pipe while
    disconnected, so the loop would block after about 280 requests. Here the pipe holds at most one byte: exactly when
    `_awake` is set, which it is while the queue is not empty.
    """

    _connect_attempt = _on_system_clock(ConnectionHandler._connect_attempt)  # it times the heartbeats

    def __init__(self, client: KazooClient, on_exit: Callable[[], None]) -> None:
        super().__init__(client, client._conn_retry.copy(), logger=client.logger)
        self.session_id = 0
        self.password = b""
        self.timeout_ms = 0
        self._on_exit = on_exit
        self._awake = False
        self._waking = threading.Lock()

    def wake(self) -> None:
        """Wakes the reader thread. Runs in the loop, after a request was queued."""
        with self._waking:
            if not self._awake:
                self._put_byte()

    def _send_request(self, read_timeout: float, connect_timeout: float) -> None:
        super()._send_request(read_timeout, connect_timeout)  # takes one request and the byte
        with self._waking:
            self._awake = False
            if self.client._queue:
                self._put_byte()

    def _put_byte(self) -> None:
        if (pipe := self._write_sock) is None:
            _log.debug("the connection has ended")
            return
        try:
            pipe.send(b"\0")
            self._awake = True
        except OSError:
            _log.debug("the connection is closing")

    def hang_up(self) -> None:
        """Interrupts the reader thread's wait on its socket. Runs in the loop."""
        if (connection := self._socket) is None:
            _log.debug("no connection to shut down")
            return
        try:
            connection.shutdown(socket.SHUT_RDWR)
        except OSError:
            _log.debug("the connection is already closed")

    def _invoke(self, timeout: float, request: Any, xid: int | None = None) -> Any:
        response = super()._invoke(timeout, request, xid)
        if isinstance(request, jute.Connect) and response[0].time_out > 0:
            handshake = response[0]
            self.session_id = handshake.session_id
            self.password = handshake.passwd
            self.timeout_ms = handshake.time_out
        return response

    def zk_loop(self) -> None:
        try:
            super().zk_loop()
        finally:
            self._on_exit()


class _Reply:
    """Stands in for kazoo's async result. The reader thread sets it, and the future is completed in the loop."""

    __slots__ = ("_future", "_number", "_request", "_session")

    def __init__(
        self, session: KazooSession, number: int, request: port.Request, future: asyncio.Future[object]
    ) -> None:
        self._session = session
        self._number = number
        self._request = request
        self._future = future

    def set(self, value: object) -> None:
        self._session._post(self._succeed, value, self._session._client.last_zxid)

    def set_exception(self, raised: BaseException) -> None:
        self._session._post(self.fail, translate_error(raised, path_of(self._request)))

    def _succeed(self, value: object, zxid: int) -> None:
        self._session.last_zxid = zxid
        self._session._outstanding.pop(self._number, None)
        if not self._future.done():
            self._future.set_result(decode_response(self._request, value, self._session._client))

    def fail(self, error: BaseException) -> None:
        self._session._outstanding.pop(self._number, None)
        if not self._future.done():
            self._future.set_exception(error)
            self._future.exception()  # marks it as retrieved, or asyncio would log every request of a lost session


def _failed(future: asyncio.Future[object], error: port.ZkError) -> asyncio.Future[object]:
    future.set_exception(error)
    future.exception()  # as in _Reply.fail
    return future
