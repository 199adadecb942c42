"""LeaderAndIsrResponseReceived: a broker reports a replica in a failed log directory.

Source: kafka.controller.KafkaController.processLeaderAndIsrResponseReceived (3.9), KIP-112.
"""

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.session import Delete
from tests.tools.controller_box import ControllerBox

FAILED = ErrorCode.KAFKA_STORAGE_ERROR


def respond(box: ControllerBox, broker: int, *, failed: tuple[str, ...] = (), error: ErrorCode = FAILED) -> None:
    """Responds to the last LeaderAndIsr that the broker was sent."""
    (*_, sent) = box.sent("LeaderAndIsr", to=broker)
    box.forget()
    box.respond(sent, failed=dict.fromkeys(failed, error))


def started(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2, 3], [2, 1]])
    box.start()


def test_a_leader_whose_disk_failed_is_replaced_and_leaves_the_isr(box: ControllerBox) -> None:
    started(box)
    respond(box, 1, failed=("t-0",))
    expected = LeaderAndIsr(leader=2, leader_epoch=1, isr=(2, 3), controller_epoch=1, partition_epoch=1)
    assert box.states_written() == [("t-0", expected)]
    assert box.recipients("StopReplica") == {1: ["t-0"]}
    assert sorted(box.recipients("LeaderAndIsr")) == [2, 3]
    assert box.entry("UpdateMetadata", "t-0", to=3).offline_replicas == (1,)


def test_only_that_replica_is_offline_not_its_broker(box: ControllerBox) -> None:
    started(box)
    respond(box, 1, failed=("t-0",))
    box.create_topic("u", [[1, 2]])
    assert box.state("u-0").leader == 1
    box.remove_broker(2)
    assert (box.state("t-0").leader, box.state("t-1").leader) == (3, 1)
    assert box.state("t-0").isr == (3,)


def test_the_last_in_sync_replica_stays_in_the_isr_without_a_leader(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]], states={0: LeaderAndIsr(leader=1, leader_epoch=5, isr=(1,), controller_epoch=0)})
    box.start()
    respond(box, 1, failed=("t-0",))
    assert (box.state("t-0").leader, box.state("t-0").isr) == (-1, (1,))


def test_unassigned_isr_members_do_not_count_as_in_sync(box: ControllerBox) -> None:
    """A controller has cancelled a reassignment in the assignment, and died before it wrote the state."""
    left = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 3, 2), controller_epoch=0)
    box.create_topic("t", [[1]], states={0: left})
    box.start()
    box.remove_broker(1)
    assert (box.state("t-0").leader, box.state("t-0").isr) == (-1, (1,))
    box.register_broker(1)
    assert (box.state("t-0").leader, box.state("t-0").isr) == (1, (1,))


def test_repeated_error_changes_nothing(box: ControllerBox) -> None:
    started(box)
    (*_, sent) = box.sent("LeaderAndIsr", to=2)
    box.respond(sent, failed={"t-0": FAILED})
    box.forget()
    box.respond(sent, failed={"t-0": FAILED})
    assert box.written() == box.sent() == []


def test_replica_is_online_after_successful_response_or_restart(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]], states={0: LeaderAndIsr(leader=1, leader_epoch=5, isr=(1,), controller_epoch=0)})
    box.start()
    (*_, sent) = box.sent("LeaderAndIsr", to=1)
    box.respond(sent, failed={"t-0": FAILED})
    box.respond(sent)
    box.register_broker(4)  # triggers elections for all offline partitions
    assert box.state("t-0").leader == 1
    box.respond(sent, failed={"t-0": FAILED})
    assert box.state("t-0").leader == -1
    box.bounce_broker(1)
    assert box.state("t-0").leader == 1


def test_other_errors_are_ignored(box: ControllerBox) -> None:
    started(box)
    respond(box, 1, failed=("t-0",), error=ErrorCode.STALE_CONTROLLER_EPOCH)
    assert box.written() == box.sent() == []


def test_ignores_response_from_earlier_term(box: ControllerBox) -> None:
    started(box)
    (*_, sent) = box.sent("LeaderAndIsr", to=1)
    box.expire_session()
    assert box.controller.epoch == 2
    box.forget()
    box.respond(sent, failed={"t-0": FAILED})
    assert box.written() == box.sent() == []


def test_ignores_partition_errors_of_a_rejected_request(box: ControllerBox) -> None:
    started(box)
    box.respond(*box.sent("LeaderAndIsr"), failed={"t-0": FAILED}, error=ErrorCode.STALE_BROKER_EPOCH)
    assert box.state("t-0").leader == 1
    assert box.events("leader.answered") == []


def test_response_of_a_dead_broker_does_not_outlast_its_restart(box: ControllerBox) -> None:
    box.create_topic("t", [[2]])
    box.start()
    box.remove_broker(2)
    respond(box, 2, failed=("t-0",))
    box.register_broker(2)
    assert box.state("t-0").leader == 2


@pytest.mark.parametrize("delayed", [False, True])
def test_failed_replica_does_not_outlast_its_topic(box: ControllerBox, delayed: bool) -> None:
    box.create_topic("t", [[2]])
    box.start()
    (sent,) = box.sent("LeaderAndIsr")
    if not delayed:
        box.respond(sent, failed={"t-0": FAILED})
    box.write(
        *[Delete(f"/brokers/topics/t{path}") for path in ("/partitions/0/state", "/partitions/0", "/partitions", "")]
    )
    if delayed:
        box.respond(sent, failed={"t-0": FAILED})
    box.create_topic("t", [[2]])
    assert box.state("t-0").leader == 2


def test_failed_follower_causes_no_election(box: ControllerBox) -> None:
    started(box)
    respond(box, 2, failed=("t-0",))
    assert (box.state("t-0").leader, box.state("t-0").isr) == (1, (1, 3))
    assert box.events("leader.elected") == []


def test_deposed_controller_ignores_response(box: ControllerBox) -> None:
    started(box)
    box.depose()
    respond(box, 1, failed=("t-0",))
    assert box.txns() == []
