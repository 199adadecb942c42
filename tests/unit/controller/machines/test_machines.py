"""Both state machines: valid transitions, and writes that ZooKeeper rejects.

Sources: kafka.controller.ZkPartitionStateMachine, ZkReplicaStateMachine (3.9). tests/fidelity checks the tables against
vectors from Kafka's own tests.
"""

import itertools
from dataclasses import replace

import pytest

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import (
    PARTITION_FROM,
    REPLICA_FROM,
    FailureReason,
    PartitionState,
    PartitionTransition,
    ReplicaState,
    ReplicaTransition,
)
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.zookeeper.session import Delete
from tests.tools.controller_box import ControllerBox

TP, OTHER = TopicPartition("t", 0), TopicPartition("t", 1)
PARTITION_TARGETS = list(PartitionState)


@pytest.fixture
def term(box: ControllerBox) -> Term:
    """t-0 and t-1 are led by broker 1, followed by 2."""
    box.create_topic("t", [[1, 2], [1, 2]])
    box.start()
    box.forget()
    assert box.controller.term is not None
    return box.controller.term


def failures(box: ControllerBox) -> list[tuple[str, dict[str, str]]]:
    """Returns (machine, name -> failure reason) for each failure in the history."""
    return [(event["machine"], event["failed"]) for event in box.events("controller.state-change-failed")]


# --- legal and illegal


def test_tables_cover_all_states_and_default_is_non_existent() -> None:
    assert (set(PARTITION_FROM), set(REPLICA_FROM)) == (set(PartitionState), set(ReplicaState))
    assert Context(1, 1).partition_state(TP) is PartitionState.NON_EXISTENT
    assert Context(1, 1).replica_state(TP, 5) is ReplicaState.NON_EXISTENT


@pytest.mark.parametrize(("origin", "target"), list(itertools.product(PartitionState, PARTITION_TARGETS)))
def test_partitions_follow_kafkas_table_and_rest_of_batch_continues(
    box: ControllerBox, term: Term, origin: PartitionState, target: PartitionState
) -> None:
    legal = origin in PARTITION_FROM[target]
    companion = next(state for state in reversed(PartitionState) if state in PARTITION_FROM[target])
    term.context.set_partition_state([TP], origin)
    term.context.set_partition_state([OTHER], companion)
    move = PartitionTransition(target=target, cause="test", election=ElectionReason.OFFLINE)
    failed = box.run(term.partitions.transition([TP, OTHER], move))
    assert (failed.get(TP) is FailureReason.ILLEGAL) == (not legal)
    if not legal:
        assert term.context.partition_state(TP) == origin
        assert failures(box) == [("partition", {"t-0": FailureReason.ILLEGAL.value})]
    assert term.context.partition_state(OTHER) == target


@pytest.mark.parametrize(("origin", "target"), list(itertools.product(ReplicaState, ReplicaState)))
def test_replicas_follow_kafkas_table_and_rest_of_batch_continues(
    box: ControllerBox, term: Term, origin: ReplicaState, target: ReplicaState
) -> None:
    legal = origin in REPLICA_FROM[target]
    companion = next(state for state in ReplicaState if state in REPLICA_FROM[target])
    term.context.set_replica_state(2, [TP], origin)
    term.context.set_replica_state(2, [OTHER], companion)
    move = ReplicaTransition(target=target, cause="test")
    failed = box.run(term.replicas.transition({2: [TP, OTHER]}, move))
    assert failed == ({} if legal else {(TP, 2): FailureReason.ILLEGAL})
    assert term.context.replica_state(TP, 2) == (target if legal else origin)
    assert term.context.replica_state(OTHER, 2) == target
    assert failures(box) == ([] if legal else [("replica", {"t-0 on 2": FailureReason.ILLEGAL.value})])


def test_an_illegal_transition_is_recorded_with_its_cause(box: ControllerBox, term: Term) -> None:
    box.run(term.partitions.transition([TP], PartitionTransition(target=PartitionState.NEW, cause="TopicChange")))
    (event,) = box.events("controller.state-change-failed")
    assert (event["cause"], event["target"], event["count"]) == ("TopicChange", "NewPartition", 1)
    assert event["failed"] == {"t-0": FailureReason.ILLEGAL.value}


# --- rejected writes


def test_stale_state_is_reread_and_decided_again(box: ControllerBox, term: Term) -> None:
    """The new decision is based on the other writer's state. The other partition is unaffected."""
    external = replace(box.state("t-0"), leader_epoch=7, isr=(2, 1))
    box.set_state("t-0", external)
    box.forget()
    box.remove_broker(1)
    assert box.state("t-0") == replace(external, leader=2, leader_epoch=8, isr=(2,), partition_epoch=2)
    assert (box.state("t-1").leader, box.state("t-1").isr) == (2, (2,))
    assert failures(box) == []


def test_a_stale_state_of_a_newer_controller_is_left_alone(box: ControllerBox, term: Term) -> None:
    newer = replace(box.state("t-0"), controller_epoch=99)
    box.set_state("t-0", newer)
    box.forget()
    box.remove_broker(1)
    assert box.state("t-0") == replace(newer, partition_epoch=1)
    assert box.state("t-1").leader == 2
    assert ("partition", {"t-0": FailureReason.SUPERSEDED.value}) in failures(box)


def test_vanished_state_is_not_recreated(box: ControllerBox, term: Term) -> None:
    box.write(Delete("/brokers/topics/t/partitions/0/state"))
    box.forget()
    box.remove_broker(1)
    assert box.find_state("t-0") is None
    assert box.state("t-1").leader == 2
    assert ("partition", {"t-0": FailureReason.VANISHED.value}) in failures(box)


def test_new_partition_with_existing_state_stays_new(box: ControllerBox, term: Term) -> None:
    box.set_state("t-0", replace(box.state("t-0"), leader_epoch=9))
    box.forget()
    term.context.set_partition_state([TP], PartitionState.NEW)
    online = PartitionTransition(target=PartitionState.ONLINE, cause="test", election=ElectionReason.OFFLINE)
    assert box.run(term.partitions.transition([TP], online)) == {TP: FailureReason.EXISTS}
    assert term.context.partition_state(TP) is PartitionState.NEW
    assert box.recipients("LeaderAndIsr") == {}


def test_election_fails_for_offline_partition_without_a_state(box: ControllerBox, term: Term) -> None:
    box.create_topic("u", [[9]])
    term.context.set_partition_state([TopicPartition("u", 0)], PartitionState.OFFLINE)
    box.register_broker(9)
    assert failures(box) == [("partition", {"u-0": FailureReason.NO_STATE.value})]


def test_oversized_state_affects_only_its_partition(monkeypatch: pytest.MonkeyPatch) -> None:
    """ZooKeeper's packet limit is set so low that the path of one topic is too long."""
    with ControllerBox(brokers=(1, 2), chunk_ops=1) as box:
        long = "x" * 240
        for topic in ("a", long, "z"):
            box.create_topic(topic, [[1, 2]])
        box.start()
        box.forget()
        monkeypatch.setattr("pytest_kcontroller.sim.zookeeper.session.MAX_REQUEST_BYTES", 320)
        box.remove_broker(1)
        assert [box.state(f"{topic}-0").leader for topic in ("a", long, "z")] == [2, 1, 2]
        assert ("partition", {f"{long}-0": FailureReason.TOO_BIG.value}) in failures(box)


def test_partition_without_eligible_leader_is_offline_and_not_reported(box: ControllerBox, term: Term) -> None:
    box.remove_broker(1, 2)
    assert term.context.partition_state(TP) is PartitionState.OFFLINE
    assert term.context.offline_partition_count == 2
    assert failures(box) == []
    box.register_broker(2)
    assert (term.context.partition_state(TP), term.context.offline_partition_count) == (PartitionState.ONLINE, 0)


# --- replicas that leave the ISR


@pytest.mark.parametrize(
    ("state", "after"),
    [
        ((1, (1, 2, 3)), (-1, (2, 3), 1)),
        ((2, (1, 2, 3)), (2, (2, 3), 1)),
        ((1, (1,)), (-1, (1,), 1)),
        ((2, (2, 3)), None),
    ],
    ids=["rs-online-offline-effects", "rs-follower-removed", "rs-last-isr-kept", "rs-not-in-isr"],
)
def test_a_replica_that_goes_offline(
    box: ControllerBox, state: tuple[int, tuple[int, ...]], after: tuple[int, tuple[int, ...], int] | None
) -> None:
    """Takes replica 1 offline. Outside the ISR, that needs no write, but StopReplica and LeaderAndIsr are still sent."""
    leader, isr = state
    known = LeaderAndIsr(leader=leader, leader_epoch=3, isr=isr, controller_epoch=1)
    box.create_topic("t", [[1, 2, 3]], states={0: known})
    box.start()
    box.forget()
    term = box.controller.term
    assert term is not None
    move = ReplicaTransition(target=ReplicaState.OFFLINE, cause="test")
    assert box.run(term.replicas.transition({1: [TP]}, move)) == {}
    written = [(new.leader, new.isr, new.leader_epoch - 3) for _, new in box.states_written()]
    assert written == ([] if after is None else [after])
    assert box.recipients("StopReplica") == {1: ["t-0"]}
    assert not box.entry("StopReplica", "t-0", to=1).delete_partition
    assert box.recipients("LeaderAndIsr") == {2: ["t-0"], 3: ["t-0"]}


def test_a_replica_that_comes_online_is_sent_its_state_unless_it_is_new(box: ControllerBox, term: Term) -> None:
    term.context.set_replica_state(2, [TP], ReplicaState.NEW)
    term.context.set_replica_state(2, [OTHER], ReplicaState.DELETION_INELIGIBLE)
    box.run(term.replicas.transition({2: [TP, OTHER]}, ReplicaTransition(target=ReplicaState.ONLINE, cause="test")))
    assert box.recipients("LeaderAndIsr") == {2: ["t-1"]}
    assert not box.entry("LeaderAndIsr", "t-1", to=2).is_new
    assert box.written() == []


def test_new_replica_gets_leader_and_isr_but_leader_cannot_be_new(box: ControllerBox, term: Term) -> None:
    for broker in (1, 2):
        term.context.set_replica_state(broker, [TP], ReplicaState.NON_EXISTENT)
    move = ReplicaTransition(target=ReplicaState.NEW, cause="test")
    assert box.run(term.replicas.transition({1: [TP], 2: [TP]}, move)) == {(TP, 1): FailureReason.LEADS}
    assert term.context.replica_state(TP, 1) is ReplicaState.NON_EXISTENT
    assert box.recipients("LeaderAndIsr") == {2: ["t-0"]}
    assert box.entry("LeaderAndIsr", "t-0", to=2).is_new
    assert box.written() == []


def test_deleted_replica_leaves_the_assignment(box: ControllerBox, term: Term) -> None:
    """The first StopReplica has the leader epoch from before the ISR shrink, and the second the one from after it."""
    for target in (
        ReplicaState.OFFLINE,
        ReplicaState.DELETION_STARTED,
        ReplicaState.DELETION_SUCCESSFUL,
        ReplicaState.NON_EXISTENT,
    ):
        assert box.run(term.replicas.transition({2: [TP]}, ReplicaTransition(target=target, cause="test"))) == {}
    stops = [sent.entries["t-0"] for sent in box.sent("StopReplica", to=2)]
    assert [(stop.leader_epoch, stop.delete_partition) for stop in stops] == [(0, False), (1, True)]
    assert term.context.assignments[TP].replicas == (1,)
    assert term.context.hosted_by(2) == [OTHER]
    assert term.context.replica_state(TP, 2) is ReplicaState.NON_EXISTENT


def test_unwritten_state_is_sent_with_current_controller_epoch(box: ControllerBox) -> None:
    """The follower was already out of the ISR (scenario 1009 of tests/fidelity)."""
    external = LeaderAndIsr(leader=1, leader_epoch=3, isr=(1,), controller_epoch=0)
    box.create_topic("t", [[1, 2, 3]], states={0: external})
    box.start()
    box.forget()
    box.remove_broker(2)
    assert box.states_written() == []
    assert box.entry("LeaderAndIsr", "t-0", to=1).controller_epoch == box.controller.epoch
