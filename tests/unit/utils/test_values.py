"""`fast_constructor` builds the same objects as the class itself."""

from dataclasses import FrozenInstanceError, dataclass, field

import pytest

from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, make_state
from pytest_kcontroller.utils.values import fast_constructor
from pytest_kcontroller.wire.codec import encode_once
from pytest_kcontroller.wire.messages import StopReplicaPartitionState


def test_result_equals_a_normal_instance() -> None:
    fields = {"leader": 1, "leader_epoch": 2, "isr": (1, 3), "controller_epoch": 4}
    assert make_state(**fields) == LeaderAndIsr(**fields)
    assert make_state(**fields, partition_epoch=5, recovering=True) == LeaderAndIsr(
        **fields, partition_epoch=5, recovering=True
    )


def test_omitted_field_gets_its_default() -> None:
    entry = fast_constructor(StopReplicaPartitionState)(partition_index=1, leader_epoch=2, delete_partition=False)
    assert entry.encoded is None
    assert encode_once(entry).encoded


def test_rejects_missing_or_unknown_field() -> None:
    with pytest.raises(TypeError, match="isr"):
        make_state(leader=1, leader_epoch=2, controller_epoch=4)  # type: ignore[call-arg]
    with pytest.raises(TypeError, match="color"):
        make_state(leader=1, leader_epoch=2, isr=(), controller_epoch=4, color=1)  # type: ignore[call-arg]


def test_requires_a_field_with_a_default_factory() -> None:
    @dataclass
    class Listed:
        items: list[int] = field(default_factory=list)

    with pytest.raises(TypeError, match="items"):
        fast_constructor(Listed)()


def test_a_frozen_class_stays_frozen() -> None:
    assignment = fast_constructor(Assignment)(replicas=(1, 2), adding=(2,))

    assert assignment == Assignment((1, 2), adding=(2,))
    with pytest.raises(FrozenInstanceError):
        assignment.replicas = (2,)  # type: ignore[misc]
