"""Runs scenarios with simulated nodes, ZooKeeper and stub brokers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import Transport
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.zookeeper.session import Exists
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import CONTROLLER
from tests.fidelity.scenarios.records import Entry, Record
from tests.fidelity.scenarios.replay import Replay
from tests.fidelity.scenarios.scene import SESSION_MS, STUB_SESSION_MS

T = TypeVar("T")

STUB_PORT = 9092
QUIET_US, TIMEOUT_US = 800_000, 20_000_000
"""The cluster has settled when ZooKeeper and the stubs have been quiet for QUIET_US. Waiting stops after TIMEOUT_US."""
POLL_S = 0.1


class SimulatedBackend:
    """A scene.Backend in simulation."""

    def __init__(self, world: World, cluster: SimCluster, loop: SimLoop) -> None:
        self._world, self.cluster, self._loop = world, cluster, loop

    def stub(self, number: int) -> StubBroker:
        machine = f"stub-{number}"
        runtime = self._world.runtime(self._loop, machine, session_timeout_ms=STUB_SESSION_MS)
        return StubBroker(number, runtime, address=Address(machine, STUB_PORT))

    def address_of(self, node: int) -> tuple[Transport, Address]:
        return self.cluster.route("player", str(node))

    async def settle(self, stubs: Sequence[StubBroker]) -> bool:
        """Waits for a quiet period, as the recorder did. Waiting is free in simulated time."""
        clock, admin = self._world.clock, self.cluster.admin
        started = changed = clock.now_us()
        zxid = admin.last_zxid
        while True:
            await asyncio.sleep(POLL_S)
            await admin.submit(Exists(CONTROLLER))
            now = clock.now_us()
            if admin.last_zxid != zxid:
                zxid, changed = admin.last_zxid, now
            if now - max(changed, *(stub.requests[-1].at_us for stub in stubs if stub.requests)) > QUIET_US:
                return True
            if now - started > TIMEOUT_US:
                return False

    async def end_session(self, node: int) -> None:
        self._world.zookeeper.expire(self.cluster.sessions(node)[-1].session_id)

    async def txns(self) -> Sequence[Txn]:
        return [txn for _, txn in self._world.zookeeper.txns]


def run_simulated(
    action: Callable[[SimulatedBackend], Awaitable[T]], directory: Path, *, config: Mapping[str, Any] | None = None
) -> T:
    """Starts a cluster with this configuration and returns the result of `action`."""
    results: list[T] = []

    async def main() -> None:
        settings = ClusterSettings(nodes=2, session_timeout_ms=SESSION_MS, config=config or {})
        cluster = await SimCluster.start(world, settings, directory, on_exit=lambda *_: None, loop=loop)
        results.append(await action(SimulatedBackend(world, cluster, loop)))
        await cluster.stop()

    with Scheduler() as scheduler, unscaled():
        world, loop = World(scheduler, seed=1), scheduler.process("player")
        scheduler.run_until_complete(loop.create_task(main(), name="player"))
    return results[0]


def replay_simulated(record: Record, directory: Path) -> list[Entry]:
    """Replays a recording and returns the log."""
    return run_simulated(lambda backend: Replay(backend, record).run(), directory)
