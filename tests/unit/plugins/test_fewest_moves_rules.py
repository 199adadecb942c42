"""`fewest-moves` follows its documented rules on small random clusters, where a test can try every alternative."""

import random  # noqa: TID251 - seeded below
from collections import Counter
from itertools import chain, product

import pytest

from kcontroller_plugins.assignments.fewest_moves import FewestMovesStrategy
from pytest_kcontroller.testing.builders import assignment_request, seeded_draw

pytestmark = pytest.mark.slow

SEEDS = range(1200)


class Plan:
    """A random topic on the brokers 0 to 5, before and after it is placed on some of the brokers 0 to 7."""

    def __init__(self, seed):
        rng = random.Random(seed)
        factor = rng.randint(1, 3)
        self.brokers = rng.sample(range(rng.choice((6, 8))), rng.randint(3, 6))
        rack_names = rng.choice(("a", "ab", "abc"))
        self.racks = {broker: rng.choice(rack_names) for broker in self.brokers}
        self.before = {number: rng.sample(range(6), factor) for number in range(rng.randint(2, 9))}
        self.sizes = rng.choice(({}, {number: rng.randint(1, 99) for number in self.before}))
        fill = rng.sample(self.brokers, rng.choice((0, 0, 1, 2)))
        empty = set(self.brokers).difference(*self.before.values())
        self.filled = empty.union(fill)
        request = assignment_request(
            self.brokers,
            partitions=len(self.before),
            replication_factor=factor,
            racks=self.racks,
            existing=self.before,
            sizes=self.sizes,
        )
        self.after = FewestMovesStrategy(fill).assign(request, seeded_draw())
        self.counts = Counter(chain(*self.after.values()))
        self.share = self.counts.total() // len(self.brokers)

    def __repr__(self):
        return repr(vars(self))

    def added(self, number):
        return set(self.after[number]) - set(self.before[number])

    def further_moves(self):
        """Yields each possible (partition, source, target) after the plan."""
        for number, replicas in self.after.items():
            yield from product([number], replicas, set(self.brokers) - set(replicas))

    def count_racks(self, brokers):
        return len({self.racks[broker] for broker in brokers})

    def rack_use(self, number, source, broker):
        """The partition's replicas in the rack of `broker`, without the one on `source`."""
        return sum(self.racks[other] == self.racks[broker] for other in self.after[number] if other != source)

    def load(self, broker, without):
        hosted = [number for number, replicas in self.after.items() if broker in replicas]
        return sum(self.sizes.get(number, 1) for number in hosted if number != without)

    def allowed_leaders(self, number):
        leader = self.before[number][0]
        if leader not in self.after[number] or self.added(number) & self.filled:
            return self.after[number]
        return [leader]


@pytest.mark.exhaustive
def test_a_drained_replica_is_in_the_least_used_rack_on_the_least_loaded_broker():
    for plan in map(Plan, SEEDS):
        for number, source, target in plan.further_moves():
            if not plan.filled and source in plan.added(number):
                chosen = plan.rack_use(number, source, source), plan.load(source, without=number)
                other = plan.rack_use(number, source, target), plan.load(target, without=number)
                assert chosen <= other, plan


@pytest.mark.exhaustive
def test_only_racks_keep_a_filled_broker_below_its_share():
    for plan in map(Plan, SEEDS):
        for number, source, target in plan.further_moves():
            needs_more = target in plan.filled and plan.counts[target] < plan.share
            if needs_more and plan.counts[source] >= plan.counts[target] + 2:
                assert plan.rack_use(number, source, target) > plan.rack_use(number, source, source), plan


def test_no_move_costs_a_partition_a_rack():
    for plan in map(Plan, SEEDS):
        for number, replicas in plan.after.items():
            kept = [broker for broker in plan.before[number] if broker in plan.brokers]
            drained = len(replicas) - len(kept)
            possible = min(plan.count_racks(kept) + drained, plan.count_racks(plan.brokers))
            assert plan.count_racks(replicas) >= possible, plan


@pytest.mark.exhaustive
def test_no_allowed_choice_of_leaders_is_more_even():
    def imbalance(leaders):
        return sum(count**2 for count in Counter(leaders).values())

    for plan in map(Plan, SEEDS):
        choices = {()}
        for number, replicas in plan.after.items():
            allowed = plan.allowed_leaders(number)
            assert replicas[0] in allowed, plan
            choices = {tuple(sorted((*choice, leader))) for choice, leader in product(choices, allowed)}
        leaders = [replicas[0] for replicas in plan.after.values()]
        assert imbalance(leaders) == min(map(imbalance, choices)), plan
