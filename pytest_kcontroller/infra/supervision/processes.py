"""Starts processes that die with their owner (see supervisor.py), and finds those that a dead owner left behind."""

import asyncio
import contextlib
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Self

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.forked import discard_server, fork, prestart
from pytest_kcontroller.infra.supervision.supervisor import STAY
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.masking import raw_log
from pytest_kcontroller.model.process_states import PAUSED, RUNNING
from pytest_kcontroller.runtime.platforms import MACOS
from pytest_kcontroller.runtime.timeouts import within

VARIABLE = "KCONTROLLER_SESSION"
"""The environment variable that holds the parent harness's session id in every child process."""

SESSION = re.compile(r"[0-9]+-[0-9]+")

FORK_TIMEOUT_S = 60.0
"""How long to wait for a fork. On a busy machine the fork server may still be importing."""

ABORT_TIMEOUT_S = 10.0
"""How long a closing event loop waits for a process whose start was cancelled."""

EXITING = 0x4
"""Linux's flag for an exiting process (PF_EXITING)."""

SUPERVISOR = Path(__file__).with_name("supervisor.py")


def session_id() -> str:
    """Returns `<pid>-<start time>` of this process. The id is unique on the machine and shows whether its owner is alive."""
    return session_of(os.getpid())  # a fork of this process is a separate owner


@cache
def session_of(pid: int) -> str:
    """Returns the session id of a running process."""
    return f"{pid}-{_start_time(pid)}"


def _start_time(pid: int) -> int | None:
    """Returns a process's start time, or None if it has exited or is a zombie.

    On Linux the unit is clock ticks since boot, because psutil's wall-clock value changes when the clock is set.
    """
    if sys.platform == "linux":
        fields = _stat(pid)
        return None if fields is None or fields[0] in (b"Z", b"X") else int(fields[19])
    import psutil  # slow to import, and rarely needed on Linux

    try:
        return int(psutil.Process(pid).create_time() * 1000)
    except psutil.NoSuchProcess:
        return None


def _stat(pid: int) -> list[bytes] | None:
    """Returns the fields of proc_pid_stat(5) from field 3 (state) on, or None if the process does not exist."""
    try:
        return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return None


class Supervised:
    """A child process under a supervisor. `pid` is the child's, so signals reach the child and not the supervisor."""

    def __init__(self, name: str, pids: Sequence[int], owner_pipe: int, reap: Callable[[], Awaitable[object]]) -> None:
        """Wraps a started child. `pids` are the child's and the supervisor's. `reap` waits for the supervisor's exit."""
        self.name = name
        (self.pid, self._supervisor) = pids
        self._reap = reap
        self._owner_pipe: int | None = owner_pipe
        self._exit: asyncio.Task[int] | None = None
        self._child_exit: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    @classmethod
    async def start(
        cls,
        name: str,
        command: Sequence[str | Path],
        *,
        log: Path,
        output: Path | None = None,
        cwd: Path | None = None,
        env: Mapping[str, str] | None = None,
        cleanup: Sequence[Path] = (),
        forkable: bool = False,
        stay: bool = False,
    ) -> Self:
        """Starts `command`, appending its output to `log`, or its stdout to `output`. `env` extends this environment.

        `cleanup` lists directories to remove if the owner dies. `forkable` marks a `python -m MODULE ...` of this
        package, which the fork server may start (forked.py). Raises EnvironmentFailure if no process can be created. A
        command that cannot be executed exits with status 127 and logs the reason.

        The child's descendants are killed when it exits. With `stay` (not with `forkable`) they keep running, and
        `wait`, `returncode` and `kill` refer to the last of them.
        """
        cleanup = [_temporary_root(directory) for directory in cleanup]
        if forkable:
            child = await cls._fork(name, command, log, cwd, env, cleanup)
            if child is not None:
                return child
        options: Sequence[str | Path] = [STAY, *cleanup] if stay else cleanup
        supervisor, write, reader = await start_guard(
            name,
            lambda read, status: [
                *(sys.executable, "-I", "-S", SUPERVISOR, str(read), str(status), *options, "--", *command)
            ],
            log=log,
            output=output,
            cwd=cwd,
            env=env,
        )
        started = await cls._started(name, write, reader, supervisor.wait)
        if started is None:
            raise EnvironmentFailure(f"{name} could not be started: its supervisor exited", where=str(log))
        return started

    @classmethod
    async def _fork(
        cls,
        name: str,
        command: Sequence[str | Path],
        log: Path,
        cwd: Path | None,
        env: Mapping[str, str] | None,
        cleanup: Sequence[Path],
    ) -> Self | None:
        """Starts the child through the fork server. Returns None if that fails."""
        with _pipes(name) as (read, write, status_read, status_write), log.open("ab") as output:
            sent = fork(
                command,
                owner=read,
                status=status_write,
                log=output.fileno(),
                cwd=cwd,
                env=_environment(env),
                cleanup=cleanup,
            )
        reader = await _reader(status_read, write)
        if not sent:
            os.close(write)
            return None
        try:
            async with within(scaled(FORK_TIMEOUT_S)):
                started = await cls._started(name, write, reader, reader.read)
        except TimeoutError:
            started = None
        if started is None:
            discard_server()
        return started

    @classmethod
    async def _started(
        cls, name: str, owner_pipe: int, reader: asyncio.StreamReader, reap: Callable[[], Awaitable[object]]
    ) -> Self | None:
        """Reads the pids from the supervisor. Returns None if it exited before starting the child."""
        try:
            pids = [*map(int, (await reader.readline()).split())]
        except BaseException:
            _abort_start(owner_pipe, reader, reap)
            raise
        if not pids:
            os.close(owner_pipe)
            await reap()
            return None
        child = cls(name, pids, owner_pipe, reap)
        child._exit = asyncio.create_task(child._wait_exit(reader), name=f"end of {name}")
        return child

    @property
    def root_pid(self) -> int | None:
        """The supervisor's pid, or None once it has exited. Whatever the child starts remains its descendant."""
        return None if self._owner_pipe is None else self._supervisor

    @property
    def returncode(self) -> int | None:
        """The exit status, or None while the child runs. A negative status is the signal that killed it."""
        return self._exit.result() if self._exit is not None and self._exit.done() else None

    async def wait(self) -> int:
        """Waits for the child to exit and returns its status."""
        assert self._exit is not None
        return await asyncio.shield(self._exit)

    async def wait_child(self) -> int:
        """Like `wait`, but does not wait for the child's descendants."""
        return await asyncio.shield(self._child_exit)

    def signal(self, number: int) -> None:
        """Sends a signal to the child, unless it has exited."""
        if not self._child_exit.done():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def state(self) -> str | None:
        """Returns the child's state, as `state_of` does."""
        return None if self._child_exit.done() else state_of(self.pid)

    async def stop(self, grace_s: float) -> int:
        """Sends SIGTERM, then SIGKILL to the child's group if it has not exited within `grace_s`. Returns its status."""
        self._resume()
        self.signal(signal.SIGTERM)
        try:
            async with within(grace_s):
                return await self.wait()
        except TimeoutError:
            return await self.kill()

    async def kill(self) -> int:
        """Sends SIGKILL to the child and its descendants, and returns the child's status."""
        self.request_kill()
        return await self.wait()

    def request_kill(self) -> None:
        """Like `kill`, but does not wait."""
        self._resume_supervisor()
        if self._owner_pipe is not None and self.returncode is None:
            with contextlib.suppress(BrokenPipeError):  # the supervisor and the child have just exited
                os.write(self._owner_pipe, b"k")

    def _resume(self) -> None:
        """Resumes the child and its supervisor, which could not report the exit while paused.

        A SIGSTOP sent by command line may have paused both, because the supervisor's command line contains the child's.
        """
        self.signal(signal.SIGCONT)
        self._resume_supervisor()

    def _resume_supervisor(self) -> None:
        if self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self._supervisor, signal.SIGCONT)

    async def _wait_exit(self, reader: asyncio.StreamReader) -> int:
        status = int(await reader.readline() or -signal.SIGKILL)
        self._child_exit.set_result(status)
        status = int(await reader.readline() or status)
        await self._reap()
        if self._owner_pipe is not None:
            os.close(self._owner_pipe)
            self._owner_pipe = None
        return status


def temporary_prefix() -> str:
    """Returns the name prefix of this process's temporary directories (directories.py)."""
    return f"kcontroller-{session_id()}-"


def _temporary_root(directory: Path) -> Path:
    """Returns the session's temporary directory that contains `directory`, or else `directory` itself.

    The directory guard may finish before a child is killed, and the child may then recreate the parents of its files.
    """
    return next((parent for parent in directory.parents if parent.name.startswith(temporary_prefix())), directory)


_aborts: set[asyncio.Task[None]] = set()


def _abort_start(owner_pipe: int, reader: asyncio.StreamReader, reap: Callable[[], Awaitable[object]] | None) -> None:
    """Kills a child whose start was cancelled. `reap` waits for its supervisor, and is None if that is a fork.

    Just closing the supervisor's pipe would mean that this process died, and remove `cleanup` directories in use.
    """
    with contextlib.suppress(BrokenPipeError):  # the supervisor has exited
        os.write(owner_pipe, b"k")

    async def wait_exit() -> None:
        await reader.read()
        if reap is not None:
            await reap()

    async def abort() -> None:
        try:
            await wait_exit()
        except asyncio.CancelledError:  # the loop is closing; finish so that no orphan is left
            with contextlib.suppress(TimeoutError):  # the loop would print a traceback
                async with within(scaled(ABORT_TIMEOUT_S)):
                    await wait_exit()
            raise
        finally:
            os.close(owner_pipe)

    task = asyncio.get_running_loop().create_task(abort(), name="abort a process start")
    _aborts.add(task)
    task.add_done_callback(_aborts.discard)


def state_of(pid: int) -> str | None:
    """Returns PAUSED for a stopped process, RUNNING for any other live one, and None if it does not exist or is exiting.

    An exiting process leaves its container's control group before it becomes a zombie.
    """
    if sys.platform == "linux":
        fields = _stat(pid)
        if fields is None or fields[0] in (b"Z", b"X") or int(fields[6]) & EXITING:
            return None
        return PAUSED if fields[0] == b"T" else RUNNING
    import psutil

    try:
        status = psutil.Process(pid).status()
    except psutil.NoSuchProcess:
        return None
    return {psutil.STATUS_STOPPED: PAUSED, psutil.STATUS_ZOMBIE: None}.get(status, RUNNING)


class Guard:
    """A process from `start_guard`, reaped by a thread.

    asyncio's subprocesses need the child watcher of the global event loop policy, and uvloop's policy has none.
    """

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process
        self._loop = asyncio.get_running_loop()
        self._exited = asyncio.Event()
        threading.Thread(target=self._reap, name=f"kcontroller-reap-{process.pid}", daemon=True).start()

    async def wait(self) -> None:
        await self._exited.wait()

    def _reap(self) -> None:
        self._process.wait()
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._exited.set)


async def start_guard(
    name: str,
    command: Callable[[int, int], Sequence[str | Path]],
    *,
    log: Path,
    output: Path | None = None,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
) -> tuple[Guard, int, asyncio.StreamReader]:
    """Starts a guard: a process that cleans up when this one dies.

    `command` is called with two descriptors for the guard: the read end of the owner pipe, which reaches end of file
    when this process dies, and the write end of the status pipe. Returns the guard, the owner pipe's write end (the
    caller closes it) and a reader of the status pipe.
    """
    with (
        _pipes(name) as (read, write, status_read, status_write),
        raw_log(log).open("ab") as errors,
        raw_log(output or log).open("ab") as out,
    ):
        process = subprocess.Popen(  # noqa: ASYNC220 - asyncio makes the same call in its loop
            command(read, status_write),
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=errors,
            cwd=cwd,
            env=_environment(env),
            pass_fds=(read, status_write),
            process_group=0,  # survives a signal to the owner's group (Ctrl-C, a CI timeout)
        )
    guard = Guard(process)
    return guard, write, await _reader(status_read, write, guard.wait)


def prestart_fork_server(*modules: str) -> None:
    """Starts the fork server ahead of the first `Supervised.start(forkable=True)`."""
    prestart(_environment(None), modules)


@contextlib.contextmanager
def _pipes(name: str) -> Iterator[tuple[int, int, int, int]]:
    """Yields a guard's owner pipe and status pipe. The guard's ends, the first and the last, are closed after the block."""
    read, write = os.pipe()  # not inheritable, so no sibling keeps the write end open
    status_read, status_write = os.pipe()
    try:
        yield read, write, status_read, status_write
    except BaseException as error:
        os.close(write)
        os.close(status_read)
        if isinstance(error, OSError):
            raise EnvironmentFailure(f"{name} could not be started: {error}") from None
        raise
    finally:
        os.close(read)
        os.close(status_write)


def _environment(env: Mapping[str, str] | None) -> dict[str, str]:
    """Returns a child's environment: this process's, plus `env` and the session id."""
    return {**os.environ, **(env or {}), VARIABLE: session_id()}


async def _reader(
    status_read: int, owner_pipe: int, reap: Callable[[], Awaitable[object]] | None = None
) -> asyncio.StreamReader:
    """Returns a reader of a guard's status pipe. If cancelled, it calls `_abort_start`."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader()
    pipe = loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), os.fdopen(status_read, "rb"))
    connecting = asyncio.ensure_future(pipe)
    try:
        await asyncio.shield(connecting)
    except asyncio.CancelledError:
        while not connecting.done():  # a few loop iterations
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.shield(connecting)
        if connecting.cancelled():  # the loop is closing
            reader.feed_eof()
        _abort_start(owner_pipe, reader, reap)
        raise
    return reader


@dataclass(frozen=True, slots=True)
class Leftover:
    """A running process with a session id. It is an orphan if `owner_alive` is False."""

    pid: int
    session: str
    command: str
    owner_alive: bool


def leftovers() -> list[Leftover]:
    """Returns every visible process whose KCONTROLLER_SESSION is a valid session id, sorted by session and pid."""
    import psutil

    found = []
    for process in psutil.process_iter():
        try:
            session = process.environ().get(VARIABLE)
            if session and SESSION.fullmatch(session) and process.status() != psutil.STATUS_ZOMBIE:
                found.append(Leftover(process.pid, session, shlex.join(process.cmdline()), owner_alive(session)))
        except psutil.Error, OSError, SystemError:  # on macOS, environ() can raise the last two
            continue
    return sorted(found, key=lambda leftover: (leftover.session, leftover.pid))


@cache
def host() -> str:
    """Returns this machine's boot id and pid namespace, the scope within which a session id is meaningful."""
    if MACOS:  # it has no pid namespaces, and its session ids contain the wall-clock time
        return socket.gethostname()
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        return f"{boot}/{os.readlink('/proc/self/ns/pid')}"  # noqa: PTH115 - the link target is not a path
    except OSError:
        return "unknown"


def owner_alive(session: str) -> bool:
    """Returns whether the process named by a session id of this machine is still running."""
    pid, _, start_time = session.partition("-")
    return SESSION.fullmatch(session) is not None and _start_time(int(pid)) == int(start_time)
