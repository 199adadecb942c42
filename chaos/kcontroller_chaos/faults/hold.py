"""The `hold` fault, which makes a rare race reproducible."""

from __future__ import annotations

from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._hold_points import is_point_event, point_evidence, release
from kcontroller_chaos.injection import TASKS, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import HOLDS
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import HoldReached, HoldReleased
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE, POINTS


@dataclass(frozen=True, slots=True, kw_only=True)
class Hold(Fault):
    """Blocks the node's next task that reaches a hold point. Pings, watches and the rest of the node keep running."""

    kind = "hold"
    example = f"""\
[[faults]]
kind = "hold"
point = "{BEFORE_STATE_WRITE}"
target = "controller"
at_s = 1
duration_s = 2

[[workload]]                # makes the controller write, so that it reaches the point
kind = "admin"
action = "create_topic"
topic = "late"
at_s = 2
"""
    claims = (TASKS,)
    may_miss = True
    needs_workload = True
    needs = (HOLDS,)

    point: str = parameter(BEFORE_STATE_WRITE, "the hold point", choices=POINTS)

    async def inject(self, on: Injection) -> None:
        await on.cluster.capability(HOLDS).hold(on.node, self.point)

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's event that a task has reached the hold point."""
        return point_evidence(
            await on.feed.wait(lambda e: is_point_event(e, HoldReached.kind, self.point, on.node), since=on.since)
        )

    async def verify_active(self, on: Injection) -> None:
        on.feed.poll()
        events, kinds = on.feed.events[on.since :], (HoldReached.kind, HoldReleased.kind)
        reached, released = (
            sum(is_point_event(event, kind, self.point, on.node) for event in events) for kind in kinds
        )
        if released and reached <= released:
            raise EnvironmentFailure(f"the task of node {on.node} that was held at {self.point} has resumed")

    async def heal(self, on: Injection) -> None:
        await release(on, self.point)

    def within_s(self, on: Injection) -> float:
        return 5.0

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(point=draw.choice(POINTS))
