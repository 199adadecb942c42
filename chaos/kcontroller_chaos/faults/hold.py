"""The `hold` fault, which makes a rare race reproducible.

Evidence: the node records the waiting task.
"""

from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._hold_points import HoldPointFault, has_exited, is_point_event
from kcontroller_chaos.injection import Injection
from pytest_kcontroller.cluster.capabilities import HOLDS
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.history import HoldReached, HoldReleased
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE, POINTS


@dataclass(frozen=True, slots=True, kw_only=True)
class Hold(HoldPointFault):
    """Blocks the node's next task at a hold point, a named place in its code. Pings, watches and other tasks go on."""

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
    needs = (HOLDS,)
    targets_controller_only = True

    point: str = parameter(BEFORE_STATE_WRITE, "the hold point", choices=POINTS)

    @property
    def hold_point(self) -> str:
        return self.point

    async def verify_active(self, on: Injection) -> None:
        """A release before the first arrival ends an earlier hold: a node that was suspended records it late."""
        if has_exited(on):
            return
        waiting = 0
        resumed = False
        for event in on.feed.events[on.since :]:
            if is_point_event(event, HoldReached.kind, self.point, on.node):
                waiting += 1
            elif waiting and is_point_event(event, HoldReleased.kind, self.point, on.node):
                waiting -= 1
                resumed = True
        if resumed and not waiting:
            raise EnvironmentFailure(f"the task of node {on.node} that was held at {self.point} has resumed")

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(point=draw.choice(POINTS))
