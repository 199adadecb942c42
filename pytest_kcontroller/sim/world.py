"""A simulated world: a scheduler, a network, a ZooKeeper server, disks and one shared history."""

from typing import Any

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.runtime.simulated import SimClock, SimRuntime
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.sim.network import SimNetwork
from pytest_kcontroller.sim.tap import Tap
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.sim.zookeeper.session import SimConnector


class World:
    """A simulated world. Its behaviour is determined by `seed` and the operations applied to it."""

    def __init__(self, scheduler: Scheduler, seed: int) -> None:
        self.scheduler = scheduler
        self.seed = seed
        self.events: list[dict[str, Any]] = []
        """The history of all processes, in order of occurrence."""
        rng = NamedRng(seed)
        self.zookeeper = SimZooKeeper(scheduler, rng)
        self.network = SimNetwork(scheduler, rng)
        self.clock = SimClock(scheduler)
        self._disks: dict[str, SimDisk] = {}
        self._rng = rng

    def disk(self, name: str) -> SimDisk:
        """Returns the disk of the named machine. It survives process restarts."""
        if (disk := self._disks.get(name)) is None:
            disk = self._disks[name] = SimDisk(self._rng, name, self.clock.now_us)
            disk.tap = self.network.tap
        return disk

    def observe(self, tap: Tap) -> None:
        """Shows all connections and disks to `tap`. Call this before the first process starts."""
        self.network.tap = tap

    def runtime(self, loop: SimLoop, machine: str, *, session_timeout_ms: int) -> SimRuntime:
        """Returns the runtime of a process on `machine`, with that machine's links and disk."""
        return SimRuntime(
            loop,
            self.seed,
            self.events,
            zookeeper=SimConnector(self.zookeeper, loop, timeout_ms=session_timeout_ms, link=machine),
            transport=self.network.transport(loop, machine),
            disk=self.disk(machine),
        )
