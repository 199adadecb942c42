"""With a ZooKeeper ensemble, each node reaches every server through a separate proxy."""

import pytest

from pytest_kcontroller import Chaos, KCluster
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster

pytestmark = [pytest.mark.exhaustive, pytest.mark.kcontroller(zookeeper=3, nodes=2, backends=["process"])]


def process_cluster(kcluster: KCluster) -> ZooKeeperCluster:
    cluster = kcluster._cluster
    assert isinstance(cluster, ZooKeeperCluster)
    return cluster


@pytest.mark.slow
def test_each_server_has_a_proxy_and_link_faults_affect_all(kcluster_module: KCluster, chaos: Chaos) -> None:
    cluster = process_cluster(kcluster_module)
    hosts = [[proxy.host for proxy in cluster.links.to_zookeeper(node)] for node in kcluster_module.nodes]
    assert hosts == [[f"127.1.{node + 1}.{octet}" for octet in (252, 253, 254)] for node in kcluster_module.nodes]
    old = kcluster_module.controller
    with chaos.fault("session_expiry", mode="natural", target="controller") as cut:
        assert cut.observed()["cxid"] == 0
        assert kcluster_module.wait_for_controller(other_than=old) != old
    kcluster_module.wait_until_converged()
    with chaos.fault("latency", mode="zookeeper", delay_ms=30) as late:
        assert late.observed()["round_trip_us"] >= 60_000
    with chaos.fault("session_expiry", mode="server") as ended:
        assert ended.observed()["cxid"] != 0
    kcluster_module.wait_until_converged()


@pytest.mark.slow
def test_added_node_gets_a_proxy_for_each_server(kcluster_module: KCluster) -> None:
    node = kcluster_module.add_node()
    kcluster_module.wait_until_converged()
    assert len(process_cluster(kcluster_module).links.to_zookeeper(node)) == 3
    kcluster_module.check()
