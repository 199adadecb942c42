"""A record in shared memory, through which the parent watches the plugin calls of a worker process.

The parent enforces the time limits (watching.py), because a plugin can block every thread of its own process.
"""

import marshal
import math
import mmap
import os
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self

from pytest_kcontroller.testing.rules import Case

MIN_POLL_S = 0.01
_MAX_POLL_S = 0.05
_POLLS_PER_LIMIT = 20
_SIZE = 1 << 16
_BATCH, _STARTED, _USED, _LIMIT = range(4)
_TIMER_SIZE = 4 * 8
_HEADER = 2 * _TIMER_SIZE
_IDLE = -1.0


class Timer:
    """The current batch of one kind of calls, and its CPU time so far."""

    def __init__(self, memory: mmap.mmap, offset: int) -> None:
        self._memory = memory
        self._numbers = memoryview(memory)[offset : offset + _TIMER_SIZE].cast("d")
        self._calls_left = 0

    def timed[T](self, case: Case, batch: int, call: Callable[[], T], weight: int = 1) -> T:
        """Runs a plugin call in the worker. A batch has up to `batch` calls, and this one counts as `weight`."""
        numbers = self._numbers
        data = marshal.dumps(case)
        self._memory[_HEADER : _HEADER + len(data)] = data
        if weight > self._calls_left:
            self._calls_left = batch
            numbers[_STARTED] = _IDLE
            numbers[_USED] = 0.0
            numbers[_BATCH] += 1
        self._calls_left -= weight
        numbers[_STARTED] = started = time.process_time()
        try:
            return call()
        finally:
            numbers[_STARTED] = _IDLE
            numbers[_USED] += time.process_time() - started
            if self.expired:  # the next batch could start before the parent polls
                os._exit(1)

    @property
    def limit_s(self) -> float:
        """The time limit of a batch, which the parent sets."""
        return self._numbers[_LIMIT] or math.inf

    @limit_s.setter
    def limit_s(self, seconds: float) -> None:
        self._numbers[_LIMIT] = seconds

    @property
    def poll_s(self) -> float:
        """How often the parent reads this timer."""
        return min(max(self.limit_s / _POLLS_PER_LIMIT, MIN_POLL_S), _MAX_POLL_S)

    @property
    def expired(self) -> bool:
        """Whether the finished calls of this batch have used more CPU time than the limit."""
        return self._numbers[_USED] > self.limit_s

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

    def close(self) -> None:
        self._numbers.release()


class Progress:
    """The timers of the plugin's calls and of its own rule, and the latest input."""

    def __init__(self, path: Path) -> None:
        if not path.exists():
            path.write_bytes(bytes(_SIZE))
        with path.open("r+b") as file:
            self._memory = mmap.mmap(file.fileno(), _SIZE)
        self.calls = Timer(self._memory, 0)
        self.own_rule = Timer(self._memory, _TIMER_SIZE)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        """Unmaps the file, which Windows could not delete otherwise."""
        self.calls.close()
        self.own_rule.close()
        self._memory.close()

    def case(self) -> Case:
        """Returns the latest input. The worker must have exited."""
        case: Case = marshal.loads(self._memory[_HEADER:])
        return case
