"""Tracks the connections and sessions that pass the relays behind the proxies."""

import asyncio
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from pytest_kcontroller.infra.zk_proxy.child_watches import ChildWatches
from pytest_kcontroller.infra.zookeeper.handshake import ConnectRequestParser, ConnectResponseParser, Expired, Granted
from pytest_kcontroller.infra.zookeeper.relay import ConnectionObserver
from pytest_kcontroller.model.cluster import Address


@dataclass(slots=True)
class RelayedSession:
    """A session that ZooKeeper granted on a connection through a proxy."""

    session_id: int
    password: bytes = field(repr=False)
    timeout_ms: int
    """The negotiated session timeout."""
    member: Address
    """The server on which the session was last granted or resumed."""
    connections: int = 0
    """The number of open connections that carry the session."""
    child_watches: ChildWatches | None = field(default=None, repr=False)
    """The child watches of the session's newest connection, while that is open."""

    @property
    def connected(self) -> bool:
        return self.connections > 0


@dataclass(slots=True)
class Trace:
    """The progress of a probe at the relay: its request arrived, and ZooKeeper's response arrived."""

    forwarded: asyncio.Event = field(default_factory=asyncio.Event)
    responded: asyncio.Event = field(default_factory=asyncio.Event)


class Traffic:
    """The connections and sessions of one set of proxies."""

    def __init__(self) -> None:
        self._sessions: dict[int, RelayedSession] = {}
        self._traces: dict[int, Trace] = {}
        self._held: set[int] = set()
        self._released = asyncio.Condition()
        self._open: Counter[Address] = Counter()
        self._local_addresses: set[Address] = set()
        self.connections = 0
        """The total number of connections so far, including probes."""

    @property
    def sessions(self) -> Mapping[int, RelayedSession]:
        """The sessions by id, oldest first."""
        return self._sessions

    def open_connections(self, member: Address) -> int:
        """Returns the number of open connections to a server, with or without a session."""
        return self._open[member]

    def add_local_address(self, address: Address) -> None:
        """Records the local address of a connection to ZooKeeper that a relay opened, or that closes a session."""
        self._local_addresses.add(address)

    def is_local_address(self, address: Address) -> bool | None:
        """Returns whether `add_local_address` recorded this address, or None if NAT (as with containers) hides that."""
        if address in self._local_addresses:
            return True
        return False if address.host in {local.host for local in self._local_addresses} else None

    def trace(self, session_id: int) -> Trace:
        """Starts tracing a probe that will use this session id."""
        return self._traces.setdefault(session_id, Trace())

    def stop_tracing(self, session_id: int) -> None:
        self._traces.pop(session_id, None)

    def hide(self, session_id: int) -> None:
        """Omits a measurement's session from `sessions`."""
        self._sessions.pop(session_id, None)

    def hold(self, session_id: int) -> None:
        """Blocks this session's traffic in both directions, on every connection, until `release`."""
        self._held.add(session_id)

    async def release(self, session_id: int) -> None:
        self._held.discard(session_id)
        async with self._released:
            self._released.notify_all()

    def observer(self, member: Address) -> ConnectionObserver:
        """Returns the observer for a new connection to `member`."""
        return _Connection(self, member)

    def _granted(self, member: Address, granted: Granted) -> RelayedSession:
        session = self._sessions.setdefault(
            granted.session_id, RelayedSession(granted.session_id, granted.password, granted.timeout_ms, member)
        )
        session.password = granted.password
        session.timeout_ms = granted.timeout_ms
        session.member = member
        session.connections += 1
        return session

    async def _wait_released(self, session_id: int) -> None:
        async with self._released:
            await self._released.wait_for(lambda: session_id not in self._held)


class _Connection(ConnectionObserver):
    def __init__(self, traffic: Traffic, member: Address) -> None:
        self._traffic = traffic
        self._member = member
        self._request = ConnectRequestParser()
        self._response = ConnectResponseParser()
        self._child_watches = ChildWatches()
        self._requested_id = 0
        self._session: RelayedSession | None = None
        traffic.connections += 1
        traffic._open[member] += 1

    def from_client(self, data: bytes) -> None:
        self._child_watches.from_client(data)
        if (session_id := self._request.feed(data)) is not None:
            self._requested_id = session_id
            if (trace := self._traffic._traces.get(session_id)) is not None:
                trace.forwarded.set()

    def from_server(self, data: bytes) -> None:
        self._child_watches.from_server(data)
        match self._response.feed(data):
            case Granted() as granted:
                self._session = self._traffic._granted(self._member, granted)
                self._session.child_watches = self._child_watches
            case Expired() if (trace := self._traffic._traces.get(self._requested_id)) is not None:
                trace.responded.set()

    async def wait_passable(self) -> None:
        session_id = self._requested_id if self._session is None else self._session.session_id
        if session_id in self._traffic._held:
            await self._traffic._wait_released(session_id)

    def end(self) -> None:
        if self._session is not None:
            if self._session.child_watches is self._child_watches:
                self._session.child_watches = None
            self._session.connections -= 1
        self._traffic._open[self._member] -= 1
