"""One simulated server's copy of the data (tree, watches, reads), and a follower that lags behind the leader."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.sim.zookeeper.tree import Tree
from pytest_kcontroller.sim.zookeeper.watches import Watches
from pytest_kcontroller.zookeeper.session import (
    ANY_VERSION,
    Children,
    Exists,
    GetChildren,
    GetData,
    MultiRead,
    Node,
    NoNodeError,
    ReadOp,
    Request,
    Stat,
    ZkError,
)
from pytest_kcontroller.zookeeper.txn import Op, Txn

if TYPE_CHECKING:
    from pytest_kcontroller.runtime.scheduler import SimTimer
    from pytest_kcontroller.sim.zookeeper.link import Connection
    from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper


class Replica:
    """Tree and watches of one server."""

    def __init__(self, tree: Tree, watches: Watches) -> None:
        self.tree = tree
        self.watches = watches

    # Reads return a ZkError instead of raising it. A closed connection sets no watch.

    def get_data(self, connection: Connection, request: GetData) -> Node | ZkError:
        path = full_path(connection.chroot, request.path)
        znode = self.tree.znodes.get(path)
        if znode is None:
            return NoNodeError(request.path)
        if request.watch and connection.open:
            self.watches.add(connection, path, children=False)
        return znode.read()

    def exists(self, connection: Connection, request: Exists) -> Stat | None:
        path = full_path(connection.chroot, request.path)
        if request.watch and connection.open:
            self.watches.add(connection, path, children=False)
        znode = self.tree.znodes.get(path)
        return None if znode is None else znode.read().stat

    def get_children(self, connection: Connection, request: GetChildren) -> Children | ZkError:
        path = full_path(connection.chroot, request.path)
        znode = self.tree.znodes.get(path)
        if znode is None:
            return NoNodeError(request.path)
        if request.watch and connection.open:
            self.watches.add(connection, path, children=True)
        return Children(tuple(sorted(znode.children)), znode.read().stat)

    def multi_read(self, connection: Connection, request: MultiRead) -> tuple[object, ...]:
        return tuple([self._read(read, connection.chroot) for read in request.reads])

    def _read(self, read: ReadOp, chroot: str) -> object:
        znode = self.tree.znodes.get(full_path(chroot, read.path))
        if znode is None:
            return NoNodeError(read.path)
        return znode.read() if isinstance(read, GetData) else Children(tuple(sorted(znode.children)))

    def fire(self) -> None:
        """Fires the watches for the changes of the last write, in order."""
        changes = self.tree.changes
        for kind, path in changes:
            self.watches.fire(kind, path)
        changes.clear()


class Follower:
    """A server that applies every transaction `lag_us` after the leader. It guarantees to its sessions:

    - a read sees a prefix of the transactions, and that prefix never shrinks;
    - a write is answered once the follower has applied it, so a client reads its own writes;
    - a sync is answered once the follower has applied all earlier transactions;
    - later requests of the session wait for that response;
    - a watch event arrives before the first response that reflects its change.
    """

    def __init__(self, server: SimZooKeeper, lag_us: int) -> None:
        self.lag_us = 0
        self.replica = Replica(server.tree_type(), server.watches_type())
        self._server = server
        self._applied = 0
        self._pending: dict[Connection, _PendingWrite] = {}
        self._timer: SimTimer | None = None
        self.catch_up()
        self.lag_us = lag_us

    def defer(self, connection: Connection, request: Request | None, xid: int) -> bool:
        """Queues the request if an earlier write of the connection awaits its response. Returns whether it did."""
        if (pending := self._pending.get(connection)) is None:
            return False
        pending.requests.append((request, xid))
        return True

    @property
    def zxid(self) -> int:
        """The zxid of the last applied transaction."""
        return self._server.txns[self._applied - 1][1].zxid if self._applied else 0

    @property
    def behind(self) -> int:
        """The number of transactions that are not applied yet."""
        return len(self._server.txns) - self._applied

    def respond(self, connection: Connection, result: object) -> None:
        """Sends the response to a write or a sync, once this follower has applied all that the leader has logged."""
        self._pending[connection] = _PendingWrite(len(self._server.txns), result)
        self.catch_up()

    def forget(self, connection: Connection) -> None:
        self.replica.watches.forget(connection)
        self._pending.pop(connection, None)

    def schedule_next(self) -> None:
        """Schedules the next transaction, after the leader has logged one."""
        if self._timer is None and self._applied < len(self._server.txns):
            due_us = self._server.txns[self._applied][0] + self.lag_us
            self._timer = self._server.loop.call_at(due_us / 1e6, self._due)

    def rearm(self) -> None:
        """Reschedules the timer after the lag has changed or the server has restarted."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self.schedule_next()

    def _due(self) -> None:
        self._timer = None
        self.catch_up()
        self.schedule_next()

    def catch_up(self) -> None:
        txns = self._server.txns
        until_us = self._server.scheduler.now_us - self.lag_us
        while self._applied < len(txns) and txns[self._applied][0] <= until_us:
            self._apply(txns[self._applied][1])
            self._applied += 1
        for connection, pending in list(self._pending.items()):
            if pending.position <= self._applied and self._pending.pop(connection, None) is not None:
                connection.send_to_client(connection.client.on_reply, pending.result, self.zxid)
                for request, xid in pending.requests:
                    self._server.serve(connection, request, xid)

    def _apply(self, txn: Txn) -> None:
        if txn.rejected:
            return
        for op in txn.ops:
            self._change(op, txn)
        for path in txn.closed:
            self.replica.tree.delete(path, ANY_VERSION, zxid=txn.zxid)
        self.replica.fire()

    def _change(self, op: Op, txn: Txn) -> None:
        tree = self.replica.tree
        assert op.path is not None
        if op.type == "create":
            owner = txn.session if op.ephemeral else 0
            tree.create(op.path, op.data or b"", owner=owner, sequence=False, zxid=txn.zxid, now_ms=txn.time_ms)
        elif op.type == "set":
            tree.set_data(op.path, op.data or b"", ANY_VERSION, zxid=txn.zxid, now_ms=txn.time_ms)
        elif op.type == "delete":
            tree.delete(op.path, ANY_VERSION, zxid=txn.zxid)


class _PendingWrite:
    """A write whose response waits until `position` transactions are applied, and the requests queued behind it."""

    __slots__ = ("position", "requests", "result")

    def __init__(self, position: int, result: object) -> None:
        self.position = position
        self.result = result
        self.requests: list[tuple[Request | None, int]] = []


READS: dict[type[Request], Callable[[Replica, Connection, Any], object]] = {
    GetData: Replica.get_data,
    Exists: Replica.exists,
    GetChildren: Replica.get_children,
    MultiRead: Replica.multi_read,
}


def full_path(chroot: str, path: str) -> str:
    return chroot if chroot and path == "/" else chroot + path
