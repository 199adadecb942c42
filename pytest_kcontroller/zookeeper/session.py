"""The ZooKeeper client interface of a node, with its requests, results and errors. Both kazoo and the simulator
implement it.

A ZkSession is exactly one ZooKeeper session. After EXPIRED or CLOSED every request fails, and the owner must open a new
ZkSession.

**Ordering.** Replies, watch events and state changes reach the loop in the order in which ZooKeeper, or a connection
loss, produced them. Each is delivered by its own `loop.call_soon`: a reply completes its future, and an event calls the
listener. A task that awaits a future directly runs before the next delivery, so it sees exactly that order, even for
pipelined requests.
"""

import asyncio
from collections.abc import Callable
from dataclasses import field
from enum import StrEnum
from typing import ClassVar, Protocol

from pytest_kcontroller.utils.values import value

__all__ = [
    "ANY_VERSION",
    "CLOSE_GRACE_S",
    "BadVersionError",
    "Check",
    "Children",
    "ConnectionLossError",
    "Create",
    "Created",
    "Delete",
    "Exists",
    "GetChildren",
    "GetData",
    "Listener",
    "Multi",
    "MultiRead",
    "NoChildrenForEphemeralsError",
    "NoNodeError",
    "Node",
    "NodeExistsError",
    "NotEmptyError",
    "ReadOp",
    "Request",
    "RequestTooBigError",
    "RolledBackError",
    "SessionEvent",
    "SessionExpiredError",
    "SessionState",
    "SetData",
    "Stat",
    "StateEvent",
    "Sync",
    "UnexpectedZkError",
    "WatchEvent",
    "WatchKind",
    "WriteOp",
    "ZkConnector",
    "ZkError",
    "ZkSession",
]

ANY_VERSION = -1


# --- requests ---------------------------------------------------------------------------------------------------------


@value(frozen=True, slots=True)
class Create:
    """Creates a znode and returns Created. Fails with NodeExistsError, or NoNodeError if the parent is missing."""

    path: str
    data: bytes = b""
    ephemeral: bool = False
    sequence: bool = False


@value(frozen=True, slots=True)
class SetData:
    """Replaces a znode's data and returns its Stat. Fails with NoNodeError or BadVersionError."""

    path: str
    data: bytes
    version: int = ANY_VERSION


@value(frozen=True, slots=True)
class Delete:
    """Deletes a znode and returns None. Fails with NoNodeError, BadVersionError or NotEmptyError."""

    path: str
    version: int = ANY_VERSION


@value(frozen=True, slots=True)
class Check:
    """Checks a znode's version inside a Multi and returns None. Fails with NoNodeError or BadVersionError."""

    path: str
    version: int


@value(frozen=True, slots=True)
class Exists:
    """Returns a znode's Stat, or None if it does not exist. The watch fires on creation, change and deletion."""

    path: str
    watch: bool = False


@value(frozen=True, slots=True)
class GetData:
    """Returns a Node. Fails with NoNodeError, and then sets no watch. The watch fires on change and deletion."""

    path: str
    watch: bool = False


@value(frozen=True, slots=True)
class GetChildren:
    """Returns Children. Fails with NoNodeError. The watch fires when a child is added or removed, and on deletion."""

    path: str
    watch: bool = False


WriteOp = Create | SetData | Delete | Check
ReadOp = GetData | GetChildren


@value(frozen=True, slots=True)
class Multi:
    """Applies operations atomically, and returns a tuple with one result for each.

    If one operation fails, the tuple holds its ZkError, and RolledBackError for all the others.
    """

    ops: tuple[WriteOp, ...]


@value(frozen=True, slots=True)
class MultiRead:
    """Returns a tuple with a Node, Children or ZkError per read (opcode 22, ZooKeeper 3.6+). Sets no watches."""

    reads: tuple[ReadOp, ...]


@value(frozen=True, slots=True)
class Sync:
    """Returns None once the session's server has caught up with the leader. ZooKeeper ignores `path`."""

    path: str = "/"


Request = Create | SetData | Delete | Exists | GetData | GetChildren | Multi | MultiRead | Sync


# --- results ----------------------------------------------------------------------------------------------------------


@value(frozen=True, slots=True, kw_only=True)
class Stat:
    """A znode's metadata. `ephemeral_owner` is a session id, 0 for a persistent znode; times in ms since 1970."""

    czxid: int
    mzxid: int
    pzxid: int
    ctime_ms: int
    mtime_ms: int
    version: int
    cversion: int
    ephemeral_owner: int
    children: int


@value(frozen=True, slots=True)
class Node:
    """A znode's data and metadata."""

    data: bytes
    stat: Stat


@value(frozen=True, slots=True)
class Children:
    """The sorted names of a znode's children. `stat` is None inside a MultiRead."""

    names: tuple[str, ...]
    stat: Stat | None = None


@value(frozen=True, slots=True)
class Created:
    """The created path, with any sequence number. Only the simulator fills `stat`: real sessions do not use create2."""

    path: str
    stat: Stat | None = field(default=None, compare=False)


class ZkError(Exception):
    """A failed request. `code` is ZooKeeper's error code (KeeperException.Code)."""

    code: ClassVar[int] = 0

    def __init__(self, path: str = "") -> None:
        self.path = path
        super().__init__(f"{type(self).__name__.removesuffix('Error')}({path})" if path else type(self).__name__)


class RolledBackError(ZkError):
    """This operation of a Multi was not tried or was undone, because another one failed."""

    code = -2


class ConnectionLossError(ZkError):
    """The connection was lost. The request may or may not have been applied."""

    code = -4


class NoNodeError(ZkError):
    """The znode, or the parent of a new znode, does not exist."""

    code = -101


class BadVersionError(ZkError):
    """The znode's version is not the expected one."""

    code = -103


class NoChildrenForEphemeralsError(ZkError):
    code = -108


class NodeExistsError(ZkError):
    code = -110


class NotEmptyError(ZkError):
    """The znode cannot be deleted because it has children."""

    code = -111


class SessionExpiredError(ZkError):
    """The session has expired or was closed, and accepts no more requests."""

    code = -112


class RequestTooBigError(ZkError):
    """The request exceeds ZooKeeper's packet limit (jute.maxbuffer, 1 MiB) and was not sent.

    The server would close the connection, and do so again on every retry.
    """

    code = -5


class UnexpectedZkError(ZkError):
    """A ZooKeeper error that has no class here. `zk_code` holds its code."""

    def __init__(self, code: int, path: str = "") -> None:
        super().__init__(path)
        self.zk_code = code


# --- events -----------------------------------------------------------------------------------------------------------


class WatchKind(StrEnum):
    CREATED = "created"
    DELETED = "deleted"
    CHANGED = "changed"
    CHILDREN = "children"


@value(frozen=True, slots=True)
class WatchEvent:
    """A one-shot watch fired. A deletion gives one event for both the data watch and the child watch of a path."""

    kind: WatchKind
    path: str


class SessionState(StrEnum):
    CONNECTED = "connected"
    SUSPENDED = "suspended"
    """Disconnected; the server may or may not have expired the session. All watches are lost, as in kazoo."""
    EXPIRED = "expired"
    CLOSED = "closed"


@value(frozen=True, slots=True)
class StateEvent:
    """The session's state changed."""

    state: SessionState


SessionEvent = WatchEvent | StateEvent
Listener = Callable[[SessionEvent], None]


CLOSE_GRACE_S = 1.0
"""How long `close` waits for a server that is cut off or paused. ZooKeeper then expires the session later."""


class ZkSession(Protocol):
    """A single ZooKeeper session."""

    @property
    def session_id(self) -> int: ...

    @property
    def password(self) -> bytes: ...

    @property
    def timeout_ms(self) -> int:
        """The session timeout that the server granted."""
        ...

    @property
    def state(self) -> SessionState: ...

    @property
    def last_zxid(self) -> int:
        """The server's last zxid as of the most recently delivered reply; 0 before the first reply."""
        ...

    def submit(self, request: Request) -> asyncio.Future[object]:
        """Sends a request, pipelined behind the earlier ones.

        The future gets the result that the request's class documents, or a ZkError. While SUSPENDED, a request waits
        for the reconnection. It fails with ConnectionLossError if it was in flight when the connection broke.
        """
        ...

    async def close(self) -> None:
        """Closes the session, which deletes its ephemerals at once, and reports CLOSED to the listener. Idempotent.

        If the server does not respond, CLOSED is reported after the connector's grace period (default CLOSE_GRACE_S).
        """
        ...

    def abandon(self) -> None:
        """Closes the session in the background."""
        ...


class ZkConnector(Protocol):
    """Opens ZooKeeper sessions. A runtime provides one to its node."""

    async def open(self, listener: Listener) -> ZkSession:
        """Returns a new, connected session. Retries until it succeeds or is cancelled."""
        ...
