"""Which quick failure of a client counts as its second in a row."""

from __future__ import annotations

import pytest

from kcontroller_chaos.invariants._duties.clients import _fails_again, _restarts_explain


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
    ("errors_us", "starts", "explained"),
    [
        ([7, 8], [[0], [0]], False),
        ([7, 8], [[0, 5], [0]], False),
        ([7, 8], [[0, 4, 5], [0]], False),
        ([7, 8], [[0, 5], [0, 9]], False),
        ([7, 8], [[0, 5], [0, 6]], True),
        ([7, 8, 9], [[0, 5], [0, 6]], False),
        ([3, 4, 7, 8], [[0, 5], [0, 6]], True),
    ],
)
def test_each_restarted_node_explains_one_network_error(
    errors_us: list[int], starts: list[list[int]], explained: bool
) -> None:
    assert _restarts_explain(errors_us, starts) is explained
