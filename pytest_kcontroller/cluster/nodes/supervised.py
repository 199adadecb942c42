"""The lifecycle of one node's process: launch, readiness, signals and exit."""

import asyncio
import contextlib
import signal
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from pathlib import Path

import psutil

from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.cluster.hosts.base import Machine, ProcessSpec
from pytest_kcontroller.cluster.network.child import Child
from pytest_kcontroller.cluster.nodes.logs import process_name
from pytest_kcontroller.cluster.usage_errors import already_running, not_running
from pytest_kcontroller.errors import EnvironmentFailure, StartError
from pytest_kcontroller.infra.supervision.deadline import Deadline
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.runtime.timeouts import wait_while, within

POLL_S = 0.02
PAUSE_S = 2.0
KILL_S = 10.0


class SupervisedNode(ABC):
    """One node, whose process runs on `machine`. Subclasses define the command.

    Each start writes its own files in the run directory `run`, so the files of a killed process stay intact.
    `on_exit` gets the node id and exit status. `start_s` is the unscaled readiness timeout.
    """

    stop_signal = signal.SIGTERM
    """The signal that requests a graceful stop."""
    shutdown_signal = signal.SIGINT
    """The signal for the end of a run. SIGINT skips controlled shutdown, because no node is left to take over."""

    def __init__(self, machine: Machine, run: Path, on_exit: Callable[[int, int], None], *, start_s: float) -> None:
        self.node = machine.node
        self.machine = machine
        self.data = machine.work
        """The node's disk."""
        self.log_dirs = log_dir_names(1)
        """The names of the log directories on the disk."""
        self._run = run
        self._on_exit = on_exit
        self._start_s = start_s
        self._process: Child | None = None
        self._status: int | None = None
        """The exit status of the latest start."""
        self._watch: asyncio.Task[None] | None = None
        self._starts = 0
        self._launching = asyncio.Lock()
        self._paused = False
        self.exit_requested = False
        """True if the harness has told the latest process to exit."""

    @property
    @abstractmethod
    def _spec(self) -> ProcessSpec: ...

    @abstractmethod
    def _prepare(self) -> None:
        """Writes the files that the next process reads."""

    def partitions(self, log_dir: Path) -> list[str]:
        """Returns the partitions that are stored in a log directory."""
        return []

    @property
    def alive(self) -> bool:
        return self._watch is not None and not self._watch.done()

    @property
    def pid(self) -> int | None:
        return self._process.pid if self._process is not None and self.alive else None

    @property
    def root_pids(self) -> tuple[int, ...]:
        """A process belongs to the node if it, or one of its ancestors, is one of these. They change with each start."""
        return self.machine.root_pids

    def processes(self) -> list[psutil.Process]:
        """Returns all of the node's live processes, including those that called setsid or whose parent has exited."""
        found: list[psutil.Process] = []
        for pid in self.machine.pids():
            with contextlib.suppress(psutil.NoSuchProcess):
                found.append(psutil.Process(pid))
        return found

    def state(self) -> str | None:
        """See `Processes.process_state`."""
        return None if (pid := self.pid) is None else self.machine.state(pid)

    @property
    def log(self) -> Path:
        return self._run / "logs" / f"{self._name}.log"

    @property
    def _name(self) -> str:
        return process_name(self.node, self._starts)

    async def launch(self) -> None:
        """Starts the process without waiting for readiness. Raises UsageError if the node is running."""
        self.exit_requested = False
        async with self._launching:  # of two concurrent callers, the second must see the node alive
            if self.alive:
                raise already_running(self.node)
            self._starts += 1
            self._paused = False
            self._prepare()
            self._process = await self._spawn()
            self._watch = asyncio.create_task(self._watch_exit(self._process), name=f"watch node {self.node}")

    async def _spawn(self) -> Child:
        return await self.machine.spawn(self._spec)

    async def _watch_exit(self, process: Child) -> None:
        self._status = await self._wait_exit(process)
        self._on_exit(self.node, self._status)

    async def _wait_exit(self, process: Child) -> int:
        return await process.wait()

    async def wait_ready(self, not_ready_reason: Callable[[int], Awaitable[str | None]]) -> None:
        """Polls until `not_ready_reason` returns None. Raises StartError on a timeout, or as soon as the process exits."""
        assert self._process is not None
        deadline = Deadline(scaled(self._start_s), self.root_pids[-1] if self.root_pids else None)
        reason: str | None = "no readiness check completed"
        await self._before_polling()
        while self.alive:
            if not (remaining_s := deadline.remaining_s):
                raise self.start_error(f"{reason}{self._timeout_advice}", deadline.elapsed_s)
            with contextlib.suppress(TimeoutError):
                async with within(remaining_s):
                    reason = await not_ready_reason(self.node)
            if reason is None:
                return
            await asyncio.tasks.sleep(POLL_S)
        raise self.start_error(f"it exited with status {self._status}", deadline.elapsed_s)

    async def _before_polling(self) -> None:  # noqa: B027 - optional
        """Delays readiness polling, which takes CPU time from starting nodes."""

    @property
    def _timeout_advice(self) -> str:
        """A suffix for the readiness timeout message, starting with a semicolon."""
        return ""

    def start_error(self, phase: str, seconds: float) -> StartError:
        command = self.machine.shell_command(self._spec)
        hint = self.machine.start_hint(self._spec)
        return StartError(f"node {self.node}", phase=phase, seconds=seconds, log=self.log, command=command, hint=hint)

    async def kill(self, timeout_s: float) -> int:
        """Sends SIGKILL and returns the exit status. Raises EnvironmentFailure on a timeout."""
        return await self._exit_by(signal.SIGKILL, timeout_s)

    async def terminate(self, timeout_s: float) -> int:
        """Like `kill`, but with `stop_signal`, which starts a controlled shutdown in a broker."""
        return await self._exit_by(self.stop_signal, timeout_s)

    def request_exit(self, number: signal.Signals) -> None:
        """Signals the node to exit, without waiting. Raises UsageError if the node is not running."""
        self._signal(number)
        self.exit_requested = True

    async def pause(self) -> None:
        """Sends SIGSTOP and waits until the process has stopped, which takes time on a busy machine."""
        self._signal(signal.SIGSTOP)
        self._paused = True
        await self._wait_paused(True)

    async def resume(self) -> None:
        if self.alive:
            self._signal(signal.SIGCONT)
        self._paused = False
        await self._wait_paused(False)

    async def _wait_paused(self, paused: bool) -> None:
        """Waits for a pause or resume to take effect, at most PAUSE_S: another signal may have reversed it."""
        await wait_while(
            lambda: self.alive and (self.state() == PAUSED) is not paused, poll_s=POLL_S, timeout_s=scaled(PAUSE_S)
        )

    async def shut_down(self, timeout_s: float) -> None:
        """Resumes the process, sends `shutdown_signal`, kills it after `timeout_s`, and releases the machine."""
        try:
            if self.alive:
                await self.resume()
                await self._exit_by(self.shutdown_signal, timeout_s)
        except EnvironmentFailure:
            if self.alive:
                await self.kill(max(timeout_s, scaled(KILL_S)))
        finally:
            await self.machine.close()

    def _signal(self, number: signal.Signals) -> None:
        if (pid := self.pid) is None:
            raise not_running(self.node, f"receive {number.name}")
        with contextlib.suppress(psutil.NoSuchProcess):  # it has just exited, and the watch task will report that
            psutil.Process(pid).send_signal(number)

    async def _exit_by(self, number: signal.Signals, timeout_s: float) -> int:
        self.request_exit(number)
        return await self._wait_requested_exit(number, timeout_s)

    async def _wait_requested_exit(self, number: signal.Signals, timeout_s: float) -> int:
        try:
            async with within(timeout_s):
                await self._wait_down()
        except TimeoutError:
            message = f"node {self.node} did not exit within {timeout_s:g} s after {number.name}"
            raise EnvironmentFailure(message, where=str(self.log)) from None
        return self._status or 0

    async def _wait_down(self) -> None:
        if self._watch is not None:
            await asyncio.shield(self._watch)
