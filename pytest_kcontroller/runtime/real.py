"""The real runtime: asyncio's loop, kazoo, sockets and files."""

import asyncio
import contextlib
import os
import shutil
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.errors import writing
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import HistoryEvent, Record, encoded, line_of
from pytest_kcontroller.runtime import system_clock
from pytest_kcontroller.runtime.atomic_files import write_atomically
from pytest_kcontroller.runtime.holds import Holds
from pytest_kcontroller.runtime.ports import ConnectionClosedError, ServerSocket, Stream
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.zookeeper.session import ZkConnector

MAX_SAMPLES = 10
"""The clocks are sampled at most this many times."""
GOOD_SPREAD_NS = 20_000
"""Sampling ends once a sample takes at most this long."""
MAX_SPREAD_NS = 1_000_000
"""A sample that takes longer is unusable."""


@dataclass(frozen=True, slots=True)
class RunStart:
    """The start of a run on the wall clock and the monotonic clock. Every process of the run receives it."""

    wall_ns: int
    monotonic_ns: int

    @classmethod
    def now(cls) -> RunStart:
        _, wall_ns, monotonic_ns = _sample_clocks()
        return cls(wall_ns, monotonic_ns)

    def encode(self) -> str:
        return f"{self.wall_ns}:{self.monotonic_ns}"

    @classmethod
    def decode(cls, text: str) -> RunStart:
        wall, _, monotonic = text.partition(":")
        return cls(int(wall), int(monotonic))


def _sample_clocks() -> tuple[int, int, int]:
    """Reads both clocks at nearly the same instant. Returns (spread, wall time, monotonic time) in nanoseconds.

    Takes the best of several samples, because the thread may be preempted between two readings.
    """
    samples: list[tuple[int, int, int]] = []
    while len(samples) < MAX_SAMPLES and (not samples or min(samples)[0] > GOOD_SPREAD_NS):
        before = system_clock.monotonic_ns()
        wall = system_clock.wall_ns()
        after = system_clock.monotonic_ns()
        samples.append((after - before, wall, (before + after) // 2))
    return min(samples)


class RealClock:
    def __init__(self, start: RunStart) -> None:
        self._start = start
        self._ahead_ms = 0

    def now_us(self) -> int:
        return (system_clock.monotonic_ns() - self._start.monotonic_ns) // 1000

    def run_time_us(self, monotonic_ns: int) -> int:
        """Converts a reading of the monotonic clock, which all processes of the machine share."""
        return (monotonic_ns - self._start.monotonic_ns) // 1000

    def wall_ms(self) -> int:
        return system_clock.wall_ns() // 1_000_000 + self._ahead_ms

    def jump(self, by_ms: int) -> None:
        self._ahead_ms += by_ms

    def wall_ahead_us(self) -> int | None:
        """Returns how far the wall clock has gained on the monotonic clock during the run; None if sampling failed.

        NTP slews both clocks alike. They diverge only if the wall clock is set or the machine is suspended.
        """
        spread_ns, wall_ns, monotonic_ns = _sample_clocks()
        if spread_ns > MAX_SPREAD_NS:
            return None
        return ((wall_ns - self._start.wall_ns) - (monotonic_ns - self._start.monotonic_ns)) // 1000

    async def sleep_us(self, duration_us: int) -> None:
        await asyncio.tasks.sleep(duration_us / 1e6)


class Recorder:
    """Writes one process's history as unbuffered JSON lines, so that a killed process loses at most one line."""

    def __init__(self, path: Path, writer: str, clock: RealClock) -> None:
        self._file = path.open("ab", buffering=0)
        self._path = path
        self._writer = writer
        self._clock = clock
        self._seq = 0

    def __call__(self, event: HistoryEvent, /) -> None:
        line = line_of(event, self._writer, self._seq, self._clock.now_us())
        rest = memoryview(encoded(line).encode())
        with writing(self._path):
            while rest:  # an unbuffered write may be partial
                rest = rest[self._file.write(rest) :]
        self._seq += 1

    def close(self) -> None:
        self._file.close()


class SocketStream:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        peer = writer.get_extra_info("peername")
        self.peer = f"{peer[0]}:{peer[1]}" if peer else "?"

    async def read_exactly(self, count: int) -> bytes:
        try:
            return await self._reader.readexactly(count)
        except (asyncio.IncompleteReadError, OSError) as error:
            raise ConnectionClosedError(f"connection with {self.peer} ended: {error}") from None

    def write(self, data: bytes) -> None:
        if not self._writer.is_closing():
            self._writer.write(data)

    async def drain(self) -> None:
        try:
            await self._writer.drain()
        except OSError as error:
            raise ConnectionClosedError(f"connection with {self.peer} ended: {error}") from None

    def close(self) -> None:
        self._writer.close()


class RealServerSocket:
    def __init__(self, serve: Callable[[Stream], Awaitable[None]]) -> None:
        self._serve = serve
        self._server: asyncio.Server | None = None
        self._open: list[SocketStream] = []

    async def start(self, address: Address) -> None:
        self._server = await asyncio.start_server(self._accept, address.host, address.port)

    @property
    def address(self) -> Address:
        assert self._server is not None
        host, port = self._server.sockets[0].getsockname()[:2]
        return Address(host, port)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        stream = SocketStream(reader, writer)
        self._open.append(stream)
        try:
            await self._serve(stream)
        except ConnectionClosedError:
            return
        finally:
            self._open.remove(stream)
            stream.close()

    async def close(self) -> None:
        if self._server is not None:
            self._server.close()
        for stream in list(self._open):
            stream.close()


class SocketTransport:
    async def connect(self, address: Address) -> Stream:
        try:
            return SocketStream(*await asyncio.open_connection(address.host, address.port))
        except OSError as error:
            raise ConnectionClosedError(f"no connection to {address}: {error}") from None

    async def listen(self, address: Address, serve: Callable[[Stream], Awaitable[None]]) -> ServerSocket:
        listening = RealServerSocket(serve)
        await listening.start(address)
        return listening


class DirectoryDisk:
    """Implements ports.Disk. It keeps no file open, so it needs one descriptor and notices a replaced directory."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def read(self, name: str) -> bytes | None:
        try:
            return (self._root / name).read_bytes()
        except FileNotFoundError:
            return None

    def write(self, name: str, data: bytes) -> None:
        path = self._root / name
        if not path.parent.exists():  # for a file in its place, mkdir would hide ENOTDIR
            path.parent.mkdir(parents=True, exist_ok=True)
        with write_atomically(path, durable=True) as file:
            file.write(data)

    def append(self, name: str, data: bytes) -> None:
        with (self._root / name).open("ab", buffering=0) as file:
            size = file.tell()
            rest = memoryview(data)
            try:
                while rest:  # a disk that fills up takes a part before it fails
                    rest = rest[file.write(rest) :]
            except OSError:
                file.truncate(size)
                raise

    def read_range(self, name: str, start: int, count: int) -> bytes:
        try:
            with (self._root / name).open("rb", buffering=0) as file:
                file.seek(start)
                return file.read(count)
        except FileNotFoundError:
            return b""

    def truncate(self, name: str, size: int) -> None:
        os.truncate(self._root / name, size)

    def flush(self, name: str) -> None:
        with (self._root / name).open("rb", buffering=0) as file:
            os.fsync(file.fileno())

    def delete(self, name: str) -> None:
        path = self._root / name
        with contextlib.suppress(FileNotFoundError):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def list(self, directory: str) -> Sequence[str]:
        try:
            return sorted(path.name for path in (self._root / directory).iterdir())
        except FileNotFoundError:
            return []


@dataclass(slots=True)
class RealRuntime:
    clock: RealClock
    rng: NamedRng
    zookeeper: ZkConnector
    transport: SocketTransport
    disk: DirectoryDisk
    record: Record
    holds: Holds
