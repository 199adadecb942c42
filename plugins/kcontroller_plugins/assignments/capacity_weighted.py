"""`capacity-weighted`: an example strategy that takes options and considers the existing load."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping

from pytest_kcontroller.hookspecs import AssignmentStrategy, hookimpl
from pytest_kcontroller.model.assignment import AssignmentRequest, check_request


class CapacityWeightedStrategy:
    """Gives each broker replicas and leaders in proportion to its capacity, counting those that it already has.
    `capacities` maps broker ids to positive numbers, as in `{ 1 = 2.5 }`; other brokers have capacity 1.

    Spreading a partition over racks comes before capacity. Brokers without a rack count as one rack.
    """

    name = "capacity-weighted"

    def __init__(self, capacities: Mapping[str, float] | Mapping[int, float] | None = None) -> None:
        if not isinstance(capacities, Mapping | None):
            raise TypeError(f"capacities must map broker ids to numbers, not {capacities!r}")
        self._capacities: dict[int, float] = {}
        for broker, capacity in (capacities or {}).items():  # the keys of TOML and JSON are strings
            if not str(broker).isdecimal() or type(capacity) not in (int, float) or not 0 < capacity < math.inf:
                raise ValueError(f"capacities must map broker ids to positive numbers, not {broker!r} to {capacity!r}")
            self._capacities[int(broker)] = capacity

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> dict[int, tuple[int, ...]]:
        check_request(request)
        racks = {broker.id: broker.rack for broker in request.brokers}
        capacity = {broker: self._capacities.get(broker, 1) for broker in racks}
        replicas = {broker.id: broker.replicas for broker in request.brokers}
        leaders = {broker.id: broker.leaders for broker in request.brokers}
        assigned: dict[int, tuple[int, ...]] = {}
        for partition in range(request.first_partition, request.first_partition + request.partitions):
            ranked = sorted(racks, key=lambda b: ((replicas[b] + 1) / capacity[b], leaders[b] / capacity[b]))
            chosen: list[int] = []
            for _ in range(request.replication_factor):
                used = {racks[b] for b in chosen}
                broker = next((b for b in ranked if racks[b] not in used), ranked[0])
                ranked.remove(broker)
                chosen.append(broker)
                replicas[broker] += 1
            chosen.sort(key=lambda b: (leaders[b] + 1) / capacity[b])
            leaders[chosen[0]] += 1
            assigned[partition] = tuple(chosen)
        return assigned


@hookimpl
def kcontroller_assignment_strategies() -> list[type[AssignmentStrategy]]:
    return [CapacityWeightedStrategy]
