"""Size limits of a campaign, checked before any planning. The limit in bytes is that of model/text_files.py."""

from __future__ import annotations

import math

from kcontroller_chaos.campaign.specs import GeneratorSpec

MAX_ENTRIES = 10_000
"""Of each array of tables, such as `[[faults]]`."""
MAX_GENERATED = 100_000
"""Faults and admin actions that `[generator]` produces for an average seed."""
MAX_GENERATED_ADMIN = 5_000
"""Lower, because each generated admin action depends on all earlier ones."""


def generates_too_much(spec: GeneratorSpec, duration_s: float) -> str | None:
    """The limit that the generator exceeds, or None. An estimate, so that a file is valid for all seeds or for none."""
    admin_share = len(spec.admin) / (len(spec.admin) + len(spec.faults))
    wait_for_healing_s = (1 - admin_share) * _log_uniform_mean(*spec.lasting_s) / spec.max_concurrent
    actions = (duration_s - spec.heal_before_end_s) / max(_log_uniform_mean(*spec.every_s), wait_for_healing_s)
    for count, limit, what in (
        (round(actions), MAX_GENERATED, "actions"),
        (round(actions * admin_share), MAX_GENERATED_ADMIN, "admin actions"),
    ):
        if count > limit:
            return f"would generate about {count:,} {what} per seed; the limit is {limit:,}"
    return None


def _log_uniform_mean(low: float, high: float) -> float:
    low = max(low, 1e-4)  # the generator's shortest duration
    return (high - low) / math.log(high / low) if high > low * 1.001 else low
