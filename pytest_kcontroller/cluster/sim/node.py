"""One node of the `sim` backend."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from pytest_kcontroller.cluster.capabilities import NodeStatus
from pytest_kcontroller.cluster.contract import NodeSession
from pytest_kcontroller.cluster.reports import status_of
from pytest_kcontroller.cluster.usage_errors import not_responding, not_running
from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.model.process_states import PAUSED, RUNNING
from pytest_kcontroller.model.toxics import STREAMS, Direction, Toxic
from pytest_kcontroller.node.main import Node, exit_reason
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.runtime.scheduler import SimLoop
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.sim.disk import SimDisk
from pytest_kcontroller.sim.link import Link
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.sim.zookeeper.link import Connection, ZkLink

SIGKILLED = -9


class SimNode:
    """A simulated machine and its current process. The process's loop is named like its history file, e.g. `node-1.2`."""

    def __init__(self, world: World, settings: NodeSettings, exited: Callable[[int, int], None]) -> None:
        self._world = world
        self._settings = settings
        self._exited = exited
        self.machine = f"node-{settings.node_id}"
        self._starts = 0
        self._loop: SimLoop | None = None
        self._task: asyncio.Task[None] | None = None
        self._node: Node | None = None
        self._runtime: SimRuntime | None = None
        self.status: int | None = None
        self.reason = ""
        """The error that ended the latest process, if any."""
        self._paused = False
        self.frozen = False
        """True at a crash point. The node does not run, but unlike a paused node it still reports its status."""
        self.stopping = False
        """Whether the current process has received SIGTERM."""
        self.held: list[tuple[Link, Direction]] = []
        """The links that hold back what the node was about to send when it was frozen."""
        self.write_held = False
        """True while the ZooKeeper link holds back the write at which the node was frozen."""
        self._in_flight = 0
        """The number of ZooKeeper requests that were in flight before the write at which the node was frozen."""

    @property
    def alive(self) -> bool:
        return self._loop is not None and self._loop.alive and self.status is None

    @property
    def responsive(self) -> bool:
        return self.alive and not self._paused

    @property
    def disk(self) -> SimDisk:
        return self._world.disk(self.machine)

    @property
    def zookeeper_link(self) -> ZkLink:
        return self._world.zookeeper.link(self.machine)

    @property
    def session(self) -> NodeSession | None:
        """The current process's latest session. A killed process's handshake may reach the server after its own."""
        link = self.zookeeper_link
        if self.alive and not link.rejected:
            for number in range(len(link.grants), 0, -1):
                if link.grants[number - 1].client.alive:
                    return _granted(link.grants[number - 1], number)
        return None

    @property
    def sessions(self) -> tuple[NodeSession, ...]:
        newest = {grant.session: (grant, number) for number, grant in enumerate(self.zookeeper_link.grants, start=1)}
        return tuple(_granted(grant, number) for grant, number in newest.values())

    def start(self, plugins: object) -> None:
        self.thaw()  # discards what a process that was killed at a crash point was about to send
        self._starts += 1
        self._paused = self.stopping = False
        name = self.machine if self._starts == 1 else f"{self.machine}.{self._starts}"
        self.status = None
        self.reason = ""
        self._loop = loop = self._world.scheduler.process(name)
        self._runtime = self._world.runtime(loop, self.machine, session_timeout_ms=self._settings.session_timeout_ms)
        self._node = Node(self._runtime, self._settings, plugins)  # type: ignore[arg-type]
        self._task = loop.create_task(self._node.run_recorded(self._starts, ready=lambda _: None), name="node")
        self._task.add_done_callback(self._on_task_done)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        """Exits when the main task ends, with the status that a real node would have (node/process.py)."""
        error = None if task.cancelled() else task.exception()
        self.reason = "" if error is None else exit_reason(error)
        known = error if isinstance(error, KControllerError) else KControllerError
        self._exit(0 if error is None else known.exit_status)

    def _exit(self, status: int) -> None:
        assert self._loop is not None
        self.status = status
        self._world.scheduler.kill(self._loop)
        self._exited(self._settings.node_id, status)

    def kill(self) -> int:
        self._check_running("SIGKILL")
        self._exit(SIGKILLED)
        return SIGKILLED

    def terminate(self) -> None:
        """Simulates SIGTERM. A paused node handles it when it resumes."""
        self._check_running("SIGTERM")
        assert self._loop is not None and self._task is not None and self._node is not None
        self.stopping = True
        self._loop.call_soon(self._node.stop, self._task)

    def _check_running(self, signal: str) -> None:
        if not self.alive:
            raise not_running(self._settings.node_id, f"receive {signal}")

    def pause(self) -> None:
        self._check_running("SIGSTOP")
        self._paused = True
        self._update_scheduling()

    def resume(self) -> None:
        self._paused = False
        self._update_scheduling()

    def freeze(self, link: Link | None, direction: Direction = "upstream") -> None:
        """Freezes the node immediately. `link`, if given, holds back the data that the node sends from now on."""
        self.frozen = True
        if link is not None:
            link.hold(direction)
            self.held.append((link, direction))
        self._update_scheduling()

    def freeze_write(self) -> None:
        self._in_flight = self.zookeeper_link.in_flight
        self.write_held = True
        self.freeze(None)

    def thaw(self) -> None:
        """Lets the node continue. If it was killed while frozen, the held data is discarded."""
        self.frozen = False
        if not self.alive:
            for link, _ in self.held:
                link.disable()
                link.enable()
            if self.write_held:
                self.zookeeper_link.reset(arriving=self._in_flight)
        self._update_scheduling()

    def impair_zookeeper(self, toxic: Toxic) -> None:
        self.zookeeper_link.impair(toxic)
        self._update_scheduling()

    def restore_zookeeper(self, toxic: Toxic) -> None:
        self.zookeeper_link.restore(toxic)
        self._update_scheduling()

    def _update_scheduling(self) -> None:
        """Applies the paused and frozen flags. Held data stays held while either is set."""
        stopped = self.alive and (self._paused or self.frozen)
        if not stopped:
            for link, direction in self.held:
                link.release(direction=direction)
            self.held.clear()
            self.write_held = False
        self.zookeeper_link.hold(STREAMS if self.write_held else self.zookeeper_link.cut_directions)
        if self._loop is None or not self.alive:
            return
        if stopped:
            self._world.scheduler.pause(self._loop)
        elif self._loop.paused:
            self._world.scheduler.resume(self._loop)

    def state(self) -> str | None:
        if not self.alive or self._loop is None:
            return None
        return PAUSED if self._paused else RUNNING

    def report(self, *, include_in_flight: bool = False) -> NodeStatus | None:
        """With `include_in_flight`, undelivered ZooKeeper events count as pending."""
        if not self.responsive or self._node is None:
            return None
        report = self._node.report()
        if include_in_flight:
            report = replace(report, pending=report.pending + self.zookeeper_link.undelivered_events)
        return status_of(self._settings.node_id, report.to_json())

    def metadata(self) -> Mapping[str, Any] | None:
        return self._node.metadata() if self.responsive and self._node is not None else None

    def metrics(self) -> Mapping[str, Any] | None:
        return self._node.metrics() if self.responsive and self._node is not None else None

    def set_held(self, held: tuple[int, ...]) -> None:
        """Notifies this process and later ones of the held nodes. A paused node reacts when it resumes."""
        self._settings = replace(self._settings, held=held)
        if self.alive:
            assert self._loop is not None and self._node is not None
            self._loop.call_soon(self._node.set_held, held)

    def close_session(self) -> None:
        """Tells the node to close its session. A paused node does so when it resumes."""
        self._check_running("close its session")
        assert self._loop is not None and self._node is not None
        self._loop.call_soon(self._node.close_session)

    @property
    def runtime(self) -> SimRuntime:
        """The runtime of the current process. Raises EnvironmentFailure if the node has exited or is paused."""
        if not self.responsive or self._runtime is None:
            raise not_responding(self._settings.node_id)
        return self._runtime


def _granted(connection: Connection, number: int) -> NodeSession:
    session = connection.session
    assert session is not None
    return NodeSession(
        session_id=session.id,
        password=session.password,
        timeout_ms=session.timeout_ms,
        connected=connection.open,
        connection=number,
    )
