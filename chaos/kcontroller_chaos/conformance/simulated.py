"""A scene's cluster with simulated nodes, ZooKeeper and stub brokers."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from kcontroller_chaos.backends.sim import compat_mutants_of, mutant_of
from kcontroller_chaos.conformance.scene import SESSION_MS, SETTLE_S, Testbed
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import Transport
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.seams import installed
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.zookeeper.session import Exists
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import CONTROLLER

STUB_PORT = 9092
POLL_S = 0.2
MIN_QUIET_S = 0.8
"""Waiting is cheap in simulated time."""


class SimulatedTestbed(Testbed):
    def __init__(self, world: World, cluster: SimCluster, loop: SimLoop) -> None:
        self._world = world
        self._cluster = cluster
        self._loop = loop

    @property
    def cluster(self) -> SimCluster:
        return self._cluster

    def stub(self, number: int, rack: str | None) -> StubBroker:
        machine = f"stub-{number}"
        runtime = self._world.runtime(self._loop, machine, session_timeout_ms=SESSION_MS)
        return StubBroker(number, runtime, address=Address(machine, STUB_PORT), rack=rack)

    def address_of(self, node: int) -> tuple[Transport, Address]:
        return self.cluster.route("player", str(node))

    async def settle(self, stubs: Sequence[StubBroker], quiet_s: float) -> bool:
        clock = self._world.clock
        admin = self.cluster.admin
        started = changed = clock.now_us()
        zxid = admin.last_zxid
        while True:
            await asyncio.sleep(POLL_S)
            await admin.submit(Exists(CONTROLLER))
            now = clock.now_us()
            if admin.last_zxid != zxid:
                zxid = admin.last_zxid
                changed = now
            latest = max([changed, *(stub.requests[-1].at_us for stub in stubs if stub.requests)])
            if now - latest > max(quiet_s, MIN_QUIET_S) * 1e6:
                return True
            if latest - started > SETTLE_S * 1e6:
                return False

    async def end_session(self, node: int) -> None:
        self._world.zookeeper.expire(self.cluster.sessions(node)[-1].session_id)

    async def txns(self) -> Sequence[Txn]:
        return [txn for _, txn in self._world.zookeeper.txns]


def run_simulated[T](action: Callable[[Testbed], Awaitable[T]], directory: Path, settings: ClusterSettings) -> T:
    """Starts a cluster and returns the result of `action`."""
    results: list[T] = []

    async def main() -> None:
        cluster = await SimCluster.start(world, settings, directory, on_exit=lambda *_: None, loop=loop)
        results.append(await action(SimulatedTestbed(world, cluster, loop)))
        await cluster.stop()

    with Scheduler() as scheduler, unscaled(), installed(mutant_of(settings), compat_mutants_of(settings)):
        world = World(scheduler, seed=1)
        loop = scheduler.process("player")
        scheduler.run_until_complete(loop.create_task(main(), name="player"))
    return results[0]
