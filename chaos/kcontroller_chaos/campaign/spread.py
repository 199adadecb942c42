"""The times of a campaign's actions if some of its faults have `spread_s`."""

from __future__ import annotations

from collections.abc import Mapping

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.ordering import admin_id, during
from kcontroller_chaos.campaign.specs import FaultSpec
from pytest_kcontroller.runtime.rng import NamedRng


def moved_faults(campaign: Campaign, seed: int) -> dict[str, float]:
    """Returns the start of each fault that `spread_s` moves in this seed, by id.

    A fault with a later `at_s` moves as far as needed to stay during or after such a fault.
    """
    rng = NamedRng(seed)
    timed = [(spec.at_s, number, spec) for number, spec in enumerate(campaign.faults) if spec.at_s is not None]
    moved: list[tuple[FaultSpec, float, float]] = []
    for at_s, number, spec in sorted(timed):
        start_s = at_s
        if spec.spread_s:
            start_s += spec.spread_s * rng.stream(f"schedule/fault-{number}/spread").random()
        for other, other_at_s, other_start_s in moved:
            if other_at_s < at_s:
                gap_s = at_s - other_at_s
                start_s = max(start_s, other_start_s + min(gap_s, other.duration_s or gap_s))
        if spec.spread_s or start_s > at_s:
            moved.append((spec, at_s, round(start_s, 6)))
    return {spec.id: start_s for spec, _, start_s in moved}


def moved_admin_actions(campaign: Campaign, starts_s: Mapping[str, float]) -> dict[str, float]:
    """Returns an `at_s` for each admin action that waits for a moved fault, such as a `hold`, or for such an action."""
    delays_s = {spec.id: starts_s[spec.id] - (spec.at_s or 0) for spec in campaign.faults if spec.id in starts_s}
    timed = [(spec.at_s, admin_id(number)) for number, spec in enumerate(campaign.workload) if spec.at_s is not None]
    awaited = during(campaign)
    times = {}
    delay_s = 0.0
    for at_s, name in sorted(timed):
        delay_s = max([delay_s, *(delays_s.get(fault, 0) for fault in awaited[name])])
        if delay_s:
            times[name] = at_s + delay_s
    return times
