"""Stretches the generator's default `every_s` to a service's session timeout.

Many faults occupy their node until its session expires, so at the default pace most of the later ones would be skipped.
`lasting_s` never follows the timeout, because longer faults can fail a correct service.
"""

from dataclasses import replace

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.specs import GeneratorSpec

BASE_TIMEOUT_MS = 3000
"""The session timeout that the default of `every_s` suits."""
MIN_FAULTS = 3
"""The pace is stretched only so far that this many faults still fit into the run."""
PLANNED_PER_REQUIRED = 3
"""How many faults must fit for each that the threshold `faults_applied` requires, because some are skipped."""


def paced(campaign: Campaign, spec: GeneratorSpec, session_timeout_ms: int) -> GeneratorSpec:
    """Returns the generator with a `stretchable` pace in proportion to the timeout, as far as the run has room."""
    if not spec.stretchable:
        return spec
    faults = max(MIN_FAULTS, PLANNED_PER_REQUIRED * campaign.thresholds.faults_applied)
    longest_gap_s = (campaign.duration_s - spec.heal_before_end_s - spec.quiet_s) / faults
    factor = min(session_timeout_ms / BASE_TIMEOUT_MS, longest_gap_s / spec.every_s[1])
    if factor <= 1:
        return spec
    low, high = spec.every_s
    return replace(spec, every_s=(low * factor, high * factor))
