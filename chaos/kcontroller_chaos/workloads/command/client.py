"""One process of a user's client: starts it under a supervisor, and follows its stdout.

Like a node, the client writes to files, so the harness never blocks it and its output survives a kill.
"""

import asyncio
import signal
import sys
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import BinaryIO

from kcontroller_chaos.workloads.command.steps import InvalidStepError, Step, StepParser
from pytest_kcontroller.cluster.nodes.program.json_lines import Line, LineReader
from pytest_kcontroller.cluster.nodes.program.output import MAX_OUTPUT_BYTES, POLL_S, last_lines, shorten, size_of
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.masked_logs import capture
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.supervision.signalling import combined_state, freeze, send, state_of_threads
from pytest_kcontroller.infra.supervision.tree import descendants
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.masking import raw_log
from pytest_kcontroller.model.process_states import PAUSED
from pytest_kcontroller.runtime.nursery import Nursery, shielded
from pytest_kcontroller.runtime.ports import Clock

MAX_LINE_BYTES = 1 << 24
PAUSE_S = 2.0
"""The time for all processes of a client to stop after SIGSTOP, before KC_TIMEOUT_SCALE."""
_ADOPTS_ORPHANS = sys.platform == "linux"
"""Whether the supervisor can keep track of all processes of a client."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Launch:
    """How to start a client. `name` is the subject of messages; `log` gets its stderr, and `stdout` its steps."""

    name: str
    command: Sequence[str] = field(repr=False)  # a traceback would show their secrets
    env: Mapping[str, str] = field(repr=False)
    cwd: Path
    work: Path
    log: Path
    restarted: bool = False

    @property
    def stdout(self) -> Path:
        return self.log.with_suffix(".out.log")

    def last_output(self) -> tuple[Path, list[str]]:
        """Returns the client's last lines with their file, preferably those on stderr."""
        lines = last_lines(self.log)
        return (self.log, lines) if lines else (self.stdout, last_lines(self.stdout))

    def failure(self, what: str, hint: str = "") -> EnvironmentFailure:
        """Returns an error that quotes the client's last lines."""
        log, lines = self.last_output()
        quote = "".join(f"\n    {line}" for line in lines)
        ending = f"; the last lines of {log}:{quote}" if lines else "; it printed nothing"
        return EnvironmentFailure(f"{self.name} {what}{ending}", hint=hint)

    def invalid(self, error: InvalidStepError) -> EnvironmentFailure:
        what = f"{self.name} printed an invalid step in line {error.line} of {self.stdout}: {error}"
        return EnvironmentFailure(
            what,
            hint="print one step per line, and logs on stderr "
            "(see the source checkout's docs/2-other-uses/service-workloads.md)",
        )


class ClientExitError(EnvironmentFailure):
    """A client exited by itself, with an error."""

    def __init__(self, launch: Launch, status: int, hint: str) -> None:
        self.launch = launch
        self.status = status
        super().__init__(launch.failure(f"exited with status {status}").what, hint=hint)


class Client:
    """A running client. `follow` passes each of its steps to `on_step`."""

    def __init__(self, launch: Launch, process: Supervised, file: BinaryIO, clock: Clock, parser: StepParser) -> None:
        self.launch = launch
        self._process = process
        self._parser = parser
        self._reader = LineReader(file, clock.now_us, started_us=parser.started_us, max_bytes=MAX_LINE_BYTES)
        self.steps = 0
        self.stopped = False
        """True if the client was still running when `stop` was called."""
        self.interrupted = False
        """True once a fault has called `kill` or `terminate`."""
        self.status: int | None = None
        """The exit status of the main process, once all processes have exited."""

    @property
    def is_running(self) -> bool:
        return self._process.state() is not None

    @property
    def is_paused(self) -> bool:
        return combined_state(map(state_of_threads, self._pids())) == PAUSED

    def kill(self) -> None:
        """Sends SIGKILL to all processes, without waiting."""
        self.interrupted = True
        self._process.request_kill()

    async def terminate(self, grace_s: float) -> None:
        """Sends SIGTERM to all processes, because a shell does not forward it. SIGKILL follows after `grace_s`."""
        try:
            await self.pause()  # so the signal misses no fork, and spares what the handlers start
            self.interrupted = True
            asyncio.get_running_loop().call_later(grace_s, self._process.request_kill)
            send(signal.SIGTERM, self._pids())
        finally:
            self.resume()

    async def pause(self) -> None:
        if not _ADOPTS_ORPHANS:
            raise EnvironmentFailure("stopping or pausing a workload needs Linux", hint="use `kcontroller runner`")
        await freeze(self._pids, scaled(PAUSE_S))

    def resume(self) -> None:
        send(signal.SIGCONT, reversed(self._pids()))

    def _pids(self) -> list[int]:
        root = self._process.root_pid
        return [] if root is None else descendants(root)

    async def stop(self, grace_s: float) -> None:
        """Sends SIGTERM to the main process, and to the others once it has exited. SIGKILL follows after `grace_s`."""
        self.stopped = self.is_running
        await self._process.stop(grace_s)

    async def follow(self, on_step: Callable[[Step], None]) -> int:
        """Returns the exit status once all output is read. Raises EnvironmentFailure for invalid or too much output."""
        try:
            async with Nursery() as tasks:
                tasks.start(self._wait_for_exit(), name=f"exit of {self.launch.name}")
                while self.status is None:
                    await self._read(on_step)
                    await asyncio.tasks.sleep(POLL_S)
            status = await self._process.wait_child()
            await self._read(on_step)
            rest = self._reader.take_rest()
            # The last line may lack its newline. If the client did not finish, it may also be cut short.
            with suppress(*([InvalidStepError] if status or self.stopped or self.interrupted else [])):
                self._parse(rest, on_step)
        except InvalidStepError as error:
            raise self.launch.invalid(error) from None
        return status

    async def _wait_for_exit(self) -> None:
        """The other processes die with the main one, unless `stop` or `terminate` gave them time to shut down."""
        status = await self._process.wait_child()
        if self.stopped and _ADOPTS_ORPHANS:
            send(signal.SIGTERM, self._pids())  # a shell does not forward it
        elif not self.interrupted:
            self._process.request_kill()
        await self._process.wait()
        self._reader.poll()  # so that no line is dated after the exit that a fault records
        self.status = status

    async def _read(self, on_step: Callable[[Step], None]) -> None:
        self._poll()
        while self._reader.behind:
            for line in self._reader.read():
                self._parse(line, on_step)
            await asyncio.tasks.sleep(0)  # lets other tasks run, such as faults
            self._poll()

    def _poll(self) -> None:
        """Dates the new output. A backlog must not delay this, or the time to read it would look like an outage."""
        self._reader.poll()
        self._check_size()

    def _parse(self, line: Line, on_step: Callable[[Step], None]) -> None:
        if line.truncated:
            what = f"the line is longer than {MAX_LINE_BYTES >> 20} MiB; split a long read into several `read` steps"
            raise InvalidStepError(line.number, what)
        if (step := self._parser.parse(line)) is not None:
            self.steps += 1
            on_step(step)

    def _check_size(self) -> None:
        if _is_oversized(self.launch):
            what = f"has printed more than {MAX_OUTPUT_BYTES >> 20} MiB, which could fill the disk"
            raise self.launch.failure(what, "is it in a loop?")


def _is_oversized(launch: Launch) -> bool:
    return size_of(launch.stdout) + size_of(launch.log) > MAX_OUTPUT_BYTES


@asynccontextmanager
async def running(launch: Launch, clock: Clock, parser: StepParser) -> AsyncIterator[Client]:
    """Starts the client. When the block ends, kills whatever is left of it."""
    launch.work.mkdir(exist_ok=True)
    capture(launch.log, launch.stdout)
    process = await Supervised.start(
        launch.name,
        launch.command,
        log=launch.log,
        output=launch.stdout,
        cwd=launch.cwd,
        env=launch.env,
        cleanup=[launch.work],
        stay=_ADOPTS_ORPHANS,
    )
    try:
        with raw_log(launch.stdout).open("rb", buffering=0) as file:
            yield Client(launch, process, file, clock, parser)
    finally:
        await shielded(process.kill())
        if _is_oversized(launch):
            shorten(launch.stdout)
            shorten(launch.log)
