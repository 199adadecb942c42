"""Crash points: exact moments at which the simulator can freeze a node, so that a fault hits it there.

write         a write is about to be sent to ZooKeeper
written       ZooKeeper has applied a write, but has not sent the response
request       a request is about to be sent to another node, on the control plane
rare-write    like `write`, for a kind of write that occurs at most `count` times in ZooKeeper's log, including this one
rare-written  like `written`, with the same condition
step          the moment before or after a ZooKeeper operation, or at which a request or response is sent or received
PHASE         like `step`, but only in that phase of a node's life

These two count kinds of step (steps.py) and ignore repetitions, so a uniform count makes each kind equally likely.

append           records have been appended to a log, by a leader or a follower
acknowledgement  the response to a Produce request is about to be sent
truncation       a log has been truncated, to follow a leader or in the recovery after a start
checkpoint       the high watermarks have been written
isr-change       a leader is about to send AlterPartition, or to handle the response

At a disk write, the node's code runs on to its next `await`.

The kind of a write is its operation (create, set, delete), the first two components of its path, and the depth of the
path. A multi is as rare as its rarest operation. A frozen node stops at once, and its outgoing data waits until `thaw`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from pytest_kcontroller.sim.steps import api_name, disk_step, zookeeper_step
from pytest_kcontroller.zookeeper.session import Create, Delete, Multi, Request, SetData, Sync

if TYPE_CHECKING:
    from pytest_kcontroller.model.toxics import Direction
    from pytest_kcontroller.sim.link import Link
    from pytest_kcontroller.sim.tap import DiskChange
    from pytest_kcontroller.sim.world import World

WRITE = "write"
WRITTEN = "written"
REQUEST = "request"
RARE_WRITE = "rare-write"
RARE_WRITTEN = "rare-written"
STARTUP = "startup"
CATCH_UP = "catch-up"
FAILOVER = "failover"
RESIGNATION = "resignation"
RECONNECTION = "reconnection"
SHUTDOWN = "shutdown"
STEADY = "steady"
PHASES = (STARTUP, CATCH_UP, FAILOVER, RESIGNATION, RECONNECTION, SHUTDOWN)
STEP = "step"
STEP_POINTS = (STEP, *PHASES)
DATA_POINTS = ("append", "acknowledgement", "truncation", "checkpoint", "isr-change")
CRASH_POINTS = (WRITE, WRITTEN, REQUEST, RARE_WRITE, RARE_WRITTEN, *STEP_POINTS, *DATA_POINTS)

_Kind = tuple[str, ...]
_NAMES = {Create: "create", SetData: "set", Delete: "delete"}
_FRAME_STEPS = {
    ("upstream", False): "before sending {}",
    ("upstream", True): "before handling {}",
    ("downstream", False): "before responding to {}",
    ("downstream", True): "before handling the response to {}",
}
_DATA_STEPS = {
    "after appending to a log": "append",
    "before responding to Produce": "acknowledgement",
    "after truncating a log": "truncation",
    "after writing the high watermarks": "checkpoint",
    "before sending AlterPartition": "isr-change",
    "before handling the response to AlterPartition": "isr-change",
}
"""Maps a step to the one of DATA_POINTS that counts it."""


class Machines(Protocol):
    """The machines that crash points act on. The methods are called synchronously, inside a node's code."""

    def phase(self, machine: str) -> str | None:
        """Returns the phase of a node, or None if it is down, paused or frozen."""
        ...

    def freeze(self, machine: str, link: Link | None = None, direction: Direction = "upstream") -> None:
        """Stops the machine. That direction of `link` holds back what the machine is about to send."""
        ...

    def freeze_before_zookeeper(self, machine: str) -> None:
        """Stops the machine, and holds back the ZooKeeper request that it is about to send."""
        ...

    def thaw(self, machine: str) -> None: ...


@dataclass(eq=False, slots=True)
class _Armed:
    point: str
    remaining: dict[str, int]
    """Per machine: how many more times it must reach the crash point or, for a rare point, the rarity threshold."""
    reached: asyncio.Future[str]
    seen: set[str] = field(default_factory=set)
    """The kinds of step that have been counted, on any of the machines."""


class CrashPoints:
    """The crash points of a simulation."""

    def __init__(self, world: World, machines: Machines) -> None:
        self._world = world
        self._machines = machines
        self.last_step: dict[str, tuple[str, str]] = {}
        """The phase and the step at which each machine was last frozen by one of STEP_POINTS or DATA_POINTS."""
        self._armed: list[_Armed] = []
        self._kind_counts: Counter[_Kind] = Counter()
        """Accepted writes by kind, in the part of ZooKeeper's log that has been scanned."""
        self._scanned = 0

    async def wait(self, machines: Iterable[str], point: str, count: int) -> str:
        """Waits until one of `machines` is frozen at `point`, and returns that machine.

        `count` selects the n-th occurrence from now. For a rare point it is the rarity threshold.
        """
        armed = _Armed(point, dict.fromkeys(machines, count), asyncio.get_running_loop().create_future())
        self._armed.append(armed)
        for machine in armed.remaining if point in DATA_POINTS else ():
            self._world.disk(machine).on_change = self._disk_changed
        self._update_callbacks()
        try:
            return await asyncio.shield(armed.reached)
        except asyncio.CancelledError:
            if armed.reached.done():  # reached just as the wait was cancelled
                self._machines.thaw(armed.reached.result())
            raise
        finally:
            if armed in self._armed:
                self._armed.remove(armed)
            self._update_callbacks()

    def _update_callbacks(self) -> None:
        """Installs callbacks only for armed points, because they run on hot paths."""
        zookeeper = self._world.zookeeper
        network = self._world.network
        points = {armed.point for armed in self._armed}
        steps = not points.isdisjoint(STEP_POINTS)
        zookeeper.on_submit = self._submitted if steps or points & {WRITE, RARE_WRITE} else None
        zookeeper.on_request = self._served if steps or points & {WRITTEN, RARE_WRITTEN} else None
        network.on_frame = self._frame if steps or not points.isdisjoint(DATA_POINTS) else None
        network.on_send = self._sent if REQUEST in points else None

    def _submitted(self, machine: str, request: Request) -> None:
        if _is_write(request):
            self._count(machine, WRITE, None)
            self._check_rare(machine, RARE_WRITE, request, before=True)
        waiting = self._in_phase(machine) if _is_step(request) else []
        if waiting and self._step(waiting, machine, f"before {zookeeper_step(request)}"):
            self._machines.freeze_before_zookeeper(machine)

    def _served(self, machine: str, request: Request, done: bool) -> None:
        if done and _is_write(request):
            self._count(machine, WRITTEN, None)
            self._check_rare(machine, RARE_WRITTEN, request, before=False)
        waiting = self._in_phase(machine) if done and _is_step(request) else []
        if waiting and self._step(waiting, machine, f"after {zookeeper_step(request)}"):
            self._machines.freeze(machine)

    def _frame(self, link: Link, direction: Direction, arrives: bool, request: bytes) -> None:
        machine = link.target if (direction == "upstream") == arrives else link.source
        if (api := api_name(request)) is None:
            return
        step = _FRAME_STEPS[direction, arrives].format(api)
        if self._step(self._in_phase(machine), machine, step) or self._data_step(machine, step):
            self._machines.freeze(machine, None if arrives else link, direction)

    def _disk_changed(self, change: DiskChange) -> None:
        if self._armed and (step := disk_step(change)) is not None and self._data_step(change.machine, step):
            self._machines.freeze(change.machine)

    def _data_step(self, machine: str, step: str) -> bool:
        """Like `_step`, for DATA_POINTS."""
        for armed in self._waiting(machine, _DATA_STEPS[step]) if step in _DATA_STEPS else ():
            if self._machines.phase(machine) is not None:
                armed.remaining[machine] -= 1
                if armed.remaining[machine] == 0:
                    self._complete(armed, machine, step)
                    return True
        return False

    def _complete(self, armed: _Armed, machine: str, step: str) -> None:
        self._armed.remove(armed)
        self.last_step[machine] = self._machines.phase(machine) or STEADY, step
        armed.reached.set_result(machine)

    def _in_phase(self, machine: str) -> list[_Armed]:
        """Returns the points that count this machine's next step."""
        waiting = [armed for armed in self._armed if armed.point in STEP_POINTS and machine in armed.remaining]
        if not waiting or (phase := self._machines.phase(machine)) is None:
            return []
        return [armed for armed in waiting if armed.point in (STEP, phase)]

    def _step(self, waiting: list[_Armed], machine: str, step: str) -> bool:
        """Counts a step, and returns whether it completes a point. The caller then freezes the machine."""
        for armed in waiting:
            if step not in armed.seen and len(armed.seen) + 1 >= armed.remaining[machine]:
                self._complete(armed, machine, step)
                return True
            armed.seen.add(step)
        return False

    def _sent(self, link: Link, _: int) -> None:
        """Counts a request that a node sends. Ignores the harness's, which use the same links from another process."""
        process = getattr(asyncio.get_running_loop(), "name", "")
        if process.partition(".")[0] == link.source and not link.plane:
            self._count(link.source, REQUEST, link)

    def _count(self, machine: str, point: str, link: Link | None) -> None:
        for armed in self._waiting(machine, point):
            armed.remaining[machine] -= 1
            if armed.remaining[machine] == 0:
                self._trigger(armed, machine, point, link)

    def _check_rare(self, machine: str, point: str, request: Request, *, before: bool) -> None:
        """Triggers the rare points that this write satisfies. With `before`, the write is not in ZooKeeper's log yet."""
        if waiting := self._waiting(machine, point):
            self._scan_log()
            occurrences = min((self._kind_counts[kind] for kind in _kinds(request)), default=0) + before
            for armed in waiting:
                if occurrences <= armed.remaining[machine]:
                    self._trigger(armed, machine, WRITE if before else WRITTEN, None)

    def _waiting(self, machine: str, point: str) -> list[_Armed]:
        return [armed for armed in self._armed if armed.point == point and machine in armed.remaining]

    def _trigger(self, armed: _Armed, machine: str, point: str, link: Link | None) -> None:
        self._armed.remove(armed)
        if point == WRITE:
            self._machines.freeze_before_zookeeper(machine)
        else:
            self._machines.freeze(machine, link)
        armed.reached.set_result(machine)

    def _scan_log(self) -> None:
        """Counts the transactions that ZooKeeper has logged since the last scan."""
        txns = self._world.zookeeper.txns
        for _, txn in txns[self._scanned :]:
            if not txn.rejected:
                writes = [(op.type, op.path) for op in txn.ops if op.path and op.type != "check"]
                self._kind_counts.update(dict.fromkeys(_kind(operation, path) for operation, path in writes).keys())
        self._scanned = len(txns)


def _is_step(request: Request) -> bool:
    """Returns whether the request counts as a step. A sync changes nothing, and would shift stored schedules' counts."""
    return not isinstance(request, Sync)


def _is_write(request: Request) -> bool:
    return isinstance(request, Create | SetData | Delete | Multi)


def _kinds(request: Request) -> list[_Kind]:
    ops = request.ops if isinstance(request, Multi) else (request,)
    return [_kind(_NAMES[type(op)], op.path) for op in ops if isinstance(op, Create | SetData | Delete)]


def _kind(operation: str, path: str) -> _Kind:
    names = path.split("/")
    return ("create" if operation.startswith("create") else operation, *names[1:3], str(len(names)))
