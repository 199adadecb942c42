"""assignment and assignment_rack_aware: replica placement for new topics and added partitions."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Any

from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy, _alternating
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.assignment import (
    AssignableBroker,
    AssignmentError,
    AssignmentRequest,
    RackMode,
    assignable_brokers,
)
from pytest_kcontroller.model.new_partitions import add_partitions_request, check_added_replicas
from tests.fidelity.vectors import Vector

Assigned = Mapping[int, tuple[int, ...]]


def observe_striped(vector: Vector) -> dict[str, Any]:
    inputs = vector.inputs
    try:
        if "total_partitions" in inputs or "existing" in inputs:
            return _add_partitions(inputs)
        return _assign(StripedStrategy(), inputs)
    except AssignmentError as error:
        return {"error": error.code}


def observe_rack_aware(vector: Vector) -> dict[str, Any]:
    inputs = vector.inputs
    try:
        if "partitions" in inputs:
            return _assign(RackAwareStrategy(), inputs)
        return _visible_brokers(inputs)
    except AssignmentError as error:
        return {"error": error.code}


def _visible_brokers(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the brokers and racks that are passed to a strategy."""
    racks: dict[int, str | None] = {int(broker): rack for broker, rack in inputs.get("racks", {}).items()}
    racks |= dict.fromkeys(inputs.get("brokers_registered", ()))
    mode = RackMode(inputs.get("mode", "Enforced" if inputs.get("rack_aware", True) else "Disabled"))
    brokers = assignable_brokers(racks, mode, only=inputs.get("brokers"))
    if "brokers" in inputs:
        return {str(broker.id): broker.rack for broker in brokers}
    return {
        "racks_used": any(broker.rack is not None for broker in brokers),
        "order": [broker.id for broker in brokers],
        "interleaved": [broker.id for broker in _alternating(brokers)],
    }


def _assign(strategy: AssignmentStrategy, inputs: Mapping[str, Any]) -> dict[str, Any]:
    racks = inputs.get("racks") or {}
    brokers = tuple(
        AssignableBroker(broker, racks.get(str(broker))) for broker in sorted(inputs.get("brokers") or map(int, racks))
    )
    start = inputs.get("fixed_start_index", -1)
    request = AssignmentRequest(
        brokers=brokers,
        partitions=inputs["partitions"],
        replication_factor=inputs["rf"],
        start_index=None if start < 0 else start,
        first_partition=inputs.get("start_partition_id", 0),
    )
    if request.start_index is not None or "racks" not in inputs:
        return _table(strategy.assign(request, lambda below: 0)) | _properties(request, [strategy.assign(request, min)])
    return _properties(request, list(_all_assignments(strategy, request)))


def _table(assigned: Assigned) -> dict[str, Any]:
    """Returns the assignment by partition, and inverted: broker -> 1-based replica position -> partitions."""
    by_broker: dict[str, dict[str, list[int]]] = {}
    for partition, replicas in assigned.items():
        for position, broker in enumerate(replicas, 1):
            by_broker.setdefault(str(broker), {}).setdefault(str(position), []).append(partition)
    plain = {str(partition): list(replicas) for partition, replicas in assigned.items()}
    return plain | {"assignment": plain, "by_broker": by_broker}


def _all_assignments(strategy: AssignmentStrategy, request: AssignmentRequest) -> Iterator[Assigned]:
    """Yields the assignment for every possible random start index and shift."""
    size = len(request.brokers)
    for start, shift in product(range(size), range(size)):
        values = iter((start, shift))
        yield strategy.assign(request, lambda below, values=values: next(values))  # type: ignore[misc]


def _properties(request: AssignmentRequest, tables: Sequence[Assigned]) -> dict[str, Any]:
    """Returns the properties shared by all assignments. A count is None if it varies."""
    rack_of = {broker.id: broker.rack for broker in request.brokers}
    rows = [replicas for table in tables for replicas in table.values()]
    racks = [len({rack_of[replica] for replica in replicas}) for replicas in rows]
    leaders = [Counter(replicas[0] for replicas in table.values()) for table in tables]
    replicas = [Counter(replica for row in table.values() for replica in row) for table in tables]
    per_broker = [
        [count[broker.id] for count in counts for broker in request.brokers] for counts in (leaders, replicas)
    ]
    return {
        "property": {
            "replicas": _common_value(map(len, rows)),
            "distinct_replicas": all(len(set(row)) == len(row) for row in rows),
            "one_replica_per_rack": all(count == len(row) for count, row in zip(racks, rows, strict=True)),
            "racks_per_partition": _common_value(racks),
            "leaders_per_broker": _common_value(per_broker[0]),
            "replicas_per_broker": _common_value(per_broker[1]),
            "even_leaders": _common_value(per_broker[0]) is not None,
            "even_replicas": _common_value(per_broker[1]) is not None,
        }
    }


def _common_value(numbers: Any) -> int | None:
    different = set(numbers)
    return different.pop() if len(different) == 1 else None


def _add_partitions(inputs: Mapping[str, Any]) -> dict[str, Any]:
    existing = {int(partition): replicas for partition, replicas in inputs.get("existing", {}).items()}
    existing = existing or {partition: [0] for partition in range(inputs["existing_count"])}
    if (manual := inputs.get("manual")) is None:
        brokers = assignable_brokers(dict.fromkeys(inputs.get("brokers", [0])))
        request = add_partitions_request(existing, inputs["total_partitions"], brokers)
        start = {"start_index": request.start_index, "start_partition_id": request.first_partition}
        return _table(StripedStrategy().assign(request, min)) | start
    added = {int(number): replicas for number, replicas in manual.items() if int(number) not in existing}
    known_brokers = inputs.get("brokers") or {broker for replicas in manual.values() for broker in replicas}
    total = inputs.get("total_partitions", len(existing) + len(added))
    check_added_replicas(existing, added, total, known_brokers)
    return {str(number): replicas for number, replicas in added.items()}
