"""The `flap` fault, which cuts and restores a node's links repeatedly.

Evidence: probes fail, succeed and fail again.
"""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos import effects
from kcontroller_chaos.faults import _background, parameter
from kcontroller_chaos.faults._links import (
    RETRY_US,
    WAKEUPS_PER_PROBE,
    CutFault,
    LinkStream,
    Pair,
    check_peer,
    direction_parameter,
    impair,
    inbound,
    link_of,
    outbound,
    peer_parameter,
    peer_streams,
    responsive_links,
    restore,
    round_trips,
    with_peer,
    zookeeper_streams,
)
from kcontroller_chaos.injection import NETWORK, PROCESS, SESSION, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.capabilities import CONTROL_LINKS, DATA_LINKS, PEERS, ZNODES, Capability
from pytest_kcontroller.cluster.contract import CONTROL_PLANE, DATA_PLANE, ZOOKEEPER
from pytest_kcontroller.infra.timing import cpu_wait_s, scaled

PROBE_TIMEOUT_US = 100_000
BUSY_PROBE_TIMEOUT_US = 400_000
"""The probe timeout on a busy host. It is shorter than the minimum `down_ms`."""
FAILED_PROBES = 3
"""Consecutive unanswered probes that prove a link is down. One probe with the long timeout is also enough."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Flap(CutFault):
    """Cuts and restores a node's links repeatedly until the fault is healed."""

    kind = "flap"
    example = """\
[[faults]]
kind = "flap"
target = "controller"
down_ms = 800
up_ms = 1500
at_s = 2
duration_s = 5
"""

    direction: str = direction_parameter()
    down_ms: int = parameter(700, "how long the links are cut in each cycle", unit="ms", least=600, most=300_000)
    up_ms: int = parameter(700, "how long the links work in each cycle", unit="ms", least=300, most=300_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkUnreliable(**link_of(self)),)

    @abstractmethod
    def link_streams(self, on: Injection) -> list[LinkStream]:
        """Returns the link directions to cut. Raises EnvironmentFailure if there are none."""

    @abstractmethod
    def links(self, on: Injection) -> list[Pair]:
        """Returns the links that flap."""

    @abstractmethod
    async def probe_links(self, on: Injection, links: list[Pair], limit_us: int) -> dict[Pair, bool]:
        """Probes each of `links` that is usable, and returns for each whether a response arrived in time."""

    async def inject(self, on: Injection) -> None:
        link_streams = self.link_streams(on)
        _background.start(on, self._cycle(on, link_streams))

    async def _cycle(self, on: Injection, link_streams: list[LinkStream]) -> None:
        while True:
            await impair(on, link_streams, self.cut)
            await on.clock.sleep_us(self.down_ms * 1000)
            await restore(on, link_streams, self.cut)
            await on.clock.sleep_us(self.up_ms * 1000)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until probes on the links fail, then succeed, then fail again."""
        evidence: Evidence = {}
        busy = False
        for key, passes in (("down_us", False), ("up_us", True), ("again_us", False)):
            busy = await self._until(on, passes=passes, busy=busy)
            evidence[key] = on.clock.now_us()
        return evidence

    async def _until(self, on: Injection, *, passes: bool, busy: bool) -> bool:
        """Waits until all links are up (`passes`) or down. Returns whether this process has been starved of CPU.

        A failed probe during which that first happens does not count. All later probes get the long timeout: after
        short ones, it would outlast the cut, and the delayed response would arrive.
        """
        streak = 0
        while streak < (1 if passes else FAILED_PROBES):
            if busy and not passes:
                if any(await gather_all([self._until_silent(on, link) for link in self.links(on)])):
                    break
                await on.clock.sleep_us(RETRY_US)
                continue
            before_s = cpu_wait_s()
            responses = await self.probe_links(on, self.links(on), BUSY_PROBE_TIMEOUT_US if busy else PROBE_TIMEOUT_US)
            busy |= WAKEUPS_PER_PROBE * (cpu_wait_s() - before_s) * 1e6 > PROBE_TIMEOUT_US / 2
            if responses and all(responded == passes for responded in responses.values()):
                streak += 0 if busy and not passes else 1
                continue
            streak = 0
            await on.clock.sleep_us(RETRY_US)  # yield even if there was no link to probe
        return busy

    async def _until_silent(self, on: Injection, link: Pair) -> bool:
        """Waits for one failed probe with the long timeout. Returns False if the link cannot be probed.

        A busy host cuts the links one after another. A common round of probes would wait for the first link in every
        cycle, and so reach the others too late.
        """
        while (responses := await self.probe_links(on, [link], BUSY_PROBE_TIMEOUT_US)) and responses[link]:
            await on.clock.sleep_us(RETRY_US)
        return bool(responses)

    async def verify_active(self, on: Injection) -> None:
        _background.verify_running(on)

    async def heal(self, on: Injection) -> None:
        await _background.stop(on)
        if on.kept:
            await restore(on, self.link_streams(on), self.cut)

    def within_s(self, on: Injection) -> float:
        return 3 * (self.down_ms + self.up_ms) / 1000 + 3


@dataclass(frozen=True, slots=True, kw_only=True)
class FlapControl(Flap):
    """Affects the control plane to and from all other nodes, or one `peer`."""

    mode = "control"
    min_cluster_nodes = 2
    claims = (NETWORK, PROCESS)
    needs: ClassVar[tuple[Capability[object], ...]] = (PEERS, CONTROL_LINKS)
    plane: ClassVar[str] = CONTROL_PLANE

    peer: int = peer_parameter()

    def check_placement(self, at: Placement) -> KeyProblem | None:
        return Flap.check_placement(self, at) or check_peer(self.peer, at)

    def link_streams(self, on: Injection) -> list[LinkStream]:
        opened, accepted = (with_peer(on, pairs, self.peer) for pairs in (outbound(on), inbound(on)))
        return peer_streams(opened, accepted, self.direction, self.plane)

    def links(self, on: Injection) -> list[Pair]:
        return with_peer(on, outbound(on) + inbound(on), self.peer)

    async def probe_links(self, on: Injection, links: list[Pair], limit_us: int) -> dict[Pair, bool]:
        pairs = await responsive_links(on, links)
        trips = await round_trips(on, pairs, (self.plane,), limit_us)
        return {pair: trip is not None for pair, trip in zip(pairs, trips, strict=True)}


class FlapZooKeeper(Flap):
    """Affects the link to ZooKeeper. See `session_flap` for cycles relative to the session timeout."""

    mode = "zookeeper"
    needs = (ZNODES,)
    ends_session = True
    claims = (PROCESS, SESSION)

    def link_streams(self, on: Injection) -> list[LinkStream]:
        return zookeeper_streams(on, self.direction)

    def links(self, on: Injection) -> list[Pair]:
        return [(str(on.node), ZOOKEEPER)]

    async def probe_links(self, on: Injection, links: list[Pair], limit_us: int) -> dict[Pair, bool]:
        limit_s = limit_us / 1e6 / scaled(1)  # the cluster scales the timeout, but a probe must expire within `down_ms`
        trip = await on.cluster.zookeeper_round_trip_us(on.node, limit_s=limit_s)
        return dict.fromkeys(links, trip is not None)


class FlapData(FlapControl):
    """Affects replication to and from all other nodes, or one `peer`."""

    mode = "data"
    needs = (DATA_LINKS,)
    plane = DATA_PLANE
