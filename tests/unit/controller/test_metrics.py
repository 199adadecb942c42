"""The controller's metrics. Sources: kafka.controller.KafkaController, ControllerContext.hasPreferredLeader."""

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE


@pytest.mark.parametrize(
    ("leader", "isr", "adding", "count"),
    [(1, (1, 2), [], 0), (2, (2,), [], 1), (2, (2,), [1, 3], 0), (2, (2, 1), [1, 3], 1)],
)
def test_preferred_replica_imbalance_count(box, leader, isr, adding, count):
    state = LeaderAndIsr(leader=leader, leader_epoch=0, isr=isr, controller_epoch=0)
    box.create_topic("t", [[1, 3, 2], []], states={0: state, 1: state}, adding={0: adding})
    box.start()
    assert box.controller.metrics()["PreferredReplicaImbalanceCount"] == count


def test_counts_during_a_blocked_deletion(box):
    box.create_topic("t", [[1, 2, 9]])
    box.create_topic("u", [[3]])
    box.start()
    box.remove_broker(3)
    box.delete_topic("t")
    box.respond(*box.sent("StopReplica", to=1))
    counts = {name: value for name, value in box.controller.metrics().items() if name.endswith("Count")}
    assert counts == {
        "ActiveControllerCount": 1,
        "ActiveBrokerCount": 2,
        "FencedBrokerCount": 0,
        "GlobalTopicCount": 2,
        "GlobalPartitionCount": 2,
        "OfflinePartitionsCount": 1,
        "PreferredReplicaImbalanceCount": 1,
        "TopicsToDeleteCount": 1,
        "TopicsIneligibleToDeleteCount": 1,
        "ReplicasToDeleteCount": 2,
        "ReplicasIneligibleToDeleteCount": 1,
    }


def test_times_of_a_slow_event_and_of_the_event_behind_it(box):
    box.create_topic("t", [[1, 2]])
    box.start()
    box.hold(BEFORE_STATE_WRITE)
    box.shut_down(1)
    box.shut_down(3)
    assert (box.controller.metrics()["EventQueueSize"], box.controller.pending) == (1, 2)
    box.pass_time(100)
    box.release(BEFORE_STATE_WRITE)
    metrics = box.controller.metrics()
    assert (metrics["ControlledShutdownRateAndTimeMs"]["count"], box.controller.pending) == (2, 0)
    for name in ("ControlledShutdownRateAndTimeMs", "EventQueueTimeMs"):
        assert 100_000 < metrics[name]["longest_ms"] <= metrics[name]["total_ms"] < 105_000
