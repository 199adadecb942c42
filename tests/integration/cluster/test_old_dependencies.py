"""Real servers with a ZooKeeper or a Python that lacks a feature."""

import asyncio
import os

import pytest

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.processes import state_of
from pytest_kcontroller.infra.zookeeper.server import ZooKeeper
from pytest_kcontroller.infra.zookeeper.shared_server import SharedServerHandle


@pytest.mark.slow
def test_a_cluster_rejects_zookeeper_3_5_before_any_node_starts(tmp_path, monkeypatch):
    async def version(self):
        return "3.5.10"

    monkeypatch.setattr(ZooKeeper, "version", version)
    with pytest.raises(EnvironmentFailure, match=r"ZooKeeper 3\.5\.10 is too old: a cluster needs 3\.6 or newer"):
        asyncio.run(ZooKeeperCluster.start(ClusterSettings(nodes=1), tmp_path))
    assert not list(tmp_path.rglob("node-*"))


@pytest.mark.slow
def test_the_shared_server_stops_on_a_python_without_pidfd_open(tmp_path, monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    server = SharedServerHandle(tmp_path / "shared", None)
    keeper = int(server.join().keeper.partition("-")[0])
    server.leave()
    assert state_of(keeper) is None
    assert not (tmp_path / "shared").exists()
