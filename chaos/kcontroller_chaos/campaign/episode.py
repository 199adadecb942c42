"""`Episode`: a few seconds of a generated schedule in which all actions concern one partition or one admin operation."""

import random  # noqa: TID251 - the type only; streams come from the runtime
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from kcontroller_chaos.admin import AdminAction, Situation
from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.crash_points import log_uniform_us
from kcontroller_chaos.faults import Fault

STREAM = "schedule/generator"
LASTING_S = (0.05, 2.5)
"""The range of the duration of a fault that is not an obstacle."""
OUTLAST_US = 700_000
"""How long an obstacle may last beyond the episode's last action."""


@dataclass(slots=True, kw_only=True)
class Episode:
    """Collects actions at an advancing time. It omits those that `[generator]` does not list, or that come too late."""

    draw: random.Random
    at_us: int
    end_us: int
    first: int
    """The number of the first action in the schedule."""
    nodes: Sequence[int]
    """The nodes that are not down for the whole run."""
    faults: Mapping[str, type[Fault]]
    """The listed built-in faults, by KIND or KIND:MODE."""
    admin_kinds: Sequence[str]
    situation: Situation
    crash_points: bool
    actions: list[Action] = field(default_factory=list)

    @property
    def number(self) -> int:
        """The number of the next action."""
        return self.first + len(self.actions)

    def chance(self, probability: float) -> bool:
        return self.draw.random() < probability

    def wait(self, low_s: float, high_s: float) -> None:
        self.at_us += log_uniform_us(self.draw, (low_s, high_s))

    def admin(self, action: AdminAction) -> None:
        if action.kind in self.admin_kinds and self.at_us <= self.end_us:
            self.situation.add(action)
            self._add(action)

    def fault(self, names: Sequence[str], target: str, **parameters: Any) -> Action | None:
        """Adds one of these faults, with those of the `parameters` that it has. A repeated name has more weight."""
        if not (listed := [name for name in names if name in self.faults]) or self.at_us >= self.end_us:
            return None
        fault = self.faults[self.draw.choice(listed)].generate_random(self.draw)
        fault = replace(fault, **{name: value for name, value in parameters.items() if hasattr(fault, name)})
        duration_us = min(log_uniform_us(self.draw, LASTING_S), self.end_us - self.at_us)
        return self._add(fault, target=target, duration_us=duration_us, if_possible=True)

    def fault_at_point(self, names: Sequence[str], point: str, *, within_s: float) -> None:
        """Adds one of these faults on the first node that reaches the crash point."""
        if self.crash_points and (action := self.fault(names, "any")) is not None:
            pause_us = log_uniform_us(self.draw, (0.001, 0.3))
            left_us = max(0, self.end_us - self.at_us - (action.duration_us or 0) - pause_us)
            self.change(action, when=point, pause_us=pause_us, within_us=min(left_us, round(within_s * 1e6)))

    def change(self, action: Action, **fields: Any) -> None:
        self.actions[self.actions.index(action)] = replace(action, **fields)

    def end_obstacles(self, obstacles: Sequence[Action | None], since_us: int) -> None:
        """Makes each fault last to a random time after `since_us`, and mostly beyond the actions added since then."""
        for action in filter(None, obstacles):
            earliest_us = self.at_us if self.chance(0.6) else since_us
            until_us = min(self.draw.randint(earliest_us, self.at_us + OUTLAST_US), self.end_us)
            self.change(action, duration_us=until_us - (action.at_us or 0))

    def _add(self, definition: Fault | AdminAction, **fields: Any) -> Action:
        name = f"drawn-{self.number}"
        stream = f"{STREAM}-{self.number}"
        self.actions.append(Action(id=name, definition=definition, stream=stream, at_us=self.at_us, **fields))
        return self.actions[-1]
