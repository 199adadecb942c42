"""Which faults a campaign file orders before or around each action.

These relations grow with the square of the number of faults, and only a run needs them. So each entry is computed on first
use, and planning stays linear.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from functools import partial

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.specs import FaultSpec

_Ids = tuple[str, ...]


def admin_id(number: int) -> str:
    """The id of the file's admin action with this number, counted from 0."""
    return f"admin-{number}"


def end_s(spec: FaultSpec, at_s: float) -> float:
    """Returns the planned end of a fault that starts at `at_s`. An open end is infinite."""
    return math.inf if spec.has_open_end else round(at_s + (spec.duration_s or 0), 6)


def follows(campaign: Campaign) -> Mapping[str, _Ids]:
    """Maps each required, timed fault to the earlier faults that are planned to end before it, or once observed."""
    timed = [(spec, spec.at_s) for spec in campaign.faults if spec.at_s is not None and spec.when is None]
    spans = [(spec.id, at_s, end_s(spec, at_s)) for spec, at_s in timed]

    def ended(at_s: float) -> _Ids:
        return tuple(other for other, from_s, to_s in spans if from_s < at_s and to_s <= at_s)

    return _Lazy({spec.id: partial(ended, at_s) for spec, at_s in timed if not spec.if_possible})


def during(campaign: Campaign) -> Mapping[str, _Ids]:
    """Maps each action to the faults that must be active when it starts, among those that are required and timed.

    For an admin action, only faults that need workload count, such as a `hold` or a fault that `answered:` names.
    """
    triggers = {trigger for spec in campaign.faults for trigger in (spec.when, spec.until)}
    required = [spec for spec in campaign.faults if spec.when is None and not spec.if_possible]
    timed = [(spec, spec.at_s) for spec in required if spec.at_s is not None]
    spans = [(spec, at_s, end_s(spec, at_s)) for spec, at_s in timed]
    admin_times = {admin_id(n): spec.at_s for n, spec in enumerate(campaign.workload) if spec.at_s is not None}

    def active(at_s: float) -> list[FaultSpec]:
        return [spec for spec, from_s, to_s in spans if from_s < at_s < to_s]

    def active_ids(at_s: float) -> _Ids:
        return tuple(spec.id for spec in active(at_s))

    def needs_workload(spec: FaultSpec) -> bool:
        return spec.fault.needs_workload or f"answered:{spec.id}" in triggers

    def armed(at_s: float) -> _Ids:
        last_s = max((other_s for other_s in admin_times.values() if other_s < at_s), default=0)
        since = [spec for spec, from_s in timed if last_s <= from_s <= at_s]
        return tuple(dict.fromkeys(spec.id for spec in (*active(at_s), *since) if needs_workload(spec)))

    of_faults = {spec.id: partial(active_ids, at_s) for spec, at_s in timed}
    return _Lazy(of_faults | {name: partial(armed, at_s) for name, at_s in admin_times.items()})


class _Lazy(Mapping[str, _Ids]):
    def __init__(self, compute: Mapping[str, Callable[[], _Ids]]) -> None:
        self._compute = compute
        self._known: dict[str, _Ids] = {}

    def __getitem__(self, key: str) -> _Ids:
        if key not in self._known:
            self._known[key] = self._compute[key]()
        return self._known[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._compute)

    def __len__(self) -> int:
        return len(self._compute)
