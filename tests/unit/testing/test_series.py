"""The series of topics that shows a strategy's effect, and its note on skew."""

from collections import Counter
from dataclasses import replace
from functools import partial

import pytest

from kcontroller_plugins import RankingStrategy, builtin_strategy
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.testing.names import NO_NAMES, Names, Pool
from pytest_kcontroller.testing.rules import Outcome
from pytest_kcontroller.testing.series import series_cluster
from pytest_kcontroller.testing.series_effect import Figures, measure_series
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from tests.tools.tiers import exhaustive


class Equal(RankingStrategy):
    pass


class NoTurns(RankingStrategy):
    take_turns = False


class Cordon(Equal):
    def allows(self, slot, broker):
        return broker.id not in (0, 1)


class HomeRack(Equal):
    def allows(self, slot, broker):
        return bool(slot.chosen) or broker.rack == "a"


class PlainCordon:
    def assign(self, request, draw):
        return builtin_strategy("rack-aware").assign(replace(request, brokers=request.brokers[2:]), draw)


class Emptiest(NoTurns):
    def rank(self, slot, broker):
        return broker.replicas


class LowestId(Cordon):
    def rank(self, slot, broker):
        return broker.id


class LowestWhenAdding(Equal):
    def rank(self, slot, broker):
        return broker.id if slot.request.existing else 0


def call(strategy, case, request):
    try:
        return StrategyRules().call(strategy, case, request)
    except AssignmentError as error:
        return Outcome("rejected", error=error)


def measure(strategy, given=NO_NAMES):
    return measure_series(strategy, partial(call, strategy), NO_NAMES, given)


def shape(brokers, racks):
    return Names(Pool.of(range(brokers)), Pool.of("abcdef"[:racks]))


FAIR = [builtin_strategy("rack-aware"), builtin_strategy("striped"), Equal(), Cordon(), PlainCordon(), HomeRack()]


@pytest.mark.slow
@pytest.mark.parametrize("strategy", FAIR, ids=lambda strategy: type(strategy).__name__)
@pytest.mark.parametrize(
    ("brokers", "racks"), [exhaustive(3, 3), exhaustive(5, 2), (5, 3), exhaustive(6, 3), exhaustive(7, 3)]
)
def test_exclusions_and_uneven_racks_are_no_skew(strategy, brokers, racks):
    assert measure(strategy, shape(brokers, racks))[1] == ()


@pytest.mark.exhaustive
@pytest.mark.parametrize("racks", range(2, 7))
@pytest.mark.parametrize("brokers", range(3, 25))
def test_equal_ranks_that_take_turns_have_no_skew(brokers, racks):
    assert measure(Equal(), shape(brokers, racks))[1] == ()


@pytest.mark.parametrize(
    ("strategy", "skew"),
    [
        (Emptiest(), "in the large topic, broker 2 has 36 of 72 leaders (Kafka: at most 12)"),
        (NoTurns(), "takes over 12 of 12 leaders"),
        (LowestId(), "in the small topics, broker 2 has 76 of 76 leaders"),
        (LowestId(), "20 of 20 topics have all leaders in one rack (Kafka: "),
        (LowestWhenAdding(), "in the added partitions, broker 0 has 72 of 216 replicas"),
    ],
)
def test_a_gross_skew_gets_one_note(strategy, skew):
    _, (note,) = measure(strategy)
    assert skew in note


def test_the_figures_count_the_whole_cluster():
    class Fixed:
        def assign(self, request, draw):
            if request.existing or request.replication_factor != 3:
                raise AssignmentError("not supported")
            return {number: (0, 3, 1) if number else (3, 0, 1) for number in range(request.partitions)}

    effect, _ = measure(Fixed())
    assert effect.strategy == Figures(0, 147, 0, 147 - 31, 147, 21, rejected_requests=2, requests=33)
    assert effect.kafka == measure(builtin_strategy("rack-aware"))[0].strategy


def test_each_request_has_the_earlier_placements_and_the_users_names():
    topics = {}

    class Observer(Equal):
        needs_config = True

        def assign(self, request, draw):
            assert request.config.get("cleanup.policy") is None
            assert request.existing == topics.get(request.topic, {})
            assert request.topics.keys() == topics.keys()
            for name, partitions in request.topics.items():
                assert {number: placed.replicas for number, placed in partitions.items()} == topics[name]
            earlier = [replicas for partitions in topics.values() for replicas in partitions.values()]
            leaders = Counter(replicas[0] for replicas in earlier)
            for broker in request.brokers:
                assert broker.leaders == leaders[broker.id]
                assert broker.replicas == sum(broker.id in replicas for replicas in earlier)
            placement = super().assign(request, draw)
            topics.setdefault(request.topic, {}).update(placement)
            return placement

    effect, _ = measure(Observer(), Names(Pool.of([11, 12, 13]), Pool.of(["east", "west"]), Pool.of(["billing"])))
    assert effect.racks == {11: "east", 12: "west", 13: "east"}
    assert len(topics["billing"]) == 72


def test_the_cluster_has_the_brokers_that_the_plugin_names():
    configured = Names(Pool.of([99]))
    assert list(series_cluster(configured, NO_NAMES)) == [0, 1, 2, 3, 4, 99]
    assert list(series_cluster(configured, shape(100, 3))) == [*range(23), 99]
