"""The harness does not use a ZooKeeper server that lags or is cut off."""

import asyncio

import pytest

from kcontroller_chaos.history.committed import reader_of
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import ZOOKEEPER_LINKS, ZOOKEEPERS
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.zookeeper.session import Create, Exists


async def server_of_admin(cluster):
    await cluster.read(lambda session: session.submit(Exists("/")))
    server = await cluster.capability(ZOOKEEPERS).zookeeper_server_of(cluster.admin.session_id, 5)
    assert server is not None
    return server


async def check_faults(cluster):
    links = cluster.capability(ZOOKEEPER_LINKS)
    lagging = await server_of_admin(cluster)
    await links.add_lag(lagging, 500)
    await cluster.write("a znode was created", lambda session: session.submit(Create("/written")))
    isolated = await server_of_admin(cluster)
    assert isolated != lagging

    await links.isolate(isolated)
    assert await server_of_admin(cluster) not in (lagging, isolated)

    await links.remove_lag(lagging, 500)
    expired = await cluster.expire_session_server(0)
    txns = reader_of(cluster.zookeeper.txn_log_directories).poll()
    assert expired in [txn.session for txn in txns if txn.type == "close-session"]


@pytest.mark.exhaustive
def test_admin_session_and_session_expiry_use_a_current_server(tmp_path):
    async def run():
        settings = ClusterSettings(nodes=1, zookeeper=3, peer_proxies=True, session_timeout_ms=20_000)
        cluster = await ZooKeeperCluster.start(settings, tmp_path)
        try:
            await check_faults(cluster)
        finally:
            await cluster.stop()

    asyncio.run(run())
