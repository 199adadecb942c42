"""Notes the short default timeouts with which a limit on outages can hold, although it fails with Kafka's."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import nullcontext

from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.evaluation.fault_lengths import OUTAGE_LIMITS
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.infra.timing import unscaled

KAFKA_REQUEST_TIMEOUT_S = 30


def default_timeout_notes(campaign: Campaign, *, simulated: bool) -> Iterator[str]:
    """Yields one note for the timeouts that the campaign did not choose."""
    has_limit = any(limit.name in OUTAGE_LIMITS for limit in campaign.limits)
    if not has_limit or campaign.program is not None:
        return
    defaults = {}
    for spec in campaign.client_workloads:
        workload = spec.workload
        if isinstance(workload, Produce) and not workload.request_timeout_s:
            with unscaled() if simulated else nullcontext():
                timeout_s = workload.effective_request_timeout_s()  # it follows from `timeout_s`
            if timeout_s < KAFKA_REQUEST_TIMEOUT_S:
                text = f"request timeout of {timeout_s:g} s (Kafka: {KAFKA_REQUEST_TIMEOUT_S} s)"
                defaults["`request_timeout_s`"] = text
    if "session_timeout_ms" not in campaign.variations.document(campaign.choices).get("cluster", {}):
        timeout_s = campaign.cluster.session_timeout_ms / 1000
        defaults["`session_timeout_ms`"] = f"session timeout of {timeout_s:g} s (Kafka: 18 s)"
    if defaults:
        yield (
            f"outages can be longer in production, because this run has the default {' and '.join(defaults.values())}: "
            f"set {' and '.join(defaults)} to match yours"
        )
