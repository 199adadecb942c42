"""States the timeouts of a gate that are shorter than Kafka's, because its outages are then shorter too."""

from collections.abc import Iterator
from contextlib import nullcontext

from kcontroller_chaos.campaign.defaults import (
    KAFKA_REQUEST_TIMEOUT_S,
    KAFKA_SESSION_TIMEOUT_MS,
    KRAFT_SESSION_TIMEOUT_MS,
)
from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.catalogue.limits import OUTAGE_LIMITS
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.infra.timing import unscaled


def short_timeout_notes(campaign: Campaign, *, simulated: bool, kraft: bool) -> Iterator[str]:
    """Yields one note for all such timeouts."""
    has_limit = any(limit.name in OUTAGE_LIMITS for limit in campaign.limits)
    if not has_limit or campaign.program is not None:
        return
    producers = [spec.workload for spec in campaign.client_workloads if isinstance(spec.workload, Produce)]
    with unscaled() if simulated else nullcontext():
        request_timeouts_s = [producer.effective_request_timeout_s() for producer in producers]
    shorter = []
    if (request_s := min(request_timeouts_s, default=KAFKA_REQUEST_TIMEOUT_S)) < KAFKA_REQUEST_TIMEOUT_S:
        shorter.append(f"a request timeout of {request_s:g} s (Kafka: {KAFKA_REQUEST_TIMEOUT_S} s)")
    usual_ms = KRAFT_SESSION_TIMEOUT_MS if kraft else KAFKA_SESSION_TIMEOUT_MS
    if (session_ms := campaign.cluster.session_timeout_ms) < usual_ms:
        shorter.append(f"a session timeout of {session_ms / 1000:g} s (Kafka: {usual_ms / 1000:g} s)")
    if shorter:
        yield f"outages are measured with {' and '.join(shorter)}"
