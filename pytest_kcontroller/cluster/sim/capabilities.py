"""The capabilities of a simulated cluster."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from pytest_kcontroller.broker.log_dir import CHECKPOINT, log_dir_names, parse_checkpoint
from pytest_kcontroller.cluster.capabilities import (
    Clocks,
    CrashPoints,
    Disks,
    Holds,
    NodeStatus,
    Reports,
    SessionClose,
    SimulatorFaults,
    SizedDisks,
)
from pytest_kcontroller.cluster.sim.node import SimNode
from pytest_kcontroller.cluster.sim.phases import Phases
from pytest_kcontroller.cluster.usage_errors import already_failed, check_log_dir
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.toxics import Direction
from pytest_kcontroller.sim import crash_points
from pytest_kcontroller.sim.link import Link
from pytest_kcontroller.sim.world import World


class SimControl(Holds, Reports, Clocks, SessionClose):
    """Calls into a node directly, where a real cluster uses the control socket."""

    def __init__(self, nodes: Mapping[int, SimNode]) -> None:
        self._nodes = nodes

    async def status(self, node: int) -> NodeStatus | None:
        return self._nodes[node].report()

    async def caught_up(self, node: int) -> NodeStatus | None:
        return self._nodes[node].report(include_in_flight=True)

    async def metadata(self, node: int) -> Mapping[str, Any] | None:
        return self._nodes[node].metadata()

    async def metrics(self, node: int) -> Mapping[str, Any] | None:
        return self._nodes[node].metrics()

    async def hold(self, node: int, point: str) -> None:
        self._nodes[node].runtime.holds.arm(point)

    async def release(self, node: int, point: str) -> None:
        self._nodes[node].runtime.holds.release(point)

    async def lose(self, node: int, point: str, count: int) -> None:
        self._nodes[node].runtime.holds.lose(point, count)

    async def close_session(self, node: int) -> None:
        self._nodes[node].close_session()

    async def jump(self, node: int, by_ms: int) -> None:
        self._nodes[node].runtime.clock.jump(by_ms)

    async def wall_ms(self, node: int) -> int | None:
        status = self._nodes[node].report()
        return None if status is None else int(status.raw["wall_ms"])


class SimCrashPoints(CrashPoints):
    def __init__(self, world: World, nodes: Mapping[int, SimNode]) -> None:
        self._nodes = nodes
        self._points = crash_points.CrashPoints(world, _Machines(nodes, Phases(world)))

    async def reach(self, nodes: Sequence[int], point: str, count: int) -> int:
        return _node_id(await self._points.wait([self._nodes[node].machine for node in nodes], point, count))

    async def thaw(self, node: int) -> None:
        self._nodes[node].thaw()

    def last_step(self, node: int) -> tuple[str, str]:
        return self._points.last_step[self._nodes[node].machine]


class _Machines(crash_points.Machines):
    def __init__(self, nodes: Mapping[int, SimNode], phases: Phases) -> None:
        self._nodes = nodes
        self._phases = phases

    def phase(self, machine: str) -> str | None:
        node = self._nodes[_node_id(machine)]
        if not node.responsive or node.frozen:
            return None
        return crash_points.SHUTDOWN if node.stopping else self._phases.of(machine)

    def freeze(self, machine: str, link: Link | None = None, direction: Direction = "upstream") -> None:
        self._nodes[_node_id(machine)].freeze(link, direction)

    def freeze_before_zookeeper(self, machine: str) -> None:
        self._nodes[_node_id(machine)].freeze_write()

    def thaw(self, machine: str) -> None:
        self._nodes[_node_id(machine)].thaw()


def _node_id(machine: str) -> int:
    return int(machine.removeprefix("node-"))


class SimDisks(Disks, SizedDisks):
    def __init__(self, nodes: Mapping[int, SimNode], log_dirs: int) -> None:
        self._nodes = nodes
        self._names = log_dir_names(log_dirs)

    def files(self, node: int) -> Mapping[str, int]:
        return self._nodes[node].disk.files

    def wipe(self, node: int) -> None:
        self._nodes[node].disk.wipe()

    def log_dirs_of(self, node: int) -> Mapping[str, Collection[str]]:
        disk = self._nodes[node].disk
        online = [name for name in self._names if not disk.has_failed(name)]
        checkpoints = {
            name: disk.read_durable(f"{name}/{CHECKPOINT}" if name else CHECKPOINT) or b"" for name in online
        }
        return {name: [str(tp) for tp in parse_checkpoint(data)] for name, data in checkpoints.items()}

    def fail_log_dir(self, node: int, name: str) -> None:
        check_log_dir(node, name, self._names)
        disk = self._nodes[node].disk
        if disk.has_failed(name):
            raise EnvironmentFailure(already_failed(name, node))
        disk.fail_directory(name)

    def repair_log_dir(self, node: int, name: str) -> None:
        check_log_dir(node, name, self._names)
        self._nodes[node].disk.repair_directory(name)

    async def fill_disk(self, node: int) -> None:
        self._nodes[node].disk.fill()

    def free_disk(self, node: int) -> None:
        self._nodes[node].disk.free()


class SimFaults(SimulatorFaults):
    def __init__(self, world: World, nodes: Mapping[int, SimNode]) -> None:
        self._world = world
        self._nodes = nodes

    def revert_last_write(self, node: int, *, torn: bool) -> str | None:
        return self._nodes[node].disk.lose_last_write(torn=torn)

    def delay_removal(self, delay_ms: int) -> None:
        self._world.zookeeper.removal_delay_us = delay_ms * 1000

    def lag(self, node: int, lag_ms: int) -> None:
        self._nodes[node].zookeeper_link.follow(lag_ms * 1000)

    def lag_of(self, node: int) -> tuple[int, int]:
        follower = self._nodes[node].zookeeper_link.follower
        return (0, 0) if follower is None else (follower.lag_us // 1000, follower.behind)
