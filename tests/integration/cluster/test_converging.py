"""A cluster counts as converged only when no further change is pending."""

import asyncio
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.backends.run import record_state
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.cluster.contract import ZOOKEEPER, Cluster
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import scaled, unscaled
from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.model.history import HistoryEvent, NodeMetadata, ZkTree
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.zookeeper.session import Create, Delete
from pytest_kcontroller.zookeeper.znodes import broker_path, encode_broker
from tests.integration.cluster.conftest import OnBackend, on_sim_and_process


async def zookeeper_state(cluster: SimCluster, node: int) -> str:
    status = await cluster.control.status(node)
    assert status is not None
    return str(status.raw["session_state"])


@pytest.mark.exhaustive
def test_waits_for_a_disconnected_node_whose_session_is_still_alive(tmp_path: Path) -> None:
    """The session may expire at any moment. Found by explore.toml with replication factor 7, seed 70017."""
    states: list[str] = []

    async def run() -> None:
        settings = ClusterSettings(nodes=3, session_timeout_ms=1000)
        cluster = await SimCluster.start(world, settings, tmp_path, on_exit=lambda *_: None, loop=loop)
        await cluster.create_topic("t", assignment={0: (0, 1, 2)})
        await cluster.wait_until_converged(timeout_s=10)
        await cluster.cut("2", ZOOKEEPER, "zk")

        async def connected() -> str | None:
            states.append(await zookeeper_state(cluster, 2))
            return "it has not noticed yet" if states[-1] == "connected" else None

        await cluster.wait_until("node 2 loses ZooKeeper", connected, timeout_s=10)
        await cluster.heal("2", ZOOKEEPER, "zk")
        assert await cluster.broker_owner(2)
        await cluster.wait_until_converged(timeout_s=10)
        states.append(await zookeeper_state(cluster, 2))
        await cluster.stop()

    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")
        scheduler.run_until_complete(loop.create_task(run(), name="test"))
    assert states[-2:] == ["suspended", "connected"]


@pytest.mark.exhaustive
def test_waits_for_the_controllers_pending_requests(tmp_path: Path) -> None:
    """A broker registers and leaves. ZooKeeper and the nodes agree before the slowest node gets the first update."""
    known_later: list[bool] = []

    async def knows_broker(cluster: SimCluster) -> bool:
        return "99" in json.dumps([await cluster.control.metadata(node) for node in cluster.nodes])

    async def run() -> None:
        cluster = await SimCluster.start(world, ClusterSettings(nodes=3), tmp_path, on_exit=lambda *_: None, loop=loop)
        await cluster.wait_until_converged(timeout_s=10)
        controller = await cluster.controller()
        assert controller is not None
        for node in cluster.nodes:
            if node != controller:
                await cluster.slow(str(controller), str(node), "control", delay_ms=300)
        transient = Broker(id=99, address=Address("127.0.0.1", 1), rack=None, epoch=0)
        await cluster.admin.submit(Create(broker_path(99), encode_broker(transient, 0)))

        async def unknown() -> str | None:
            return None if await knows_broker(cluster) else "no node knows broker 99"

        await cluster.wait_until("a node knows broker 99", unknown, timeout_s=10)
        await cluster.admin.submit(Delete(broker_path(99)))
        await cluster.wait_until_converged(timeout_s=10)
        for _ in range(100):
            known_later.append(await knows_broker(cluster))
            await asyncio.sleep(0.02)
        await cluster.stop()

    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")
        scheduler.run_until_complete(loop.create_task(run(), name="test"))
    assert known_later == [False] * 100


@pytest.mark.slow
@on_sim_and_process
def test_waits_for_a_watch_event_in_flight_to_the_controller(on_backend: OnBackend) -> None:
    """The watch has fired but is not delivered yet, and nothing else shows that work is pending."""
    pending: list[int] = []

    async def script(cluster: Cluster) -> None:
        controller = await cluster.controller()
        assert controller is not None
        await cluster.slow(str(controller), ZOOKEEPER, "zk", delay_ms=round(scaled(0.7) * 1000))
        transient = Broker(id=99, address=Address("127.0.0.1", 1), rack=None, epoch=0)
        await cluster.admin.submit(Create(broker_path(99), encode_broker(transient, 0)))
        await cluster.admin.submit(Delete(broker_path(99)))
        for query in (cluster.capability(REPORTS).status, cluster.capability(REPORTS).caught_up):
            status = await query(controller)
            assert status is not None
            pending.append(status.pending)
        await cluster.slow(str(controller), ZOOKEEPER, "zk", delay_ms=300)
        await cluster.wait_until_converged(timeout_s=scaled(60))
        status = await cluster.capability(REPORTS).caught_up(controller)
        assert status is not None
        pending.append(status.pending)

    on_backend(script, session_timeout_ms=10_000)
    before, on_the_way, after = pending
    assert (before, after) == (0, 0)
    assert on_the_way > 0


class Restless(SimCluster):
    """If `restless` is set when it converges, it creates a topic right after the next metadata report."""

    restless = happens = False

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._metadata = self.control.metadata
        self.control.metadata = self.metadata  # type: ignore[method-assign]

    async def wait_until_converged(self, *, timeout_s: float) -> None:
        await super().wait_until_converged(timeout_s=timeout_s)
        self.restless, self.happens = False, self.restless

    async def metadata(self, node: int) -> Mapping[str, Any] | None:
        reported = await self._metadata(node)
        if self.happens:
            self.happens = False
            await self.create_topic("late", assignment={0: (0,)})
            await self.wait_until_converged(timeout_s=10)
        return reported


def test_final_state_is_reread_after_a_concurrent_change(tmp_path: Path) -> None:
    """Found by explore.toml, seed 5524: the controller's rebalance timer moved leaders between two of the reads."""
    events: list[HistoryEvent] = []

    async def run() -> None:
        cluster = await Restless.start(world, ClusterSettings(nodes=3), tmp_path, on_exit=lambda *_: None, loop=loop)
        assert isinstance(cluster, Restless)
        await cluster.wait_until_converged(timeout_s=10)
        cluster.restless = True
        await record_state(cluster, events.append)
        await cluster.stop()

    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("test")
        scheduler.run_until_complete(loop.create_task(run(), name="test"))
    (tree,) = (event for event in events if isinstance(event, ZkTree))
    reported = [event.metadata for event in events if isinstance(event, NodeMetadata)]
    assert "late" in json.dumps(tree.fields()) and len(reported) == 3
    assert all("late" in json.dumps(metadata) for metadata in reported)
