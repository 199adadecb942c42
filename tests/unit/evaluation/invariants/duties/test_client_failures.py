"""Which quick failure of a client counts as its second in a row."""

import pytest

from kcontroller_chaos.invariants._duties.clients import _closes_explain, _fails_again


@pytest.mark.parametrize(
    ("first", "second", "counts"),
    [
        ("NOT_LEADER_OR_FOLLOWER", "NOT_LEADER_OR_FOLLOWER", True),
        ("NETWORK_EXCEPTION", "NOT_LEADER_OR_FOLLOWER", True),
        ("NETWORK_EXCEPTION", "NETWORK_EXCEPTION", True),
        ("NOT_LEADER_OR_FOLLOWER", "NETWORK_EXCEPTION", False),
        ("MESSAGE_TOO_LARGE", "NOT_LEADER_OR_FOLLOWER", False),
    ],
)
def test_second_failure(first: str, second: str, counts: bool) -> None:
    assert _fails_again({"type": "info", "error": second}, {"type": "fail", "error": first}) is counts


@pytest.mark.parametrize(
    ("errors_us", "closes", "explained"),
    [
        ([7, 8], [[], []], False),
        ([7, 8], [[5], []], False),
        ([7, 8], [[4, 5], []], False),
        ([7, 8], [[5], [9]], False),
        ([7, 8], [[5], [6]], True),
        ([7, 8, 9], [[5], [6]], False),
        ([3, 4, 7, 8], [[5], [6]], True),
    ],
)
def test_each_node_that_closed_connections_explains_one_network_error(
    errors_us: list[int], closes: list[list[int]], explained: bool
) -> None:
    assert _closes_explain(errors_us, closes) is explained
