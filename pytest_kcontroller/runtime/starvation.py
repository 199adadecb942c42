"""A thread's CPU time and run-queue time (from schedstat on Linux), so that timeouts can allow for a busy machine."""

import time
from pathlib import Path
from typing import Protocol

from pytest_kcontroller.runtime.platforms import LINUX
from pytest_kcontroller.runtime.system_clock import monotonic_ns

MAX_STARVATION_FACTOR = 10
"""Starvation extends a timeout to at most this multiple of its length."""
CURRENT_THREAD = Path("/proc/thread-self")
MIN_BUSY_SHARE = 0.05
"""Without schedstat, a process that gets less than this share of a CPU counts as blocked, not as starved."""


class ThreadTimes(Protocol):
    """The cumulative times of one thread. Only the difference between two readings has a meaning."""

    def starved_s(self) -> float: ...

    def cpu_time_s(self) -> float: ...


def thread_times(native_id: int | None) -> ThreadTimes:
    """Returns the times of a thread of this process: measured on Linux, and estimated elsewhere."""
    return MeasuredTimes(native_id) if LINUX else EstimatedTimes()


class MeasuredTimes:
    def __init__(self, native_id: int | None) -> None:
        self._directory = Path(f"/proc/self/task/{native_id}")

    def starved_s(self) -> float:
        return starved_s(self._directory)

    def cpu_time_s(self) -> float:
        return cpu_time_s(self._directory)


class EstimatedTimes:
    """Uses the CPU time of the process, since the GIL lets one thread run at a time and the watching thread sleeps.

    If the process was busy between two readings, the rest of that interval counts as starvation.
    """

    def __init__(self) -> None:
        self._wall_s = monotonic_ns() / 1e9
        self._cpu_s = self.cpu_time_s()
        self._starved_s = 0.0

    def starved_s(self) -> float:
        wall_s = monotonic_ns() / 1e9
        cpu_s = self.cpu_time_s()
        elapsed_s = wall_s - self._wall_s
        used_s = cpu_s - self._cpu_s
        if MIN_BUSY_SHARE * elapsed_s <= used_s < elapsed_s:
            self._starved_s += elapsed_s - used_s
        self._wall_s = wall_s
        self._cpu_s = cpu_s
        return self._starved_s

    def cpu_time_s(self) -> float:
        return time.process_time()


def starved_s(thread: Path) -> float:
    """Returns how long a thread has been runnable without a CPU. `thread` is its directory in /proc."""
    return _schedstat_s(thread, 1)


def cpu_time_s(thread: Path) -> float:
    """Returns how long a thread has run on a CPU. `thread` is its directory in /proc."""
    return _schedstat_s(thread, 0)


def _schedstat_s(thread: Path, index: int) -> float:
    """Returns a schedstat field in seconds; 0 if the kernel has no schedstat or the thread has exited."""
    try:
        return int((thread / "schedstat").read_text().split()[index]) / 1e9
    except OSError, ValueError, IndexError:
        return 0.0
