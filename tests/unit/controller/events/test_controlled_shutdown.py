"""ControlledShutdown: the controller moves leaders off a broker that is about to stop.

Source: kafka.controller.KafkaController.doControlledShutdown (3.9).
"""

from dataclasses import replace

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE
from pytest_kcontroller.wire.errors import ErrorCode
from tests.tools.controller_box import ControllerBox


def running(box: ControllerBox, replicas: list[list[int]]) -> None:
    box.create_topic("t", replicas)
    box.start()
    box.forget()


def test_led_partition_gets_new_leader_and_smaller_isr(box: ControllerBox) -> None:
    """The old leader gets the LeaderAndIsr too (KAFKA-7482)."""
    running(box, [[1, 2, 3]])
    response = box.shut_down(1).result()
    assert (response.error_code, list(response.remaining_partitions)) == (0, [])
    expected = LeaderAndIsr(leader=2, leader_epoch=1, isr=(2, 3), controller_epoch=1, partition_epoch=1)
    assert box.states_written() == [("t-0", expected)]
    assert box.recipients("LeaderAndIsr") == {1: ["t-0"], 2: ["t-0"], 3: ["t-0"]}
    assert box.recipients("StopReplica") == {}
    assert box.events("leader.elected")[0]["reason"] == "controlled_shutdown"


def test_follower_is_stopped_and_leaves_isr(box: ControllerBox) -> None:
    running(box, [[2, 1, 3]])
    assert list(box.shut_down(1).result().remaining_partitions) == []
    expected = LeaderAndIsr(leader=2, leader_epoch=1, isr=(2, 3), controller_epoch=1, partition_epoch=1)
    assert box.states_written() == [("t-0", expected)]
    assert set(box.recipients("StopReplica")) == {1}
    assert not box.entry("StopReplica", "t-0", to=1).delete_partition
    assert set(box.recipients("LeaderAndIsr")) == {2, 3}
    assert [sent.kind for sent in box.sent(to=1)] == ["StopReplica", "UpdateMetadata", "StopReplica"]


def test_partition_without_other_candidate_remains(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.remove_broker(2)
    box.forget()
    response = box.shut_down(1).result()
    assert [(left.topic_name, left.partition_index) for left in response.remaining_partitions] == [("t", 0)]
    assert box.state("t-0").leader == 1
    assert box.written() == []


def test_uses_isr_that_leader_expanded_directly(box: ControllerBox) -> None:
    """A leader before Kafka 2.7 may have done so just before stopping."""
    running(box, [[1, 2]])
    box.alter_partition("t-0", [1])
    box.set_state("t-0", replace(box.state("t-0"), isr=(1, 2)))
    assert list(box.shut_down(1).result().remaining_partitions) == []
    assert (box.state("t-0").leader, box.state("t-0").isr) == (2, (2,))


def test_partitions_with_one_replica_do_not_count(box: ControllerBox) -> None:
    running(box, [[1]])
    assert list(box.shut_down(1).result().remaining_partitions) == []
    assert box.written() == []
    assert [event["relieved"] for event in box.events("controller.controlled-shutdown")] == [{}]


def test_history_separates_moved_from_remaining_partitions(box: ControllerBox) -> None:
    running(box, [[1, 2], [1, 9]])
    box.shut_down(1)
    (event,) = box.events("controller.controlled-shutdown")
    assert (event["relieved"], event["remaining"]) == ({"t-0": 1}, ["t-1"])


def test_partitions_without_a_state_do_not_count(box: ControllerBox) -> None:
    box.start()
    box.shut_down(1)
    box.create_topic("t", [[1, 9]])
    assert box.events("controller.event-failed")[0]["error"].endswith("none of its replicas [1, 9] is online")
    response = box.shut_down(1).result()
    assert (response.error_code, list(response.remaining_partitions)) == (0, [])


def test_broker_is_shutting_down_until_it_unregisters(box: ControllerBox) -> None:
    """Even if it keeps running, it leads neither existing nor new partitions."""
    running(box, [[1, 2]])
    box.shut_down(1)
    box.create_topic("new", [[1, 2]])
    assert (box.state("new-0").leader, box.state("new-0").isr) == (2, (2,))
    box.remove_broker(2)
    assert box.state("t-0").leader == -1
    box.bounce_broker(1)
    box.create_topic("newer", [[1, 2]])
    assert box.state("newer-0").leader == 1


def test_shutting_down_broker_still_gets_metadata(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.shut_down(1)
    assert 1 in box.recipients("UpdateMetadata")
    assert list(box.entry("UpdateMetadata", "t-0", to=3).offline_replicas) == [1]


def test_two_shutdowns_leave_third_broker_as_leader(box: ControllerBox) -> None:
    running(box, [[1, 2, 3]])
    box.shut_down(1)
    box.shut_down(2)
    assert (box.state("t-0").leader, box.state("t-0").isr) == (3, (3,))


def test_nothing_is_read(box: ControllerBox) -> None:
    running(box, [[1, 2, 3], [2, 1, 3], [3, 1]])
    box.shut_down(1)
    assert box.reads() == []


def test_rejects_stale_broker_epoch(box: ControllerBox) -> None:
    """KAFKA-7235. A request without an epoch is accepted."""
    running(box, [[1, 2]])
    assert box.shut_down(1, broker_epoch=box.broker_epoch(1) - 1).result().error_code == ErrorCode.STALE_BROKER_EPOCH
    assert box.written() == []
    assert box.shut_down(1, broker_epoch=-1).result().error_code == ErrorCode.NONE


def test_rejects_unknown_broker(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    assert box.shut_down(9).result().error_code == ErrorCode.BROKER_NOT_AVAILABLE


def test_deposed_controller_responds_with_not_controller(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.depose()
    assert box.shut_down(1).result().error_code == ErrorCode.NOT_CONTROLLER


def test_fenced_write_responds_with_not_controller(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.hold(BEFORE_STATE_WRITE)
    task = box.shut_down(1)
    box.depose()
    box.release(BEFORE_STATE_WRITE)
    assert task.result().error_code == ErrorCode.NOT_CONTROLLER
    assert box.state("t-0").leader == 1
    assert not box.controller.active
