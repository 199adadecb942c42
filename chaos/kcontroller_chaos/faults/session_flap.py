"""The `session_flap` fault, which repeatedly cuts a node off from ZooKeeper for part of its session timeout.

Evidence: ZooKeeper resumed or granted a broker's session on a new connection twice. `outlived` reports whether the
original session survived. For your own service, a probe gets no response.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, _background, parameter
from kcontroller_chaos.faults._links import RETRY_US, impair, restore, wait_zookeeper_silent, zookeeper_streams
from kcontroller_chaos.faults._reactions import wait_reaction
from kcontroller_chaos.injection import PROCESS, SESSION, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import BROKERS, ZNODES
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.model.toxics import Stream, Toxic, cut_toxics

RECONNECTS = 2
"""The number of reconnects needed to observe the fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SessionFlap(Fault):
    """Repeatedly cuts the node off from ZooKeeper for a fraction of the session timeout, until the fault is healed.

    A client drops its connection after two thirds of the timeout, and ZooKeeper expires the session after all of it. In
    between, the node cannot know whether its session will survive.
    """

    kind = "session_flap"
    needs = (ZNODES,)
    example = """\
[[faults]]
kind = "session_flap"
target = "controller"
down_share = 0.67
at_s = 2
duration_s = 6
"""
    ends_session = True
    claims = (PROCESS, SESSION)

    down_share: float = parameter(0.67, "downtime per cycle, in session timeouts", least=0.1, most=0.95)
    up_share: float = parameter(1.0, "uptime per cycle, in session timeouts", least=0.2, most=10)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.LinkUnreliable(link=effects.ZOOKEEPER),)

    async def inject(self, on: Injection) -> None:
        _background.start(on, self._cycle(on))

    async def _cycle(self, on: Injection) -> None:
        """Cuts and restores the link repeatedly. Resets connections after each cut, as if the node lost its address."""
        link_streams = zookeeper_streams(on)
        timeout_us = on.session_timeout_ms * 1000
        while True:
            await impair(on, link_streams, _cut)
            await on.clock.sleep_us(round(self.down_share * timeout_us))
            await on.cluster.reset(str(on.node), ZOOKEEPER, "zk")
            await restore(on, link_streams, _cut)
            await on.clock.sleep_us(round(self.up_share * timeout_us))

    async def observe(self, on: Injection) -> Evidence:
        silent = {} if on.cluster.has(BROKERS) else await wait_zookeeper_silent(on)
        cycles_s = RECONNECTS * (self.down_share + self.up_share) * on.session_timeout_ms / 1000
        return silent | await wait_reaction(on, self._wait_reconnects(on), cycles_s)

    async def _wait_reconnects(self, on: Injection) -> Evidence:
        """Waits until ZooKeeper has twice resumed the session, or granted a new one, on a new connection."""
        session = on.cluster.session(on.node)
        connection = -1 if session is None else session.connection
        session_ids: list[str] = []
        while len(session_ids) < RECONNECTS:
            await on.clock.sleep_us(RETRY_US)
            session = on.cluster.session(on.node)
            if session is not None and session.connected and session.connection > connection:
                connection = session.connection
                session_ids.append(hex(session.session_id))
        return {"sessions": session_ids, "outlived": session_ids[-1] == hex(on.session), "t_us": on.clock.now_us()}

    async def verify_active(self, on: Injection) -> None:
        _background.verify_running(on)

    async def heal(self, on: Injection) -> None:
        await _background.stop(on)
        if on.kept:
            await restore(on, zookeeper_streams(on), _cut)

    def within_s(self, on: Injection) -> float:
        return (RECONNECTS + 1) * (self.down_share + self.up_share + 1) * on.session_timeout_ms / 1000 + 3


def _cut(stream: Stream) -> Toxic:
    return cut_toxics(stream, reset=True)[0]
