"""`take_turns` places at least as well as Kafka's algorithm. Without it, the placements are those of 0.9.0."""

import hashlib
import random  # noqa: TID251 - seeded below
import statistics
from collections import Counter, defaultdict

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.testing import assignment_request, seeded_draw


class Turns(RankingStrategy):
    def __init__(self, cordoned=()):
        self.cordoned = cordoned

    def allows(self, slot, broker):
        return broker.id not in self.cordoned


def draw_racks(rng):
    """Returns the rack of each broker: none, racks of one size, or uneven ones, in blocks or mixed."""
    count = rng.randint(2, 4)
    even = [rng.randint(1, 4)] * count
    uneven = [rng.randint(1, 4) for _ in range(count)]
    sizes = rng.choice([None, even, uneven])
    if sizes is None:
        return [None] * rng.randint(3, 12)
    racks = [rack for rack, size in zip("abcd", sizes, strict=False) for _ in range(size)]
    if rng.random() < 0.5:
        rng.shuffle(racks)
    return racks


def draw_series(rng, brokers):
    """Returns topics with their new partitions. A repeated topic is extended."""
    large = [("large", rng.choice([10 * brokers, rng.randint(3 * brokers, 12 * brokers)]))]
    small = [(f"small-{number}", rng.choice([1, 1, 2, 3, 6])) for number in range(25)]
    one_per_broker = [(f"even-{number}", brokers) for number in range(10)]
    added = [("large", rng.randint(1, brokers + 1)) for _ in range(6)]
    return rng.choice([large, small, one_per_broker, added, large + small + added])


def place_series(strategy, racks, series, factor, seed):
    topics = {}
    rows = []
    draw = random.Random(seed).randrange
    for name, partitions in series:
        existing = {number: replicas for number, (replicas, _) in topics.get(name, {}).items()}
        request = assignment_request(
            range(len(racks)),
            racks=dict(enumerate(racks)),
            topic=name,
            partitions=partitions,
            replication_factor=factor,
            existing=existing,
            first_partition=len(existing),
            start_index=existing[0][0] if existing else None,
            replicas=Counter(broker for replicas in rows for broker in replicas),
            leaders=Counter(replicas[0] for replicas in rows),
            topics=topics,
        )
        for number, replicas in strategy.assign(request, draw).items():
            topics.setdefault(name, {})[number] = (replicas, replicas[0])
            rows.append(replicas)
    return [[replicas for replicas, _ in topic.values()] for topic in topics.values()]


def count_figures(topics, racks):
    """Lower is better in each figure."""
    brokers = range(len(racks))
    rows = [replicas for topic in topics for replicas in topic]
    held = Counter(broker for replicas in rows for broker in replicas)
    led = Counter(replicas[0] for replicas in rows)
    peaks = []
    for dead in brokers:
        leaders = Counter(replicas[1] if replicas[0] == dead else replicas[0] for replicas in rows)
        peaks.append(max(leaders.values()))
    leader_racks = [{racks[replicas[0]] for replicas in topic} for topic in topics]
    return {
        "fewest replicas": -min(held[broker] for broker in brokers),
        "most replicas": max(held.values()),
        "fewest leaders": -min(led[broker] for broker in brokers),
        "most leaders": max(led.values()),
        "most leaders after a failure": max(peaks),
        "topics led from one rack": sum(len(used) == 1 for used in leader_racks),
    }


def differences_from_kafka(seeds):
    differences = defaultdict(list)
    for seed in seeds:
        rng = random.Random(seed)
        racks = draw_racks(rng)
        series = draw_series(rng, len(racks))
        factor = min(len(racks), rng.choice([2, 3, 3]))
        ours = count_figures(place_series(Turns(), racks, series, factor, seed), racks)
        kafkas = count_figures(place_series(builtin_strategy("rack-aware"), racks, series, factor, seed), racks)
        for figure, value in ours.items():
            differences[figure].append(value - kafkas[figure])
    return differences


@pytest.mark.exhaustive
def test_no_figure_is_more_than_one_worse_than_kafkas():
    for figure, differences in differences_from_kafka(range(200)).items():
        assert max(differences) <= 1, figure
        assert statistics.median(differences) <= 0, figure


@pytest.mark.parametrize("cordoned", [(), (0,)])
def test_whole_rounds_give_each_allowed_broker_exactly_its_share(cordoned):
    for count in range(2, 8):
        for factor in range(1, count + 1):
            for rounds in (1, 2, 3):
                brokers = range(count + len(cordoned))
                request = assignment_request(brokers, partitions=rounds * count, replication_factor=factor)
                rows = Turns(cordoned).assign(request, seeded_draw()).values()
                assert set(Counter(replicas[0] for replicas in rows).values()) == {rounds}
                assert set(Counter(sum(rows, ())).values()) == {rounds * factor}


def test_each_leader_has_every_other_broker_as_a_successor():
    request = assignment_request(range(4), partitions=12, replication_factor=2)
    assert len(set(Turns().assign(request, seeded_draw()).values())) == 12


@pytest.mark.parametrize("racks", ["abcabcabc", "aaabbbccc"])
def test_the_leaders_of_small_topics_use_all_racks(racks):
    series = [(f"small-{number}", 3) for number in range(10)]
    for topic in place_series(Turns(), racks, series, factor=3, seed=0):
        assert {racks[replicas[0]] for replicas in topic} == set("abc")


class Released(RankingStrategy):
    take_turns = False

    def __init__(self, rng):
        self.cordoned = rng.sample(range(12), rng.randrange(3))
        self.step = rng.choice([1, 5, 1000])
        self.in_one_rack = rng.random() < 0.2

    def allows(self, slot, broker):
        leaves_rack = self.in_one_rack and slot.chosen and broker.rack != slot.chosen[0].rack
        return broker.id not in self.cordoned and not leaves_rack

    def rank(self, slot, broker):
        return broker.replicas // self.step


def digest_of_placements():
    digest = hashlib.sha256()
    for seed in range(400):
        rng = random.Random(seed)
        racks = draw_racks(rng)
        series = [(rng.choice("xy"), rng.randint(1, 20)) for _ in range(3)]
        try:
            result = place_series(Released(rng), racks, series, rng.randint(1, min(3, len(racks))), seed)
        except AssignmentError:
            result = None
        digest.update(repr(result).encode())
    return digest.hexdigest()[:16]


@pytest.mark.slow
def test_without_turns_the_placements_are_those_of_0_9_0():
    """The digest covers over 1,000 requests, and was computed with that release's code."""
    assert digest_of_placements() == "c7730638149fda90"
