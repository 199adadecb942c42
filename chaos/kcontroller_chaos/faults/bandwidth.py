"""The `bandwidth` fault, which limits the throughput of a node's connections.

Evidence: a probe sized to take 0.3 s takes that long.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import link_of
from kcontroller_chaos.faults._probes import LinkProbe
from kcontroller_chaos.faults._toxics import OnClient, OnControl, OnData, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.infra.link_faults import TRANSFER_S, bandwidth_toxic, is_throttled, transfer_size, transfer_us
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.toxics import Stream, Toxic

MIN_TRANSFER_S = 0.1
"""The shortest transfer that proves a bandwidth limit. A short error response, for example, proves nothing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Bandwidth(ToxicFault):
    """Limits the throughput of a node's connections. No data is lost."""

    kind = "bandwidth"
    example = """\
[[faults]]
kind = "bandwidth"
target = "controller"
rate_kb_s = 2
at_s = 2
duration_s = 3
"""

    rate_kb_s: int = parameter(5, "maximum rate per connection", unit="kB/s", least=1, most=100)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkDelay(**link_of(self), rate_kb_s=self.rate_kb_s),)

    def toxic(self, stream: Stream) -> Toxic:
        return bandwidth_toxic(stream, self.rate_kb_s)

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that a transfer takes nearly as long as the rate implies. Proxies throttle in steps."""
        size = transfer_size(self.rate_kb_s)
        transfers = await link.transfers(size, limit_us=round(scaled(10 * TRANSFER_S) * 1e6))
        if transfers is None:
            return None
        for size, took_us in transfers:
            if transfer_us(size, self.rate_kb_s) < MIN_TRANSFER_S * 1e6 or not is_throttled(
                size, took_us, self.rate_kb_s
            ):
                return None
        size, took_us = transfers[0]
        return {"bytes": size, "took_us": took_us}

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(rate_kb_s=draw.randint(1, 10))

    def within_s(self, on: Injection) -> float:
        return 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class BandwidthControl(Bandwidth, OnControl):
    """Affects the control plane between the node and other nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BandwidthZooKeeper(Bandwidth, OnZooKeeper):
    """Affects the node's ZooKeeper connection. Large writes and long child lists may expire the session."""

    rate_kb_s: int = parameter(5, "maximum rate per connection", unit="kB/s", least=1, most=10)


@dataclass(frozen=True, slots=True, kw_only=True)
class BandwidthData(Bandwidth, OnData):
    """Affects replication to and from the node. A follower that cannot keep up leaves the ISR."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BandwidthClient(Bandwidth, OnClient):
    """Affects the connections of all Kafka clients to the broker."""
