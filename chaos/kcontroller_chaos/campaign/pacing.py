"""Stretches the generator's default timing to a service's session timeout.

Many faults occupy their node until its session expires, so at the default pace most of the later ones would be skipped.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.specs import GeneratorSpec

BASE_TIMEOUT_MS = 3000
"""The session timeout that the defaults of `every_s` and `lasting_s` suit."""
MIN_FAULTS = 3
"""The timing is stretched only so far that this many faults still fit into the run."""
PLANNED_PER_REQUIRED = 3
"""How many faults must fit for each that the threshold `faults_applied` requires, because some are skipped."""


def stretchable_keys(explicit: Collection[str]) -> tuple[str, ...]:
    """Returns the keys of a service's `[generator]` that follow its session timeout, given those that the file sets."""
    if "every_s" in explicit:
        return ()  # longer faults would slow that pace, through `max_concurrent`
    return ("every_s",) if "lasting_s" in explicit else ("every_s", "lasting_s")


def paced(campaign: Campaign, spec: GeneratorSpec, session_timeout_ms: int) -> GeneratorSpec:
    """Returns the generator with its `stretchable` ranges in proportion to the timeout, as far as the run has room."""
    if not spec.stretchable:
        return spec
    faults = max(MIN_FAULTS, PLANNED_PER_REQUIRED * campaign.thresholds.faults_applied)
    longest_gap_s = (campaign.duration_s - spec.heal_before_end_s - spec.quiet_s) / faults
    factor = min(session_timeout_ms / BASE_TIMEOUT_MS, longest_gap_s / spec.every_s[1])
    if factor <= 1:
        return spec
    if "lasting_s" in spec.stretchable:
        spec = replace(spec, lasting_s=_stretched(spec.lasting_s, factor))
    return replace(spec, every_s=_stretched(spec.every_s, factor))


def _stretched(limits: tuple[float, float], factor: float) -> tuple[float, float]:
    low, high = limits
    return low * factor, high * factor
