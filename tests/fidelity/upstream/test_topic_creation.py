"""New topics and new partitions."""

import pytest

pytestmark = pytest.mark.kcontroller(nodes=2, config={"auto.leader.rebalance.enable": False})


@pytest.mark.kcontroller(nodes=1)
def test_a_new_topic_gets_a_leader(kcluster):
    """ControllerIntegrationTest.testTopicCreation"""
    kcluster.create_topic("orders", assignment={0: [0]}, wait=False)
    kcluster.wait_for_partition("orders", leader=0, leader_epoch=0, controller_epoch=1)


def test_the_first_live_replica_leads_a_new_topic(kcluster, controller_first):
    """ControllerIntegrationTest.testTopicCreationWithOfflineReplica"""
    controller, other = controller_first
    kcluster.stop(other)

    kcluster.create_topic("orders", assignment={0: [other, controller]})
    kcluster.wait_for_partition("orders", leader=controller, leader_epoch=0, controller_epoch=1)


@pytest.mark.kcontroller(nodes=1)
def test_a_new_partition_gets_a_leader(kcluster):
    """ControllerIntegrationTest.testTopicPartitionExpansion"""
    kcluster.create_topic("orders", assignment={0: [0]})

    kcluster.add_partitions("orders", assignment={1: [0]})
    kcluster.wait_for_partition("orders", 1, leader=0, leader_epoch=0, controller_epoch=1, broker=0)


def test_the_first_live_replica_leads_a_new_partition(kcluster, controller_first):
    """ControllerIntegrationTest.testTopicPartitionExpansionWithOfflineReplica"""
    controller, other = controller_first
    kcluster.create_topic("orders", assignment={0: [other, controller]})
    kcluster.stop(other)

    kcluster.add_partitions("orders", assignment={1: [other, controller]})
    kcluster.wait_for_partition("orders", 1, leader=controller, leader_epoch=0, controller_epoch=1, broker=controller)


@pytest.mark.kcontroller(nodes=4)
def test_new_partitions_continue_the_placement(kcluster):
    """AddPartitionsTest.testReplicaPlacementPartialServers"""
    kcluster.create_topic("orders", assignment={0: [1, 2]})

    kcluster.add_partitions("orders", 2)
    kcluster.wait_for_partition("orders", 0, leader=1, replicas={1, 2}, broker=0)
    kcluster.wait_for_partition("orders", 1, leader=2, replicas={0, 2}, broker=0)
    kcluster.wait_for_partition("orders", 2, leader=3, replicas={1, 3}, broker=0)
