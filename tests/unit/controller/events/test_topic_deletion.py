"""Topic deletion, from the marker to the last znode, with failures on the way (TopicDeletionManager, 3.9)."""

import pytest

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.runtime.holds import BEFORE_MARKER_DELETE, BEFORE_TOPIC_WRITE
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.session import Create, Delete, SetData
from pytest_kcontroller.zookeeper.znodes import encode_reassignments
from tests.tools.controller_box import ControllerBox
from tests.tools.recording_channels import Sent

ALL = [[1, 2, 3]]


def context(box: ControllerBox) -> Context:
    term = box.controller.term
    assert term is not None
    return term.context


def stops(box: ControllerBox, *, to: int | None = None) -> list[Sent]:
    """The StopReplicas that delete, since the last `forget`."""
    sent = box.sent("StopReplica", to=to)
    return [stop for stop in sent if all(entry.delete_partition for entry in stop.entries.values())]


def states(box: ControllerBox, name: str = "t") -> dict[int, ReplicaState]:
    """Returns the replica states of partition 0."""
    known = context(box)
    return {broker: known.replica_state(TopicPartition(name, 0), broker) for broker in (1, 2, 3)}


def is_deleted(box: ControllerBox, name: str = "t") -> bool:
    left = [box.data(path) for path in (f"/brokers/topics/{name}", f"/config/topics/{name}", marker(name))]
    return left == [None, None, None] and not context(box).has_topic(name)


def marker(name: str) -> str:
    return f"/admin/delete_topics/{name}"


def deletes(box: ControllerBox) -> list[str]:
    return [str(op.path) for op in box.written() if op.type == "delete"]


def with_config(box: ControllerBox, name: str = "t") -> None:
    box.write(Create(f"/config/topics/{name}", b'{"version":1,"config":{}}'))


@pytest.fixture
def started(box: ControllerBox) -> ControllerBox:
    """A running controller with topics t and u, each with one partition on brokers 1, 2 and 3."""
    with_config(box)
    for name in "tu":
        box.create_topic(name, ALL)
    box.start()
    box.forget()
    return box


def test_stops_and_deletes_replicas_then_removes_znodes_in_three_steps(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    assert context(box).deletions.started.keys() == {"t"}
    assert context(box).partition_state(TopicPartition("t", 0)) is PartitionState.NON_EXISTENT
    assert states(box) == dict.fromkeys((1, 2, 3), ReplicaState.DELETION_STARTED)
    for broker in (1, 2, 3):
        sent = [
            (stop.entries["t-0"].leader_epoch, stop.entries["t-0"].delete_partition)
            for stop in box.sent("StopReplica", to=broker)
        ]
        assert sent == [(-2, False), (-2, True)]
        metadata = box.entry("UpdateMetadata", "t-0", to=broker)
        assert (metadata.leader, metadata.leader_epoch, metadata.zk_version, list(metadata.isr)) == (
            -2,
            0,
            0,
            [1, 2, 3],
        )
    assert box.recipients("LeaderAndIsr") == {}
    assert not deletes(box)
    box.respond(*stops(box))
    assert is_deleted(box)
    topic = "/brokers/topics/t"
    below = [f"{topic}/partitions/0/state", f"{topic}/partitions/0", f"{topic}/partitions"]
    assert deletes(box) == [*below, topic, "/config/topics/t", marker("t")]
    assert len([txn for txn in box.txns() if any(op.type == "delete" for op in txn.ops)]) == 3
    assert box.events("topic-deletion.complete") == [{"epoch": 1, "topics": ["t"], "replicas": {"t-0": [1, 2, 3]}}]
    assert [event["broker"] for event in box.events("replicas.deleted")] == [1, 2, 3]
    assert box.state("u-0").leader == 1, "another topic"


def test_replica_missing_from_response_is_not_deleted(started: ControllerBox) -> None:
    """As in Kafka, whose callback iterates over the response, not the request."""
    box = started
    box.delete_topic("t")
    *named, last = stops(box)
    box.respond(*named)
    box.respond(last, unnamed=["t-0"])
    assert not deletes(box)
    assert [states(box)[stop.broker] for stop in (*named, last)] == [
        *[ReplicaState.DELETION_SUCCESSFUL] * 2,
        ReplicaState.DELETION_STARTED,
    ]
    assert [event["broker"] for event in box.events("replicas.deleted")] == [stop.broker for stop in named]
    box.respond(last)
    assert is_deleted(box)


def test_partial_response_counts_for_the_replicas_that_it_names(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t", "u")
    box.respond(*stops(box), unnamed=["t-0"])
    assert box.children("/brokers/topics") == ["t"]


def test_every_delete_is_fenced(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    box.hold("controller.before-topic-delete")
    box.respond(*stops(box))
    box.depose()
    box.release("controller.before-topic-delete")
    assert box.data("/brokers/topics/t/partitions/0/state") is not None
    assert not box.controller.active


def test_deposed_controller_leaves_the_marker(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    box.hold(BEFORE_MARKER_DELETE)
    box.respond(*stops(box))
    box.depose()
    box.release(BEFORE_MARKER_DELETE)
    assert (box.children("/brokers/topics"), box.children("/admin/delete_topics")) == (["u"], ["t"])


def test_failed_broker_blocks_only_the_marked_topic_and_its_response_is_ignored(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    *others, last = stops(box)
    box.respond(*others)
    box.remove_broker(3)
    box.respond(last)
    assert states(box)[3] is ReplicaState.OFFLINE, "to be tried again"
    assert states(box, "u")[3] is ReplicaState.OFFLINE
    assert box.data(marker("t")) is not None


def test_response_to_plain_stop_is_not_a_deletion(started: ControllerBox) -> None:
    """KAFKA-9946."""
    box = started
    box.delete_topic("t")
    box.respond(*[stop for stop in box.sent("StopReplica") if stop not in stops(box)])
    assert states(box) == dict.fromkeys((1, 2, 3), ReplicaState.DELETION_STARTED)
    assert box.events("replicas.deleted") == []


def test_waits_for_offline_broker(started: ControllerBox) -> None:
    box = started
    box.remove_broker(2)
    box.forget()
    box.delete_topic("t")
    assert context(box).deletions.ineligible.keys() == {"t"}
    assert states(box)[2] is ReplicaState.DELETION_INELIGIBLE
    box.respond(*stops(box))
    assert states(box) == {
        1: ReplicaState.DELETION_SUCCESSFUL,
        2: ReplicaState.OFFLINE,
        3: ReplicaState.DELETION_SUCCESSFUL,
    }
    assert box.data(marker("t")) is not None
    box.forget()
    box.register_broker(2)
    assert {stop.broker for stop in stops(box)} == {2}, "the others have done it already"
    assert [event for event in box.events("controller.state-change-failed") if event["machine"] == "partition"] == []
    box.respond(*stops(box))
    assert is_deleted(box)


def test_waits_for_broker_that_fails_during_deletion(started: ControllerBox) -> None:
    """There is no retry while another replica is being deleted."""
    box = started
    box.delete_topic("t")
    requests = stops(box)
    box.remove_broker(2)
    assert states(box)[2] is ReplicaState.DELETION_INELIGIBLE
    assert context(box).deletions.ineligible.keys() == {"t"}
    box.forget()
    box.register_broker(2)
    assert not context(box).deletions.ineligible
    assert stops(box) == []
    box.respond(*[stop for stop in requests if stop.broker != 2])
    assert states(box)[2] is ReplicaState.DELETION_STARTED
    box.respond(*stops(box))
    assert is_deleted(box)


@pytest.mark.parametrize(
    ("failed", "error"),
    [({"t-0": ErrorCode.KAFKA_STORAGE_ERROR}, ErrorCode.NONE), ({}, ErrorCode.STALE_BROKER_EPOCH)],
)
def test_a_replica_that_could_not_be_deleted_waits_for_its_broker(
    started: ControllerBox, failed: dict[str, ErrorCode], error: ErrorCode
) -> None:
    box = started
    box.delete_topic("t")
    stop, *others = stops(box)
    box.respond(stop, failed=failed, error=error)
    assert states(box)[1] is ReplicaState.DELETION_INELIGIBLE
    assert context(box).deletions.ineligible.keys() == {"t"}
    box.respond(*others)
    box.forget()
    box.bounce_broker(1)
    assert {stop.broker for stop in stops(box)} == {1}
    box.respond(*stops(box))
    assert is_deleted(box)


def test_failures_in_a_response_are_handled_first(box: ControllerBox) -> None:
    box.create_topic("t", [[1], [1]])
    box.start()
    box.delete_topic("t")
    (requests,) = stops(box)
    box.respond(requests, failed={"t-1": ErrorCode.KAFKA_STORAGE_ERROR})
    known = context(box)
    assert known.replica_state(TopicPartition("t", 0), 1) is ReplicaState.DELETION_SUCCESSFUL
    assert known.replica_state(TopicPartition("t", 1), 1) is ReplicaState.OFFLINE, "to be tried again"
    assert known.deletions.ineligible.keys() == {"t"}
    assert [event["topics"] for event in box.events("replicas.deleted")] == [{"t": {"partition": [0]}}]


def test_a_deletion_is_taken_over_by_the_next_controller(started: ControllerBox) -> None:
    """KAFKA-1681."""
    box = started
    box.delete_topic("t")
    box.expire_session()
    assert context(box).epoch == 2
    assert states(box) == dict.fromkeys((1, 2, 3), ReplicaState.DELETION_STARTED)
    requests = [stop for stop in stops(box) if stop.request.controller_epoch == 2]
    assert [stop.broker for stop in requests] == [1, 2, 3]
    box.respond(*requests)
    assert is_deleted(box)


@pytest.mark.parametrize(
    "left",
    [
        ("/brokers/topics/t/partitions/0/state", "/brokers/topics/t/partitions/0"),
        ("/brokers/topics/t/partitions/0/state", "/brokers/topics/t/partitions/0", "/brokers/topics/t/partitions"),
    ],
)
def test_a_topic_that_is_half_deleted_is_finished(box: ControllerBox, left: tuple[str, ...]) -> None:
    """KAFKA-6650: an earlier controller got so far, and died."""
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2, 3), controller_epoch=0)
    box.create_topic("t", ALL, states={0: state})
    box.write(*[Delete(path) for path in left])
    box.delete_topic("t")
    box.start()
    box.respond(*stops(box))
    assert is_deleted(box)


def test_removes_leftover_config_and_marker(box: ControllerBox) -> None:
    with_config(box)
    box.delete_topic("t")
    box.start()
    assert is_deleted(box)


def test_deletion_continues_when_state_znode_vanishes(started: ControllerBox) -> None:
    """Kafka leaves the replica where it is, and the deletion never ends."""
    box = started
    with box.paused():
        box.delete_topic("t")
        box.write(Delete("/brokers/topics/t/partitions/0/state"))
    box.respond(*stops(box))
    assert is_deleted(box)


def test_replicas_are_not_deleted_if_a_newer_controller_wrote_the_state(started: ControllerBox) -> None:
    box = started
    box.set_state("t-0", LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2, 3), controller_epoch=2))
    box.delete_topic("t")
    assert stops(box) == []


def test_marker_of_unknown_topic_is_removed(started: ControllerBox) -> None:
    box = started
    box.delete_topic("nothing")
    assert box.data(marker("nothing")) is None
    assert box.sent() == []


def test_markers_of_known_corrupt_and_missing_topics_arrive_together(started: ControllerBox) -> None:
    box = started
    box.write(Create("/brokers/topics/corrupt", b"{"))
    with_config(box, "nothing")
    box.forget()
    box.delete_topic("t", "corrupt", "nothing")
    box.respond(*stops(box))
    assert [event["topics"] for event in box.events("topic-deletion.complete")] == [["corrupt"], ["t"]]
    assert [event["error"].split(":")[0] for event in box.events("controller.event-failed")] == [
        f"znode {marker('nothing')}"
    ]
    assert box.children("/config/topics") == ["nothing"]


def test_a_topic_whose_znode_is_corrupt_can_be_deleted(started: ControllerBox) -> None:
    box = started
    box.create_topic("v", ALL)
    box.write(SetData("/brokers/topics/v", b"{"))
    box.expire_session()
    box.delete_topic("v")
    assert is_deleted(box, "v")


def test_topic_marked_right_after_creation_is_deleted(started: ControllerBox) -> None:
    box = started
    with box.paused():
        box.delete_topic("t")  # so the markers are read before the topics
        box.create_topic("v", ALL)
        box.delete_topic("v")
    assert states(box, "v") == states(box, "t") == dict.fromkeys((1, 2, 3), ReplicaState.DELETION_STARTED)
    box.respond(*stops(box))
    assert is_deleted(box, "v")


@pytest.mark.parametrize("at_failover", [False, True])
def test_disabled_deletion_removes_marker_and_keeps_topic(at_failover: bool) -> None:
    with ControllerBox(config={"delete.topic.enable": False}) as box:
        box.create_topic("t", ALL)
        if at_failover:
            box.delete_topic("t")
        box.start()
        if not at_failover:
            box.delete_topic("t")
        assert box.data(marker("t")) is None
        assert box.state("t-0").leader == 1
        assert not context(box).deletions.queued


def test_partitions_added_during_deletion_are_removed(started: ControllerBox) -> None:
    """KAFKA-6612: otherwise the next controller would create them."""
    box = started
    box.delete_topic("t")
    before = box.topic_id("t")
    box.forget()
    box.change_topic("t", [[1, 2, 3], [2, 3, 1]])
    assert b'"partitions":{"0":[1,2,3]}' in (box.data("/brokers/topics/t") or b"")
    assert box.topic_id("t") == before
    assert box.sent() == []
    (report,) = box.events("controller.event-failed")
    assert "removed the new partitions [1]" in report["error"]


def test_deposed_controller_does_not_restore_the_assignment(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    box.hold(BEFORE_TOPIC_WRITE)
    box.forget()
    box.change_topic("t", [[3], [2]])
    box.depose()
    box.release(BEFORE_TOPIC_WRITE)
    assert box.written() == []
    assert len(box.events("controller.event-failed")) == 1, "the edit of partition 0 no longer matters"


def test_topic_being_deleted_gets_no_elections(box: ControllerBox) -> None:
    """Neither on a controlled shutdown of its leader nor on its death."""
    box.create_topic("t", [[3, 1], [3]])
    box.start()
    box.delete_topic("t")
    box.forget()
    response = box.shut_down(3).result()
    assert (response.error_code, list(response.remaining_partitions)) == (0, [])
    box.remove_broker(3)
    assert box.states_written() == []
    assert box.recipients("LeaderAndIsr") == {}


def test_recreated_topic_starts_fresh(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    with box.paused():
        box.respond(*stops(box))
    box.forget()
    box.create_topic("t", [[3, 2]], topic_id="AAAAAAAAAAAAAAAAAAAAAQ")
    assert (box.state("t-0").leader, box.state("t-0").leader_epoch) == (3, 0)
    assert all(sent.entries["t-0"].is_new for sent in box.sent("LeaderAndIsr"))
    assert box.entry("UpdateMetadata", "t-0", to=1).leader == 3


def test_topic_restored_with_its_id_right_after_deletion_is_not_deleted_again(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    box.hold(BEFORE_MARKER_DELETE)
    box.respond(*stops(box))
    box.create_topic("t", [[3, 2]])
    box.release(BEFORE_MARKER_DELETE)
    assert box.state("t-0").leader == 3


def test_deletions_are_batched(box: ControllerBox) -> None:
    names = [f"t{number}" for number in range(20)]
    for name in names:
        box.create_topic(name, [[1, 2], [2, 1]])
    box.start()
    box.forget()
    with box.paused():
        box.delete_topic(*names)
    requests = stops(box)
    assert [stop.broker for stop in requests] == [1, 2]
    box.respond(*requests)
    assert box.children("/brokers/topics") == []
    (ended,) = box.events("topic-deletion.complete")
    assert ended["topics"] == sorted(names)


def test_ignores_response_from_earlier_term(started: ControllerBox) -> None:
    box = started
    box.delete_topic("t")
    old = stops(box)
    box.expire_session()
    box.respond(*old)
    assert states(box) == dict.fromkeys((1, 2, 3), ReplicaState.DELETION_STARTED)


def test_ignores_error_from_before_broker_bounce(started: ControllerBox) -> None:
    """Otherwise the topic would wait for a broker that has already returned (explore.toml, seed 432)."""
    box = started
    box.delete_topic("t")
    stop, *others = stops(box)
    box.respond(*others)
    box.forget()
    box.bounce_broker(1)
    box.respond(stop, error=ErrorCode.STALE_BROKER_EPOCH)
    box.respond(*stops(box))
    assert is_deleted(box)


def test_replicas_of_a_reassignment_that_has_failed_are_deleted_too(box: ControllerBox) -> None:
    """The new replica is assigned but has no state. Kafka waits for it forever."""
    box.create_topic("t", [[4]])  # no replica is live
    box.start()
    box.write(Create("/admin/reassign_partitions", encode_reassignments({TopicPartition("t", 0): (2,)})))
    assert context(box).assignments[TopicPartition("t", 0)].replicas == (2, 4)
    box.delete_topic("t")
    assert [stop.broker for stop in stops(box)] == [2]
    box.respond(*stops(box))
    box.forget()
    box.register_broker(4)
    box.respond(*stops(box, to=4))
    assert is_deleted(box)
    assert box.data("/admin/reassign_partitions") is None


def test_reassignment_does_not_block_deletion(box: ControllerBox) -> None:
    """In Kafka it does, forever, once another topic is marked for deletion."""
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2), controller_epoch=0)
    box.create_topic("t", ALL, states={0: state}, adding={0: [3]}, removing={0: [1]})
    box.create_topic("u", ALL)
    box.start()
    assert context(box).reassigning(), "3 is not in sync"
    box.delete_topic("t")
    requests = [stop for stop in stops(box) if stop.broker != 2]
    box.remove_broker(2)
    box.register_broker(2)
    box.delete_topic("u")
    box.forget()
    box.respond(*requests)
    box.respond(*stops(box, to=2))
    assert is_deleted(box, "t")


def test_failover_deletes_a_marked_topic_instead_of_reassigning_it(box: ControllerBox) -> None:
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2), controller_epoch=0)
    box.create_topic("t", ALL, states={0: state}, adding={0: [3]}, removing={0: [1]})
    box.delete_topic("t")
    box.start()
    box.respond(*stops(box))
    assert is_deleted(box)


def test_deletion_resumes_when_a_reassignment_removes_the_offline_replica(box: ControllerBox) -> None:
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1,), controller_epoch=0)
    box.create_topic("t", [[1, 2, 9]], states={0: state}, adding={0: [2]}, removing={0: [9]})
    box.delete_topic("t")
    box.start()
    assert stops(box) == [], "the topic is ineligible"
    box.alter_partition("t-0", [1, 2])
    box.respond(*stops(box))
    assert is_deleted(box)


def test_replica_that_a_reassignment_never_started_is_deleted_too(box: ControllerBox) -> None:
    box.create_topic("t", [[1]])
    box.start()
    box.write(Delete("/brokers/topics/t/partitions/0/state"))
    box.write(Create("/admin/reassign_partitions", encode_reassignments({TopicPartition("t", 0): (2,)})))
    box.delete_topic("t")
    box.respond(*stops(box))
    assert is_deleted(box)
