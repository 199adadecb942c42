"""Partition reassignments, and their cancellation."""

import pytest

pytestmark = pytest.mark.kcontroller(nodes=2, config={"auto.leader.rebalance.enable": False})
keeps_records = pytest.mark.parametrize("record_checks", [{"nothing_lost": True}], ids=["nothing-lost"])


def test_a_partition_moves_to_another_broker(kcluster, controller_first, wait_for_metric):
    """ControllerIntegrationTest.testPartitionReassignment"""
    controller, target = controller_first
    kcluster.create_topic("orders", assignment={0: [controller]})
    wait_for_metric("PartitionReassignmentRateAndTimeMs", lambda timer: timer["count"] == 0)

    kcluster.reassign("orders", 0, [target])
    kcluster.wait_for_partition("orders", leader=target, replicas=[target], leader_epoch=3, controller_epoch=1)
    kcluster.wait_until_converged()
    assert kcluster.describe()["requested"] == {}
    wait_for_metric("PartitionReassignmentRateAndTimeMs", lambda timer: timer["count"] > 0)


def test_a_reassignment_waits_for_a_stopped_target(kcluster, controller_first):
    """ControllerIntegrationTest.testPartitionReassignmentWithOfflineReplicaHaltingProgress
    ControllerIntegrationTest.testPartitionReassignmentResumesAfterReplicaComesOnline
    """
    controller, target = controller_first
    kcluster.create_topic("orders", assignment={0: [controller]})
    kcluster.stop(target)

    kcluster.reassign("orders", 0, [target], wait=False)
    kcluster.wait_for_partition("orders", leader=controller, leader_epoch=1, controller_epoch=1)
    assert kcluster.describe()["requested"] == {"orders-0": [target]}

    kcluster.restart(target)
    kcluster.wait_for_partition("orders", leader=target, replicas=[target], leader_epoch=4, controller_epoch=1)


@keeps_records
def test_the_new_leader_has_the_high_watermark(kcluster):
    """ReassignPartitionsCommandTest.testHighWaterMarkAfterPartitionReassignment, with one replica"""
    kcluster.create_topic("orders", assignment={0: [0]})
    kcluster.produce("orders", [str(number) for number in range(100)])

    kcluster.reassign("orders", 0, [1], by_request=True)
    kcluster.wait_for_partition("orders", leader=1, replicas=[1], broker=1)
    assert len(kcluster.consume("orders", at_least=100)) == 100


@keeps_records
def test_a_cancellation_restores_the_replicas(kcluster, controller_first):
    """ReassignPartitionsCommandTest.testCancellation, with one replica, and a cut link for the throttle"""
    controller, target = controller_first
    kcluster.create_topic("orders", assignment={0: [controller]})
    kcluster.produce("orders", ["first"])  # built-in nodes move an empty partition without replication
    kcluster.net.cut(controller, target, plane="data")
    kcluster.reassign("orders", 0, [target], wait=False, by_request=True)
    kcluster.wait_for_partition("orders", replicas=[target, controller], adding=[target], removing=[controller])

    kcluster.cancel_reassignment("orders", 0, by_request=True)
    kcluster.wait_for_partition("orders", replicas=[controller], adding=[], removing=[])
    kcluster.net.heal()
