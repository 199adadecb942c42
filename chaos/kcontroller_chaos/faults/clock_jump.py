"""The `clock_jump` fault, which shifts a node's wall clock.

Evidence: the node reports the shifted time.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._hold_points import has_exited
from kcontroller_chaos.injection import PROCESS, Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.cluster.capabilities import CLOCKS
from pytest_kcontroller.errors import EnvironmentFailure

DAY_S = 86_400
MIN_JUMP_S = 10
"""The smallest clock jump. A smaller one looks like a delayed response, which can be seconds old on a busy host."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClockJump(Fault):
    """Shifts the node's wall clock, and shifts it back on healing. Timeouts and other durations are not affected."""

    kind = "clock_jump"
    example = """\
[[faults]]
kind = "clock_jump"
by_s = -3600
target = "controller"
at_s = 2
duration_s = 3
"""
    claims = (PROCESS,)
    # Only built-in nodes have a clock that can be shifted. Debian 12's libfaketime is no substitute: it shifts timeouts
    # too, and with FAKETIME_DONT_FAKE_MONOTONIC=1 every time.sleep() in Python fails.
    needs = (CLOCKS,)

    by_s: int = parameter(3600, "clock offset; negative moves the clock back", unit="s", least=-DAY_S, most=DAY_S)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return ()

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if abs(self.by_s) < MIN_JUMP_S:
            what = f"a jump of {self.by_s} s cannot be distinguished from a delayed response"
            return "by_s", what, f"use {MIN_JUMP_S} or more, or -{MIN_JUMP_S} or less"
        return Fault.check_placement(self, at)

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(CLOCKS, on.node).jump(on.node, self.by_s * 1000)

    async def observe(self, on: Injection) -> Evidence:
        """Compares the time that the node reports with the run's clock."""
        offset_s = await self._offset_s(on)
        if not self._has_jumped(offset_s):
            raise EnvironmentFailure(f"the clock of node {on.node} is {offset_s:g} s ahead, expected {self.by_s} s")
        return {"ahead_s": offset_s, "t_us": on.clock.now_us()}

    async def verify_active(self, on: Injection) -> None:
        if not has_exited(on):
            await self.observe(on)

    async def heal(self, on: Injection) -> None:
        """Shifts the clock back, unless the process was restarted and already has the correct time."""
        if not has_exited(on) and self._has_jumped(await self._offset_s(on)):
            await on.cluster.capability(CLOCKS, on.node).jump(on.node, -self.by_s * 1000)

    def _has_jumped(self, offset_s: float) -> bool:
        """Returns whether the offset is closer to `by_s` than to zero."""
        return abs(offset_s - self.by_s) < abs(offset_s)

    async def _offset_s(self, on: Injection) -> float:
        before_ms = on.clock.wall_ms()
        reported_ms = await on.cluster.capability(CLOCKS, on.node).wall_ms(on.node)
        if reported_ms is None:
            raise EnvironmentFailure(f"node {on.node} does not report its time")
        return (reported_ms - before_ms) / 1000

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(by_s=draw.choice((-1, 1)) * draw.randint(MIN_JUMP_S, DAY_S))
