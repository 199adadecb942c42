"""A record in shared memory, through which the parent watches the plugin calls of a worker process.

The parent enforces the time limit, because a plugin can block every thread of its own process. Only the plugin's CPU
time and the time that it is blocked count. Waiting for a CPU does not, so a busy machine cannot exceed the limit.
"""

from __future__ import annotations

import marshal
import mmap
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

from pytest_kcontroller.testing.rules import Case

T = TypeVar("T")

_SIZE = 1 << 16
_HEADER = 24
_BATCH, _STARTED, _USED = range(3)
_IDLE = -1.0


class Progress:
    """The current batch, its CPU time so far, and the latest input."""

    def __init__(self, path: Path) -> None:
        with path.open("a+b") as file:
            file.truncate(_SIZE)
            self._memory = mmap.mmap(file.fileno(), _SIZE)
        self._numbers = memoryview(self._memory)[:_HEADER].cast("d")
        self._calls = 0

    def timed(self, case: Case, batch: int, call: Callable[[], T]) -> T:
        """Runs a plugin call in the worker. A new batch starts after every `batch` calls."""
        numbers = self._numbers
        data = marshal.dumps(case)
        self._memory[_HEADER : _HEADER + len(data)] = data
        if self._calls % batch == 0:
            numbers[_STARTED] = _IDLE
            numbers[_USED] = 0.0
            numbers[_BATCH] += 1
        self._calls += 1
        numbers[_STARTED] = started = time.process_time()
        try:
            return call()
        finally:
            numbers[_STARTED] = _IDLE
            numbers[_USED] += time.process_time() - started

    @property
    def batch(self) -> int:
        """The number of the current batch; 0 until the first call."""
        return int(self._numbers[_BATCH])

    @property
    def in_call(self) -> bool:
        return self.batch > 0 and self._numbers[_STARTED] != _IDLE

    def used_s(self, cpu_s: float) -> float:
        """Returns the CPU time of this batch's calls. `cpu_s` is the worker's CPU time, read just before."""
        used = self._numbers[_USED]
        started = self._numbers[_STARTED]
        return used if started == _IDLE else used + max(0.0, cpu_s - started)

    def case(self) -> Case:
        """Returns the latest input. The worker must have exited."""
        case: Case = marshal.loads(self._memory[_HEADER:])
        return case
