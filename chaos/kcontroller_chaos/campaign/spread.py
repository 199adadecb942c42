"""The times of a campaign's actions if some of its faults have `spread_s`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.ordering import admin_id, during
from pytest_kcontroller.runtime.rng import NamedRng


def seed_delays(campaign: Campaign, seed: int) -> dict[str, float]:
    """Returns the delay of each action that `spread_s` moves in this seed, by id.

    All use the same share of their longest delay. Independent delays would separate actions that are planned to
    overlap, and make others overlap.
    """
    first = next((number for number, spec in enumerate(campaign.faults) if spec.spread_s), None)
    if first is None:
        return {}
    share = NamedRng(seed).stream(f"schedule/fault-{first}/spread").random()
    return {name: share * delay_s for name, delay_s in longest_delays(campaign).items()}


def longest_delays(campaign: Campaign) -> dict[str, float]:
    """Returns the longest delay of each listed fault and admin action that `spread_s` moves, by id."""
    if not any(spec.spread_s for spec in campaign.faults):
        return {}
    delays_s = {spec.id: _spread_at(campaign, spec.at_s) for spec in campaign.faults if spec.at_s is not None}
    awaited = during(campaign)
    delay_s = math.inf
    for at_s, name in reversed(_timed_admin_actions(campaign)):  # so that none overtakes a later one that stays
        delay_s = min(delay_s, _spread_at(campaign, at_s))
        delay_s = min([delay_s, *(delays_s[fault] for fault in awaited[name])])
        for end_s, end_delay_s in _deadlines(campaign, at_s, delays_s):
            if at_s + delay_s >= end_s + end_delay_s:
                delay_s = min(delay_s, end_delay_s)
        delays_s[name] = delay_s
    return {name: delay_s for name, delay_s in delays_s.items() if delay_s}


def waiting_admin_actions(campaign: Campaign, starts_s: Mapping[str, float]) -> dict[str, float]:
    """Returns an `at_s` for each admin action that waits for a moved fault, such as a `hold`, or for such an action."""
    delays_s = {spec.id: starts_s[spec.id] - (spec.at_s or 0) for spec in campaign.faults if spec.id in starts_s}
    awaited = during(campaign)
    times = {}
    delay_s = 0.0
    for at_s, name in _timed_admin_actions(campaign):
        delay_s = max([delay_s, *(delays_s.get(fault, 0) for fault in awaited[name])])
        if delay_s:
            times[name] = at_s + delay_s
    return times


def _spread_at(campaign: Campaign, at_s: float) -> float:
    """Returns the greatest `spread_s` of the faults that start no later than `at_s`, or 0."""
    return max((spec.spread_s for spec in campaign.faults if spec.spread_s and (spec.at_s or 0) <= at_s), default=0)


def _timed_admin_actions(campaign: Campaign) -> list[tuple[float, str]]:
    """Returns the `at_s` and id of each admin action that has a time, earliest first."""
    return sorted((spec.at_s, admin_id(n)) for n, spec in enumerate(campaign.workload) if spec.at_s is not None)


def _deadlines(campaign: Campaign, at_s: float, delays_s: Mapping[str, float]) -> Iterator[tuple[float, float]]:
    """Yields each time that an admin action at `at_s` must not pass, and the longest delay of that time."""
    for spec in campaign.faults:
        if spec.when and spec.fault.needs_workload:  # it may be waiting for the action already
            yield at_s, 0
        elif spec.at_s is not None and spec.duration_s and spec.at_s <= at_s < spec.at_s + spec.duration_s:
            yield spec.at_s + spec.duration_s, delays_s[spec.id]
    fault_waits = any(spec.when or spec.until for spec in campaign.faults)
    if fault_waits or any(spec.when for spec in campaign.workload):  # triggers time out at the end
        yield campaign.duration_s, 0
