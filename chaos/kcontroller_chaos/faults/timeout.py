"""The `timeout` fault, which drops a node's traffic and closes its idle connections.

Evidence: an idle probe connection is closed after `timeout_ms`. In mode `zookeeper` the limit is 9 s, because ZooKeeper
may close the probe itself after 10 s.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._links import BOTH, link_of
from kcontroller_chaos.faults._probes import LinkProbe
from kcontroller_chaos.faults._toxics import OnControl, OnZooKeeper, ToxicFault
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.infra.link_faults import MAX_HANDSHAKE_DELAY_MS
from pytest_kcontroller.model.toxics import TIMEOUT, Stream, Toxic


@dataclass(frozen=True, slots=True, kw_only=True)
class Timeout(ToxicFault):
    """Drops a node's traffic, and closes each connection once it has been idle for `timeout_ms`.

    This models a firewall that forgets connections. A peer that keeps sending gets no error. Healing also closes them.
    """

    kind = "timeout"
    example = """\
[[faults]]
kind = "timeout"
target = "controller"
timeout_ms = 500
at_s = 2
duration_s = 3
"""

    timeout_ms: int = parameter(500, "idle time until a connection is closed", unit="ms", least=100, most=60_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkCut(**link_of(self), one_way=self.direction != BOTH),)

    def toxic(self, stream: Stream) -> Toxic:
        return Toxic(TIMEOUT, stream, {"timeout": self.timeout_ms})

    async def probe(self, link: LinkProbe) -> Evidence | None:
        """Checks that an idle connection is closed after the timeout, which neither endpoint would do."""
        result = await link.send(b"", limit_us=2 * self.timeout_ms * 1000 + 1_000_000)
        if result.ended_us is None or result.ended_us < 0.8 * self.timeout_ms * 1000:
            return None
        return {"ended_us": result.ended_us}

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(timeout_ms=draw.randint(100, 2000))

    def within_s(self, on: Injection) -> float:
        return 6 * self.timeout_ms / 1000 + 3


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeoutControl(Timeout, OnControl):
    """Affects the control plane between the node and other nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeoutZooKeeper(Timeout, OnZooKeeper):
    """Affects the ZooKeeper connection. Half the session timeout may expire the session, unless the direction is
    `to-node`.
    """

    timeout_ms: int = parameter(
        500, "idle time until a connection is closed", unit="ms", least=100, most=MAX_HANDSHAKE_DELAY_MS
    )
