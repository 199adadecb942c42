"""A selector that only ranks is safe for every reason, and a plugin can delegate to a built-in one."""

import random  # noqa: TID251 - seeded below

import numpy as np
import pytest

from kcontroller_plugins import RankingSelector, builtin_selector, builtin_strategy
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice
from pytest_kcontroller.testing import check_selector_call, check_strategy_call, partition_view
from pytest_kcontroller.testing.selector_rules import SelectorRules


class Lightest(RankingSelector):
    name = "lightest"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return partition.brokers.leaders(broker)

    def kcontroller_check(self, partition, reason, choice):
        leaders = partition.brokers.leaders
        assert choice is None or leaders(choice.leader) == min(map(leaders, partition.candidates))


@pytest.mark.parametrize("reason", ElectionReason)
def test_a_rank_by_load_breaks_no_rule(reason):
    rules = SelectorRules.of(Lightest, [reason], where="")
    rng = random.Random(1)
    for _ in range(150):
        check_selector_call(Lightest, **rules.random_case(rng))


@pytest.mark.parametrize(
    ("state", "candidates", "choice"),
    [
        ({"isr": [2, 0, 1]}, (1, 2), LeaderChoice(1, (2, 1))),
        ({"leaders": {1: 5}}, (1, 2), LeaderChoice(2, (1, 2))),
        ({"isr": [0, 2], "unclean_allowed": True}, (2,), LeaderChoice(2, (2,))),
        ({"isr": [0], "unclean_allowed": True}, (1, 2), LeaderChoice(1, (1,))),
        ({"isr": [0, 1], "shutting_down": [1]}, (), None),
    ],
)
def test_the_lowest_rank_among_the_candidates_leads(state, candidates, choice):
    view = partition_view([0, 1, 2], dead=[0], **state)
    assert view.candidates == candidates
    assert Lightest().select(view, ElectionReason.OFFLINE) == choice


def test_builtin_plugins_are_found_by_name_or_reason():
    assert builtin_selector(ElectionReason.CONTROLLED_SHUTDOWN).name == "controlled-shutdown"
    assert builtin_strategy("rack-aware").name == "rack-aware"
    with pytest.raises(UsageError, match="least-loaded"):
        builtin_selector("least-laoded")


class WithNumpy:
    name = "with-numpy"

    def __init__(self, kind=np.int64, accepts=np.True_):
        self.kind = kind
        self.accepts = accepts

    def select(self, partition, reason):
        return LeaderChoice(self.kind(1), [self.kind(1)])

    def assign(self, request, draw):
        return {self.kind(0): np.array([1], dtype=self.kind)}

    def kcontroller_check(self, *call):
        return self.accepts


@pytest.mark.parametrize(
    ("check", "arguments"),
    [(check_selector_call, {"replicas": [0, 1], "dead": [0]}), (check_strategy_call, {"brokers": [0, 1]})],
)
def test_numpy_values_count_as_pythons(check, arguments):
    check(WithNumpy(), **arguments)
    with pytest.raises(AssertionError, match="returned False"):
        check(WithNumpy(accepts=np.False_), **arguments)
    for kind in (np.float64, np.bool_):
        with pytest.raises(AssertionError, match=r"safety|placement"):
            check(WithNumpy(kind), **arguments)
