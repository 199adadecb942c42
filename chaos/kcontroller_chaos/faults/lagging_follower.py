"""The `lagging_follower` fault, which gives a node stale ZooKeeper reads.

Evidence: the follower lacks a logged transaction. On the simulator, something must write during the fault.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._hold_points import WORKLOAD
from kcontroller_chaos.faults._lag import EnsembleLag, SimulatedLag
from kcontroller_chaos.injection import PROCESS, SESSION, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import SIMULATOR_FAULTS, ZOOKEEPER_LAG
from pytest_kcontroller.infra.zookeeper.ports import SYNC_LIMIT_MS, lag_expiry_warning, lag_risks_expiry

MAX_ENSEMBLE_LAG_MS = SYNC_LIMIT_MS * 3 // 4
"""Leaves a margin for a busy machine."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LaggingFollower(Fault):
    """Makes the node's ZooKeeper server apply every transaction late, so the node gets stale reads and delayed watches."""

    kind = "lagging_follower"
    example = f"""\
[[faults]]
kind = "lagging_follower"
lag_ms = 300
at_s = 1
duration_s = 2
{WORKLOAD}"""
    ends_session = True
    claims = (PROCESS, SESSION)
    may_miss = True
    observation_hint = "the lag may be too short to observe, so try a longer `lag_ms`"
    needs_workload = True
    needs = (ZOOKEEPER_LAG,)

    lag_ms: int = parameter(300, "delay before the server applies a transaction", unit="ms", least=1, most=60_000)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ZooKeeperLag(delay_ms=self.lag_ms / 2),)

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if at.zookeeper_servers > 1 and self.lag_ms > MAX_ENSEMBLE_LAG_MS:
            what = f"the leader of a real ensemble may drop a follower that lags by {self.lag_ms} ms"
            return "lag_ms", what, f"use at most {MAX_ENSEMBLE_LAG_MS}, or the fault zookeeper_isolate_server"
        return Fault.check_placement(self, at)

    def expiry_problem(self, at: Placement) -> KeyProblem | None:
        """Returns a warning if the lag may expire sessions. That is allowed, so it is no placement problem."""
        if at.zookeeper_servers > 1 and lag_risks_expiry(self.lag_ms, at.session_timeout_ms):
            what = lag_expiry_warning(self.lag_ms, at.session_timeout_ms)
            return "lag_ms", what, "to keep them, lower `lag_ms` or raise `session_timeout_ms`"
        return None

    async def inject(self, on: Injection) -> None:
        await self._steps(on).inject(on)

    async def observe(self, on: Injection) -> Evidence:
        return await self._steps(on).observe(on)

    async def verify_active(self, on: Injection) -> None:
        await self._steps(on).verify_active(on)

    async def heal(self, on: Injection) -> None:
        await self._steps(on).heal(on)

    def _steps(self, on: Injection) -> SimulatedLag | EnsembleLag:
        return SimulatedLag(self.lag_ms) if on.cluster.has(SIMULATOR_FAULTS) else EnsembleLag(self.lag_ms)

    def within_s(self, on: Injection) -> float:
        return self.lag_ms / 1000 + 5

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(lag_ms=draw.randint(20, 300))
