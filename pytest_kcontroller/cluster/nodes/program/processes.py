"""The lifecycle of a node that consists of several processes: the main process and everything that it starts.

If the main process exits by itself, the others are killed, unless the command daemonizes. The node then runs until its
last process exits.
"""

import asyncio
import contextlib
import signal
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path

import psutil

from pytest_kcontroller.cluster.capabilities import MainProcesses
from pytest_kcontroller.cluster.hosts.base import Machine
from pytest_kcontroller.cluster.network.child import Child
from pytest_kcontroller.cluster.nodes.supervised import KILL_S, PAUSE_S, SupervisedNode
from pytest_kcontroller.cluster.usage_errors import not_running
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.supervision.signalling import combined_state, freeze, send, state_of_threads
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.process_states import RUNNING
from pytest_kcontroller.runtime.timeouts import within

LAUNCHER_S = 5.0
"""How long a command that starts a daemon may keep running after the node is ready, before KC_TIMEOUT_SCALE."""


class MultiProcessNode(SupervisedNode):
    """A node whose signals reach all of its processes, unless the caller chooses the main process.

    After a requested exit of only the main process, the node is not `alive`, but keeps its other processes.
    """

    stops_main_only = False
    """Whether the stop signal goes to the main process, whose exit then kills the rest (systemd's KillMode=mixed)."""

    def __init__(self, machine: Machine, run: Path, on_exit: Callable[[int, int], None], *, start_s: float) -> None:
        super().__init__(machine, run, on_exit, start_s=start_s)
        self._first_ready_s: float | None = None
        self._daemonizes = False
        """True once the command has daemonized. It is then expected to do so at every start."""
        self._main_exited = self._keep_others = self._killed = False
        self._signalling: asyncio.Task[None] | None = None

    @property
    @abstractmethod
    def _zookeeper(self) -> str:
        """The node's ZooKeeper connect string."""

    @property
    def pid(self) -> int | None:
        return None if self._main_exited else super().pid

    def main_pid(self) -> int:
        """Returns `pid`. Raises UsageError if the node has no main process."""
        if self._daemonizes:
            raise UsageError(
                f"node {self.node} has no main process, because its command daemonizes",
                hint='run the service in the foreground, or remove processes = "main"',
            )
        if (pid := self.pid) is None:
            raise not_running(self.node, "signal its main process")
        return pid

    def state(self) -> str | None:
        """Returns the state of all processes after `pause` or without a main process, and otherwise that of the latter."""
        if self._paused or (pid := self.pid) is None:
            return combined_state(map(state_of_threads, self.machine.pids())) or (RUNNING if self.alive else None)
        if self._signalling is not None and not self._signalling.done():
            return RUNNING
        return self.machine.state(pid)

    def zookeeper_clients(self) -> list[int]:
        """Returns the processes that are connected to ZooKeeper."""
        servers = self._zookeeper.split(",")
        found: list[int] = []
        for process in self.processes():
            with contextlib.suppress(psutil.Error):
                remotes = (connection.raddr for connection in process.net_connections("tcp") if connection.raddr)
                if any(f"{remote[0].removeprefix('::ffff:')}:{remote[1]}" in servers for remote in remotes):
                    found.append(process.pid)
        return found

    # --- start and exit

    async def _spawn(self) -> Child:
        self._keep_others = self._killed = False
        child = await super()._spawn()
        self._main_exited = False
        return child

    async def wait_ready(self, not_ready_reason: Callable[[int], Awaitable[str | None]]) -> None:
        await super().wait_ready(not_ready_reason)
        if self._first_ready_s is None:
            self._first_ready_s = asyncio.get_running_loop().time()

    async def _wait_exit(self, process: Child) -> int:
        """Waits until the node is down, and returns the status of the main process or of a daemon's last process."""
        if not isinstance(process, Supervised):  # a container ends with its main process
            return await process.wait()
        status = await process.wait_child()
        self._main_exited = True
        killed = self._killed
        if self._keep_others:
            return status
        if status == 0 and not self.exit_requested and self._has_daemonized():
            self._daemonizes = True
            status = await process.wait()
        elif self.exit_requested and not killed and not self.stops_main_only:
            await self.machine.wait_empty()  # the others have received the stop signal too
        if self._killed and not killed:
            status = -signal.SIGKILL
        self.machine.kill()
        await self.machine.wait_empty()
        return status

    def _has_daemonized(self) -> bool:
        """Whether the main process, which has exited with status 0, only served to start the remaining ones."""
        if not self.machine.pids():
            return False
        if self._daemonizes or self._first_ready_s is None:
            return True
        # A start script that waits for its daemon may exit just after the readiness check has passed.
        recent = asyncio.get_running_loop().time() - self._first_ready_s < scaled(LAUNCHER_S)
        return recent and self._starts == 1 and bool(self.zookeeper_clients())

    # --- all processes

    def _check_has_processes(self, number: signal.Signals) -> None:
        if not self.alive and not self.machine.pids():
            raise not_running(self.node, f"receive {number.name}")

    def request_exit(self, number: signal.Signals) -> None:
        self._check_has_processes(number)
        self.exit_requested = True
        self._keep_others = False
        if number == signal.SIGKILL:
            self._killed = True
            try:
                send(number, self.machine.pids())
            finally:
                self.machine.kill()  # also kills what was forked meanwhile
        elif self.stops_main_only and (pid := self.pid) is not None:
            send(number, [pid])
        elif self._signalling is None or self._signalling.done():
            self._signalling = asyncio.create_task(self._signal_all(number), name=f"stop node {self.node}")

    async def _signal_all(self, number: signal.Signals) -> None:
        """Signals the processes while they are frozen, so that it misses no fork and spares what the handlers start."""
        with contextlib.suppress(EnvironmentFailure):  # a process of another user: the stop times out
            await freeze(self.machine.pids, scaled(PAUSE_S))
        with contextlib.suppress(EnvironmentFailure):
            # A container's init process would forward the signal, so the main process would receive it twice.
            send(number, [pid for pid in self.machine.pids() if pid not in self.root_pids])
        if not self._paused:
            self._continue()

    def _continue(self) -> None:
        with contextlib.suppress(EnvironmentFailure):  # a process of another user was not stopped either
            send(signal.SIGCONT, reversed(self.machine.pids()))  # children first, so that no parent sees them stopped

    async def _wait_down(self) -> None:
        if self._signalling is not None:
            await asyncio.shield(self._signalling)
        await super()._wait_down()
        if not self._keep_others and not self.alive:
            await self.machine.wait_empty()

    async def pause(self) -> None:
        self._check_has_processes(signal.SIGSTOP)
        self._paused = True
        await freeze(self.machine.pids, scaled(PAUSE_S))

    async def resume(self) -> None:
        self._paused = False
        self._continue()
        await self._wait_paused(False)

    async def shut_down(self, timeout_s: float) -> None:
        try:
            with contextlib.suppress(EnvironmentFailure, UsageError):  # it does not stop in time, or is down
                await self.resume()
                await self._exit_by(self.shutdown_signal, timeout_s)
            self._killed = True
            self.machine.kill()
            async with within(max(timeout_s, scaled(KILL_S))):
                await self._wait_down()
        except TimeoutError:
            raise EnvironmentFailure(f"node {self.node} did not exit after SIGKILL", where=str(self.log)) from None
        finally:
            await self.machine.close()

    # --- the main process

    def request_main_exit(self, number: signal.Signals) -> None:
        """Like `request_exit`, but the other processes keep running."""
        send(number, [self.main_pid()])
        self.exit_requested = self._keep_others = True

    async def end_main(self, number: signal.Signals, timeout_s: float) -> int:
        """Calls `request_main_exit` and returns the exit status. Raises EnvironmentFailure on a timeout."""
        self.request_main_exit(number)
        return await self._wait_requested_exit(number, timeout_s)

    async def pause_main(self) -> None:
        pid = self.main_pid()
        await freeze(lambda: [pid], scaled(PAUSE_S))


class NodeMainProcesses(MainProcesses):
    """Implements the capability for a cluster's nodes. `stop_s` is the unscaled timeout after the stop signal."""

    def __init__(self, nodes: Mapping[int, MultiProcessNode], stop_s: float) -> None:
        self._nodes = nodes
        self._stop_s = stop_s

    def main_pid(self, node: int) -> int:
        return self._nodes[node].main_pid()

    def holds_sessions(self, node: int) -> bool:
        return self._nodes[node].zookeeper_clients() == [self.main_pid(node)]

    async def pause(self, node: int) -> None:
        await self._nodes[node].pause_main()

    async def kill(self, node: int) -> int:
        return await self._nodes[node].end_main(signal.SIGKILL, scaled(KILL_S))

    async def terminate(self, node: int) -> None:
        self._nodes[node].request_main_exit(self._nodes[node].stop_signal)

    async def stop_node(self, node: int) -> int:
        return await self._nodes[node].end_main(self._nodes[node].stop_signal, scaled(self._stop_s))
