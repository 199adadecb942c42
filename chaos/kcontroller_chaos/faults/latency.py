"""The `latency` fault, which delays a node's traffic.

Evidence: a probe on each link takes the delay.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import ClassVar, Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import BOTH, link_of
from kcontroller_chaos.faults._probes import LinkProbe
from kcontroller_chaos.faults._toxics import OnClient, OnControl, OnData, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.infra.link_faults import min_delay_us
from pytest_kcontroller.model.toxics import Stream, Toxic, slow_toxics

RESPONSE_MARGIN_US = 1_000_000
DAY_MS = 86_400_000
MAX_DELAY_MS = 220_000
MAX_WITH_JITTER_MS = 60_000
"""The largest delay with jitter. Above these limits, observing the fault could take more than an hour."""
TRIPS_WITH_JITTER = 6
"""Round trips per probe with jitter. Their mean is almost never more than half the jitter below the delay."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Latency(ToxicFault):
    """Delays a node's traffic to and from other nodes, ZooKeeper or clients. No data is lost."""

    kind = "latency"
    example = """\
[[faults]]
kind = "latency"
target = "controller"
delay_ms = 300
jitter_ms = 100
at_s = 2
duration_s = 3
"""
    random_delay_ms: ClassVar[tuple[int, int]] = (20, 1500)
    rounds = 1
    counts_connect: ClassVar[bool] = False
    """Whether a delayed connect is a round trip of the probe. Only `sim` delays connects."""

    delay_ms: int = parameter(200, "delay in each direction", unit="ms", least=0, most=DAY_MS)
    jitter_ms: int = parameter(
        0,
        "uniform random variation of each chunk's delay; order is preserved",
        unit="ms",
        least=0,
        most=MAX_WITH_JITTER_MS,
    )

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkDelay(**link_of(self), delay_ms=self.delay_ms + self.jitter_ms),)

    def toxic(self, stream: Stream) -> Toxic:
        return slow_toxics(self.delay_ms, self.jitter_ms, stream)[0]

    @property
    def probe_trips(self) -> int:
        return TRIPS_WITH_JITTER if self.jitter_ms else 1

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that a round trip takes the delay once per affected direction."""
        count = self.probe_trips
        min_us = min_delay_us(len(link.streams), self.delay_ms, self.jitter_ms)
        max_us = len(link.streams) * (self.delay_ms + self.jitter_ms) * 1000
        limit_us = count * (2 * max_us + RESPONSE_MARGIN_US)
        trips = await link.trips(count, limit_us=limit_us, slow_connect_us=min_us if self.counts_connect else None)
        if trips is None or sum(trips) < count * min_us:
            return None
        return {"round_trip_us": min(trips)} | ({"longest_us": max(trips)} if count > 1 else {})

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if self.delay_ms == 0 and self.jitter_ms == 0:
            return "delay_ms", "a delay of 0 ms cannot be observed", "use at least 1"
        if self.delay_ms > MAX_DELAY_MS:
            what = f"observing a delay of {self.delay_ms:,} ms could take more than an hour"
            return "delay_ms", what, f"use at most {MAX_DELAY_MS:,} ms, or the fault `partition`"
        if self.jitter_ms and (total_ms := self.delay_ms + self.jitter_ms) > MAX_WITH_JITTER_MS:
            what = f"delay and jitter add up to {total_ms} ms; more than {MAX_WITH_JITTER_MS} ms cannot be observed"
            return "delay_ms", what, "lower one of them"
        return super().check_placement(at)

    def within_s(self, on: Injection) -> float:
        # A connect plus a request takes four delays. Allow for retries: other faults may stop the peer repeatedly.
        return (TRIPS_WITH_JITTER if self.jitter_ms else 2) * 8 * (self.delay_ms + self.jitter_ms) / 1000 + 3

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(delay_ms=draw.randint(*cls.random_delay_ms))


@dataclass(frozen=True, slots=True, kw_only=True)
class LatencyControl(Latency, OnControl):
    """Affects the control plane between the node and other nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LatencyZooKeeper(Latency, OnZooKeeper):
    """Affects the node's ZooKeeper connection. A delay of half the session timeout may expire the session."""

    needs = (ZNODES,)
    random_delay_ms = (20, 250)  # pings must return before the client drops the connection


@dataclass(frozen=True, slots=True, kw_only=True)
class LatencyData(Latency, OnData):
    """Affects replication to and from the node. Produce requests with `acks=all` wait for the delayed followers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LatencyClient(Latency, OnClient):
    """Affects the connections of all Kafka clients to the broker. A request may be handled after its client timed out."""

    counts_connect = True

    @property
    def probe_s(self) -> float:
        """The mean time that observing takes. The fault lasts at least that long."""
        directions = 2 if self.direction == BOTH else 1
        return self.probe_trips * directions * self.delay_ms / 1000
