"""An error in a rank names the user's line, or the values that have no order."""

import json

import numpy as np
import pytest

from kcontroller_plugins import RankingSelector, RankingStrategy, builtin_strategy
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.rebalancing import StrategyFailedError, rebalance
from pytest_kcontroller.testing import partition_view


class Ranked(RankingSelector, RankingStrategy):
    def __init__(self, rank_of):
        self.rank_of = rank_of

    def rank(self, subject, broker):
        return self.rank_of(getattr(broker, "id", broker))


def failure_of(rank_of):
    with pytest.raises(StrategyFailedError) as raised:
        rebalance(Ranked(rank_of), {"orders": [(1,)]}, {1: None, 2: None}, {}, lambda count: 0, limit_s=60)
    return str(raised.value)


@pytest.mark.parametrize(
    "rank_of",
    [
        lambda broker: 1 / 0,
        lambda broker: builtin_strategy("unknown"),
        lambda broker: json.loads(""),
        lambda broker: np.max([]),
    ],
    ids=["own code", "framework", "standard library", "installed library"],
)
def test_an_error_names_the_innermost_line_of_the_user(rank_of):
    assert failure_of(rank_of).endswith(f" at {__file__}:{rank_of.__code__.co_firstlineno}")


@pytest.mark.parametrize("result", [(False for _ in "a"), filter(None, []), "rack".isupper])
def test_a_result_of_allows_that_is_always_true_is_an_error(result):
    strategy = Ranked(int)
    strategy.allows = lambda slot, broker: result
    with pytest.raises(StrategyFailedError, match="which is always true; return True or False"):
        rebalance(strategy, {"orders": [(1,)]}, {1: None}, {}, lambda count: 0, limit_s=60)


@pytest.mark.parametrize(("first", "second"), [(None, 1), (None, None), ((0, None), (0, 1)), (np.ones(2), np.ones(2))])
def test_a_failed_comparison_names_its_brokers_and_ranks(first, second):
    ranks = {1: first, 2: second}
    expected = f"rank() returned {first!r} for broker 1 and {second!r} for broker 2"
    with pytest.raises((TypeError, ValueError)) as original:
        min(first, second)
    with pytest.raises(original.type) as raised:
        Ranked(ranks.get).select(partition_view([0, 1, 2], dead=[0]), ElectionReason.OFFLINE)
    assert expected in str(raised.value)
    message = failure_of(ranks.get)
    assert expected in message
    assert ".py:" not in message


def test_a_failed_comparison_in_the_users_class_names_its_line():
    class Cost:
        def __lt__(self, other):
            return 1 / 0

    assert failure_of(lambda broker: Cost()).endswith(f" at {__file__}:{Cost.__lt__.__code__.co_firstlineno + 1}")
