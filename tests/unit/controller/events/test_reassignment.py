"""Partition reassignment by request and by znode: phases, cancellation, replacement and resumption.

There are no brokers; the test sends the ISR changes. The expected leader epochs and recipients are those of Kafka's
ControllerIntegrationTest, ReassignPartitionsClusterTest and ControllerContextTest (2.4 to 3.9).
"""

import json

import pytest

from pytest_kcontroller.controller.events.api_partition_reassignment import (
    ApiPartitionReassignment,
    ReassignmentResult,
)
from pytest_kcontroller.controller.events.list_partition_reassignments import (
    ListPartitionReassignments,
    OngoingReassignments,
)
from pytest_kcontroller.controller.events.replica_leader_election import ElectLeaders, ReplicaLeaderElection
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.config_znodes import (
    CONFIG_CHANGE_PREFIX,
    config_path,
    encode_config,
    encode_config_change,
)
from pytest_kcontroller.zookeeper.partition_lists import encode_partitions
from pytest_kcontroller.zookeeper.session import Create, Delete, SetData
from pytest_kcontroller.zookeeper.znodes import (
    REASSIGN_PARTITIONS,
    decode_reassignments,
    decode_topic,
    encode_reassignments,
    topic_path,
)
from tests.tools.controller_box import ControllerBox, partition

Targets = dict[str, tuple[int, ...]]


def values(targets: Targets) -> dict[TopicPartition, tuple[int, ...]]:
    return {partition(name): target for name, target in targets.items()}


def reassign(box: ControllerBox, **targets: tuple[int, ...] | None) -> dict[str, ErrorCode]:
    """Reassigns by request, where `t_0=(1, 2)` means t-0. Returns each partition's error code."""
    request = {partition(name.replace("_", "-")): target for name, target in targets.items()}
    outcome: ReassignmentResult = box.put(ApiPartitionReassignment, request).result()
    assert outcome.error is ErrorCode.NONE
    return {str(tp): result.error for tp, result in outcome.partitions.items()}


def write(box: ControllerBox, targets: Targets) -> None:
    """Reassigns by znode, as tools before Kafka 2.4 do."""
    box.write(Create(REASSIGN_PARTITIONS, encode_reassignments(values(targets))))


def requested(box: ControllerBox) -> Targets | None:
    """Returns the entries of /admin/reassign_partitions, or None if it does not exist."""
    data = box.data(REASSIGN_PARTITIONS)
    return None if data is None else {str(tp): target for tp, target in decode_reassignments(data).items()}


def assignment(box: ControllerBox, name: str) -> Assignment:
    """Returns the assignment in the topic znode."""
    tp = partition(name)
    data = box.data(topic_path(tp.topic))
    assert data is not None
    return decode_topic(tp.topic, data).partitions[tp.partition]


def ongoing(box: ControllerBox) -> list[str]:
    outcome: OngoingReassignments = box.put(ListPartitionReassignments, None).result()
    return [str(tp) for tp in outcome.partitions]


def leadership(box: ControllerBox, name: str) -> tuple[int, int, tuple[int, ...]]:
    state = box.state(name)
    return state.leader, state.leader_epoch, state.isr


def remove_topic(box: ControllerBox) -> None:
    box.write(
        *[Delete(f"{topic_path('t')}{path}") for path in ("/partitions/0/state", "/partitions/0", "/partitions", "")]
    )


@pytest.fixture
def box(box: ControllerBox) -> ControllerBox:
    """t-0 is on broker 1 alone."""
    box.create_topic("t", [[1]])
    box.start()
    box.forget()
    return box


# --- the phases


def test_new_replicas_follow_while_target_is_out_of_sync(box: ControllerBox) -> None:
    assert reassign(box, t_0=(2, 3)) == {"t-0": ErrorCode.NONE}
    assert assignment(box, "t-0") == Assignment((2, 3, 1), adding=(2, 3), removing=(1,))
    assert leadership(box, "t-0") == (1, 1, (1,))
    entries = {sent.broker: sent.entries["t-0"] for sent in box.sent("LeaderAndIsr")}
    assert {broker: entry.is_new for broker, entry in entries.items()} == {1: False, 2: True, 3: True}
    for entry in entries.values():
        seen = tuple(map(tuple, (entry.replicas, entry.adding_replicas, entry.removing_replicas)))
        assert seen == ((2, 3, 1), (2, 3), (1,))
        assert entry.leader_epoch == 1
    assert list(box.entry("UpdateMetadata", "t-0", to=3).replicas) == [2, 3, 1]
    assert box.entry("UpdateMetadata", "t-0", to=3).leader_epoch == 1
    assert box.recipients("StopReplica") == {}
    assert ongoing(box) == ["t-0"]
    assert box.events("reassignment.requested") == [{"topic": "t", "partition": 0, "target": [2, 3]}]
    assert [event["replicas"] for event in box.events("replicas.reassigned")] == [[2, 3, 1]]


def test_partly_in_sync_target_does_not_take_leadership(box: ControllerBox) -> None:
    reassign(box, t_0=(2, 3))
    box.alter_partition("t-0", [1, 2])
    box.bounce_broker(3)  # repeats phase A
    assert leadership(box, "t-0") == (1, 2, (1, 2))
    assert box.events("controller.state-change-failed") == []


def test_in_sync_target_leads_and_old_replicas_are_deleted(box: ControllerBox) -> None:
    """Moving from 1 to 2 takes three leader epochs: A1, the new leader (B3) and the ISR shrink (B4)."""
    reassign(box, t_0=(2,))
    box.forget()
    box.alter_partition("t-0", [1, 2])
    assert assignment(box, "t-0") == Assignment((2,))
    assert leadership(box, "t-0") == (2, 3, (2,))
    assert [(state.leader, state.isr) for _, state in box.states_written()] == [(1, (1, 2)), (2, (1, 2)), (2, (2,))]
    stops = [sent.entries["t-0"] for sent in box.sent("StopReplica", to=1)]
    assert [(stop.leader_epoch, stop.delete_partition) for stop in stops] == [(2, False), (3, True)]
    assert box.recipients("StopReplica") == {1: ["t-0", "t-0"]}
    assert list(box.entry("LeaderAndIsr", "t-0", to=2).replicas) == [2]
    assert list(box.entry("UpdateMetadata", "t-0", to=3).replicas) == [2]
    assert ongoing(box) == []


def test_topic_znode_keeps_origin_until_the_end(box: ControllerBox) -> None:
    reassign(box, t_0=(2,))
    box.hold(BEFORE_TOPIC_WRITE)
    box.alter_partition("t-0", [1, 2])
    assert leadership(box, "t-0") == (2, 3, (2,))
    assert assignment(box, "t-0") == Assignment((2, 1), adding=(2,), removing=(1,))
    box.forget()
    box.release(BEFORE_TOPIC_WRITE)
    assert assignment(box, "t-0") == Assignment((2,))
    assert box.recipients("UpdateMetadata") == {1: ["t-0"], 2: ["t-0"], 3: ["t-0"]}


def test_leader_in_target_keeps_leading(box: ControllerBox) -> None:
    reassign(box, t_0=(2, 1))
    box.alter_partition("t-0", [1, 2])
    assert assignment(box, "t-0") == Assignment((2, 1))
    assert leadership(box, "t-0") == (1, 2, (1, 2))
    assert box.recipients("StopReplica") == {}


def test_reordering_replicas_completes_at_once(box: ControllerBox) -> None:
    box.create_topic("u", [[1, 2, 3]])
    box.forget()
    assert reassign(box, u_0=(3, 1, 2)) == {"u-0": ErrorCode.NONE}
    assert assignment(box, "u-0") == Assignment((3, 1, 2))
    assert leadership(box, "u-0") == (1, 1, (1, 2, 3))
    assert ongoing(box) == []


def test_uses_isr_that_leader_wrote_directly(box: ControllerBox) -> None:
    """Leaders did so before AlterPartition, so the state is reread before each decision."""
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2), controller_epoch=1))
    reassign(box, t_0=(2,))
    assert assignment(box, "t-0") == Assignment((2,))
    assert leadership(box, "t-0")[0] == 2


def test_other_partitions_of_the_topic_are_left_alone(box: ControllerBox) -> None:
    """Including one that a tool has just added."""
    box.change_topic("t", [[1], [2]])
    with box.paused():
        box.change_topic("t", [[1], [2], [3]])
        waiting = box.put(ApiPartitionReassignment, {partition("t-0"): (2,)})
    assert waiting.result().partitions[partition("t-0")].error is ErrorCode.NONE
    assert [assignment(box, f"t-{number}").replicas for number in range(3)] == [(2, 1), (2,), (3,)]
    assert box.state("t-2").leader == 3


def test_partition_added_between_read_and_write_is_kept(box: ControllerBox) -> None:
    box.pause_after_reading(topic_path("t"))
    write(box, {"t-0": (2,)})
    box.change_topic("t", [[1], [3]])
    box.resume()
    assert [assignment(box, name).replicas for name in ("t-0", "t-1")] == [(2, 1), (3,)]


# --- errors


@pytest.mark.parametrize(
    ("target", "error"),
    [
        ((), ErrorCode.INVALID_REPLICA_ASSIGNMENT),
        ((2, 2), ErrorCode.INVALID_REPLICA_ASSIGNMENT),
        ((-1, 2), ErrorCode.INVALID_REPLICA_ASSIGNMENT),
        ((2, 9), ErrorCode.INVALID_REPLICA_ASSIGNMENT),
        (None, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS),
    ],
    ids=["empty", "twice", "negative", "not live", "nothing to cancel"],
)
def test_rejects_invalid_target(box: ControllerBox, target: tuple[int, ...] | None, error: ErrorCode) -> None:
    assert reassign(box, t_0=target) == {"t-0": error}
    assert box.written() == []


def test_unknown_partitions_do_not_affect_the_others(box: ControllerBox) -> None:
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert reassign(box, t_7=(2,), missing_0=(1,), t_0=(2,)) == {
        "t-7": unknown,
        "missing-0": unknown,
        "t-0": ErrorCode.NONE,
    }
    assert ongoing(box) == ["t-0"]


def test_existing_replicas_need_not_be_live(box: ControllerBox) -> None:
    box.create_topic("u", [[1, 2]])
    box.remove_broker(2)
    assert reassign(box, u_0=(2, 1)) == {"u-0": ErrorCode.NONE}
    assert assignment(box, "u-0") == Assignment((2, 1))


def test_broker_0_is_a_valid_target(box: ControllerBox) -> None:
    box.register_broker(0)
    assert reassign(box, t_0=(0,)) == {"t-0": ErrorCode.NONE}


def test_deposed_controller_responds_with_not_controller(box: ControllerBox) -> None:
    box.depose()
    assert box.put(ApiPartitionReassignment, {partition("t-0"): (2,)}).result().error is ErrorCode.NOT_CONTROLLER
    assert box.put(ListPartitionReassignments, None).result().error is ErrorCode.NOT_CONTROLLER


def test_fenced_write_responds_with_not_controller(box: ControllerBox) -> None:
    box.hold(BEFORE_TOPIC_WRITE)
    task = box.put(ApiPartitionReassignment, {partition("t-0"): (2,)})
    box.depose()
    box.release(BEFORE_TOPIC_WRITE)
    assert task.result().error is ErrorCode.NOT_CONTROLLER


def test_replicas_are_validated_before_the_partition(box: ControllerBox) -> None:
    assert reassign(box, missing_0=(9,)) == {"missing-0": ErrorCode.INVALID_REPLICA_ASSIGNMENT}


def test_leader_epoch_of_a_newer_controller_is_not_raised(box: ControllerBox) -> None:
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=0, isr=(1,), controller_epoch=2))
    assert reassign(box, t_0=(2,)) == {"t-0": ErrorCode.UNKNOWN_SERVER_ERROR}
    assert box.states_written() == box.sent() == []


@pytest.mark.parametrize("recreated", [False, True])
def test_topic_that_is_removed_meanwhile_is_not_reassigned(box: ControllerBox, recreated: bool) -> None:
    box.hold(BEFORE_TOPIC_WRITE)
    write(box, {"t-0": (2,)})
    remove_topic(box)
    if recreated:
        box.create_topic("t", [[3]], topic_id="AAAAAAAAAAAAAAAAAAAAAQ")
    box.release(BEFORE_TOPIC_WRITE)
    assert "the topic t has been deleted" in box.events("reassignment.failed")[0]["why"]
    assert topic_path("t") not in [op.path for op in box.written()]
    assert requested(box) is None


def test_assignment_over_the_packet_limit_fails(box: ControllerBox, monkeypatch: pytest.MonkeyPatch) -> None:
    box.change_topic("t", [[1]] * 60)
    monkeypatch.setattr("pytest_kcontroller.sim.zookeeper.session.MAX_REQUEST_BYTES", 480)
    assert reassign(box, t_0=(2,)) == {"t-0": ErrorCode.UNKNOWN_SERVER_ERROR}
    assert assignment(box, "t-0") == Assignment((1,))


def test_lists_only_requested_ongoing_reassignments(box: ControllerBox) -> None:
    box.create_topic("u", [[1], [1]])
    reassign(box, t_0=(2,), u_0=(2,))
    listed = [partition("u-0"), partition("u-1"), partition("missing-0")]
    outcome = box.put(ListPartitionReassignments, listed).result()
    assert outcome.partitions == {partition("u-0"): Assignment((2, 1), adding=(2,), removing=(1,))}


# --- cancellation and replacement


def test_cancellation_restores_origin(box: ControllerBox) -> None:
    """The added replica is deleted. It was not in the ISR, so both its StopReplicas have the same leader epoch."""
    reassign(box, t_0=(2,))
    box.forget()
    assert reassign(box, t_0=None) == {"t-0": ErrorCode.NONE}
    assert assignment(box, "t-0") == Assignment((1,))
    assert leadership(box, "t-0") == (1, 2, (1,))
    assert [sent.entries["t-0"].leader_epoch for sent in box.sent("StopReplica", to=2)] == [1, 1]
    assert box.entry("StopReplica", "t-0", to=2).delete_partition
    assert ongoing(box) == []


def test_cancellation_keeps_replica_order_of_target(box: ControllerBox) -> None:
    box.register_broker(4)
    box.create_topic("u", [[1, 2, 3]])
    reassign(box, u_0=(3, 4, 2))
    reassign(box, u_0=None)
    assert assignment(box, "u-0") == Assignment((3, 2, 1))


def test_newer_request_replaces_older_one(box: ControllerBox) -> None:
    reassign(box, t_0=(2,))
    box.forget()
    reassign(box, t_0=(3,))
    assert assignment(box, "t-0") == Assignment((3, 1), adding=(3,), removing=(1,))
    assert box.recipients("StopReplica") == {2: ["t-0", "t-0"]}
    box.alter_partition("t-0", [1, 3])
    assert assignment(box, "t-0") == Assignment((3,))
    assert leadership(box, "t-0")[0] == 3


def test_later_replica_order_wins(box: ControllerBox) -> None:
    box.create_topic("u", [[1, 2]])
    reassign(box, u_0=(1, 2, 3))
    reassign(box, u_0=(3, 2, 1))
    box.alter_partition("u-0", [1, 2, 3])
    assert assignment(box, "u-0") == Assignment((3, 2, 1))


def test_rejects_cancellation_that_leaves_no_possible_leader(box: ControllerBox) -> None:
    """KAFKA-14424: Kafka has no such check, and deletes the only live in-sync replica."""
    box.register_broker(4)
    box.create_topic("u", [[3]])
    reassign(box, u_0=(2, 4))
    box.alter_partition("u-0", [3, 2])
    box.remove_broker(3)
    assert leadership(box, "u-0")[0] == 2
    assert reassign(box, u_0=None) == {"u-0": ErrorCode.INVALID_REPLICA_ASSIGNMENT}
    assert assignment(box, "u-0") == Assignment((2, 4, 3), adding=(2, 4), removing=(3,))
    assert leadership(box, "u-0")[0] == 2


def test_rejects_cancellation_whose_only_in_sync_replica_is_shutting_down(box: ControllerBox) -> None:
    reassign(box, t_0=(2, 3))
    box.shut_down(1)
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=1, isr=(1, 2), controller_epoch=1))
    box.write(Create("/isr_change_notification/isr_change_1", encode_partitions([partition("t-0")])))
    assert reassign(box, t_0=None) == {"t-0": ErrorCode.INVALID_REPLICA_ASSIGNMENT}


def test_last_in_sync_replica_leads_when_it_is_added_again() -> None:
    """KAFKA-14424 leaves a partition whose only ISR member is not assigned."""
    with ControllerBox() as box:
        state = LeaderAndIsr(leader=-1, leader_epoch=5, isr=(2,), controller_epoch=0)
        box.create_topic("t", [[1]], states={0: state})
        box.start()
        reassign(box, t_0=(2, 3))
        assert box.state("t-0").leader == 2


def test_replacement_that_drops_leader_elects_another(box: ControllerBox) -> None:
    """The leader was added by the replaced reassignment."""
    box.register_broker(4)
    box.register_broker(5)
    box.create_topic("u", [[3, 4]])
    reassign(box, u_0=(2, 5))
    box.alter_partition("u-0", [3, 4, 2])
    box.remove_broker(3)
    assert leadership(box, "u-0")[0] == 2
    reassign(box, u_0=(5,))
    assert leadership(box, "u-0")[0] == 4
    assert leadership(box, "u-0")[2] == (4,)
    assert assignment(box, "u-0") == Assignment((5, 3, 4), adding=(5,), removing=(3, 4))


@pytest.mark.parametrize(
    ("target", "leader"),
    [((4, 5), 4), ((5,), 3), (None, 3)],
    ids=["to-the-new-target", "to-the-origin", "cancelled"],
)
def test_dropped_leader_is_replaced_before_it_is_stopped(
    box: ControllerBox, target: tuple[int, ...] | None, leader: int
) -> None:
    box.register_broker(4)
    box.register_broker(5)
    state = LeaderAndIsr(leader=2, leader_epoch=1, isr=(3, 4, 2), controller_epoch=1)
    box.create_topic("u", [[3, 4]])
    reassign(box, u_0=(2, 5))
    box.set_state("u-0", state)
    box.write(Create("/isr_change_notification/isr_change_1", encode_partitions([partition("u-0")])))
    box.forget()
    reassign(box, u_0=target)
    assert {state.leader for _, state in box.states_written()} == {leader}
    assert 2 not in box.state("u-0").isr
    assert len(box.events("selector.called")) == 1, "no election runs without a candidate"


@pytest.mark.parametrize("trigger", ["request", "topic setting", "broker setting", "broker failure"])
def test_an_unclean_election_that_puts_the_target_in_sync_ends_the_reassignment(
    box: ControllerBox, trigger: str
) -> None:
    def allow(kind: str, name: str) -> None:
        box.write(Create(config_path(kind, name), encode_config({"unclean.leader.election.enable": "true"})))
        box.write(Create(f"{CONFIG_CHANGE_PREFIX}1", encode_config_change(kind, name)))

    box.create_topic("u", [[3]])
    write(box, {"u-0": (2,)})
    if trigger == "broker failure":
        allow("topics", "u")
    box.remove_broker(3)
    if trigger == "request":
        box.put(ReplicaLeaderElection, ElectLeaders(type=ElectionType.UNCLEAN, partitions=None))
    elif trigger == "topic setting":
        allow("topics", "u")
    elif trigger == "broker setting":
        allow("brokers", "<default>")
    assert (assignment(box, "u-0"), box.state("u-0").leader, requested(box)) == (Assignment((2,)), 2, None)


def test_a_first_leader_that_puts_the_target_in_sync_ends_the_reassignment(box: ControllerBox) -> None:
    box.create_topic("u", [[9]])
    write(box, {"u-0": (2,)})
    assert box.find_state("u-0") is None
    box.remove_broker(3)
    assert (assignment(box, "u-0"), box.state("u-0").leader) == (Assignment((2,)), 2)


# --- by znode


def test_znode_is_deleted_on_completion(box: ControllerBox) -> None:
    write(box, {"t-0": (2,)})
    assert requested(box) == {"t-0": (2,)}
    assert leadership(box, "t-0") == (1, 1, (1,))
    box.alter_partition("t-0", [1, 2])
    assert assignment(box, "t-0") == Assignment((2,))
    assert requested(box) is None
    write(box, {"t-0": (3,)})
    assert assignment(box, "t-0").adding == (3,)


def test_a_request_shrinks_while_its_partitions_complete(box: ControllerBox) -> None:
    box.create_topic("u", [[1], [1, 2]])
    write(box, {"u-0": (2,), "u-1": (2, 1), "t-0": (2,), "missing-0": (2,)})
    assert requested(box) == {"u-0": (2,), "t-0": (2,)}
    box.alter_partition("u-0", [1, 2])
    assert requested(box) == {"t-0": (2,)}
    box.alter_partition("t-0", [1, 2])
    assert requested(box) is None


def test_waits_for_offline_target(box: ControllerBox) -> None:
    """Takes one more leader epoch, because A1 is repeated when the broker starts."""
    write(box, {"t-0": (4,)})
    assert (leadership(box, "t-0"), requested(box)) == ((1, 1, (1,)), {"t-0": (4,)})
    box.register_broker(4)
    box.alter_partition("t-0", [1, 4])
    assert leadership(box, "t-0") == (4, 4, (4,))
    assert requested(box) is None


def test_invalid_entries_are_removed_and_recorded(box: ControllerBox) -> None:
    write(box, {"missing-0": (1,), "t-9": (1,), "t-0": (2, 2)})
    assert requested(box) is None
    failed = {f"{event['topic']}-{event['partition']}": event["why"] for event in box.events("reassignment.failed")}
    assert sorted(failed) == ["missing-0", "t-0", "t-9"]
    assert "duplicates" in failed["t-0"]
    assert assignment(box, "t-0") == Assignment((1,))


def test_invalid_json_counts_as_empty_request(box: ControllerBox) -> None:
    box.write(Create(REASSIGN_PARTITIONS, b"{"))
    assert box.data(REASSIGN_PARTITIONS) == b"{"
    assert REASSIGN_PARTITIONS in box.events("controller.event-failed")[0]["error"]
    reassign(box, t_0=(2,))
    assert assignment(box, "t-0").adding == (2,)
    assert box.data(REASSIGN_PARTITIONS) is None


def test_the_znode_overrides_a_request_that_came_before_it(box: ControllerBox) -> None:
    reassign(box, t_0=(2,))
    write(box, {"t-0": (3,)})
    assert assignment(box, "t-0") == Assignment((3, 1), adding=(3,), removing=(1,))
    box.alter_partition("t-0", [1, 3])
    assert (assignment(box, "t-0"), requested(box)) == (Assignment((3,)), None)


def test_a_request_overrides_the_znode_that_came_before_it(box: ControllerBox) -> None:
    box.create_topic("u", [[1]])
    write(box, {"t-0": (2,), "u-0": (2,)})
    reassign(box, t_0=(3,))
    assert requested(box) == {"u-0": (2,)}
    box.alter_partition("u-0", [1, 2])
    assert requested(box) is None
    box.alter_partition("t-0", [1, 3])
    assert assignment(box, "t-0") == Assignment((3,))


def test_znode_entry_written_while_request_is_queued_wins(box: ControllerBox) -> None:
    """If the request removed the unread entry, a failover before its own write would lose both (explore.toml, seed
    200683).
    """
    box.create_topic("u", [[1]])
    box.hold(BEFORE_TOPIC_WRITE)
    first = box.put(ApiPartitionReassignment, {partition("u-0"): (2,)})
    second = box.put(ApiPartitionReassignment, {partition("t-0"): (3,)})
    write(box, {"t-0": (2,)})
    box.release(BEFORE_TOPIC_WRITE)
    assert first.done() and second.done()
    assert (assignment(box, "t-0").adding, requested(box)) == ((2,), {"t-0": (2,)})


def test_request_cancels_reassignment_from_znode(box: ControllerBox) -> None:
    write(box, {"t-0": (2,)})
    reassign(box, t_0=None)
    assert (assignment(box, "t-0"), requested(box)) == (Assignment((1,)), None)


def test_entry_added_during_reassignment_starts_once(box: ControllerBox) -> None:
    """KAFKA-9478: Kafka reads the znode only when it is created."""
    box.create_topic("u", [[1]])
    write(box, {"t-0": (2,)})
    both = encode_reassignments(values({"t-0": (2,), "u-0": (3,)}))
    box.write(SetData(REASSIGN_PARTITIONS, both))
    assert assignment(box, "u-0").adding == (3,)
    assert leadership(box, "t-0") == (1, 1, (1,))
    box.alter_partition("t-0", [1, 2])
    assert requested(box) == {"u-0": (3,)}
    assert leadership(box, "u-0") == (1, 1, (1,))
    box.alter_partition("u-0", [1, 3])
    assert requested(box) is None


def test_concurrently_added_entry_is_not_overwritten(box: ControllerBox) -> None:
    """KAFKA-9478, the other half: the controller replaces only what it has read."""
    box.create_topic("u", [[1]])
    write(box, {"t-0": (2,)})
    box.pause_after_reading(REASSIGN_PARTITIONS)
    box.alter_partition("t-0", [1, 2])
    box.write(SetData(REASSIGN_PARTITIONS, encode_reassignments(values({"t-0": (2,), "u-0": (3,)}))))
    box.resume()
    assert assignment(box, "t-0") == Assignment((2,))
    assert (requested(box), assignment(box, "u-0").adding) == ({"u-0": (3,)}, (3,))
    assert leadership(box, "t-0") == (2, 3, (2,)), "the finished entry does not run again"


@pytest.mark.parametrize("first", [(1,), (2, 2)], ids=["completes", "fails"])
def test_entry_with_a_newer_target_is_not_removed(box: ControllerBox, first: tuple[int, ...]) -> None:
    box.pause_after_reading(REASSIGN_PARTITIONS)
    write(box, {"t-0": first})
    box.write(SetData(REASSIGN_PARTITIONS, encode_reassignments(values({"t-0": (3,)}))))
    box.resume()
    assert (requested(box), assignment(box, "t-0").adding) == ({"t-0": (3,)}, (3,))
    assert box.version(REASSIGN_PARTITIONS) == 1, "the controller had nothing to write"


def test_removed_entry_that_is_written_again_at_once_is_a_new_request(box: ControllerBox) -> None:
    write(box, {"t-0": (2,)})
    box.hold(BEFORE_TOPIC_WRITE)
    box.put(ApiPartitionReassignment, {partition("t-0"): None})
    write(box, {"t-0": (2,)})
    box.release(BEFORE_TOPIC_WRITE)
    assert assignment(box, "t-0").adding == (2,)


def test_znode_can_be_deleted_and_recreated(box: ControllerBox) -> None:
    """As in Kafka, deleting the znode does not cancel what has started."""
    write(box, {"t-0": (2,)})
    box.write(Delete(REASSIGN_PARTITIONS))
    write(box, {"t-0": (3,)})
    assert assignment(box, "t-0") == Assignment((3, 1), adding=(3,), removing=(1,))


# --- resumption


def test_new_controller_resumes_from_topic_znode() -> None:
    with ControllerBox(brokers=(1, 2, 3)) as box:
        state = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 2), controller_epoch=0)
        waiting = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1,), controller_epoch=0)
        box.create_topic(
            "t", [[2, 1], [2, 1]], adding={0: [2], 1: [2]}, removing={0: [1], 1: [1]}, states={0: state, 1: waiting}
        )
        box.start()
        assert assignment(box, "t-0") == Assignment((2,))
        assert leadership(box, "t-0")[0] == 2
        assert leadership(box, "t-1") == (1, 6, (1,))
        assert ongoing(box) == ["t-1"]
        box.alter_partition("t-1", [1, 2])
        assert assignment(box, "t-1") == Assignment((2,))


def test_reassignment_znode_overrides_topic_znode_at_failover() -> None:
    """Partition 3 is only in the topic znode, so its reassignment resumes from there."""
    with ControllerBox(brokers=(0, 1, 2, 3)) as box:
        replicas = [[0, 1, 2], [1, 2, 3], [0, 1, 2], [0, 1, 2]]
        adding, removing = {0: [2], 1: [3], 2: [2], 3: [2]}, {0: [0], 1: [1], 2: [0], 3: [0]}
        states = {
            number: LeaderAndIsr(leader=brokers[0], leader_epoch=0, isr=tuple(brokers), controller_epoch=0)
            for number, brokers in enumerate(replicas)
        }
        box.create_topic("t", replicas, adding=adding, removing=removing, states=states)
        write(box, {"t-0": (2, 1), "t-1": (1, 2), "t-2": (1, 2)})
        box.start()
        now = {number: assignment(box, f"t-{number}") for number in range(4)}
        assert now == {0: Assignment((2, 1)), 1: Assignment((1, 2)), 2: Assignment((1, 2)), 3: Assignment((1, 2))}
        assert requested(box) is None


def test_failed_step_does_not_fail_the_failover() -> None:
    """A partition that never had a leader has no leader epoch to raise. It resumes once it has one."""
    with ControllerBox(brokers=(1, 2, 3)) as box:
        box.create_topic("t", [[4, 5]], adding={0: [4]}, removing={0: [5]})
        box.create_topic("u", [[1]])
        box.start()
        assert "has no leader yet" in box.events("reassignment.failed")[0]["why"]
        assert box.state("u-0").leader == 1
        box.register_broker(4)
        assert assignment(box, "t-0") == Assignment((4,))
        assert leadership(box, "t-0")[0] == 4


def test_failover_falls_back_to_the_topic_znode_if_an_entry_fails_to_start() -> None:
    with ControllerBox() as box:
        box.create_topic("t", [[4, 5]], adding={0: [4]}, removing={0: [5]})
        write(box, {"t-0": (4,)})
        box.start()
        assert [event["why"] for event in box.events("reassignment.failed")] == ["t-0 has no leader yet"] * 2


def test_reordering_fails_for_a_partition_that_never_had_a_leader(box: ControllerBox) -> None:
    box.create_topic("u", [[8, 9]])
    write(box, {"u-0": (9, 8)})
    assert [event["why"] for event in box.events("reassignment.failed")] == ["u-0 has no leader yet"]
    assert requested(box) is None


def test_failed_last_step_is_retried_when_any_broker_starts(box: ControllerBox) -> None:
    reassign(box, t_0=(2,))
    readable = box.data(topic_path("t"))
    box.hold(BEFORE_TOPIC_WRITE)
    box.alter_partition("t-0", [1, 2])
    box.write(SetData(topic_path("t"), b"{"))
    box.release(BEFORE_TOPIC_WRITE)
    box.write(SetData(topic_path("t"), readable))
    assert not [event for event in box.events("controller.event-failed") if "ignored" in event["error"]]
    box.register_broker(4)
    assert assignment(box, "t-0") == Assignment((2,))


def test_successor_resumes_after_controller_is_deposed_midway(box: ControllerBox) -> None:
    write(box, {"t-0": (2,)})
    box.hold(BEFORE_TOPIC_WRITE)
    box.alter_partition("t-0", [1, 2])
    box.depose()
    box.release(BEFORE_TOPIC_WRITE)
    assert assignment(box, "t-0") == Assignment((2, 1), adding=(2,), removing=(1,))
    box.write(Delete("/controller"))
    assert assignment(box, "t-0") == Assignment((2,))
    assert leadership(box, "t-0")[0] == 2
    assert requested(box) is None


def test_keeps_leader_when_no_target_replica_can_lead(box: ControllerBox) -> None:
    """Broker 2 is in sync and about to stop: Kafka deletes the only replica that could lead."""
    box.shut_down(2)
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2), controller_epoch=1))
    write(box, {"t-0": (2,)})
    assert leadership(box, "t-0")[0] == 1
    assert assignment(box, "t-0") == Assignment((2, 1), adding=(2,), removing=(1,))
    assert "no replica in the target [2] can lead" in box.events("reassignment.failed")[0]["why"]
    assert ongoing(box) == ["t-0"]
    box.bounce_broker(2)
    box.alter_partition("t-0", [1, 2])
    assert assignment(box, "t-0") == Assignment((2,))
    assert leadership(box, "t-0")[0] == 2


def test_removed_topic_ends_its_reassignment(box: ControllerBox) -> None:
    reassign(box, t_0=(2,))
    remove_topic(box)
    assert ongoing(box) == []
    box.register_broker(4)
    assert box.events("controller.event-failed") == []


def test_rewrites_topic_znode_as_version_3_without_unknown_keys(box: ControllerBox) -> None:
    """As Kafka 3.9 rewrites it."""
    data = json.loads(box.data(topic_path("t")) or b"")
    box.write(SetData(topic_path("t"), json.dumps(data | {"extra": 1, "version": 2}).encode()))
    reassign(box, t_0=(2,))
    now = json.loads(box.data(topic_path("t")) or b"")
    assert now == data | {"adding_replicas": {"0": [2]}, "removing_replicas": {"0": [1]}, "partitions": {"0": [2, 1]}}


def test_isr_change_notification_completes_reassignment(box: ControllerBox) -> None:
    """Leaders before Kafka 2.7 write the ISR and then a notification (KIP-497)."""
    reassign(box, t_0=(2,))
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=1, isr=(1, 2), controller_epoch=1))
    box.alter_partition("t-0", [1, 2], leader_epoch=0)  # a rejected request completes nothing
    assert ongoing(box) == ["t-0"]
    box.write(Create("/isr_change_notification/isr_change_0000000000", encode_partitions([partition("t-0")])))
    assert assignment(box, "t-0") == Assignment((2,))
    assert ongoing(box) == []


# --- a controller dies during a cancellation


def test_leader_that_adds_unassigned_replica_gets_current_assignment(box: ControllerBox) -> None:
    """The controller died after writing the topic znode and before notifying the leader."""
    reassign(box, t_0=(2,))
    box.depose()
    box.change_topic("t", [[1]])
    box.write(Delete("/controller"))
    box.forget()
    outcome = box.alter_partition("t-0", [1, 2]).result()
    assert outcome.topics[0].partitions[0].error_code == ErrorCode.INELIGIBLE_REPLICA
    assert leadership(box, "t-0") == (1, 2, (1,))
    assert list(box.entry("LeaderAndIsr", "t-0", to=1).replicas) == [1]


def test_next_controller_stops_unassigned_isr_member(box: ControllerBox) -> None:
    box.depose()
    box.set_state("t-0", LeaderAndIsr(leader=2, leader_epoch=4, isr=(1, 2), controller_epoch=1))
    box.forget()
    box.write(Delete("/controller"))
    assert leadership(box, "t-0")[0] == 1
    assert leadership(box, "t-0")[2] == (1,)
    assert box.entry("StopReplica", "t-0", to=2).delete_partition
    assert assignment(box, "t-0") == Assignment((1,))
    assert ongoing(box) == []
    box.forget()
    reassign(box, t_0=(1, 3))
    assert box.sent("StopReplica") == [], "it is stopped only once"


def test_unassigned_leader_loses_leadership_when_last_replica_dies(box: ControllerBox) -> None:
    """The controller was on broker 4, and died after writing the cancellation and before sending any request."""
    box.register_broker(4)
    box.register_broker(5)
    box.create_topic("u", [[3, 4]])
    reassign(box, u_0=(2, 5))
    box.alter_partition("u-0", [3, 4, 2])
    box.remove_broker(3)
    assert leadership(box, "u-0")[::2] == (2, (4, 2))
    box.depose()
    box.change_topic("u", [[3, 4]])
    box.remove_broker(4)
    box.forget()
    box.write(Delete("/controller"))
    assert leadership(box, "u-0")[::2] == (-1, (4,))
    assert box.entry("StopReplica", "u-0", to=2).delete_partition
    assert assignment(box, "u-0") == Assignment((3, 4))
    box.register_broker(4)
    assert leadership(box, "u-0")[::2] == (4, (4,))


# --- topic deletion


def test_topic_queued_for_deletion_is_not_reassigned(box: ControllerBox) -> None:
    """As in Kafka, a running reassignment does not block a new deletion."""
    write(box, {"t-0": (2,)})
    box.write(Create("/admin/delete_topics/t"))
    assert reassign(box, t_0=(3,)) == {"t-0": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=2, isr=(1, 2), controller_epoch=1))
    box.bounce_broker(2)
    assert assignment(box, "t-0") == Assignment((2, 1), adding=(2,), removing=(1,))
    assert {sent.broker: sent.entries["t-0"].leader_epoch for sent in box.sent("StopReplica")} == {1: -2, 2: -2}
    assert leadership(box, "t-0") == (1, 2, (1, 2))
    assert box.events("reassignment.failed") == []


def test_a_partition_that_never_had_a_leader_can_be_deleted_while_it_is_reassigned(box: ControllerBox) -> None:
    box.create_topic("u", [[4]])
    write(box, {"u-0": (2,)})
    assert assignment(box, "u-0") == Assignment((2, 4), adding=(2,), removing=(4,))
    box.write(Create("/admin/delete_topics/u"))
    assert box.entry("StopReplica", "u-0", to=2).delete_partition
