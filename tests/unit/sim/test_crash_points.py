"""A node freezes exactly at its n-th write or request, and the fault decides what happens to the outgoing data."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.zookeeper.session import Create, SetData
from pytest_kcontroller.zookeeper.txn import Txn

SESSION_MS = 1000


class Scenario:
    """A three-node cluster. After `reach`, `node` is the controller, frozen while it creates a topic."""

    def __init__(self, world: World, cluster: SimCluster) -> None:
        self.world, self.cluster = world, cluster
        self.node = self.session = -1

    async def reach(self, point: str, count: int) -> None:
        self.node = await self.cluster.wait_for_controller(timeout_s=5)
        await self.cluster.wait_until_converged(timeout_s=5)
        status = await self.cluster.control.status(self.node)
        assert status is not None
        self.session = status.session
        reaching = asyncio.create_task(self.cluster.crash_points.reach(self.cluster.nodes, point, count))
        await asyncio.sleep(0)
        await self.cluster.create_topic("t", partitions=3, replication_factor=3)
        assert await reaching == self.node

    def writes(self) -> list[Txn]:
        """Returns the controller session's writes to the topic."""
        txns = [txn for _, txn in self.world.zookeeper.txns if txn.session == self.session]
        return [txn for txn in txns if any("/topics/t" in (op.path or "") for op in txn.ops)]

    def roles(self) -> list[dict[str, Any]]:
        return [event for event in self.world.events if event["kind"].startswith("broker.become-")]


def run_scenario(directory: Path, work: Callable[[Scenario], Awaitable[None]]) -> None:
    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, 1), scheduler.process("engine")

        async def run() -> None:
            settings = ClusterSettings(nodes=3, session_timeout_ms=SESSION_MS)
            cluster = await SimCluster.start(world, settings, directory, on_exit=lambda *_: None, loop=loop)
            try:
                await work(Scenario(world, cluster))
            finally:
                await cluster.stop()

        scheduler.run_until_complete(loop.create_task(run()))


@pytest.mark.parametrize(("point", "effects"), [("write", 1), ("written", 2)])
def test_kill_at_second_write_is_before_or_after_it_is_applied(tmp_path: Path, point: str, effects: int) -> None:
    async def work(scenario: Scenario) -> None:
        await scenario.reach(point, 2)
        await scenario.cluster.kill(scenario.node)
        await scenario.cluster.crash_points.thaw(scenario.node)
        await scenario.cluster.wait_for_controller(other_than=scenario.node, timeout_s=5)
        assert len(scenario.writes()) == effects

    run_scenario(tmp_path, work)


def test_rare_point_skips_kinds_of_write_seen_before(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        cluster = scenario.cluster
        await cluster.create_topic("s")
        await cluster.wait_until_converged(timeout_s=5)
        reaching = asyncio.create_task(cluster.crash_points.reach(cluster.nodes, "rare-written", 1))
        await asyncio.sleep(0)
        await cluster.create_topic("t")
        await cluster.wait_until_converged(timeout_s=5)
        assert not reaching.done(), "the same has been written for s"
        await cluster.admin.submit(Create("/admin/delete_topics/s"))
        assert await reaching == await cluster.controller()
        await cluster.crash_points.thaw(await reaching)
        reaching = asyncio.create_task(cluster.crash_points.reach(cluster.nodes, "rare-write", 1))
        await cluster.crash_points.thaw(await reaching)
        await cluster.wait_until_converged(timeout_s=5)

    run_scenario(tmp_path, work)


def test_pause_before_a_write_holds_it_until_resume(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        await scenario.reach("write", 1)
        await scenario.cluster.pause(scenario.node)
        await scenario.cluster.crash_points.thaw(scenario.node)
        await asyncio.sleep(0.3)
        assert scenario.writes() == []
        await scenario.cluster.resume(scenario.node)
        await scenario.cluster.wait_until_converged(timeout_s=5)
        assert scenario.writes()
        assert await scenario.cluster.controller() == scenario.node

    run_scenario(tmp_path, work)


def test_write_held_past_session_expiry_is_never_applied(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        await scenario.reach("write", 1)
        await scenario.cluster.pause(scenario.node)
        await scenario.cluster.crash_points.thaw(scenario.node)
        await scenario.cluster.wait_for_controller(other_than=scenario.node, timeout_s=5)
        await scenario.cluster.resume(scenario.node)
        await scenario.cluster.wait_until_converged(timeout_s=5)
        assert scenario.writes() == []

    run_scenario(tmp_path, work)


def test_kill_at_a_request_drops_the_request(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        await scenario.reach("request", 1)
        assert scenario.writes()
        await scenario.cluster.kill(scenario.node)
        await scenario.cluster.crash_points.thaw(scenario.node)
        await asyncio.sleep(SESSION_MS / 2000)
        assert scenario.roles() == [], "no new controller is elected yet"
        await scenario.cluster.restart(scenario.node)
        await scenario.cluster.wait_until_converged(timeout_s=5)
        assert scenario.roles()

    run_scenario(tmp_path, work)


def test_thaw_without_a_fault_loses_nothing(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        for number, point in enumerate(("write", "written", "request")):
            await scenario.cluster.wait_until_converged(timeout_s=5)
            reaching = asyncio.create_task(scenario.cluster.crash_points.reach(scenario.cluster.nodes, point, 1))
            await asyncio.sleep(0)
            await scenario.cluster.create_topic(f"t{number}")
            node = await reaching
            assert scenario.cluster.process_state(node) == "S", "a frozen node is not reported as paused"
            await scenario.cluster.crash_points.thaw(node)
        await scenario.cluster.wait_until_converged(timeout_s=5)

    run_scenario(tmp_path, work)


def test_harness_writes_do_not_trigger_and_the_wait_can_be_cancelled(tmp_path: Path) -> None:
    async def work(scenario: Scenario) -> None:
        await scenario.cluster.wait_until_converged(timeout_s=5)
        with pytest.raises(TimeoutError):
            async with within(1):
                reaching = asyncio.create_task(scenario.cluster.crash_points.reach(scenario.cluster.nodes, "write", 1))
                await scenario.cluster.admin.submit(SetData("/brokers", b""))
                await reaching
        await scenario.cluster.create_topic("t")
        await scenario.cluster.wait_until_converged(timeout_s=5)

    run_scenario(tmp_path, work)
