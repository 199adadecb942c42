"""A record that only the leader has must be lost if that leader fails and its held follower takes over."""

FAILURES = ("kill", "stop", "pause")


def check_loss(cluster, failure):
    """Uses a topic named `failure`, and restores the cluster afterwards."""
    leader, follower = (node for node in cluster.nodes if node != cluster.controller)
    cluster.create_topic(failure, assignment={0: [leader, follower]})
    cluster.produce(failure, ["replicated"])
    cluster.wait_until_converged()
    cluster.sleep(1.2)  # the follower's next fetch then waits at the leader

    with cluster.hold_replication(follower):
        cluster.produce(failure, ["only on the leader"], acks=1)
        getattr(cluster, failure)(leader)

    cluster.wait_for_partition(failure, leader=follower)
    cluster.restore()
    cluster.wait_until_converged()
    assert [record.value for record in cluster.consume(failure)] == [b"replicated"]
