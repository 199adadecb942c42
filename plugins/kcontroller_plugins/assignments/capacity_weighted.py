"""`capacity-weighted`: an example strategy that takes options and considers the existing load."""

import math
from collections import Counter
from collections.abc import Callable, Mapping

from pytest_kcontroller.hookspecs import AssignmentStrategy, hookimpl
from pytest_kcontroller.model.assignment import AssignmentRequest, check_request
from pytest_kcontroller.model.cluster_view import count_succession
from pytest_kcontroller.model.plugin_defaults import plugin_defaults


class CapacityWeightedStrategy:
    """Gives each broker replicas and leaders in proportion to its capacity, counting those that it already has.
    `capacities` maps broker ids to positive numbers, as in `{ 1 = 2.5 }`; other brokers have capacity 1.

    Spreading a partition over racks comes before capacity. Brokers without a rack count as one rack.

    With `take_turns = false`, one broker can inherit all leaderships of a dead one, and an empty broker can lead a
    whole topic.
    """

    name = "capacity-weighted"

    def __init__(
        self, capacities: Mapping[str, float] | Mapping[int, float] | None = None, take_turns: bool | None = None
    ) -> None:
        if not isinstance(take_turns, bool | None):
            raise TypeError(f"take_turns must be true or false, not {take_turns!r}")
        self._take_turns = take_turns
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
        takes_turns = plugin_defaults().take_turns if self._take_turns is None else self._take_turns
        if takes_turns:
            return _Turns(request, capacity).place()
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


class _Turns:
    """Places one request. A broker leads only its share of the topic, and a leader's second replicas take turns."""

    def __init__(self, request: AssignmentRequest, capacity: Mapping[int, float]) -> None:
        self._factor = request.replication_factor
        self._numbers = range(request.first_partition, request.first_partition + request.partitions)
        self._capacity = capacity
        self._succession = count_succession(request.topics)
        self._racks = {broker.id: broker.rack for broker in request.brokers}
        self._replicas = {broker.id: broker.replicas for broker in request.brokers}
        self._preferred = {broker.id: broker.leaders + self._succession.owed[broker.id] for broker in request.brokers}
        kept = [replicas for number, replicas in request.existing.items() if number not in self._numbers]
        self._topic_leaders = Counter(replicas[0] for replicas in kept if replicas)
        self._leaders_per_capacity = (len(kept) + request.partitions) / sum(capacity.values())

    def place(self) -> dict[int, tuple[int, ...]]:
        assigned = {}
        for number in self._numbers:
            replicas = self._choose_replicas()
            assigned[number] = replicas
            self._succession.add(replicas)
            self._preferred[replicas[0]] += 1
            self._topic_leaders[replicas[0]] += 1
            for broker in replicas:
                self._replicas[broker] += 1
        return assigned

    def _choose_replicas(self) -> tuple[int, ...]:
        leader = min(self._racks, key=self._rank_leader)

        def turns(broker: int) -> tuple[float, float]:
            return self._succession.pairs[leader, broker] / self._capacity[broker], self._next_load(broker)

        chosen = [leader]
        while len(chosen) < self._factor:
            used = {self._racks[broker] for broker in chosen}
            free = [broker for broker in self._racks if broker not in chosen]
            candidates = [broker for broker in free if self._racks[broker] not in used] or free
            least = min(map(self._next_load, candidates))
            # A second replica may be one replica ahead, or equal loads would repeat the same pairs.
            slack = 1 if len(chosen) == 1 else 0
            emptiest = [broker for broker in candidates if self._next_load(broker, slack) <= least]
            chosen.append(min(emptiest, key=turns))
        return leader, *sorted(chosen[1:], key=turns)

    def _rank_leader(self, broker: int) -> tuple[float, ...]:
        capacity = self._capacity[broker]
        has_its_share = self._topic_leaders[broker] >= self._leaders_per_capacity * capacity
        return has_its_share, (self._preferred[broker] + 1) / capacity, self._next_load(broker)

    def _next_load(self, broker: int, slack: int = 0) -> float:
        return (self._replicas[broker] + 1 - slack) / self._capacity[broker]


@hookimpl
def kcontroller_assignment_strategies() -> list[type[AssignmentStrategy]]:
    return [CapacityWeightedStrategy]
