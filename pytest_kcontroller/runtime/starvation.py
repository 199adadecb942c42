"""A thread's CPU time and run-queue time from Linux's schedstat, so that timeouts can allow for a busy machine."""

from __future__ import annotations

from pathlib import Path

MAX_STARVATION_FACTOR = 10
"""Starvation extends a timeout to at most this multiple of its length."""
CURRENT_THREAD = Path("/proc/thread-self")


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
    except (OSError, ValueError, IndexError):
        return 0.0
