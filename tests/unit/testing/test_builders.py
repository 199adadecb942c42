"""The builders give plugins the inputs of a cluster, and the validation is the cluster's."""

from typing import Any

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignableBroker, InvalidReplicationFactorError
from pytest_kcontroller.model.cluster import Assignment
from pytest_kcontroller.model.election import LeaderChoice
from pytest_kcontroller.testing import (
    assignment_rejection,
    assignment_request,
    choice_rejection,
    partition_view,
    seeded_draw,
)


def test_a_view_describes_every_broker() -> None:
    view = partition_view([7, 3, 5], dead=[7], shutting_down=[3], other_brokers=[9], racks={7: "a"}, leaders={5: 2})
    assert (view.leader, view.previous_leader, view.isr) == (7, 7, (7, 3, 5))
    assert [(broker.id, broker.live) for broker in view.brokers] == [(3, False), (5, True), (9, True)]
    assert (view.brokers.rack(7), view.brokers.leaders(5)) == ("a", 2)


def test_a_reassigned_view_has_only_the_target() -> None:
    view = partition_view([1, 0], adding=[1], removing=[0], leader=0, reason="reassigned")
    assert view.assignment == Assignment((1,))
    assert choice_rejection(LeaderChoice(0, (1, 0)), view, "reassigned") == "leader 0 is not in the assignment [1]"
    assert choice_rejection(LeaderChoice(1, (1, 0)), view, "reassigned") is None
    assert choice_rejection(None, view, "reassigned") is None


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"dead": [4]}, "dead: unknown broker 4"),
        ({"leader": 4}, "leader: unknown broker 4"),
        ({"removing": [4], "other_brokers": [4]}, "removing: unknown broker 4"),
        ({"reason": "ofline"}, "did you mean `offline`"),
    ],
)
def test_a_mistyped_view_is_an_error(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(UsageError, match=message):
        partition_view([0, 1], **arguments)


def test_a_request_has_sorted_brokers_with_their_load() -> None:
    request = assignment_request([5, 1], racks={1: "a", 5: "b"}, replicas={5: 4}, leaders={5: 2})
    assert request.brokers == (AssignableBroker(1, "a"), AssignableBroker(5, "b", 4, 2))
    assert assignment_rejection({0: [5]}, request) is None
    assert assignment_rejection({0: [5, 1]}, request) == "partition 0 has 2 replicas, not 1"


def test_a_request_is_prepared_as_in_a_cluster() -> None:
    assert [broker.rack for broker in assignment_request([0, 1], racks={0: "a"}).brokers] == [None, None]
    with pytest.raises(InvalidReplicationFactorError):
        assignment_request([0], replication_factor=2)


def test_draws_depend_only_on_the_seed() -> None:
    assert seeded_draw(1)(10**9) == seeded_draw(1)(10**9) != seeded_draw(2)(10**9)
