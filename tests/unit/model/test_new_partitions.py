"""Checks of new topics and partitions that Kafka's own tests (tests/fidelity) do not cover."""

import pytest

from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentError
from pytest_kcontroller.model.new_partitions import (
    add_partitions_request,
    check_added_replicas,
    check_new_topic,
    check_replicas,
)

BROKERS = tuple(map(AssignableBroker, (1, 2, 3)))


def rejection(check: object, *args: object) -> tuple[str, str]:
    """Returns the Kafka error code and the message."""
    with pytest.raises(AssignmentError) as raised:
        check(*args)  # type: ignore[operator]
    return raised.value.code, str(raised.value)


def test_rejects_invalid_topic_name() -> None:
    assert rejection(check_new_topic, "a/b", []) == (
        "InvalidTopic",
        "'a/b' is not a valid topic name\n  -> 1 to 249 characters from a-z, A-Z, 0-9, `.`,"
        " `_` and `-`, but not `.` or `..`",
    )


def test_reports_pending_deletion_before_existence() -> None:
    assert "is marked for deletion" in rejection(check_new_topic, "t", ["t"], ["t"])[1]


@pytest.mark.parametrize(
    ("assignment", "expected"),
    [
        ({}, "the assignment is empty"),
        ({0: []}, "partition 0 has no replicas"),
        ({1: [1]}, "invalid partition numbers 1"),
    ],
)
def test_rejects_invalid_assignment_of_new_topic(assignment: dict[int, list[int]], expected: str) -> None:
    code, message = rejection(check_replicas, assignment)
    assert (code, expected in message) == ("InvalidReplicaAssignment", True)


def test_partitions_cannot_be_added_without_partition_0() -> None:
    assert rejection(add_partitions_request, {1: [1]}, 3, BROKERS)[0] == "AdminOperation"


def test_added_replicas_need_registered_brokers_and_same_count() -> None:
    check_added_replicas({0: [1, 2]}, {1: [2, 3]}, 2, [1, 2, 3])
    assert rejection(check_added_replicas, {0: [1, 2]}, {1: [2, 9]}, 2, [1, 2, 3])[0] == "BrokerNotAvailable"
    assert rejection(check_added_replicas, {0: [1, 2]}, {1: [3]}, 2, [1, 2, 3])[0] == "InvalidReplicaAssignment"
    assert rejection(check_added_replicas, {0: [1, 2]}, {0: [3]}, 1, [1, 2, 3])[0] == "InvalidPartitions"
