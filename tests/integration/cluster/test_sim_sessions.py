"""The session that the `sim` backend reports for a node belongs to the node's current process."""

import asyncio
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.toxics import slow_toxics
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World

pytestmark = pytest.mark.simulated


@pytest.mark.parametrize("expired", [False, True], ids=["granted", "rejected"])
def test_ignores_a_killed_process_whose_handshake_arrives_after_the_restart(tmp_path: Path, expired: bool) -> None:
    async def run() -> None:
        settings = ClusterSettings(nodes=2, session_timeout_ms=1000)
        cluster = await SimCluster.start(world, settings, tmp_path, on_exit=lambda *_: None, loop=loop)
        link, (toxic,) = world.zookeeper.link("node-1"), slow_toxics(300, direction="upstream")
        await cluster.wait_until_converged(timeout_s=10)
        await cluster.impair("1", ZOOKEEPER, "zk", toxic)
        if expired:
            await cluster.expire_session_server(1)
        else:
            link.reset()

        async def sent() -> str | None:
            return None if link.in_flight else "nothing is in flight"

        await cluster.wait_until("node 1 sends its handshake", sent, timeout_s=10)
        await cluster.restore("1", ZOOKEEPER, "zk", toxic)
        await cluster.kill(1)
        await cluster.launch(1)
        await asyncio.sleep(3)  # the handshake arrives, and the old session expires
        session = cluster.session(1)
        assert session is not None
        assert session.session_id == await cluster.broker_owner(1)
        await cluster.stop()

    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")
        scheduler.run_until_complete(loop.create_task(run(), name="test"))
