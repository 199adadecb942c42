"""The controller reports each znode that it skips, once."""

import json

import pytest

from pytest_kcontroller.zookeeper.session import Create, SetData
from tests.tools.controller_box import ControllerBox

UNKNOWN = {"version": 1, "partitions": [{"topic": "nowhere", "partition": 0}]}
TLS_ONLY = {"version": 3, "host": None, "port": -1, "endpoints": ["SSL://h:1"]}

SKIPPED = [
    ("/brokers/ids/7", {}, "host is None"),
    ("/brokers/ids/7", TLS_ONLY, "broker 7 has no PLAINTEXT listener"),
    ("/brokers/ids/seven", {}, "its name is not a broker id"),
    ("/brokers/topics/x", [], "is not a JSON object"),
    ("/brokers/topics/x", {"partitions": {"0": [float("inf")]}}, "is not a valid assignment"),
    ("/brokers/topics/x", {"partitions": {"0": []}}, "partition 0 gets no leader: it has no replicas"),
    ("/brokers/topics/x", {"partitions": {"0": [99]}}, "partition 0 gets no leader: broker 99 is not registered"),
    ("/brokers/topics/x", {"partitions": {"0": [1, 1]}}, "partition 0 lists a broker twice"),
    ("/brokers/topics/t", {"partitions": {"0": [2]}}, "ignored the new replicas [2] of partition 0"),
    ("/brokers/topics/t", {"partitions": {}}, "ignored the removal of partition 0"),
    ("/admin/reassign_partitions", {"partitions": [{}]}, "is not a valid reassignment"),
    ("/admin/preferred_replica_election", {}, "has no valid partition list"),
    ("/admin/preferred_replica_election", UNKNOWN, "partitions that do not exist: [nowhere-0]"),
    ("/admin/delete_topics/nowhere", {}, "the topic does not exist"),
    ("/isr_change_notification/isr_change_1", UNKNOWN, "partitions that do not exist: [nowhere-0]"),
    ("/log_dir_event_notification/log_dir_event_1", {"broker": 99}, "broker 99, which is not registered"),
]


def reports(box: ControllerBox) -> list[str]:
    return [event["error"] for event in box.events("controller.event-failed")]


@pytest.mark.parametrize(("path", "content", "reason"), SKIPPED)
def test_skipped_content_is_reported_once(box: ControllerBox, path: str, content: object, reason: str) -> None:
    box.create_topic("t", [[1]])
    box.start()
    data = json.dumps(content).encode()
    box.write(Create(path, data) if box.data(path) is None else SetData(path, data))
    box.register_broker(4)
    box.create_topic("u", [[1]])
    box.remove_broker(4)
    (report,) = reports(box)
    assert path.startswith(report.removeprefix("znode ").partition(": ")[0])
    assert reason in report


def test_a_znode_that_is_rewritten_and_still_unreadable_is_reported_again(box: ControllerBox) -> None:
    box.start()
    box.write(Create("/brokers/topics/x", b"{"))
    box.write(SetData("/brokers/topics/x", b"{"))
    assert len(reports(box)) == 2


def test_each_request_for_a_disabled_deletion_is_reported() -> None:
    with ControllerBox(config={"delete.topic.enable": "false"}) as box:
        box.create_topic("t", [[1]])
        box.start()
        box.delete_topic("t")
        box.delete_topic("t")
        assert [report.endswith("delete.topic.enable is false") for report in reports(box)] == [True, True]
