"""The simulated disk of one node. It outlives the node's processes.

A full disk rejects writes. A failed disk or directory rejects reads too, and keeps its content until it is repaired. A
power failure can lose or tear a write that was acknowledged; the caller kills the process at the same instant.
"""

from __future__ import annotations

import errno
import os

from pytest_kcontroller.runtime.ports import Rng


class SimDisk:
    """Implements ports.Disk in memory, with injectable faults."""

    def __init__(self, rng: Rng, name: str) -> None:
        """The random stream `disk/<name>` decides which write is lost and where it is torn."""
        self._random = rng.stream(f"disk/{name}")
        self._files: dict[str, bytes] = {}
        self._replaced: dict[str, bytes | None] = {}
        """The content of each file before its last write that changed its length. Other writes are not worth losing."""
        self._full = False
        self._failed: tuple[str, ...] = ()
        """The name prefixes of the failed directories."""

    @property
    def files(self) -> dict[str, int]:
        """The size of each file in bytes."""
        return {name: len(self._files[name]) for name in sorted(self._files)}

    def read_durable(self, name: str) -> bytes | None:
        """Returns a file's content even if the disk has failed."""
        return self._files.get(name)

    def wipe(self) -> None:
        """Resets the disk to an empty, healthy one."""
        self._files.clear()
        self._replaced.clear()
        self.repair()

    def fill(self) -> None:
        """Makes all writes fail with ENOSPC. Reads still work."""
        self._full = True

    def free(self) -> None:
        """Reverts `fill`."""
        self._full = False

    def fail_directory(self, name: str) -> None:
        """Makes all reads and writes under this directory fail with EIO. The empty name is the whole disk."""
        self._failed += (_prefix(name),)

    def repair_directory(self, name: str) -> None:
        self._failed = tuple(failed for failed in self._failed if failed != _prefix(name))

    def has_failed(self, name: str) -> bool:
        return _prefix(name).startswith(self._failed)

    def repair(self) -> None:
        """Reverts all faults."""
        self._full, self._failed = False, ()

    def lose_last_write(self, *, torn: bool) -> str | None:
        """Simulates a power failure that loses the last write to a random file. If `torn`, a prefix of it survives.

        Returns the name of the file, or None if there was no write to lose.
        """
        if not self._replaced:
            return None
        name = self._random.choice(sorted(self._replaced))
        before, data = self._replaced.pop(name), self._files[name]
        if torn:
            self._files[name] = data[: self._random.randrange(len(data))] if data else b""
        elif before is None:
            self._files.pop(name, None)
        else:
            self._files[name] = before
        return name

    def read(self, name: str) -> bytes | None:
        self._check_not_failed(name)
        return self._files.get(name)

    def write(self, name: str, data: bytes) -> None:
        self._check_not_failed(name)
        if self._full:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), name)
        before = self._files.get(name)
        if before is None or len(before) != len(data):
            self._replaced[name] = before
        self._files[name] = bytes(data)

    def _check_not_failed(self, name: str) -> None:
        if name.startswith(self._failed):
            raise OSError(errno.EIO, os.strerror(errno.EIO), name)


def _prefix(directory: str) -> str:
    return f"{directory}/" if directory else ""
