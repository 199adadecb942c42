"""A simulated ZooKeeper server: sessions, request handling and the transaction log.

Like a standalone server, it applies each request on arrival, in one order for all clients. A watch event is sent before
the reply to the write that fired it, and before every later reply on its connection.

Differential tests check that random programs give the same results and transaction log as on a real server. Features
that ZkSession does not expose are missing: ACLs, quotas, containers, TTLs, persistent watches and ensemble leader
election.
"""

from collections.abc import Callable
from typing import Any, ClassVar

from pytest_kcontroller.model.cluster import MAX_SESSION_MS
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import WALL_START_MS
from pytest_kcontroller.sim.zookeeper.link import Connection, ZkLink
from pytest_kcontroller.sim.zookeeper.replica import READS, Follower, Replica, full_path
from pytest_kcontroller.sim.zookeeper.tree import Tree
from pytest_kcontroller.sim.zookeeper.watches import Watches
from pytest_kcontroller.zookeeper.session import (
    Create,
    Created,
    Delete,
    Multi,
    Request,
    RolledBackError,
    SetData,
    Sync,
    UnexpectedZkError,
    WriteOp,
    ZkError,
)
from pytest_kcontroller.zookeeper.txn import Op, Txn

TICK_MS = 200
DELAY_US = 250
"""The default one-way delay between a process and ZooKeeper."""

FIRST_SESSION = 0x1000_0000_0000_0001


class ServerSession:
    """The server's state of a session. `connection` is None while the client is disconnected."""

    __slots__ = ("closing", "connection", "id", "password", "timeout_ms", "touched_us")

    def __init__(self, session_id: int, timeout_ms: int, now_us: int) -> None:
        self.id = session_id
        self.timeout_ms = timeout_ms
        self.touched_us = now_us
        self.password = session_id.to_bytes(16, "big")
        self.connection: Connection | None = None
        self.closing = False
        """True once the session has ended. Its ephemerals may remain for `removal_delay_us`."""


class SimZooKeeper:
    """A ZooKeeper server. It runs as its own simulated process (`loop`), which can be paused, stopped and restarted."""

    tree_type: ClassVar[type[Tree]] = Tree
    watches_type: ClassVar[type[Watches]] = Watches

    def __init__(
        self,
        scheduler: Scheduler,
        rng: NamedRng,
        *,
        tick_ms: int = TICK_MS,
        max_session_ms: int = MAX_SESSION_MS,
        delay_us: int = DELAY_US,
        name: str = "zookeeper",
    ) -> None:
        self.scheduler = scheduler
        self.name = name
        self.loop = scheduler.process(name)
        self.replica = Replica(self.tree_type(), self.watches_type())
        self.tree = self.replica.tree
        self.sessions: dict[int, ServerSession] = {}
        self.links: dict[str, ZkLink] = {}
        self.zxid = 0
        self.txns: list[tuple[int, Txn]] = []
        """The transaction log, as (run time in microseconds, transaction)."""
        self.followers: list[Follower] = []
        self.removal_delay_us = 0
        """The delay between the end of a session and the deletion of its ephemerals."""
        self.on_request: Callable[[str, Request, bool], None] | None = None
        """Called with the link name before (False) and after (True) a request is applied. It may cut the link."""
        self.on_submit: Callable[[str, Request], None] | None = None
        """Called with the link name before a client sends a request. It may hold the link."""
        self._rng = rng
        self._delay_us = delay_us
        self._tick_ms = tick_ms
        self._max_session_ms = max_session_ms
        self._last_session = FIRST_SESSION - 1
        self._handlers: dict[type[Request], Callable[[Connection, Any, int], object]] = {
            **dict.fromkeys(READS, self._read),
            Create: self._single,
            SetData: self._single,
            Delete: self._single,
            Multi: self._multi,
            Sync: self._sync,
        }

    # --- faults

    def link(self, name: str) -> ZkLink:
        """Returns the link of the named process."""
        if (found := self.links.get(name)) is None:
            found = self.links[name] = ZkLink(self, name, self._delay_us, self._rng)
        return found

    def expire(self, session_id: int) -> None:
        """Ends a session as a second client would, by resuming and closing it. The owner loses its connection first.

        Raises KeyError if the session does not exist or is already closing.
        """
        session = self.sessions[session_id]
        if session.closing:
            raise KeyError(session_id)
        if session.connection is not None:
            session.connection.close()
        self._end(session, cxid=1)

    def stop(self) -> None:
        """Crashes the server. Logged transactions survive, and requests in flight are lost."""
        for link in self.links.values():
            link.reset(0)
        self.scheduler.kill(self.loop)

    def start(self) -> None:
        """Restarts the server. Every session gets a full timeout again, since its client could not reach the server."""
        self.loop = self.scheduler.process(self.name)
        for session in list(self.sessions.values()):
            if session.closing:
                self._close(session, cxid=0)
            else:
                session.touched_us = self.scheduler.now_us
                self._check_expiry(session)
        for follower in self.followers:
            follower.rearm()

    # --- connections

    def accept(self, connection: Connection, session_id: int, password: bytes, timeout_ms: int) -> None:
        """Handles a handshake. Session id 0 requests a new session."""
        if not connection.open:
            return
        if session_id == 0:
            session = self._open_session(timeout_ms)
        else:
            known = self.sessions.get(session_id)
            if known is None or known.closing or known.password != password:
                connection.link.record_handshake(connection, rejected=True)
                connection.send_to_client(connection.client.on_expired)
                return
            session = known
            if session.connection is not None:
                session.connection.close()
            session.touched_us = self.scheduler.now_us
        session.connection = connection
        connection.session = session
        connection.link.record_handshake(connection, rejected=False)
        connection.send_to_client(
            connection.client.on_connected, connection, session.id, session.password, session.timeout_ms
        )

    def forget(self, connection: Connection) -> None:
        """Removes a closed connection and its watches."""
        self.replica.watches.forget(connection)
        if connection.link.follower is not None:
            connection.link.follower.forget(connection)
        session = connection.session
        if session is not None and session.connection is connection:
            session.connection = None

    def touch(self, connection: Connection, at_us: int) -> None:
        """Records a ping. Pings are not sent as messages, because they have no other effect."""
        if connection.session is not None:
            connection.session.touched_us = max(connection.session.touched_us, at_us)

    # --- sessions

    def _open_session(self, timeout_ms: int) -> ServerSession:
        self._last_session += 1
        granted = min(max(timeout_ms, 2 * self._tick_ms), self._max_session_ms)
        session = ServerSession(self._last_session, granted, self.scheduler.now_us)
        self.sessions[session.id] = session
        self.zxid += 1
        self._log(session.id, 0, "create-session", timeout_ms=granted)
        self._check_expiry(session)
        return session

    def _check_expiry(self, session: ServerSession) -> None:
        """Expires the session if it is overdue. Otherwise sets its single timer to check again at the deadline."""
        expired_ms = session.touched_us // 1000 + session.timeout_ms
        due_us = (expired_ms // self._tick_ms + 1) * self._tick_ms * 1000
        if due_us > self.scheduler.now_us:
            self.loop.call_at(due_us / 1e6, self._on_expiry_timer, session)
        else:
            self._end(session, cxid=0)

    def _on_expiry_timer(self, session: ServerSession) -> None:
        if session.id in self.sessions and not session.closing:
            self._check_expiry(session)

    def _end(self, session: ServerSession, cxid: int) -> None:
        session.closing = True
        if self.removal_delay_us:
            self.loop.call_later(self.removal_delay_us / 1e6, self._close, session, cxid)
            if session.connection is not None:
                session.connection.close()
        else:
            self._close(session, cxid)

    def _close(self, session: ServerSession, cxid: int) -> None:
        if self.sessions.pop(session.id, None) is None:
            return
        self.zxid += 1
        closed = self.tree.remove_ephemerals(session.id, zxid=self.zxid)
        self._log(session.id, cxid, "close-session", closed=closed)
        self._fire()
        if session.connection is not None:
            session.connection.close()

    # --- requests

    def serve(self, connection: Connection, request: Request | None, xid: int) -> None:
        """Applies one request and sends the response. None closes the session."""
        session = connection.session
        if session is None or session.closing or session.id not in self.sessions:
            return
        if session.connection is not connection and (connection.open or session.connection is not None):
            return  # the session has moved to another connection
        session.touched_us = self.scheduler.now_us
        follower = connection.link.follower
        if follower is not None and follower.defer(connection, request, xid):
            return
        if request is None:
            session.connection = None
            self._end(session, xid)
            connection.close_with_session()
            return
        callback = self.on_request
        was_open = connection.open
        if callback is not None:
            callback(connection.link.name, request, False)
            if was_open and not connection.open:
                return  # lost before it was applied
        response = self._handlers[type(request)](connection, request, xid)
        if callback is not None:
            callback(connection.link.name, request, True)
        if follower is not None and type(request) not in READS:
            follower.respond(connection, response)
        else:
            zxid = self.zxid if follower is None else follower.zxid
            connection.send_to_client(connection.client.on_reply, response, zxid)

    def _read(self, connection: Connection, request: Request, xid: int) -> object:
        follower = connection.link.follower
        replica = self.replica if follower is None else follower.replica
        return READS[type(request)](replica, connection, request)

    def _sync(self, connection: Connection, request: Sync, xid: int) -> None:
        """Changes nothing. A follower delays the response until it has caught up, as it does for a write."""

    def _single(self, connection: Connection, request: WriteOp, xid: int) -> object:
        session = connection.session
        assert session is not None
        self.zxid += 1
        try:
            result, op = self._apply(request, connection.chroot, session.id)
        except ZkError as failure:
            self._log(session.id, xid, "error", error=_code(failure))
            return _with_client_path(failure.with_traceback(None), request.path)
        self._log(session.id, xid, op.type, ops=(op,))
        self._fire()
        return result

    def _multi(self, connection: Connection, request: Multi, xid: int) -> tuple[object, ...]:
        session = connection.session
        assert session is not None
        self.zxid += 1
        results: list[object] = []
        logged: list[Op] = []
        self.tree.begin()
        for op in request.ops:
            try:
                result, entry = self._apply(op, connection.chroot, session.id)
            except ZkError as failure:
                self.tree.roll_back()
                rest = len(request.ops) - len(logged) - 1
                logged += [Op(type="error", code=_code(failure)), *[Op(type="error", code=RolledBackError.code)] * rest]
                response: list[object] = [RolledBackError(other.path) for other in request.ops]
                response[len(results)] = _with_client_path(failure.with_traceback(None), op.path)
                self._log(session.id, xid, "multi", ops=tuple(logged))
                return tuple(response)
            results.append(result)
            logged.append(entry)
        self.tree.commit()
        self._log(session.id, xid, "multi", ops=tuple(logged))
        self._fire()
        return tuple(results)

    def _apply(self, op: WriteOp, chroot: str, session_id: int) -> tuple[object, Op]:
        """Applies one write, and returns its result and its log entry. Raises ZkError."""
        path = full_path(chroot, op.path)
        if isinstance(op, SetData):
            znode = self.tree.set_data(path, op.data, op.version, zxid=self.zxid, now_ms=self._now_ms())
            return znode.read().stat, Op(type="set", path=path, data=op.data, version=znode.version)
        if isinstance(op, Create):
            owner = session_id if op.ephemeral else 0
            created = self.tree.create(
                path, op.data, owner=owner, sequence=op.sequence, zxid=self.zxid, now_ms=self._now_ms()
            )
            return Created(created[len(chroot) :] or "/", self.tree.find(created).read().stat), Op(
                type="create", path=created, data=op.data, version=0, ephemeral=op.ephemeral
            )
        if isinstance(op, Delete):
            self.tree.delete(path, op.version, zxid=self.zxid)
            return None, Op(type="delete", path=path)
        znode = self.tree.check(path, op.version)
        return None, Op(type="check", path=path, version=znode.version + 1)

    def _fire(self) -> None:
        self.replica.fire()

    def _now_ms(self) -> int:
        return WALL_START_MS + self.scheduler.now_us // 1000

    def _log(
        self,
        session_id: int,
        cxid: int,
        kind: str,
        *,
        ops: tuple[Op, ...] = (),
        error: int | None = None,
        timeout_ms: int | None = None,
        closed: tuple[str, ...] = (),
    ) -> None:
        txn = Txn(
            zxid=self.zxid,
            session=session_id,
            cxid=cxid,
            time_ms=self._now_ms(),
            type=kind,
            ops=ops,
            error=error,
            timeout_ms=timeout_ms,
            closed=closed,
        )
        self.txns.append((self.scheduler.now_us, txn))
        for follower in self.followers:
            follower.schedule_next()


def _code(failure: ZkError) -> int:
    return failure.zk_code if isinstance(failure, UnexpectedZkError) else failure.code


def _with_client_path(failure: ZkError, path: str) -> ZkError:
    """Returns the error with the path that the client used, without chroot and sequence number."""
    if failure.path == path:
        return failure
    if isinstance(failure, UnexpectedZkError):
        return UnexpectedZkError(failure.zk_code, path)
    return type(failure)(path)
