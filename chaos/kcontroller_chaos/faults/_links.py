"""Helpers for faults on network links: select links and directions, apply toxics, and probe the result.

A probe is an ApiVersions request sent over the link, so it has no side effects and does not depend on the injector. The
node at the far end responds or, for a user's program, the relay in front of it (peer_relay.py).
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from kcontroller_chaos.effects import ALL_PEERS
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.injection import Evidence, Injection, KeyProblem, Placement, format_ids
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.capabilities import BROKERS, REPORTS
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import cpu_wait_s
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.model.toxics import STREAMS, Stream, Toxic, contains_toxic, cut_toxics, streams_of
from pytest_kcontroller.runtime.ports import Clock, ConnectionClosedError
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import ApiVersionsRequest

PROBE_US = 300_000
WAKEUPS_PER_PROBE = 4
"""How often the proxy and the server must get a CPU for one probe response. Each may be starved like this process."""
MAX_PROBE_US = 5 * PROBE_US
RETRY_US = 50_000
SHORT_SESSION_MS = 2000
"""Every observation can outwait a session of this length. Stored schedules depend on the probes that it then sends."""
Pair = tuple[str, str]
"""The (client, server) ends of a link."""

BOTH = "both"
FROM_NODE = "from-node"
TO_NODE = "to-node"
STREAMS_OF: Final[Mapping[str, tuple[Stream, ...]]] = {
    BOTH: STREAMS,
    FROM_NODE: streams_of("upstream"),
    TO_NODE: streams_of("downstream"),
}
"""Maps a fault's `direction` to upstream or downstream, on a link that the node opened."""


def direction_parameter(
    help: str = "the affected traffic: both directions, only from the node, or only to it",
    choices: tuple[str, ...] = (BOTH, FROM_NODE, TO_NODE),
) -> Any:
    """Declares a fault's `direction` parameter. It refers to the traffic, whichever end opened the connection."""
    return parameter(BOTH, help, choices=choices)


def link_of(fault: Fault) -> dict[str, Any]:
    """Returns the fields of a `LinkEffect` for a fault whose modes are named after links."""
    return {"link": fault.mode, "peer": fault.parameters.get("peer", ALL_PEERS)}


def peer_parameter() -> Any:
    return parameter(ALL_PEERS, "id of the other node; -1 means all other nodes", least=ALL_PEERS)


def check_peer(peer: int, at: Placement) -> KeyProblem | None:
    """Returns the problem with a `peer` parameter, or None if it names another node or all of them."""
    if peer not in (ALL_PEERS, *at.all_ids):
        return "peer", f"there is no node {peer}", f"use {format_ids(at.all_ids)}, or {ALL_PEERS} for all others"
    if at.target == f"node:{peer}":
        return "peer", f"node {peer} has no link to itself", f"use another node, or {ALL_PEERS} for all others"
    return None


@dataclass(frozen=True, slots=True)
class LinkStream:
    """One direction of a link."""

    source: str
    target: str
    plane: str
    stream: Stream

    @property
    def pair(self) -> Pair:
        return self.source, self.target

    def __str__(self) -> str:
        return f"{self.source} -> {self.target} ({self.plane})"


def outbound(on: Injection) -> list[Pair]:
    return [(str(on.node), str(other)) for other in on.others]


def inbound(on: Injection) -> list[Pair]:
    return [(other, node) for node, other in outbound(on)]


def with_peer(on: Injection, pairs: list[Pair], peer: int) -> list[Pair]:
    """Returns the links that have `peer` at the other end. Raises EnvironmentFailure if there are none."""
    links = [
        pair for pair in require_links(pairs) if peer in (ALL_PEERS, *(int(end) for end in pair if int(end) != on.node))
    ]
    if not links:
        raise EnvironmentFailure(f"there is no link between node {on.node} and its `peer`, node {peer}")
    return links


def peer_streams(opened: Iterable[Pair], accepted: Iterable[Pair], direction: str, plane: str) -> list[LinkStream]:
    """Returns the link directions that carry `direction`, on links that the node's side has opened or accepted."""
    reverse = {BOTH: BOTH, FROM_NODE: TO_NODE, TO_NODE: FROM_NODE}[direction]
    return [LinkStream(*pair, plane, stream) for pair in opened for stream in STREAMS_OF[direction]] + [
        LinkStream(*pair, plane, stream) for pair in accepted for stream in STREAMS_OF[reverse]
    ]


def zookeeper_streams(on: Injection, direction: str = BOTH) -> list[LinkStream]:
    return [LinkStream(str(on.node), ZOOKEEPER, "zk", stream) for stream in STREAMS_OF[direction]]


@dataclass(frozen=True, slots=True, kw_only=True)
class CutFault(Fault):
    """A fault that cuts links. Nothing crosses a cut, and healing delivers the delayed data and closes in order."""

    reset: bool = parameter(False, "discard the data, let a close pass the cut, and close the connections when it ends")

    def cut(self, stream: Stream) -> Toxic:
        """Returns the toxic that cuts this direction of a link."""
        return cut_toxics(stream, reset=self.reset)[0]


def default_to_reset(fault: Fault, given: Mapping[str, Any]) -> Fault:
    """Sets `reset` on a fault that cuts links, unless it is among the `given` parameters.

    Tests and the schedules of earlier releases may rely on the reconnect after a cut.
    """
    return replace(fault, reset=True) if isinstance(fault, CutFault) and "reset" not in given else fault


async def impair(on: Injection, link_streams: Iterable[LinkStream], toxic: Callable[[Stream], Toxic]) -> None:
    for link in link_streams:
        await on.cluster.impair(link.source, link.target, link.plane, toxic(link.stream))


async def restore(on: Injection, link_streams: Iterable[LinkStream], toxic: Callable[[Stream], Toxic]) -> None:
    for link in link_streams:
        await on.cluster.restore(link.source, link.target, link.plane, toxic(link.stream))


async def verify_toxic(on: Injection, link_streams: Iterable[LinkStream], toxic: Callable[[Stream], Toxic]) -> None:
    """Raises EnvironmentFailure if the toxic is no longer on one of these link directions."""
    for link in link_streams:
        state = await on.cluster.link_state(link.source, link.target, link.plane)
        if not contains_toxic(state.toxics, wanted := toxic(link.stream)):
            raise EnvironmentFailure(f"the link {link} was {wanted}, but now {state}")


async def responsive_links(on: Injection, pairs: list[Pair]) -> list[Pair]:
    """Returns the links whose server is running and responsive, so that only the link can make a probe fail."""
    targets = {target: await _is_responsive(on, int(target)) for target in dict.fromkeys(target for _, target in pairs)}
    return [pair for pair in pairs if targets[pair[1]]]


async def _is_responsive(on: Injection, node: int) -> bool:
    """A restarted node holds all requests until it has registered, which can take as long as its former session lasts."""
    if not on.cluster.has(BROKERS):  # the relay responds, even if the program has exited
        return True
    if on.cluster.process_state(node) in (None, PAUSED):
        return False
    if not on.cluster.has(REPORTS, node):
        return True
    status = await on.cluster.capability(REPORTS, node).status(node)
    # With a short session, a registering node is still probed: stored schedules depend on those requests.
    return status is not None and (status.phase != "registering" or on.cluster.session_timeout_ms <= SHORT_SESSION_MS)


async def round_trips(on: Injection, pairs: list[Pair], planes: Sequence[str], timeout_us: int) -> list[int | None]:
    """Returns the time of a connect plus a request on each link, in microseconds, or None on timeout."""

    async def probe(pair: Pair, plane: str) -> int | None:
        client = RequestClient(*on.cluster.route(*pair, plane))
        began = on.clock.now_us()
        try:
            await client.request(ApiVersionsRequest(), timeout_us=timeout_us)
        except ConnectionClosedError:
            return None
        finally:
            client.close()
        return on.clock.now_us() - began

    return await gather_all([probe(pair, plane) for plane in planes for pair in pairs])


async def wait_links_silent(on: Injection, pairs: list[Pair], planes: Sequence[str]) -> int:
    """Waits until probes fail on all the links, and returns the number of links probed on each plane."""
    probed: list[Pair] = []

    async def unanswered(limit_us: int) -> bool:
        probed[:] = await responsive_links(on, pairs)
        trips = await round_trips(on, probed, planes, limit_us)
        return bool(probed) and all(trip is None for trip in trips)

    await wait_for_timeout(on.clock, unanswered)
    return len(probed)


async def wait_zookeeper_silent(on: Injection) -> Evidence:
    """Waits until a ZooKeeper probe over the node's own link times out."""

    async def unanswered(limit_us: int) -> bool:
        return await on.cluster.zookeeper_round_trip_us(on.node, limit_s=limit_us / 1e6) is None

    return {"unanswered_us": await wait_for_timeout(on.clock, unanswered), "t_us": on.clock.now_us()}


async def wait_for_timeout(clock: Clock, unanswered: Callable[[int], Awaitable[bool]]) -> int:
    """Repeats a probe until it times out, and returns the timeout used.

    If this process was starved of CPU meanwhile, the server probably was too. A last probe with a much longer timeout
    then decides.
    """
    limit_us = PROBE_US
    while True:
        before_s = cpu_wait_s()
        if not await unanswered(limit_us):
            limit_us = PROBE_US
            await clock.sleep_us(RETRY_US)
            continue
        starved_us = WAKEUPS_PER_PROBE * (cpu_wait_s() - before_s) * 1e6
        if starved_us <= PROBE_US / 2 or limit_us == MAX_PROBE_US:
            return limit_us
        limit_us = MAX_PROBE_US


def require_links(pairs: list[Pair]) -> list[Pair]:
    """Raises EnvironmentFailure if there are no links, as in a one-node cluster."""
    if not pairs:
        raise EnvironmentFailure("the cluster has only one node, so it has no links between nodes")
    return pairs
