"""What `take_turns` counts in a cluster that has topics, in RankingStrategy and in `capacity-weighted`."""

from collections import Counter
from dataclasses import replace

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.model import cluster_view
from pytest_kcontroller.model.assignment import Load
from pytest_kcontroller.model.cluster_view import count_succession, were_topics_read
from pytest_kcontroller.plugin.rebalancing import rebalance
from pytest_kcontroller.testing import assignment_request, seeded_draw

RACKS = dict(enumerate("abcabc"))
LAYOUT = {f"old-{number}": [(number % 6, 6), (0, 1, 2), (3,)] for number in range(8)}


@pytest.fixture(params=["ranking", "capacity-weighted"])
def strategy(request):
    return RankingStrategy() if request.param == "ranking" else builtin_strategy(request.param)


def place(strategy, load, topics, **arguments):
    rows = []
    for number in range(topics):
        brokers = tuple(load.broker(broker, rack) for broker, rack in RACKS.items())
        request = replace(assignment_request(RACKS, **arguments), brokers=brokers, topics=load.topics())
        placement = strategy.assign(request, seeded_draw(number))
        load.add_new(f"new-{number}", placement)
        rows += placement.values()
    return rows


@pytest.mark.parametrize("substitute", [4, -1])
def test_a_restarted_broker_gets_only_its_share_of_new_topics(strategy, substitute):
    load = Load()
    for number, broker in enumerate([*RACKS] * 10):
        leader = substitute if broker == 3 else broker
        load.add_rows([("old", number, (broker, (broker + 1) % 6), leader)])
    rows = place(strategy, load, 12)
    assert Counter(replicas[0] for replicas in rows) == dict.fromkeys(RACKS, 2)


def test_leaders_count_without_their_topics(strategy):
    request = assignment_request(range(3), leaders={0: 5, 1: 4, 2: 5})
    assert strategy.assign(request, lambda _: 0) == {0: (1,)}


def test_an_empty_broker_leads_only_its_share_of_a_topic(strategy):
    load = Load()
    load.add_new("old", {number: (number % 5,) for number in range(100)})
    rows = place(strategy, load, 1, partitions=12, replication_factor=3)
    assert Counter(replicas[0] for replicas in rows) == dict.fromkeys(RACKS, 2)


@pytest.mark.parametrize("factor", [2, 3])
def test_several_brokers_inherit_the_20_leaderships_of_a_dead_one(strategy, factor):
    rows = place(strategy, Load(), 20, partitions=6, replication_factor=factor)
    assert max(Counter(replicas[:2] for replicas in rows).values()) <= 8


@pytest.mark.parametrize("topics", [1, 70])
def test_turns_follow_capacity(topics):
    strategy = builtin_strategy("capacity-weighted", capacities={3: 2})
    rows = place(strategy, Load(), topics, partitions=70 // topics, replication_factor=2)
    assert Counter(replicas[0] for replicas in rows) == dict.fromkeys(RACKS, 10) | {3: 20}
    assert Counter(sum(rows, ())) == pytest.approx(dict.fromkeys(RACKS, 20) | {3: 40}, abs=2)


def test_many_requests_do_not_rebuild_the_topics(strategy, monkeypatch):
    monkeypatch.delattr(cluster_view, "group_rows")
    assert rebalance(strategy, LAYOUT, RACKS, {}, seeded_draw(), limit_s=60).keys() == LAYOUT.keys()
    assert len(place(strategy, Load(), 3)) == 3


def test_running_counts_match_the_topics_of_each_request_even_after_later_ones():
    kept = []

    class Keeps(RankingStrategy):
        def assign(self, request, draw):
            kept.append(request.topics)
            return super().assign(request, draw)

    rebalance(Keeps(), LAYOUT, RACKS, {}, seeded_draw(), limit_s=60)
    load = Load()
    load.add_rows([("old", 0, (0, 1), 1), ("old", 1, (), -1)])
    place(Keeps(), load, 4, replication_factor=2)
    assert len(kept) == 28
    for topics in kept:
        assert were_topics_read(topics)
        assert count_succession(topics) == count_succession(dict(topics))
