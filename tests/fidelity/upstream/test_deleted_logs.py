"""The scenarios of test_topic_deletion.py leave no log on a disk.

These tests need internal names, so the manual does not offer them as examples.
"""

import pytest

from pytest_kcontroller.cluster.capabilities import DISKS

pytestmark = pytest.mark.kcontroller(nodes=2, config={"controlled.shutdown.enable": False})


def nodes_with_log(kcluster):
    """Looks at the disks, as Kafka's TestUtils.verifyTopicDeletion does. No request shows a leftover log."""
    disks = kcluster.backend.run.cluster.capability(DISKS)
    return {node for node in kcluster.nodes if any("orders-0/" in path for path in disks.files(node))}


@pytest.fixture(autouse=True)
def orders(kcluster, controller_first):
    """Creates a topic with a log on each node."""
    kcluster.create_topic("orders", assignment={0: controller_first})
    kcluster.produce("orders", ["first"])
    kcluster.wait_until(lambda: nodes_with_log(kcluster) == set(controller_first))


def assert_no_logs(kcluster):
    kcluster.wait_until_converged()
    assert nodes_with_log(kcluster) == set()


def test_live_replicas_delete_their_logs_and_a_new_topic_starts_empty(kcluster):
    kcluster.delete_topic("orders")
    assert_no_logs(kcluster)

    kcluster.create_topic("orders", assignment={0: [0]})
    kcluster.wait_for_partition("orders", leader=0, broker=0)
    assert kcluster.consume("orders") == []


def test_a_follower_deletes_its_log_after_a_restart(kcluster, controller_first):
    _, follower = controller_first
    kcluster.stop(follower)

    kcluster.delete_topic("orders", wait=False)
    kcluster.restart(follower)
    assert_no_logs(kcluster)


def test_the_next_controller_has_the_logs_deleted(kcluster, controller_first):
    controller, follower = controller_first
    kcluster.stop(follower)

    kcluster.delete_topic("orders", wait=False)
    kcluster.stop(controller)
    kcluster.restart(controller)
    kcluster.restart(follower)
    assert_no_logs(kcluster)


def test_a_follower_that_missed_a_new_partition_deletes_its_log(kcluster, controller_first):
    _, follower = controller_first
    kcluster.stop(follower)
    kcluster.add_partitions("orders", assignment={1: controller_first})

    kcluster.delete_topic("orders", wait=False)
    kcluster.restart(follower)
    assert_no_logs(kcluster)
