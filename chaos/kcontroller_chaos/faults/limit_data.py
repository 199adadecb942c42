"""The `limit_data` fault, which closes a node's connections after a number of bytes.

Evidence: a probe connection is closed at the limit.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import link_of
from kcontroller_chaos.faults._probes import LONG_WORD, LinkProbe, incomplete_frame
from kcontroller_chaos.faults._toxics import OnControl, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.toxics import LIMIT_DATA, Stream, Toxic

PROBE_TIMEOUT_S = 2.0


@dataclass(frozen=True, slots=True, kw_only=True)
class LimitData(ToxicFault):
    """Closes each of a node's connections after a number of bytes. New connections get the same limit."""

    kind = "limit_data"
    example = """\
[[faults]]
kind = "limit_data"
target = "controller"
bytes = 2000
at_s = 2
duration_s = 3
"""

    bytes: int = parameter(1000, "limit per connection and affected direction", unit="B", least=1, most=100_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkUnreliable(**link_of(self)),)

    def toxic(self, stream: Stream) -> Toxic:
        return Toxic(LIMIT_DATA, stream, {"bytes": self.bytes})

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(bytes=draw.randint(5, 2000))

    def within_s(self, on: Injection) -> float:
        return 2 * self.rounds * PROBE_TIMEOUT_S


@dataclass(frozen=True, slots=True, kw_only=True)
class LimitDataControl(LimitData, OnControl):
    """Affects the control plane between the node and other nodes."""

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that a busy connection is closed once the limit is reached."""
        result = await link.run_until_closed(self.bytes, limit_us=round(scaled(PROBE_TIMEOUT_S) * 1e6))
        return None if result.ended_us is None else {"heard_bytes": result.received, "said_bytes": result.sent}


@dataclass(frozen=True, slots=True, kw_only=True)
class LimitDataZooKeeper(LimitData, OnZooKeeper):
    """Affects the node's ZooKeeper connection: it must reconnect, in the same session, every few requests."""

    bytes: int = parameter(1000, "limit per connection and affected direction", unit="B", least=5, most=2000)
    """The limit per connection. Below 5 bytes, it would close before the probe has sent its four-letter word."""

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that a long response is cut off at the limit, and that a long, incomplete request closes the connection."""
        evidence: dict[str, int] = {}
        if "downstream" in link.streams:
            result = await link.send(LONG_WORD, limit_us=round(scaled(PROBE_TIMEOUT_S) * 1e6))
            if result.ended_us is None or result.received != self.bytes:
                return None
            evidence["heard_bytes"] = result.received
        if "upstream" in link.streams:
            result = await link.send(incomplete_frame(self.bytes), limit_us=round(scaled(PROBE_TIMEOUT_S) * 1e6))
            if result.ended_us is None:
                return None
            evidence["said_bytes"] = self.bytes
        return evidence
