"""The interface through which an observer sees the simulated network and disks. A tap must not change anything."""

from typing import Literal, NamedTuple, Protocol


class DiskChange(NamedTuple):
    """A successful change to a disk. `lose` is a power failure's damage, and `wipe` empties the disk."""

    machine: str
    operation: Literal["write", "append", "truncate", "flush", "delete", "lose", "wipe"]
    name: str
    """The file, or for `delete` also a directory. It is empty for `wipe`."""
    data: bytes = b""
    """What was written or appended."""
    size: int = 0
    """The size of the file after a `truncate` or `lose`."""


class ConnectionTap(Protocol):
    """Observes one connection. `by_client` tells which end acts."""

    def written(self, data: bytes, *, by_client: bool) -> None: ...

    def read(self, count: int, *, by_client: bool) -> None:
        """The process has taken `count` bytes from its buffer, and is about to act on them."""
        ...

    def ended(self, reason: str, *, by_client: bool) -> None:
        """This end was closed by its process, its peer or a fault, or the connection was refused."""
        ...


class Tap(Protocol):
    def connection(self, source: str, target: str, plane: str) -> ConnectionTap:
        """Returns the observer of a new connection from the process `source`, such as `node-1.2`, to a machine.

        The harness may use the links of a node to probe them, but it is another process.
        """
        ...

    def disk(self, change: DiskChange) -> None: ...
