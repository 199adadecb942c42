"""Requests leader elections from a ControllerBox."""

from pytest_kcontroller.controller.events.replica_leader_election import (
    ElectLeaders,
    ElectLeadersResult,
    ReplicaLeaderElection,
)
from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.wire.errors import ErrorCode
from tests.tools.controller_box import ControllerBox, partition


def led_by_second(box: ControllerBox) -> None:
    """t-0 and t-1 are [1, 2], led by 2 and in sync; t-2 is led by its first replica."""
    second = LeaderAndIsr(leader=2, leader_epoch=5, isr=(2, 1), controller_epoch=0)
    first = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 2), controller_epoch=0)
    box.create_topic("t", [[1, 2]] * 3, states={0: second, 1: second, 2: first})
    box.start()
    box.forget()


def elect(box: ControllerBox, kind: ElectionType, *names: str) -> ElectLeadersResult:
    """Requests an election for these partitions, or for all if none is given."""
    request = ElectLeaders(type=kind, partitions=tuple(map(partition, names)) if names else None)
    outcome: ElectLeadersResult = box.put(ReplicaLeaderElection, request).result()
    return outcome


def errors(outcome: ElectLeadersResult) -> dict[str, str]:
    assert outcome.error == ErrorCode.NONE
    return {str(tp): result.error.name for tp, result in outcome.results.items()}
