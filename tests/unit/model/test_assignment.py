"""Validation of an assignment strategy's result."""

import pickle
from dataclasses import replace

import pytest

from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest, rejection_reason

REQUEST = AssignmentRequest(
    brokers=tuple(AssignableBroker(number) for number in (1, 2, 3)), partitions=2, replication_factor=2
)


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        ({0: (1, 2), 1: (2, 3)}, None),
        ({1: [3, 1], 0: [1, 2]}, None),
        ([(1, 2), (2, 3)], "the strategy returned a list, not a mapping of partitions to replicas"),
        (None, "the strategy returned a NoneType, not a mapping of partitions to replicas"),
        ({}, "the strategy assigned the partitions none, not 0, 1"),
        ({0: (1, 2)}, "the strategy assigned the partitions 0, not 0, 1"),
        ({0: (1, 2), 1: (1, 2), 2: (1, 2)}, "the strategy assigned the partitions 0, 1, 2, not 0, 1"),
        ({"0": (1, 2), "1": (1, 2)}, "the strategy assigned the partitions 0, 1, not 0, 1"),
        ({0: (1, 1), 1: (1, 2)}, "partition 0 has duplicate replicas: (1, 1)"),
        ({0: (1, 2), 1: (1,)}, "partition 1 has 1 replicas, not 2"),
        ({0: (1, 9), 1: (1, 2)}, "partition 0 is assigned to unknown broker 9; the brokers are 1, 2, 3"),
        ({0: (1, "2"), 1: (1, 2)}, "the replicas of partition 0 are (1, '2'), not a tuple of broker ids"),
        ({0: (True, 2), 1: (1, 2)}, "the replicas of partition 0 are (True, 2), not a tuple of broker ids"),
        ({0: 1, 1: (1, 2)}, "the replicas of partition 0 are 1, not a tuple of broker ids"),
    ],
)
def test_explains_why_a_result_is_invalid(answer: object, why: str | None) -> None:
    assert rejection_reason(answer, REQUEST) == why


def test_request_with_a_placement_can_be_hashed_and_pickled() -> None:
    request = replace(REQUEST, existing={0: (1, 2)}, sizes={0: 10})
    assert request != REQUEST
    assert {request: "found"}[pickle.loads(pickle.dumps(request))] == "found"
