"""The interfaces that a runtime provides to a node. Times are integer microseconds unless the name says otherwise."""

import random
from collections.abc import Awaitable, Callable, Sequence
from typing import Protocol

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import Record
from pytest_kcontroller.runtime.holds import Holds
from pytest_kcontroller.zookeeper.session import ZkConnector


class Clock(Protocol):
    """The clock of a run. `timeouts.within` and `loop.call_later` use the same time."""

    def now_us(self) -> int:
        """Returns monotonic microseconds since the start of the run. All processes of a run share this clock."""
        ...

    def wall_ms(self) -> int:
        """Returns milliseconds since the Unix epoch, for timestamps in znodes."""
        ...

    def jump(self, by_ms: int) -> None:
        """Shifts this process's wall clock by `by_ms`, which may be negative. Monotonic time is unaffected."""
        ...

    async def sleep_us(self, duration_us: int) -> None: ...


class Rng(Protocol):
    """Random streams with stable names such as `net/1-2/control`. Adding a stream does not affect the others."""

    def stream(self, name: str) -> random.Random:
        """Returns a new generator whose sequence depends only on the seed and `name`."""
        ...


class ConnectionClosedError(Exception):
    """The stream was closed by the peer, the network or this process."""


class Stream(Protocol):
    """One TCP connection."""

    @property
    def peer(self) -> str:
        """The name of the remote end, for messages."""
        ...

    async def read_exactly(self, count: int) -> bytes:
        """Reads `count` bytes. Raises ConnectionClosedError if the stream ends first."""
        ...

    def write(self, data: bytes) -> None:
        """Queues data without blocking. Does nothing on a closed stream; the next read reports the close."""
        ...

    async def drain(self) -> None:
        """Waits until the queued data is sent. Raises ConnectionClosedError."""
        ...

    def close(self) -> None: ...


class ServerSocket(Protocol):
    @property
    def address(self) -> Address:
        """The bound address, with the actual port if port 0 was requested."""
        ...

    async def close(self) -> None:
        """Stops accepting and closes the accepted streams."""
        ...


class Transport(Protocol):
    async def connect(self, address: Address) -> Stream:
        """Opens a connection. Raises ConnectionClosedError if nothing listens at `address`."""
        ...

    async def listen(self, address: Address, serve: Callable[[Stream], Awaitable[None]]) -> ServerSocket:
        """Listens, and runs `serve` for each accepted stream, then closes it. Raises OSError if the port is taken."""
        ...


class Files(Protocol):
    """Small files that are read and written whole."""

    def read(self, name: str) -> bytes | None:
        """Returns the file's content, or None if it does not exist."""
        ...

    def write(self, name: str, data: bytes) -> None:
        """Replaces the whole file, atomically and durably."""
        ...


class Disk(Files, Protocol):
    """A node's private directory. Names are relative paths with `/`. Failures raise OSError."""

    def append(self, name: str, data: bytes) -> None:
        """Appends all of `data` or none, creating the file in an existing directory. Only `flush` makes it durable."""
        ...

    def read_range(self, name: str, start: int, count: int) -> bytes:
        """Returns up to `count` bytes from position `start`. A missing file is empty."""
        ...

    def truncate(self, name: str, size: int) -> None:
        """Shortens an existing file to `size` bytes."""
        ...

    def flush(self, name: str) -> None:
        """Makes the content of an existing file durable."""
        ...

    def delete(self, name: str) -> None:
        """Deletes a file, or a directory with its content, if it exists."""
        ...

    def list(self, directory: str) -> Sequence[str]:
        """Returns the sorted names in a directory. A missing directory is empty, and "" is the node's directory."""
        ...


class Runtime(Protocol):
    """All I/O that a node may use. Tasks are started with `nursery.Nursery`, which needs no runtime."""

    @property
    def clock(self) -> Clock: ...
    @property
    def rng(self) -> Rng: ...
    @property
    def zookeeper(self) -> ZkConnector: ...
    @property
    def transport(self) -> Transport: ...
    @property
    def disk(self) -> Disk: ...
    @property
    def holds(self) -> Holds: ...

    @property
    def record(self) -> Record:
        """Appends one event to this process's history."""
        ...
