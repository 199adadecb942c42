"""The policy rules on one result of a strategy. The contract and every run apply them.

Each function returns None if its rule does not apply to the request, and an empty string if the rule holds.
"""

from collections.abc import Mapping

from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.exclusions import Exclusions, TooFewAllowedError, allowed_brokers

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


def rejection_problem(request: AssignmentRequest, rejection: BaseException | None) -> str | None:
    if has_partial_racks(request) or _is_due_to_exclusions(rejection, request):
        return None
    return "the strategy rejected a request that passes Kafka's checks" if rejection is not None else ""


def _is_due_to_exclusions(rejection: BaseException | None, request: AssignmentRequest) -> bool:
    """A subclass may have passed another request to the base class, such as one with fewer brokers."""
    return isinstance(rejection, TooFewAllowedError) and rejection.request == request


def spread_problem(placement: Placement, request: AssignmentRequest, excluded: Exclusions) -> str | None:
    if has_partial_racks(request) or not is_first_topic(request) or request.partitions < MANY * len(request.brokers):
        return None
    used = {broker for replicas in placement.values() for broker in replicas}
    unused = [broker for broker in allowed_brokers(request, excluded) if broker not in used]
    return f"brokers {unused} get no replica" if unused else ""


def rack_problem(placement: Placement, request: AssignmentRequest, excluded: Exclusions) -> str | None:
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
            possible = min(possible, _allowed_racks(partition, replicas, request, excluded))
        if used < possible:
            return f"the replicas {list(replicas)} of partition {partition} use {used} of {possible} possible racks"
    return ""


def _allowed_racks(partition: int, replicas: tuple[int, ...], request: AssignmentRequest, excluded: Exclusions) -> int:
    """Counts the racks that the partition uses, and those that were allowed for a replica that repeats a rack."""
    racks = {broker.id: broker.rack for broker in request.brokers}
    used = [racks[broker] for broker in replicas]
    repeats = [position for position, rack in enumerate(used) if rack in used[:position]]
    allowed = allowed_brokers(request, excluded, repeats, [partition])
    return len({racks[broker] for broker in (*replicas, *allowed)})
