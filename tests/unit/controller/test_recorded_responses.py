"""The history records a new leader when it responds to LeaderAndIsr."""

from pytest_kcontroller.wire.errors import ErrorCode
from tests.tools.controller_box import ControllerBox


def recorded_count(box: ControllerBox) -> int:
    return len(box.events("leader.answered"))


def test_records_response_of_leader_but_not_follower(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    for sent in box.sent("LeaderAndIsr"):
        box.respond(sent)
    (event,) = box.events("leader.answered")
    assert (event["leader"], event["epoch"]) == (1, 1)


def test_does_not_record_failed_partition(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    (sent,) = box.sent("LeaderAndIsr", to=1)
    box.respond(sent, failed={"t-0": ErrorCode.STALE_CONTROLLER_EPOCH})
    assert recorded_count(box) == 0


def test_failed_partition_does_not_hide_the_others(box: ControllerBox) -> None:
    box.create_topic("t", [[1], [1]])
    box.start()
    box.respond(*box.sent("LeaderAndIsr"), failed={"t-0": ErrorCode.STALE_CONTROLLER_EPOCH})
    (event,) = box.events("leader.answered")
    assert event["topics"] == {"t": {"partition": [1], "leader_epoch": [0]}}
