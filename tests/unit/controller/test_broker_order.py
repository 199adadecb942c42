"""The order in which the replica state machine visits brokers, as recorded from Kafka (scenario 1032)."""

from hypothesis import given
from hypothesis import strategies as st

from pytest_kcontroller.controller.decide.broker_order import in_order


def test_105_comes_before_103_and_104() -> None:
    assert in_order(range(101, 106)) == [101, 102, 105, 103, 104]


def test_small_ids_come_in_the_order_of_scalas_hash_trie() -> None:
    assert in_order(range(1, 11)) == [5, 10, 1, 6, 9, 2, 7, 3, 8, 4]
    assert in_order([1, 5]) == [5, 1]


@given(st.lists(st.integers(min_value=0, max_value=2**31 - 1)))
def test_each_broker_appears_once_regardless_of_input_order(brokers: list[int]) -> None:
    ordered = in_order(brokers)
    assert sorted(ordered) == sorted(set(brokers))
    assert ordered == in_order(reversed(brokers))
