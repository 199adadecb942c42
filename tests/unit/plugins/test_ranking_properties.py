"""For random tables of ranks and exclusions, both base classes keep the rules and agree with a plain reference."""

import math
import random  # noqa: TID251 - seeded below
from collections import defaultdict
from itertools import permutations

import pytest

from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.testing import assignment_request, check_selector_call, check_strategy_call
from pytest_kcontroller.testing.selector_rules import SelectorRules


def random_ranks(rng):
    def number():
        return float(rng.choice(["0", "0", "1", "inf", "nan"]))

    return defaultdict(rng.choice([int, number, lambda: (number(), [number(), number()])]))


def sort_key(rank):
    if isinstance(rank, tuple | list):
        return [sort_key(part) for part in rank]
    return (1, 0) if math.isnan(rank) else (0, rank)


class TableSelector(RankingSelector):
    name = "table"

    def __init__(self, rng):
        self.ranks = random_ranks(rng)

    def rank(self, partition, broker):
        return self.ranks[broker]


@pytest.mark.parametrize("reason", ElectionReason)
def test_a_selector_elects_the_first_candidate_of_the_lowest_rank(reason):
    rules = SelectorRules.of(TableSelector, [reason], where="")
    for seed in range(200):
        rng = random.Random(seed)
        selector = TableSelector(rng)
        case = rules.random_case(rng)
        view = rules.build(case)
        keys = {broker: sort_key(selector.ranks[broker]) for broker in view.candidates}
        choice = selector.select(view, reason)
        expected = min(keys, key=keys.get, default=None)
        all_tie = all(key == keys[expected] for key in keys.values())
        if reason == "preferred" and all_tie and view.leader in keys and view.assignment.replicas[0] not in keys:
            expected = view.leader  # as in Kafka
        assert (choice and choice.leader) == expected, seed
        check_selector_call(selector, **case)


class TableStrategy(RankingStrategy):
    """An exclusion depends on the broker, and perhaps on the partition, the position and the earlier replicas."""

    name = "table"

    def __init__(self, rng):
        self.ranks = random_ranks(rng)
        self.allowed = defaultdict(lambda: rng.random() < 0.75)
        self.key_length = rng.randint(1, 4)

    def look_up(self, broker, partition, earlier):
        return self.allowed[(broker, partition, len(earlier), earlier)[: self.key_length]]

    def allows(self, slot, broker):
        return self.look_up(broker.id, slot.partition, tuple(chosen.id for chosen in slot.chosen))

    def rank(self, slot, broker):
        return self.ranks[broker.id, broker.replicas, broker.leaders, broker.bytes]


def random_request(rng):
    brokers = sorted(rng.sample(range(9), rng.randint(1, 5)))
    factor = rng.randint(1, len(brokers))
    existing = {number: rng.sample(range(9), factor) for number in range(rng.choice([0, 2, 5]))}
    return {
        "brokers": brokers,
        "racks": {broker: rng.choice("abc") for broker in rng.choice([[], brokers, brokers, brokers[1:]])},
        "partial_racks": True,
        "partitions": rng.randint(1, 4),
        "replication_factor": factor,
        "first_partition": rng.choice([0, len(existing)]),
        "start_index": rng.randrange(len(brokers)),
        "existing": existing,
        "sizes": {number: rng.randrange(3) for number in existing},
        "replicas": {broker: rng.randint(1, 2) for broker in brokers},
        "leaders": {broker: rng.randint(0, 1) for broker in brokers},
    }


def reference_placement(table, request):
    """Tries every list of replicas for each partition. Returns None if a partition has no allowed list."""
    numbers = range(request.first_partition, request.first_partition + request.partitions)
    kept = [replicas for number, replicas in request.existing.items() if number not in numbers]
    placed = {}

    def cost(broker, earlier):
        replicas = broker.replicas + sum(broker.id in ids for ids in placed.values())
        leaders = broker.leaders + sum(broker.id == ids[0] for ids in placed.values())
        size = sum(request.sizes.get(number, 0) for number, ids in placed.items() if broker.id in ids)
        held = sum(broker.id in ids for ids in [*kept, *placed.values()])
        led = sum(broker.id == ids[0] for ids in [*kept, *placed.values()])
        return (
            sum(other.rack == broker.rack for other in earlier if other.rack),
            sort_key(table.ranks[broker.id, replicas, leaders, size]),
            (held, -led, replicas) if earlier else (led, held, leaders, replicas),
            (request.brokers.index(broker) - request.start_index) % len(request.brokers),
        )

    for number in numbers:
        costs = {}
        for brokers in permutations(request.brokers, request.replication_factor):
            ids = tuple(broker.id for broker in brokers)
            if all(table.look_up(broker, number, ids[:index]) for index, broker in enumerate(ids)):
                costs[ids] = [cost(broker, brokers[:index]) for index, broker in enumerate(brokers)]
        if not costs:
            return None
        placed[number] = min(costs, key=costs.get)
    return placed


def test_a_strategy_places_the_best_allowed_replicas_and_rejects_only_if_there_are_none():
    rejected = 0
    for seed in range(300):
        rng = random.Random(seed)
        strategy = TableStrategy(rng)
        strategy.take_turns = False  # the reference breaks ties by load only
        case = random_request(rng)
        request = assignment_request(**case)
        try:
            placement = strategy.assign(request, rng.randrange)
        except AssignmentError:
            placement = None
            rejected += 1
        assert placement == reference_placement(strategy, request), seed
        check_strategy_call(strategy, **case)
    assert 30 < rejected < 200


def test_taking_turns_keeps_the_rules_under_any_exclusions():
    for seed in range(100):
        rng = random.Random(seed)
        strategy = TableStrategy(rng)
        check_strategy_call(strategy, **random_request(rng))
