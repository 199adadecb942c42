"""Preferred leader elections, on request and automatic."""

import pytest

REBALANCE = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 1}

pytestmark = pytest.mark.kcontroller(nodes=2, config={"auto.leader.rebalance.enable": False})


def test_each_election_returns_the_lead_to_the_preferred_replica(kcluster, controller_first, stop_after_handover):
    """ControllerIntegrationTest.testPreferredReplicaLeaderElection
    ControllerIntegrationTest.testBackToBackPreferredReplicaLeaderElections
    """
    controller, preferred = controller_first
    kcluster.create_topic("orders", assignment={0: [preferred, controller]})

    for epoch in (0, 2):
        stop_after_handover(preferred, "orders")
        kcluster.wait_for_partition("orders", leader=controller, leader_epoch=epoch + 1, controller_epoch=1)
        kcluster.restart(preferred)
        kcluster.wait_for_partition("orders", isr={preferred, controller})

        kcluster.elect_preferred("orders")
        assert kcluster.describe()["electing"] == []
        kcluster.wait_for_partition("orders", leader=preferred, leader_epoch=epoch + 2, controller_epoch=1)


def test_a_stopped_preferred_replica_is_not_elected(kcluster, controller_first):
    """ControllerIntegrationTest.testPreferredReplicaLeaderElectionWithOfflinePreferredReplica"""
    controller, preferred = controller_first
    kcluster.create_topic("orders", assignment={0: [preferred, controller]})
    kcluster.stop(preferred)

    kcluster.elect_preferred("orders")
    assert kcluster.describe()["electing"] == []
    kcluster.wait_for_partition("orders", leader=controller, leader_epoch=1, controller_epoch=1)


@pytest.mark.kcontroller(config=REBALANCE)
def test_the_controller_rebalances_leaders(kcluster, controller_first):
    """ControllerIntegrationTest.testAutoPreferredReplicaLeaderElection"""
    controller, preferred = controller_first
    kcluster.create_topic("orders", assignment={0: [preferred, controller]})
    kcluster.stop(preferred)
    kcluster.wait_for_partition("orders", leader=controller, leader_epoch=1, controller_epoch=1)

    kcluster.restart(preferred)
    kcluster.wait_for_partition("orders", leader=preferred, leader_epoch=2, controller_epoch=1)


@pytest.mark.kcontroller(nodes=3, config=REBALANCE)
def test_a_reassignment_does_not_delay_the_rebalance_of_another_topic(kcluster, controller_first):
    """ControllerIntegrationTest.testAutoPreferredReplicaLeaderElectionWithOtherReassigningPartitions"""
    controller, preferred, target = controller_first
    kcluster.create_topic("orders", assignment={0: [preferred, controller]})
    kcluster.create_topic("moving", assignment={0: [controller]})
    kcluster.stop(preferred)
    kcluster.wait_for_partition("orders", leader=controller, leader_epoch=1, controller_epoch=1)
    kcluster.stop(target)
    kcluster.reassign("moving", 0, [target], wait=False)
    kcluster.wait_for_partition("moving", leader=controller, leader_epoch=1, controller_epoch=1)

    kcluster.restart(preferred)
    kcluster.wait_for_partition("orders", leader=preferred, leader_epoch=2, controller_epoch=1)

    kcluster.restart(target)
    kcluster.wait_for_partition("moving", leader=target, replicas=[target], leader_epoch=4, controller_epoch=1)
