"""Topic deletion. Kafka's tests have three replicas, but their results also apply to fewer."""

import pytest

pytestmark = pytest.mark.kcontroller(nodes=2, config={"controlled.shutdown.enable": False})


def assert_deleted(kcluster, topic):
    kcluster.wait_until_converged()
    for parent in ("/admin/delete_topics", "/brokers/topics", "/config/topics"):
        assert topic not in kcluster.zk.get_children(parent)
    for node in kcluster.nodes:
        assert topic not in kcluster.broker_metadata(node)["topics"]


def test_a_topic_with_live_replicas_is_deleted(kcluster):
    """DeleteTopicTest.testDeleteTopicWithAllAliveReplicas"""
    kcluster.create_topic("orders", assignment={0: [0, 1]})

    kcluster.delete_topic("orders")
    assert_deleted(kcluster, "orders")


def test_a_deletion_waits_for_a_stopped_follower(kcluster, controller_first):
    """DeleteTopicTest.testResumeDeleteTopicWithRecoveredFollower"""
    controller, follower = controller_first
    kcluster.create_topic("orders", assignment={0: [controller, follower]})
    kcluster.stop(follower)

    kcluster.delete_topic("orders", wait=False)
    kcluster.create_topic("later", assignment={0: [controller]})  # the controller handles its events in order
    assert kcluster.describe()["deleting"] == ["orders"]

    kcluster.restart(follower)
    assert_deleted(kcluster, "orders")


def test_the_next_controller_finishes_a_deletion(kcluster, controller_first):
    """DeleteTopicTest.testResumeDeleteTopicOnControllerFailover"""
    controller, follower = controller_first
    kcluster.create_topic("orders", assignment={0: [controller, follower]})
    kcluster.stop(follower)

    kcluster.delete_topic("orders", wait=False)
    kcluster.stop(controller)
    assert kcluster.describe()["deleting"] == ["orders"]

    kcluster.restart(controller)
    kcluster.restart(follower)
    assert_deleted(kcluster, "orders")


def test_a_deletion_includes_partitions_that_a_follower_never_saw(kcluster, controller_first):
    """DeleteTopicTest.testDeleteTopicDuringAddPartition"""
    controller, follower = controller_first
    kcluster.create_topic("orders", assignment={0: [controller, follower]})
    kcluster.stop(follower)
    kcluster.add_partitions("orders", assignment={1: [controller, follower]})

    kcluster.delete_topic("orders", wait=False)
    kcluster.restart(follower)
    assert_deleted(kcluster, "orders")


@pytest.mark.kcontroller(nodes=1)
def test_a_deleted_topic_can_be_created_again(kcluster):
    """DeleteTopicTest.testRecreateTopicAfterDeletion"""
    kcluster.create_topic("orders", assignment={0: [0]})
    kcluster.delete_topic("orders")
    assert_deleted(kcluster, "orders")

    kcluster.create_topic("orders", assignment={0: [0]})
    kcluster.wait_for_partition("orders", leader=0, broker=0)
