"""The link between one simulated process and ZooKeeper, and its faults: delay, cut and hold.

Each direction of a connection is a Pipe. It delivers in order, one item per iteration of the receiver's loop,
`delay_us` after sending. A cut loses the items in flight, except for a given or random number of the oldest. Surviving
requests are applied but not answered; surviving replies and events are delivered.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.model.toxics import LATENCY, RESET_PEER, STREAMS, Stream, Toxic
from pytest_kcontroller.runtime.scheduler import SimHandle
from pytest_kcontroller.sim.link import releases_data
from pytest_kcontroller.sim.zookeeper.replica import Follower
from pytest_kcontroller.zookeeper.session import Request, WatchKind

if TYPE_CHECKING:
    from pytest_kcontroller.runtime.rng import NamedRng
    from pytest_kcontroller.runtime.scheduler import SimLoop
    from pytest_kcontroller.sim.zookeeper.server import ServerSession, SimZooKeeper
    from pytest_kcontroller.sim.zookeeper.session import SimSession

Call = Callable[..., None]


class Pipe:
    """A FIFO of calls in the receiver's loop. Tasks that one call wakes run before the next call is delivered."""

    __slots__ = ("_armed", "_delivering", "_handle", "_held_us", "_last_us", "_loop", "_queue", "_scheduler")

    def __init__(self, loop: SimLoop) -> None:
        self._loop = loop
        self._scheduler = loop.scheduler
        self._handle = SimHandle(self._deliver, (), loop)
        self._queue: deque[tuple[int, Call, tuple[Any, ...]]] = deque()
        self._last_us = 0
        self._held_us: int | None = None
        self._armed = False
        self._delivering = False

    def __len__(self) -> int:
        return len(self._queue)

    def count(self, call: Call) -> int:
        """Returns how many times `call` is queued."""
        return sum(sent == call for _, sent, _ in self._queue)

    @property
    def held(self) -> bool:
        return self._held_us is not None

    def send(self, delay_us: int, call: Call, *args: Any) -> None:
        due_us = self._scheduler.now_us + delay_us
        if due_us < self._last_us:
            due_us = self._last_us
        self._last_us = due_us
        self._queue.append((due_us, call, args))
        if not self._armed:
            self._arm(due_us)

    def hold(self) -> None:
        """Keeps items that have not arrived yet until `release`."""
        if self._held_us is None:
            self._held_us = self._scheduler.now_us

    def release(self) -> None:
        self._held_us = None
        if self._queue and not self._armed:
            self._arm(self._queue[0][0])

    def abort(self, arriving: int = 0) -> None:
        """Delivers the `arriving` oldest items in flight now, and drops the rest.

        Items sent after this come from the receiver itself and are never held.
        """
        self._disarm()
        arrived = len(self._queue) - self.in_flight
        self.keep_oldest(arrived + arriving)
        now_us = self._last_us = self._scheduler.now_us
        for at in range(arrived, len(self._queue)):
            self._queue[at] = (now_us, *self._queue[at][1:])
        self.release()

    def expedite(self, delay_us: int) -> None:
        """Lets the items in flight arrive within `delay_us`."""
        latest_us = self._scheduler.now_us + delay_us
        if self._last_us > latest_us:
            self._disarm()
            self._last_us = latest_us
            for at, (due_us, call, args) in enumerate(list(self._queue)):
                self._queue[at] = (min(due_us, latest_us), call, args)
            if self._queue and not self._armed:
                self._arm(self._queue[0][0])

    @property
    def in_flight(self) -> int:
        """The number of items that have not arrived yet."""
        limit_us = self._scheduler.now_us if self._held_us is None else self._held_us
        return sum(due_us > limit_us for due_us, _, _ in self._queue)

    def keep_oldest(self, count: int) -> None:
        while len(self._queue) > count:
            self._queue.pop()

    def _arm(self, due_us: int) -> None:
        self._armed = True
        self._scheduler.schedule(due_us, self._handle)

    def _disarm(self) -> None:
        if self._armed and not self._delivering:
            self._handle.cancel()  # it may be scheduled far in the future
            self._handle = SimHandle(self._deliver, (), self._loop)
            self._armed = False

    def _deliver(self) -> None:
        queue = self._queue
        if not queue or (self._held_us is not None and queue[0][0] > self._held_us):
            self._armed = False
            return
        _, call, args = queue.popleft()
        self._delivering = True
        try:
            call(*args)
        finally:
            self._delivering = False
            if queue:
                self._arm(queue[0][0])
            else:
                self._armed = False


class Connection:
    """One TCP connection of a client. `session` is the server-side session, set once the handshake succeeds."""

    __slots__ = ("chroot", "client", "link", "open", "session", "up")

    def __init__(self, link: ZkLink, client: SimSession, chroot: str) -> None:
        self.link = link
        self.client = client
        self.chroot = chroot
        self.up = Pipe(link.server.loop)
        self.open = True
        self.session: ServerSession | None = None

    # --- client side

    def handshake(self, session_id: int, password: bytes, timeout_ms: int) -> None:
        if not self._reset_by_toxic():
            self.up.send(
                self.link.sample_delay_us("upstream"), self.link.server.accept, self, session_id, password, timeout_ms
            )

    def _reset_by_toxic(self) -> bool:
        """Breaks the connection if an upstream `reset_peer` toxic is active, and returns whether it did."""
        if reset := self.link.resets("upstream"):
            self.abort(delivered=0)
        return reset

    def send(self, request: Request | None, xid: int) -> None:
        """Sends a request; None closes the session. Does nothing if the connection has broken unnoticed."""
        if not self.open or self._reset_by_toxic():
            return
        if request is not None and self.link.server.on_submit is not None:
            self.link.server.on_submit(self.link.name, request)
        self.up.send(self.link.sample_delay_us("upstream"), self.link.server.serve, self, request, xid)

    @property
    def attached(self) -> bool:
        """Whether the client still uses this connection. It may not have seen the server's close yet."""
        return self.client.connection is self

    @property
    def in_use(self) -> bool:
        return self.client.alive and (self.open or self.attached)

    @property
    def responsive(self) -> bool:
        """Whether the server would answer a ping."""
        server_loop = self.link.server.loop
        return self.open and not self.up.held and server_loop.alive and not server_loop.paused

    # --- server side

    def send_to_client(self, call: Call, *args: Any) -> None:
        if not self.open:
            return
        if self.link.resets("downstream"):
            # Deferred, because the server may be iterating over watchers.
            self.link.server.loop.call_soon(self.abort, None, 0)
        else:
            self.client.inbox.send(self.link.sample_delay_us("downstream"), call, *args)

    def event(self, kind: WatchKind, path: str) -> None:
        self.send_to_client(self.client.on_watch, kind, path[len(self.chroot) :] or "/")

    def close(self) -> None:
        """Closes the connection from the server side. The client sees the close after everything sent before it."""
        self.send_to_client(self.client.on_loss, self)
        self._ended(0)

    def close_with_session(self) -> None:
        """Answers the client's request to close its session."""
        self.send_to_client(self.client.on_closed)
        self._ended(0)

    # --- faults

    def abort(self, arriving: int | None = None, delivered: int | None = None) -> None:
        """Breaks the connection. Of the items in flight, only the oldest survive.

        `arriving` requests are still applied, and `delivered` replies and events are still delivered. None picks a
        random number. A held link delivers nothing.
        """
        if self.attached:
            inbox = self.client.inbox
            if inbox.held:
                delivered = 0
            elif delivered is None:
                delivered = self.link.random_count(inbox.in_flight)
            inbox.abort(delivered)
            inbox.send(0, self.client.on_loss, self)
        self.abandon(arriving)

    def abandon(self, arriving: int | None = None) -> None:
        """Handles the loss of the client's end."""
        if self.open:
            self._ended(self.link.random_count(len(self.up)) if arriving is None else arriving)

    def _ended(self, arriving: int) -> None:
        if self.open:
            self.open = False
            self.up.keep_oldest(arriving)
            self.link.server.forget(self)


class ZkLink:
    """All connections between one process and ZooKeeper, and the faults on them."""

    def __init__(self, server: SimZooKeeper, name: str, delay_us: int, rng: NamedRng) -> None:
        self.server = server
        self.name = name
        self.delay_us = delay_us
        """The link's one-way delay without toxics."""
        self.random = rng.stream(f"zookeeper/{name}")
        self.is_cut = False
        self._held: tuple[Stream, ...] = ()
        self._toxics: dict[tuple[str, Stream], Toxic] = {}
        """The toxics by type and direction."""
        self.follower: Follower | None = None
        self._connections: list[Connection] = []
        self.grants: list[Connection] = []
        """The connections on which the server granted or resumed a session, oldest first."""
        self.rejected = False
        """Whether the server rejected a running process's last handshake because the session had ended."""

    def record_handshake(self, connection: Connection, *, rejected: bool) -> None:
        """Records the server's response to a handshake."""
        if connection.client.alive:
            self.rejected = rejected
        if not rejected:
            self.grants.append(connection)

    def connect(self, client: SimSession, chroot: str) -> Connection | None:
        """Returns a new connection, or None if it is refused."""
        if self.is_cut or not self.server.loop.alive:
            return None
        connection = Connection(self, client, chroot)
        self._connections = [old for old in self._connections if len(old.up) or old.in_use]
        self._connections.append(connection)
        if "upstream" in self._held:
            connection.up.hold()
        if "downstream" in self._held:
            client.inbox.hold()
        return connection

    @property
    def in_flight(self) -> int:
        return sum(len(connection.up) for connection in self._connections if connection.open)

    @property
    def undelivered_events(self) -> int:
        """The number of watch events in flight, plus the transactions that a lagging follower has not applied."""
        lag_txns = 0 if self.follower is None else self.follower.behind
        clients = [
            connection.client for connection in self._connections if connection.attached and connection.client.alive
        ]
        return lag_txns + sum(client.inbox.count(client.on_watch) for client in clients)

    def cut(self, arriving: int | None = None, delivered: int | None = None) -> None:
        """Resets the connections, and refuses new ones until `heal`. Idempotent. See `Connection.abort`."""
        self.is_cut = True
        self.reset(arriving, delivered)

    def reset(self, arriving: int | None = None, delivered: int | None = None) -> None:
        """Resets the connections; the client may connect again."""
        for connection in self._connections:
            connection.abort(arriving, delivered)

    def random_count(self, maximum: int) -> int:
        return self.random.randint(0, maximum) if maximum else 0

    @property
    def toxics(self) -> tuple[Toxic, ...]:
        return tuple(self._toxics.values())

    def impair(self, toxic: Toxic) -> None:
        """Adds a toxic. Only `latency`, cuts and `reset_peer` 0 apply, because this link carries no bytes.

        A cut takes effect at the next call of `hold`.
        """
        self._toxics[toxic.type, toxic.stream] = toxic

    def restore(self, toxic: Toxic) -> None:
        """Removes a toxic. Like toxiproxy, forwards what it delayed."""
        if (removed := self._toxics.pop((toxic.type, toxic.stream), None)) is None or not releases_data(removed):
            return
        for connection in self._connections:
            if toxic.stream == "upstream":
                connection.up.expedite(self.delay_us)
            elif connection.attached:
                connection.client.inbox.expedite(self.delay_us)

    @property
    def cut_directions(self) -> tuple[Stream, ...]:
        """The directions that a toxic has cut."""
        return tuple(toxic.stream for toxic in self._toxics.values() if toxic.is_cut)

    def sample_delay_us(self, stream: Stream) -> int:
        """Returns the delay in microseconds of an item sent now in this direction, including jitter."""
        toxic = self._toxics.get((LATENCY, stream))
        if toxic is None:
            return self.delay_us
        jitter_us = toxic.attributes.get("jitter", 0) * 1000
        spread_us = self.random.randint(-jitter_us, jitter_us) if jitter_us else 0
        return self.delay_us + max(0, toxic.attributes["latency"] * 1000 + spread_us)

    def base_delay_us(self, stream: Stream) -> int:
        """Returns the delay in microseconds without jitter."""
        toxic = self._toxics.get((LATENCY, stream))
        return self.delay_us + (0 if toxic is None else toxic.attributes["latency"] * 1000)

    def resets(self, stream: Stream) -> bool:
        """Returns whether sending in this direction resets the connection."""
        return (RESET_PEER, stream) in self._toxics

    async def round_trip_us(self, loop: SimLoop) -> int:
        """Measures the round-trip time of a probe from a process on `loop`."""
        start_us = self.server.loop.scheduler.now_us
        answered = loop.create_future()
        if self._held or any(map(self.resets, STREAMS)):
            await answered  # never completes, so the caller times out
        outbound = Pipe(self.server.loop)
        inbound = Pipe(loop)
        outbound.send(
            self.sample_delay_us("upstream"),
            lambda: inbound.send(self.sample_delay_us("downstream"), answered.set_result, None),
        )
        await asyncio.shield(answered)
        return self.server.loop.scheduler.now_us - start_us

    def follow(self, lag_us: int) -> None:
        """Reconnects the process to a follower that lags by `lag_us`. Later calls change only the lag."""
        if self.follower is None:
            self.reset()
            self.follower = Follower(self.server, lag_us)
            self.server.followers.append(self.follower)
        self.follower.lag_us = lag_us
        self.follower.rearm()

    def hold(self, held: tuple[Stream, ...] = STREAMS) -> None:
        """Silently blocks the directions in `held`, and releases the others. Idempotent.

        Connections stay open until the client times out.
        """
        changed = [stream for stream in STREAMS if (stream in held) != (stream in self._held)]
        self._held = held
        for connection in self._connections:
            for stream in changed:
                if stream == "upstream":
                    _hold_or_release(connection.up, stream in held)
                elif connection.attached:
                    _hold_or_release(connection.client.inbox, stream in held)

    def heal(self) -> None:
        """Reverts `cut` and `hold`, and delivers the held items. Idempotent."""
        self.is_cut = False
        self.hold(())


def _hold_or_release(pipe: Pipe, hold: bool) -> None:
    if hold:
        pipe.hold()
    else:
        pipe.release()
