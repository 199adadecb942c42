"""The base class of ZooKeeper servers (embedded.py, container.py), and queries with four-letter words."""

import asyncio
import re
import shutil
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from signal import Signals
from typing import Any

from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.supervision.deadline import Deadline
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.access import PLAIN, Access
from pytest_kcontroller.infra.zookeeper.four_letter_words import (
    NOT_SERVING,
    ServerStatus,
    read_connections,
    read_status,
)
from pytest_kcontroller.infra.zookeeper.masked_log import mask_transactions
from pytest_kcontroller.infra.zookeeper.wipes import ARCHIVE_PREFIX, TIME_FILE, wipe_files
from pytest_kcontroller.masking import has_secrets
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.timeouts import within

START_S = 30.0
POLL_S = 0.02
RESPONSE_TIMEOUT_S = 2.0

SNAP_COUNT = 1_000_000
"""Transactions per log file. It is high so that no snapshot rolls the log during a test."""
SUPERUSER = "super:kcontroller"
"""A `digest` user that bypasses ACLs, for cleaning up after tests. A server beyond loopback gets a random password."""
SUPER_DIGEST = "-Dzookeeper.DigestAuthenticationProvider.superDigest"
JVM_OPTIONS = (
    "-Duser.timezone=UTC",  # for the timestamps in its log
    "-Dzookeeper.forceSync=no",  # test data need not survive a machine crash
    "-Dzookeeper.preAllocSize=1024",  # KiB; the default makes each log file 64 MiB
    f"{SUPER_DIGEST}=super:7wHxkVTHmACHWinbDtHH7UdNrFA=",  # the digest of SUPERUSER
)


LOG_HEADER = 16
"""The size of a log file's header, which may end in zeros. A record ends in 0x42, followed by preallocated zeros."""


@dataclass(frozen=True, slots=True)
class LogPosition:
    """A position in the transaction log: a file name and a byte offset."""

    file: str
    offset: int


class ZooKeeper(ABC):
    """One ZooKeeper server, standalone or in an ensemble.

    `txn_log_directory` holds its transaction log files (`log.*`), also after it exits. `log` holds its output.
    """

    def __init__(self, address: Address, txn_log_directory: Path, log: Path, snapshots: Path | None = None) -> None:
        self._snapshots = snapshots or txn_log_directory
        self.address = address
        self.txn_log_directory = txn_log_directory
        self.log = log
        self._should_run = asyncio.Event()
        """Set between `launch` and `stop` or `kill`, when an exit would be unexpected."""

    async def launch(self) -> None:
        """Starts or restarts the server on its data and port, without waiting; see `wait_serving`."""
        await self._launch()
        self._should_run.set()

    async def stop(self) -> None:
        """Shuts the server down cleanly and keeps its files. Idempotent."""
        self._should_run.clear()
        await self._stop()

    async def kill(self) -> None:
        """Kills the server with SIGKILL. It can be launched again."""
        self._should_run.clear()
        await self._kill()

    def wipe(self, number: int, time_ms: int) -> None:
        """Deletes the data of a server that has exited; see wipes.py."""
        wipe_files(self._snapshots, self.txn_log_directory, number=number, time_ms=time_ms)

    @abstractmethod
    async def signal(self, number: Signals) -> None:
        """Sends a signal, such as SIGSTOP or SIGCONT, to the server's process."""

    @abstractmethod
    def process_state(self) -> str | None:
        """Returns PAUSED if the server is paused, RUNNING if it runs, and None if it has exited."""

    async def wait_ended(self) -> str:
        """Waits for the server to exit unexpectedly, not through `stop` or `kill`, and returns a description of the exit."""
        while True:
            ended, reason = await self._wait_ended()
            if self._should_run.is_set() and ended is self._current_process:
                return reason
            await self._should_run.wait()

    @property
    @abstractmethod
    def _current_process(self) -> object:
        """The handle of the current process or container."""

    @abstractmethod
    async def _launch(self) -> None: ...

    @abstractmethod
    async def _stop(self) -> None: ...

    @abstractmethod
    async def _kill(self) -> None: ...

    @abstractmethod
    async def _wait_ended(self) -> tuple[object, str]:
        """Waits for the current process to exit. Returns its handle and a description of the exit."""

    @abstractmethod
    def _exit_reason(self) -> str | None:
        """Returns a description of the exit, or None while the server runs."""

    @property
    @abstractmethod
    def _shell_command(self) -> str:
        """The shell command that starts the server, for error messages."""

    @property
    def _pid(self) -> int | None:
        """The server's pid, or None if it runs in a container."""
        return None

    async def wait_serving(self) -> None:
        """Waits until the server serves clients (an ensemble needs a leader). Raises StartError; a timeout stops it."""
        deadline = Deadline(scaled(START_S), self._pid)
        timeout_s = RESPONSE_TIMEOUT_S / 10  # the port may open before the server responds, so retry quickly at first
        while deadline.remaining_s:
            if (ended := self._exit_reason()) is not None:
                raise self._start_error(ended, deadline)
            if await self.mode(timeout_s) is not None:
                return
            timeout_s = min(1.5 * timeout_s, RESPONSE_TIMEOUT_S)
            await asyncio.tasks.sleep(POLL_S)
        error = self._start_error("it did not report a mode in response to srvr", deadline)
        await self.stop()
        raise error

    def _start_error(self, phase: str, deadline: Deadline) -> StartError:
        return StartError(
            "ZooKeeper",
            phase=phase,
            seconds=deadline.elapsed_s,
            log=self.log,
            command=self._shell_command,
            hint=self._remedy(),
        )

    def _remedy(self) -> str:
        """Returns the fix for a failed start, if it is known."""
        return ""

    async def mode(self, timeout_s: float = RESPONSE_TIMEOUT_S) -> str | None:
        """Returns `standalone`, `leader` or `follower`, or None if the server does not respond or has no quorum."""
        return await mode_of(self.address, timeout_s)

    async def status(self, timeout_s: float = RESPONSE_TIMEOUT_S) -> ServerStatus | None:
        """Returns None if the server does not respond or has no quorum."""
        srvr = await self.four_letter_word("srvr", timeout_s)
        mntr = await self.four_letter_word("mntr", timeout_s) if "Mode: leader" in srvr else ""
        return read_status(srvr, mntr)

    async def four_letter_word(self, word: str, timeout_s: float = RESPONSE_TIMEOUT_S) -> str:
        """Returns the server's response to `srvr`, `cons`, `dump` and so on, or an empty string if there is none."""
        return await four_letter_word(self.address, word, timeout_s)

    async def version(self) -> str:
        """Returns the version that the server reports, such as `3.9.3`, or "unknown"."""
        matched = re.match(r"Zookeeper version: (\d[\d.]*\d)", await self.four_letter_word("srvr"))
        return matched.group(1) if matched else "unknown"

    async def session_timeouts_ms(self) -> dict[int, int]:
        """Returns the negotiated timeout of each connected session by id, from `cons`."""
        connections = read_connections(await self.four_letter_word("cons"))
        return {session: connection.timeout_ms for session, connection in connections.items()}

    def export_log(self, to: Path, since: LogPosition | None = None) -> None:
        """Copies the transaction log files into `to`, without zero padding and without the records before `since`."""
        archives = self.txn_log_directory.glob(f"{ARCHIVE_PREFIX}*")
        for archive in sorted(archives, key=lambda path: int(path.name.removeprefix(ARCHIVE_PREFIX))):
            _copy_log(archive, to / archive.name, since)
            shutil.copyfile(archive / TIME_FILE, to / archive.name / TIME_FILE)
            for stale in list(to.glob("log.*")):  # exported before the wipe
                stale.unlink()
            since = None
        _copy_log(self.txn_log_directory, to, since)

    def log_end(self, known: LogPosition | None = None) -> LogPosition | None:
        """Returns the position of the next transaction, or `known` (an earlier position) if there is no log file."""
        files = self._log_files()
        return LogPosition(files[-1].name, len(_without_padding(files[-1]))) if files else known

    def _log_files(self) -> list[Path]:
        return sorted(self.txn_log_directory.glob("log.*"), key=lambda file: _first_zxid(file.name))

    def take_log(self, to: Path) -> None:
        """Exports the transaction log and deletes the original. Call it after the server has exited."""
        self.export_log(to)
        shutil.rmtree(self.txn_log_directory, ignore_errors=True)


def _copy_log(directory: Path, to: Path, since: LogPosition | None) -> None:
    """Copies the log files, masked. A server that truncates its log deletes files, so their copies are deleted too."""
    to.mkdir(parents=True, exist_ok=True)
    if not directory.exists():  # after `take_log`, the copies are all that is left
        return
    for file in directory.glob("log.*"):
        if since is None or _first_zxid(file.name) >= _first_zxid(since.file):
            skipped = since.offset if since and file.name == since.file else LOG_HEADER
            with suppress(FileNotFoundError):
                data = _without_padding(file)
                transactions = mask_transactions(data[skipped:]) if has_secrets() else data[skipped:]
                (to / file.name).write_bytes(data[:LOG_HEADER] + transactions)
    for copy in list(to.glob("log.*")):
        if not (directory / copy.name).exists():
            copy.unlink()


def _without_padding(file: Path) -> bytes:
    data = file.read_bytes()
    return data[: max(LOG_HEADER, len(data.rstrip(b"\0")))]


def _first_zxid(file: str) -> int:
    """Returns the first zxid of a log file, from its name."""
    return int(file.removeprefix("log."), 16)


async def four_letter_word(
    address: Address, word: str, timeout_s: float = RESPONSE_TIMEOUT_S, access: Access = PLAIN
) -> str:
    """Returns the response to `srvr`, `cons`, `dump` and so on, or an empty string after the (scaled) timeout."""
    try:
        async with within(scaled(timeout_s)):
            reader, writer = await access.open(address)
            try:
                writer.write(word.encode())
                response = await _read_response(reader)
                return response.decode(errors="replace")
            finally:
                writer.close()
    except OSError, TimeoutError:
        return ""


async def _read_response(reader: asyncio.StreamReader) -> bytes:
    """Reads until the server closes the connection, which a starting server may fail to do (ZOOKEEPER-5051)."""
    response = await reader.read(len(NOT_SERVING))
    if response == NOT_SERVING:
        return response
    return response + await reader.read()


async def mode_of(address: Address, timeout_s: float = RESPONSE_TIMEOUT_S, access: Access = PLAIN) -> str | None:
    """Returns the mode of the server at `address`, as ZooKeeper.mode does."""
    response = await four_letter_word(address, "srvr", timeout_s, access)
    found = re.search(r"^Mode: (\w+)$", response, re.MULTILINE)
    return found.group(1) if found else None


async def modes_of(
    servers: Sequence[Address], timeout_s: float = RESPONSE_TIMEOUT_S, access: Access = PLAIN
) -> dict[int, str | None]:
    """Returns each server's mode by its number, from 1."""
    return dict(enumerate(await asyncio.gather(*(mode_of(server, timeout_s, access) for server in servers)), 1))


async def find_serving(
    servers: Sequence[Address], timeout_s: float = RESPONSE_TIMEOUT_S, access: Access = PLAIN
) -> Address:
    """Returns the first server to report that it serves clients, or `servers[0]` if none does or there is only one."""
    if len(servers) == 1:
        return servers[0]
    return await _first_to_respond(servers, lambda server: mode_of(server, timeout_s, access)) or servers[0]


async def any_responds(
    servers: Sequence[Address], timeout_s: float = RESPONSE_TIMEOUT_S, access: Access = PLAIN
) -> bool:
    """Whether any server responds to `srvr`, even if only to reject it."""
    found = await _first_to_respond(servers, lambda server: four_letter_word(server, "srvr", timeout_s, access))
    return found is not None


async def _first_to_respond(
    servers: Sequence[Address], request: Callable[[Address], Coroutine[Any, Any, str | None]]
) -> Address | None:
    """Queries all servers concurrently and returns the first that responds, without waiting for the others."""
    results: asyncio.Queue[Address | None] = asyncio.Queue()

    async def send(server: Address) -> None:
        results.put_nowait(server if await request(server) else None)

    async with Nursery() as tasks:
        for server in servers:
            tasks.start(send(server), name=f"request to {server}")
        for _ in servers:
            if (found := await results.get()) is not None:
                return found
    return None
