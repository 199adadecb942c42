"""The times of a campaign's actions if some of its faults have `spread_s`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.campaign.ordering import admin_id, during
from kcontroller_chaos.campaign.specs import AdminSpec, FaultSpec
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
    delay_s = min(_untimed_delays(campaign, delays_s), default=math.inf)
    for at_s, name in reversed(_timed_admin_actions(campaign)):  # so that none overtakes a later one that stays
        delay_s = min(delay_s, _spread_at(campaign, at_s))
        for spec in campaign.faults:
            if spec.id in delays_s and _could_miss(spec, at_s, delay_s - delays_s[spec.id]):
                delay_s = delays_s[spec.id]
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


def _untimed_delays(campaign: Campaign, delays_s: Mapping[str, float]) -> Iterator[float]:
    """Yields how far each action without an `at_s` is known to move: as far as the timed fault that its `when` names."""
    if campaign.generator is not None:
        yield 0
    specs: tuple[FaultSpec | AdminSpec, ...] = (*campaign.faults, *campaign.workload)
    for spec in specs:
        if spec.at_s is None and spec.when:
            _, _, named = spec.when.partition(":")
            yield delays_s.get(named, 0)


def _could_miss(spec: FaultSpec, at_s: float, further_s: float) -> bool:
    """Returns whether a timed fault could miss an admin action at `at_s` that moves `further_s` more than it does."""
    start_s = spec.at_s or 0
    if further_s <= 0 or at_s < start_s:
        return False
    if spec.fault.needs_workload or spec.when or spec.until:
        return True
    return at_s < start_s + (spec.duration_s or 0) <= at_s + further_s
