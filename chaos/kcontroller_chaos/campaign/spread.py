"""The times of a campaign's actions if some of its faults have `spread_s`."""

from __future__ import annotations

from collections.abc import Mapping

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.ordering import admin_id, during
from pytest_kcontroller.runtime.rng import NamedRng


def longest_delays(campaign: Campaign) -> dict[str, float]:
    """Returns the greatest `spread_s` that moves each fault, by id: its own, or that of one that starts no later."""
    spreads = [(spec.at_s or 0, spec.spread_s) for spec in campaign.faults if spec.spread_s]
    delays_s = {}
    for spec in campaign.faults:
        earlier = [spread_s for at_s, spread_s in spreads if spec.at_s is not None and at_s <= spec.at_s]
        if earlier:
            delays_s[spec.id] = max(earlier)
    return delays_s


def moved_faults(campaign: Campaign, seed: int) -> dict[str, float]:
    """Returns the start of each fault that `spread_s` moves in this seed, by id.

    All use the same share of their longest delay. Independent delays would separate faults that are planned to
    overlap, and make others overlap.
    """
    first = next((number for number, spec in enumerate(campaign.faults) if spec.spread_s), None)
    if first is None:
        return {}
    share = NamedRng(seed).stream(f"schedule/fault-{first}/spread").random()
    delays_s = longest_delays(campaign)
    moved = (spec for spec in campaign.faults if spec.id in delays_s)
    return {spec.id: round((spec.at_s or 0) + share * delays_s[spec.id], 6) for spec in moved}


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
