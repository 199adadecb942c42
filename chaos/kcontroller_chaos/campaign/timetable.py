"""The periods that a campaign file plans for its timed actions, from which a run takes their distances and overlaps."""

import math
from dataclasses import dataclass, field

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.ordering import admin_id, end_s
from kcontroller_chaos.campaign.specs import FaultSpec
from kcontroller_chaos.catalogue.limits import OUTAGE_LIMITS
from kcontroller_chaos.catalogue.placement import GENERATED_ID_PREFIX


@dataclass(frozen=True, slots=True)
class Period:
    """The times of a listed fault, without jitter. `to_s` is infinite for an open end or a crash point."""

    from_s: float
    to_s: float

    def precedes(self, at_s: float) -> bool:
        return self.from_s < at_s and self.to_s <= at_s

    def contains(self, at_s: float) -> bool:
        return self.from_s <= at_s < self.to_s


@dataclass(frozen=True, slots=True)
class Timetable:
    """The listed faults and admin actions that have `at_s`, by id."""

    faults: dict[str, Period] = field(default_factory=dict)
    admin_at_s: dict[str, float] = field(default_factory=dict)
    gate: bool = False
    """Whether the campaign limits the outages of Kafka's clients, which any unplanned overlap would lengthen."""

    def before(self, action: str) -> list[str]:
        """Returns the faults that must have ended when the action starts.

        A fault without a duration has no planned end, so an admin action may be meant to meet it. That holds until the
        next fault.
        """
        if action in self.faults:
            return [name for name, period in self.faults.items() if period.precedes(self.faults[action].from_s)]
        if action not in self.admin_at_s:
            return []
        at_s = self.admin_at_s[action]
        last_s = max((period.from_s for period in self.faults.values() if period.from_s <= at_s), default=0)
        return [
            name
            for name, period in self.faults.items()
            if period.precedes(at_s if period.to_s > period.from_s else last_s)
        ]

    def inside(self, fault: str) -> list[str]:
        """Returns the actions that must start while the fault is active, by time."""
        period = self.faults.get(fault)
        if period is None:
            return []
        starts_s = {name: other.from_s for name, other in self.faults.items() if name != fault} | self.admin_at_s
        return sorted((name for name, at_s in starts_s.items() if period.contains(at_s)), key=starts_s.__getitem__)


def timetable_of(campaign: Campaign) -> Timetable | None:
    """Returns None with `allow_overlap`. A generated fault that a shrunk file lists still counts as generated."""
    if campaign.allow_overlap:
        return None
    listed = [spec for spec in campaign.faults if not spec.id.startswith(GENERATED_ID_PREFIX)]
    return Timetable(
        faults={spec.id: _period(spec, spec.at_s) for spec in listed if spec.at_s is not None},
        admin_at_s={admin_id(n): spec.at_s for n, spec in enumerate(campaign.workload) if spec.at_s is not None},
        gate=campaign.program is None and any(limit.name in OUTAGE_LIMITS for limit in campaign.limits),
    )


def _period(spec: FaultSpec, at_s: float) -> Period:
    if spec.when is not None:
        return Period(at_s, math.inf)
    return Period(at_s, end_s(spec, at_s))
