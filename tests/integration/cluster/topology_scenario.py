"""A test module, as text, that uses large node ids and racks. Each backend's tests run it."""

FAILOVER = """
import json

import pytest

RACKS = {7: "a", 1001: "a", 2_000_000_000: "zürich 1"}


@pytest.mark.kcontroller(nodes=[1001, 7, 2_000_000_000], racks=RACKS, assignment="rack-aware", session_timeout_ms=6000)
def test_failover(kcluster, chaos):
    assert (kcluster.nodes, kcluster.racks) == (tuple(RACKS), RACKS)
    kcluster.create_topic("orders", partitions=4, replication_factor=2)
    assert all(len({RACKS[r] for r in p["replicas"]}) == 2 for p in kcluster.describe()["partitions"])
    kcluster.wait_until_converged()
    first = kcluster.controller
    kcluster.net.cut(first, "zookeeper")
    kcluster.wait_for_controller(other_than=first)
    kcluster.net.heal()
    kcluster.wait_until_converged()
    with chaos.fault("graceful_stop", target="node:1001"):
        assert kcluster.racks == RACKS
    added = kcluster.add_node()
    kcluster.create_topic("more", assignment={0: (added, 7)})
    registered = {node: json.loads(kcluster.zk.get(f"/brokers/ids/{node}")[0])["rack"] for node in kcluster.nodes}
    assert registered == kcluster.racks == {**RACKS, 2_000_000_001: "zürich 1"}
    kcluster.wait_until_converged()
    kcluster.check()
"""
