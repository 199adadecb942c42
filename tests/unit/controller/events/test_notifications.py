"""IsrChangeNotification and LogDirEventNotification: brokers notify the controller through znodes.

Source: kafka.controller.KafkaController.processIsrChangeNotification, processLogDirEventNotification (3.9).
"""

from dataclasses import replace

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.zookeeper.partition_lists import encode_partitions
from pytest_kcontroller.zookeeper.session import Create, Delete
from pytest_kcontroller.zookeeper.znodes import (
    ISR_CHANGE_NOTIFICATION,
    LOG_DIR_EVENT_NOTIFICATION,
    encode_log_dir_event,
)
from tests.tools.controller_box import ControllerBox, partition

ISR, LOG_DIR = f"{ISR_CHANGE_NOTIFICATION}/isr_change_", f"{LOG_DIR_EVENT_NOTIFICATION}/log_dir_event_"


def notify_isr(box: ControllerBox, number: int, *names: str, data: bytes | None = None) -> None:
    content = encode_partitions(map(partition, names)) if data is None else data
    box.write(Create(f"{ISR}{number:010d}", content))


def started(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2, 3], [2, 3]])
    box.start()
    box.forget()


def test_isr_change_is_read_and_sent_to_all_brokers(box: ControllerBox) -> None:
    started(box)
    with box.paused():
        box.set_state("t-0", replace(box.state("t-0"), isr=(1, 3)))
        notify_isr(box, 0, "t-0", "gone-7")
    assert box.recipients("UpdateMetadata") == {1: ["t-0"], 2: ["t-0"], 3: ["t-0"]}
    entry = box.entry("UpdateMetadata", "t-0", to=2)
    assert (entry.isr, entry.zk_version) == ((1, 3), 1)
    assert box.sent("LeaderAndIsr") == []
    assert box.children(ISR_CHANGE_NOTIFICATION) == []
    assert box.events("controller.event-failed")[0]["error"].endswith("[gone-7]")


def test_notification_of_unknown_partitions_sends_nothing(box: ControllerBox) -> None:
    started(box)
    notify_isr(box, 0, "gone-7")
    assert box.sent() == []


def test_notification_that_vanishes_is_ignored(box: ControllerBox) -> None:
    started(box)
    box.pause_after_reading(ISR_CHANGE_NOTIFICATION)
    notify_isr(box, 0, "t-0")
    box.write(Delete(f"{ISR}0000000000"))
    box.resume()
    assert box.sent() == box.events("controller.event-failed") == []


def test_notifications_are_batched_and_watch_is_renewed(box: ControllerBox) -> None:
    started(box)
    with box.paused():
        notify_isr(box, 0, "t-0")
        notify_isr(box, 1, "t-1", "t-0")
    assert [sent.broker for sent in box.sent("UpdateMetadata")] == [1, 2, 3]
    assert list(box.sent("UpdateMetadata")[0].entries) == ["t-0", "t-1"]
    box.forget()
    notify_isr(box, 2, "t-1")
    assert box.recipients("UpdateMetadata")[1] == ["t-1"]
    assert box.children(ISR_CHANGE_NOTIFICATION) == []


def test_corrupt_notification_is_reported_and_deleted(box: ControllerBox) -> None:
    started(box)
    with box.paused():
        notify_isr(box, 0, data=b"{")
        notify_isr(box, 1, "t-1")
    (failed,) = box.events("controller.event-failed")
    assert f"{ISR}0000000000" in failed["error"]
    assert box.recipients("UpdateMetadata")[1] == ["t-1"]
    assert box.children(ISR_CHANGE_NOTIFICATION) == []


def test_failover_deletes_notifications_unread(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]], states={0: LeaderAndIsr(leader=1, leader_epoch=3, isr=(1,), controller_epoch=0)})
    notify_isr(box, 7, "t-0")
    box.write(Create(f"{LOG_DIR}0000000001", encode_log_dir_event(1)))
    box.start()
    assert (box.children(ISR_CHANGE_NOTIFICATION), box.children(LOG_DIR_EVENT_NOTIFICATION)) == ([], [])
    paths = [path for path in box.reads() if "notification" in path]
    assert paths == [LOG_DIR_EVENT_NOTIFICATION, ISR_CHANGE_NOTIFICATION] * 2  # the deletions fire the watches
    box.forget()
    notify_isr(box, 8, "t-0")
    assert box.recipients("UpdateMetadata")[1] == ["t-0"]


def test_deposed_controller_deletes_no_notifications(box: ControllerBox) -> None:
    started(box)
    with box.paused():
        notify_isr(box, 0, "t-0")
        box.depose()
    assert box.children(ISR_CHANGE_NOTIFICATION) == ["isr_change_0000000000"]
    assert not box.controller.active


@pytest.mark.parametrize("data", [None, b'{"broker":"x"}'])
def test_log_dir_event_sends_broker_all_its_replicas(box: ControllerBox, data: bytes | None) -> None:
    started(box)
    with box.paused():
        if data is not None:
            box.write(Create(f"{LOG_DIR}0000000000", data))
        box.write(Create(f"{LOG_DIR}0000000001", encode_log_dir_event(2)))
    assert box.recipients("LeaderAndIsr") == {2: ["t-0", "t-1"]}
    assert not box.entry("LeaderAndIsr", "t-0", to=2).is_new
    assert box.children(LOG_DIR_EVENT_NOTIFICATION) == []
    assert box.written() and all(op.type == "delete" for op in box.written())
    assert len(box.events("controller.event-failed")) == (data is not None)
