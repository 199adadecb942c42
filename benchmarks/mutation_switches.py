"""The switches that turn mutations on, in the instrumented copy of the product that mutation_score.py tests.

They are bytes in mapped files, so a test's subprocesses share them.
"""

from __future__ import annotations

import mmap
from functools import cache
from pathlib import Path

ACTIVE = "active.bin"
REACHED = "reached.bin"


class Switches:
    def __init__(self, directory: str | Path) -> None:
        self.active = _map(Path(directory, ACTIVE))
        self._reached = _map(Path(directory, REACHED))

    @classmethod
    def create(cls, directory: Path, count: int) -> Switches:
        for name in (ACTIVE, REACHED):
            (directory / name).write_bytes(bytes(count))
        (directory / Path(__file__).name).write_bytes(Path(__file__).read_bytes())
        return cls(directory)

    def is_on(self, number: int) -> int:
        self._reached[number] = 1
        return self.active[number]

    def take_reached(self) -> list[int]:
        """The mutations whose code ran since the last call."""
        flags = self._reached[:]
        self._reached[:] = bytes(len(flags))
        return [number for number, flag in enumerate(flags) if flag]


@cache  # each map holds a file descriptor
def _map(path: Path) -> mmap.mmap:
    with path.open("r+b") as file:
        return mmap.mmap(file.fileno(), 0)
