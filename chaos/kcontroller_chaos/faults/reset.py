"""The `reset` fault, which leaves a client unsure whether its request was handled.

Evidence: a built-in node reports reconnecting in the same session, or the connection of another node's session closes.
Between nodes, for clients, and for a node without a connection, an open probe connection on each link breaks.
"""

import asyncio
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import ClassVar, Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._links import (
    RETRY_US,
    check_peer,
    inbound,
    link_of,
    outbound,
    peer_parameter,
    responsive_links,
    with_peer,
)
from kcontroller_chaos.faults._reactions import expiry_s, session_now, wait_reaction, wait_session_outcome
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.injection import NETWORK, PROCESS, SESSION, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.capabilities import (
    BROKERS,
    CONTROL_LINKS,
    DATA_LINKS,
    PEERS,
    REPORTS,
    ZNODES,
    ZOOKEEPER_BYTES,
    Capability,
)
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, DATA_PLANE, ZOOKEEPER
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import cpu_wait_s
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import ZkState
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream, Transport
from pytest_kcontroller.runtime.timeouts import within

CONNECT_S = 0.1
BUSY_CONNECT_S = 2.0
"""The connect timeout when this process was starved of CPU."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reset(Fault):
    """Breaks a node's open connections at both ends. New connections succeed immediately."""

    kind = "reset"
    example = """\
[[faults]]
kind = "reset"
mode = "control"
target = "controller"
at_s = 2
"""

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkReset(**link_of(self)),)

    async def heal(self, on: Injection) -> None:
        """Closes the probe connections."""
        for stream in on.kept:
            stream.close()


class ResetZooKeeper(Reset):
    """Resets the node's ZooKeeper connection. The session survives if the node resumes it in time."""

    mode = "zookeeper"
    needs = (ZNODES,)
    keeps_session = True
    claims = (PROCESS, SESSION)

    async def inject(self, on: Injection) -> None:
        if not (on.cluster.has(REPORTS, on.node) or _was_connected(on)):
            probe = await _connect(*on.cluster.capability(ZOOKEEPER_BYTES).zookeeper_route(on.node))
            on.kept += [] if probe is None else [probe]
        await on.cluster.reset(str(on.node), ZOOKEEPER, "zk")

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the node reports a lost connection and then a reconnect in the same session.

        For a node that reports no events, waits until the connection has closed, and then for its reaction.
        """
        if not on.cluster.has(REPORTS, on.node):
            closed = await (_wait_disconnected(on) if _was_connected(on) else _wait_probes_closed(on))
            return closed | await wait_reaction(on, wait_session_outcome(on), expiry_s(on))
        lost = await on.feed.wait(lambda e: _reports_state(e, on.node, "suspended"), since=on.since)
        after = on.feed.events.index(lost)
        reconnected = await on.feed.wait(lambda e: _reports_state(e, on.node, "connected"), since=after)
        if reconnected["session"] != hex(on.session):
            raise EnvironmentFailure(f"the session {on.session:#x} did not survive the connection reset")
        return {"writer": lost["writer"], "seq": lost["seq"], "t_us": lost["t_us"], "again_us": reconnected["t_us"]}

    def within_s(self, on: Injection) -> float:
        return (on.session_timeout_ms / 1000 if on.cluster.has(BROKERS) else expiry_s(on)) + 2


@dataclass(frozen=True, slots=True, kw_only=True)
class ResetControl(Reset):
    """Resets the control connections to and from all other nodes, or one `peer`. In-flight requests and responses are lost.

    The evidence is a probe connection on each link, opened before the reset.
    """

    mode = "control"
    min_cluster_nodes = 2
    claims = (NETWORK, PROCESS)
    needs: ClassVar[tuple[Capability[object], ...]] = (PEERS, CONTROL_LINKS)
    plane: ClassVar[str] = CONTROL_PLANE

    peer: int = peer_parameter()

    def check_placement(self, at: Placement) -> KeyProblem | None:
        return Reset.check_placement(self, at) or check_peer(self.peer, at)

    async def inject(self, on: Injection) -> None:
        pairs = with_peer(on, outbound(on) + inbound(on), self.peer)
        routes = [on.cluster.route(*pair, self.plane) for pair in await responsive_links(on, pairs)]
        probes = await gather_all([_connect(transport, address) for transport, address in routes])
        on.kept += [stream for stream in probes if stream is not None]
        for source, target in pairs:
            await on.cluster.reset(source, target, self.plane)

    async def observe(self, on: Injection) -> Evidence:
        return await _wait_probes_closed(on)


class ResetData(ResetControl):
    """Resets the replication connections to and from all other nodes, or one `peer`."""

    mode = "data"
    needs = (DATA_LINKS,)
    plane = DATA_PLANE


class ResetClient(Reset):
    """Resets the connections of all Kafka clients to the broker. In-flight requests and responses are lost."""

    mode = "client"
    claims = (NETWORK, PROCESS)
    needs = (BROKERS,)

    async def inject(self, on: Injection) -> None:
        link = (CLIENT, str(on.node), CLIENT_PLANE)
        route = on.cluster.route(*link)
        probe: Stream | _Handshake | None = await _connect(*route)
        if probe is None and on.node in on.cluster.all_running:
            probe = await _Handshake.begin(*route)
        on.kept += [] if probe is None else [probe]
        await on.cluster.reset(*link)

    async def observe(self, on: Injection) -> Evidence:
        return await _wait_probes_closed(on)


@dataclass(frozen=True, slots=True)
class _Handshake:
    """A probe connection that is still being opened, because another fault delays the link. A reset breaks it too."""

    connecting: asyncio.Future[Stream]

    @classmethod
    async def begin(cls, transport: Transport, address: Address) -> Self:
        connecting = asyncio.ensure_future(transport.connect(address))
        await asyncio.tasks.sleep(0)  # lets it send the first packet
        return cls(connecting)

    async def read_exactly(self, count: int) -> bytes:
        with closing(await self.connecting) as stream:
            return await stream.read_exactly(count)

    def close(self) -> None:
        self.connecting.cancel()


def _reports_state(event: Event, node: int, state: str) -> bool:
    return event["kind"] == ZkState.kind and event["state"] == state and writer_is(event["writer"], node)


def _was_connected(on: Injection) -> bool:
    return on.granted is not None and on.granted.connected


async def _wait_disconnected(on: Injection) -> Evidence:
    """Waits until the relay in front of ZooKeeper shows that the session has left its connection."""
    assert on.granted is not None
    while (now := session_now(on, on.node)) and now.connected and now.connection == on.granted.connection:
        await on.clock.sleep_us(RETRY_US)
    return {"before": on.granted.connection, "t_us": on.clock.now_us()}


async def _wait_probes_closed(on: Injection) -> Evidence:
    if not on.kept:
        raise EnvironmentFailure("no probe connection could be opened before the reset")
    await gather_all([_wait_closed(stream) for stream in on.kept])
    return {"broken_links": len(on.kept), "t_us": on.clock.now_us()}


async def _connect(transport: Transport, address: Address) -> Stream | None:
    """Opens a probe connection. Returns None if the link is blocked, as by a request paused at a crash point."""
    before_s = cpu_wait_s()
    for limit_s in (CONNECT_S, BUSY_CONNECT_S):
        try:
            async with within(limit_s):
                return await transport.connect(address)
        except TimeoutError:
            if cpu_wait_s() == before_s:
                return None
        except ConnectionClosedError:
            return None
    return None


async def _wait_closed(stream: Stream) -> None:
    try:
        await stream.read_exactly(1)
    except ConnectionClosedError:
        return
    raise EnvironmentFailure("a node sent unexpected data on a probe connection")
