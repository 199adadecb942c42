"""The `slow_close` fault, which delays the closing of a node's connections.

Evidence: a probe connection closes with that delay.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import BOTH, TO_NODE, direction_parameter, link_of
from kcontroller_chaos.faults._probes import INVALID_FRAME, SHORT_WORD, LinkProbe
from kcontroller_chaos.faults._toxics import OnControl, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.model.toxics import SLOW_CLOSE, Stream, Toxic


@dataclass(frozen=True, slots=True, kw_only=True)
class SlowClose(ToxicFault):
    """Delays the closing of a node's connections, so that the other end still sees a closed connection as open."""

    kind = "slow_close"
    example = """\
[[faults]]
kind = "slow_close"
target = "controller"
delay_ms = 1000
at_s = 2
duration_s = 3
"""

    delay_ms: int = parameter(500, "delay before the other end sees the close", unit="ms", least=100, most=60_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkDelay(**link_of(self), delay_ms=self.delay_ms),)

    def toxic(self, stream: Stream) -> Toxic:
        return Toxic(SLOW_CLOSE, stream, {"delay": self.delay_ms})

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Makes the server close a probe connection at once, and checks that the close arrives late.

        Only the downstream direction can be probed, because only the server sees a delayed upstream close.
        """
        if "downstream" not in link.streams:
            return {}
        limit_us = 2 * self.delay_ms * 1000 + 1_000_000
        result = await link.send(SHORT_WORD if link.to_zookeeper else INVALID_FRAME, limit_us=limit_us)
        if result.ended_us is None or result.ended_us < 0.8 * self.delay_ms * 1000:
            return None
        return {"ended_us": result.ended_us}

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(delay_ms=draw.randint(100, 2000))

    def within_s(self, on: Injection) -> float:
        return 6 * self.delay_ms / 1000 + 3


@dataclass(frozen=True, slots=True, kw_only=True)
class SlowCloseControl(SlowClose, OnControl):
    """Affects the control plane between the node and other nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SlowCloseZooKeeper(SlowClose, OnZooKeeper):
    """Affects the node's ZooKeeper connection: the node learns late that ZooKeeper has closed it."""

    direction: str = direction_parameter(  # a delayed close from the node is only visible inside ZooKeeper
        "the affected traffic: both directions, or only to the node", (BOTH, TO_NODE)
    )
