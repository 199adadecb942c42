"""Controller elections, and brokers that leave and return."""

import pytest

NO_REBALANCE = {"auto.leader.rebalance.enable": False}

pytestmark = pytest.mark.kcontroller(nodes=2, config=NO_REBALANCE)


@pytest.mark.kcontroller(nodes=1)
def test_the_first_controller_has_epoch_one(kcluster):
    """ControllerIntegrationTest.testEmptyCluster"""
    assert kcluster.wait_for_controller() == 0
    assert kcluster.controller_epoch == 1


@pytest.mark.kcontroller(nodes=1)
def test_the_controller_epoch_outlasts_all_brokers_and_then_grows(kcluster):
    """ControllerIntegrationTest.testControllerEpochPersistsWhenAllBrokersDown
    ControllerIntegrationTest.testControllerMoveIncrementsControllerEpoch
    """
    kcluster.stop(0)
    assert kcluster.describe()["controller"] is None
    assert kcluster.controller_epoch == 1

    kcluster.restart(0)
    kcluster.wait_for_controller()
    assert kcluster.controller_epoch == 2


@pytest.mark.kcontroller(nodes=3)
def test_a_controlled_shutdown_shrinks_the_isr(kcluster, stop_after_handover):
    """ControllerIntegrationTest.testControlledShutdown, up to the request of the last broker"""
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})

    stop_after_handover(2, "orders")
    kcluster.wait_for_partition("orders", leader=0, isr=[0, 1], broker=1)

    stop_after_handover(1, "orders")
    kcluster.wait_for_partition("orders", leader=0, isr=[0], broker=0)


def test_metadata_lists_a_replica_as_offline_until_its_broker_returns(kcluster, controller_first):
    """ControllerIntegrationTest.testMetadataPropagationOnBrokerChange, with two brokers"""
    controller, other = controller_first
    kcluster.create_topic("orders", assignment={0: [controller, other]})
    kcluster.create_topic("single", assignment={0: [other]})  # shows when the broker is gone, and when it is back

    kcluster.stop(other)
    kcluster.wait_for_partition("orders", replicas=[controller, other], isr=[controller], broker=controller)
    kcluster.wait_for_partition("single", leader=-1, broker=controller)
    assert kcluster.broker_metadata(controller)["topics"]["orders"][0]["offline_replicas"] == [other]

    kcluster.restart(other)
    kcluster.wait_for_partition("single", leader=other, broker=controller)
    assert kcluster.broker_metadata(controller)["topics"]["orders"][0]["offline_replicas"] == []


def test_a_new_controller_announces_offline_replicas(kcluster, controller_first):
    """ControllerIntegrationTest.testMetadataPropagationForOfflineReplicas, with two brokers"""
    controller, other = controller_first
    kcluster.create_topic("orders", assignment={0: [other]})
    kcluster.stop(other)

    kcluster.restart(controller)
    kcluster.wait_for_partition("orders", leader=-1, isr=[other], broker=controller)
    assert kcluster.broker_metadata(controller)["topics"]["orders"][0]["offline_replicas"] == [other]


@pytest.mark.kcontroller(config=NO_REBALANCE | {"controlled.shutdown.enable": False})
def test_each_failover_raises_the_leader_epoch(kcluster, controller_first):
    """LeaderElectionTest.testLeaderElectionAndEpoch"""
    first, second = controller_first
    kcluster.create_topic("orders", assignment={0: [first, second]})
    kcluster.wait_for_partition("orders", leader=first, leader_epoch=0)

    kcluster.stop(first)
    kcluster.wait_for_partition("orders", leader=second, leader_epoch=2)

    kcluster.restart(first)
    kcluster.wait_for_partition("orders", isr={first, second})
    kcluster.stop(second)
    kcluster.wait_for_partition("orders", leader=first, leader_epoch=4)


def test_a_partition_without_a_live_replica_keeps_its_last_isr(kcluster, controller_first):
    """ControllerIntegrationTest.testLeaderAndIsrWhenEntireIsrOfflineAndUncleanLeaderElectionDisabled"""
    _, other = controller_first
    kcluster.create_topic("orders", assignment={0: [other]})

    kcluster.stop(other)
    kcluster.wait_for_partition("orders", leader=-1, isr=[other], leader_epoch=1, controller_epoch=1)
