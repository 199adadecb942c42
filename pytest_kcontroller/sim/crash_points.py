"""Crash points: exact moments at which the simulator can freeze a node, so that a fault hits it there.

write         a write is about to be sent to ZooKeeper
written       ZooKeeper has applied a write, but has not sent the response
request       a request is about to be sent to another node, on the control plane
rare-write    like `write`, for a kind of write that occurs at most `count` times in ZooKeeper's log, including this one
rare-written  like `written`, with the same condition

The kind of a write is its operation (create, set, delete), the first two components of its path, and the depth of the
path. A multi is as rare as its rarest operation. A frozen node stops at once, and its outgoing data waits until `thaw`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from pytest_kcontroller.zookeeper.session import Create, Delete, Multi, Request, SetData

if TYPE_CHECKING:
    from pytest_kcontroller.sim.link import Link
    from pytest_kcontroller.sim.world import World

WRITE, WRITTEN, REQUEST = "write", "written", "request"
RARE_WRITE, RARE_WRITTEN = "rare-write", "rare-written"
CRASH_POINTS = (WRITE, WRITTEN, REQUEST, RARE_WRITE, RARE_WRITTEN)

_Kind = tuple[str, ...]
_NAMES = {Create: "create", SetData: "set", Delete: "delete"}


@dataclass(eq=False, slots=True)
class _Armed:
    point: str
    remaining: dict[str, int]
    """Per machine: how many more times it must reach the crash point or, for a rare point, the rarity threshold."""
    reached: asyncio.Future[str]


class CrashPoints:
    """The crash points of a simulation. `freeze(machine, point, link)` is called synchronously, inside the node's code."""

    def __init__(
        self, world: World, freeze: Callable[[str, str, Link | None], None], thaw: Callable[[str], None]
    ) -> None:
        self._world, self._freeze, self._thaw = world, freeze, thaw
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
        self._update_callbacks()
        try:
            return await asyncio.shield(armed.reached)
        except asyncio.CancelledError:
            if armed.reached.done():  # reached just as the wait was cancelled
                self._thaw(armed.reached.result())
            raise
        finally:
            if armed in self._armed:
                self._armed.remove(armed)
            self._update_callbacks()

    def _update_callbacks(self) -> None:
        """Installs callbacks only for armed points, because they run on hot paths."""
        zookeeper, network = self._world.zookeeper, self._world.network
        points = {armed.point for armed in self._armed}
        zookeeper.on_submit = self._submitted if points & {WRITE, RARE_WRITE} else None
        zookeeper.on_request = self._served if points & {WRITTEN, RARE_WRITTEN} else None
        network.on_send = self._sent if REQUEST in points else None

    def _submitted(self, machine: str, request: Request) -> None:
        if _is_write(request):
            self._count(machine, WRITE, None)
            self._check_rare(machine, RARE_WRITE, request, before=True)

    def _served(self, machine: str, request: Request, done: bool) -> None:
        if done and _is_write(request):
            self._count(machine, WRITTEN, None)
            self._check_rare(machine, RARE_WRITTEN, request, before=False)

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
        self._freeze(machine, point, link)
        armed.reached.set_result(machine)

    def _scan_log(self) -> None:
        """Counts the transactions that ZooKeeper has logged since the last scan."""
        txns = self._world.zookeeper.txns
        for _, txn in txns[self._scanned :]:
            if not txn.rejected:
                writes = [(op.type, op.path) for op in txn.ops if op.path and op.type != "check"]
                self._kind_counts.update(dict.fromkeys(_kind(operation, path) for operation, path in writes).keys())
        self._scanned = len(txns)


def _is_write(request: Request) -> bool:
    return isinstance(request, Create | SetData | Delete | Multi)


def _kinds(request: Request) -> list[_Kind]:
    ops = request.ops if isinstance(request, Multi) else (request,)
    return [_kind(_NAMES[type(op)], op.path) for op in ops if isinstance(op, Create | SetData | Delete)]


def _kind(operation: str, path: str) -> _Kind:
    names = path.split("/")
    return ("create" if operation.startswith("create") else operation, *names[1:3], str(len(names)))
