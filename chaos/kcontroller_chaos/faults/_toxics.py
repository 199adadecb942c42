"""Base classes for faults that put one toxic on a node's links.

Each kind defines its toxic and the probe that detects it. The modes select the links.
"""

from abc import abstractmethod
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._links import (
    RETRY_US,
    LinkStream,
    Pair,
    check_peer,
    direction_parameter,
    impair,
    inbound,
    outbound,
    peer_parameter,
    peer_streams,
    responsive_links,
    restore,
    verify_toxic,
    with_peer,
    zookeeper_streams,
)
from kcontroller_chaos.faults._probes import LinkProbe
from kcontroller_chaos.injection import NETWORK, PROCESS, SESSION, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import (
    BROKERS,
    CONTROL_LINKS,
    DATA_LINKS,
    PEERS,
    ZOOKEEPER_BYTES,
    Capability,
)
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, DATA_PLANE
from pytest_kcontroller.model.toxics import Stream, Toxic
from pytest_kcontroller.runtime.nursery import Nursery


@dataclass(frozen=True, slots=True, kw_only=True)
class ToxicFault(Fault):
    """Applies one toxic to a node's links, in both directions or one."""

    rounds: ClassVar[int] = 2
    """The number of consecutive probes that must show the effect. A single slow probe may just be a busy host."""

    direction: str = direction_parameter()

    @abstractmethod
    def toxic(self, stream: Stream) -> Toxic:
        """Returns the toxic for this direction of a link."""

    @abstractmethod
    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Probes the link. Returns evidence of the toxic, None if it did not show, or {} if it cannot show here."""

    @abstractmethod
    def link_streams(self, on: Injection) -> list[LinkStream]:
        """Returns the link directions to affect. Raises EnvironmentFailure if there are none."""

    async def usable_links(self, on: Injection, pairs: list[Pair]) -> list[Pair]:
        """Returns the links on which only the toxic could make a probe fail."""
        return pairs

    async def inject(self, on: Injection) -> None:
        on.kept += self.link_streams(on)
        await impair(on, on.kept, self.toxic)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until probes show the effect on every link.

        Links are probed independently, because another fault may stop a node. Its links are ignored while it is down.
        """
        link_streams = self.link_streams(on)
        pairs = list(dict.fromkeys(link.pair for link in link_streams))
        (plane,) = {link.plane for link in link_streams}
        observed: dict[Pair, Evidence] = {}
        usable: list[Pair] = []
        async with Nursery() as tasks:
            for pair in pairs:
                link = LinkProbe(on, pair, plane, tuple(link.stream for link in link_streams if link.pair == pair))
                tasks.start(self._probe_until_observed(link, observed), name=f"probe {pair}")
            while not (usable := await self.usable_links(on, pairs)) or not (
                any(observed.values()) and all(pair in observed for pair in usable)
            ):
                await on.clock.sleep_us(RETRY_US)
        return {"links": len(usable), **next(evidence for evidence in observed.values() if evidence)}

    async def _probe_until_observed(self, link: LinkProbe, observed: dict[Pair, Evidence]) -> None:
        streak = 0
        while True:
            if await self.usable_links(link.on, [link.pair]):
                evidence = await self.probe(link)
                streak = 0 if evidence is None else streak + 1
                if evidence is not None and streak >= self.rounds:
                    observed[link.pair] = evidence
                    return
                if evidence is not None:
                    continue
            await link.on.clock.sleep_us(RETRY_US)

    async def verify_active(self, on: Injection) -> None:
        await verify_toxic(on, self.link_streams(on), self.toxic)

    async def heal(self, on: Injection) -> None:
        await restore(on, on.kept, self.toxic)


@dataclass(frozen=True, kw_only=True)  # slots here would conflict with those of the kind's class
class OnControl(ToxicFault):
    """The fault mode that affects the control plane between the node and other nodes."""

    mode = "control"
    min_cluster_nodes = 2
    claims = (NETWORK, PROCESS)
    needs: ClassVar[tuple[Capability[object], ...]] = (PEERS, CONTROL_LINKS)
    plane: ClassVar[str] = CONTROL_PLANE

    peer: int = peer_parameter()

    def check_placement(self, at: Placement) -> KeyProblem | None:
        return ToxicFault.check_placement(self, at) or check_peer(self.peer, at)

    def link_streams(self, on: Injection) -> list[LinkStream]:
        opened, accepted = (with_peer(on, pairs, self.peer) for pairs in (outbound(on), inbound(on)))
        return peer_streams(opened, accepted, self.direction, self.plane)

    async def usable_links(self, on: Injection, pairs: list[Pair]) -> list[Pair]:
        return await responsive_links(on, pairs)


class OnData(OnControl):
    """The fault mode that affects replication between the node and other nodes."""

    mode = "data"
    needs = (DATA_LINKS,)
    plane = DATA_PLANE


@dataclass(frozen=True, kw_only=True)
class OnZooKeeper(ToxicFault):
    """The fault mode that affects the node's ZooKeeper connection."""

    mode = "zookeeper"
    ends_session = True
    claims = (PROCESS, SESSION)
    needs: ClassVar[tuple[Capability[object], ...]] = (ZOOKEEPER_BYTES,)

    def link_streams(self, on: Injection) -> list[LinkStream]:
        return zookeeper_streams(on, self.direction)


@dataclass(frozen=True, kw_only=True)
class OnClient(ToxicFault):
    """The fault mode that affects the connections of all Kafka clients to the node."""

    mode = "client"
    claims = (NETWORK, PROCESS)
    needs: ClassVar[tuple[Capability[object], ...]] = (BROKERS,)

    def link_streams(self, on: Injection) -> list[LinkStream]:
        return peer_streams([], [(CLIENT, str(on.node))], self.direction, CLIENT_PLANE)

    async def usable_links(self, on: Injection, pairs: list[Pair]) -> list[Pair]:
        return await responsive_links(on, pairs)
