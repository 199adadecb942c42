"""A contract notes a policy that never acted, and option values that the cluster lacks."""

import random  # noqa: TID251 - seeded below

import pytest

from kcontroller_plugins import RankingSelector, RankingStrategy, builtin_selector, builtin_strategy
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.testing.name_discovery import discover_names
from pytest_kcontroller.testing.names import Names, Pool
from pytest_kcontroller.testing.policy_effect import PolicyEffect
from pytest_kcontroller.testing.rules import Outcome
from pytest_kcontroller.testing.selector_rules import SelectorRules
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.worker import _names_in

CLUSTER = Names(Pool.of([101, 102, 103]), Pool.of(["fra1", "us east"]), Pool.of(["orders"]))


class ForRack:
    def __init__(self, rack):
        self.rack = rack


class Home(ForRack, RankingSelector):
    def rank(self, partition, broker):
        return partition.brokers.rack(broker) != self.rack


class Declines(ForRack):
    def select(self, partition, reason):
        choice = builtin_selector(reason).select(partition, reason)
        return None if choice and partition.brokers.rack(choice.leader) == self.rack else choice


class Cordon(ForRack, RankingStrategy):
    def allows(self, slot, broker):
        return broker.rack != self.rack


class CordonInTurn(Cordon):
    take_turns = True


class Rejects(ForRack):
    def assign(self, request, draw):
        if any(broker.rack == self.rack for broker in request.brokers):
            raise AssignmentError("closed")
        return builtin_strategy("rack-aware").assign(request, draw)


def notes_on(plugin, given=CLUSTER):
    rules = SelectorRules.of(plugin, None, where="") if hasattr(plugin, "select") else StrategyRules()
    effect = PolicyEffect(plugin, {}, rules, given)
    names = given + discover_names(plugin, {})
    rng = random.Random(0)
    for _ in range(200 if hasattr(plugin, "select") else 25):
        case = rules.random_case(rng, names)
        try:
            outcome = rules.call(plugin, case, rules.build(case))
        except AssignmentError as error:
            outcome = Outcome("rejected", error=error)
        effect.compare(case, _names_in(case), outcome)
    return list(effect.notes())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "baseline"),
    [
        (Home, "leaders as equal ranks"),
        (Declines, "leaders as the built-in rule"),
        (Cordon, "replicas as equal ranks"),
        (CordonInTurn, "replicas as equal ranks"),
        (Rejects, "replicas as the built-in rack-aware"),
    ],
)
def test_only_a_policy_for_a_missing_rack_never_acts(policy, baseline):
    (note,) = notes_on(policy("fra-1"))

    assert note.startswith(f"the policy never acted: it chose the same {baseline} in all ")
    assert " contract inputs without fra-1; give your names with --brokers, --rack-names or --layout" in note
    assert notes_on(policy("fra1")) == []
    assert notes_on(policy("fra-1"), given=Names()) == []


@pytest.mark.parametrize(
    ("options", "unmatched"),
    [
        ({"rack": "FRA1", "brokers": [101, 1001]}, ["brokers: 1001", "racks: FRA1"]),
        ({"homes": "101:fra1,104:fra-1"}, ["brokers: 104", "racks: fra-1"]),
        ({"weights": {"101": 5, "110": 7}}, ["brokers: 110"]),
        ({"rack": "us east", "max_bytes": 7, "topic": "carts", "only": "orders"}, []),
        ({"cap": 40, "max_leaders": 50, "leaders_per_broker": 60, "mode": "strict", "tiers": {"101": "ssd"}}, []),
        ({"topic_racks": {"carts": "fra1"}, "max_per_rack": 2}, []),
        ({"broker": 7, "cordoned": [8], "home_zone": "paris"}, ["brokers: 7, 8", "racks: paris"]),
        ({"avoid": ["fra1", "paris"]}, ["racks: paris"]),
    ],
)
def test_option_values_are_matched_with_the_given_names(options, unmatched):
    notes = PolicyEffect(object(), options, StrategyRules(), CLUSTER).notes()

    assert list(notes) == [f"option values that match none of the given {text}" for text in unmatched]
