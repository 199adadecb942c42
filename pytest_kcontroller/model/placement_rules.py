"""The policy rules on one result of a strategy. The contract and every run apply them.

Each function returns None if its rule does not apply to the request, and an empty string if the rule holds.
"""

from __future__ import annotations

from collections.abc import Mapping

from pytest_kcontroller.model.assignment import AssignmentRequest

Placement = Mapping[int, tuple[int, ...]]

MANY = 20
"""With this many partitions per broker, even a random placement uses every broker."""


def has_partial_racks(request: AssignmentRequest) -> bool:
    """No policy rule applies to such a request, because Kafka's tools reject it."""
    return len({broker.rack is None for broker in request.brokers}) > 1


def is_first_topic(request: AssignmentRequest) -> bool:
    """Whether the request creates a topic in an empty cluster."""
    is_new = not request.first_partition and not request.existing
    return is_new and not any(broker.replicas for broker in request.brokers)


def rejection_problem(request: AssignmentRequest, *, rejected: bool) -> str | None:
    if has_partial_racks(request):
        return None
    return "the strategy rejected a request that passes Kafka's checks" if rejected else ""


def spread_problem(placement: Placement, request: AssignmentRequest) -> str | None:
    if has_partial_racks(request) or not is_first_topic(request) or request.partitions < MANY * len(request.brokers):
        return None
    used = {broker for replicas in placement.values() for broker in replicas}
    unused = [broker.id for broker in request.brokers if broker.id not in used]
    return f"brokers {unused} get no replica" if unused else ""


def rack_problem(placement: Placement, request: AssignmentRequest) -> str | None:
    """An existing partition needs only the racks that it can reach without moving a replica that may stay."""
    racks = {broker.id: broker.rack for broker in request.brokers}
    rack_count = len(set(racks.values()))
    if has_partial_racks(request) or min(request.replication_factor, rack_count) < 2:
        return None
    for partition, replicas in placement.items():
        staying = [racks[broker] for broker in request.existing.get(partition, ()) if broker in racks]
        possible = min(request.replication_factor - len(staying) + len(set(staying)), rack_count)
        used = len({racks[broker] for broker in replicas})
        if used < possible:
            return f"the replicas {list(replicas)} of partition {partition} use {used} of {possible} possible racks"
    return ""
