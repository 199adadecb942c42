"""Enforces the time limits of a contract's worker from the parent process.

Only the plugin's CPU time and the time that it is blocked count. Waiting for a CPU does not, so a busy machine cannot
exceed a limit. Only Linux reports whether another process is blocked, so other systems use a `ReferenceMeter`.
"""

import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

import psutil

from pytest_kcontroller.runtime.loading import LOAD_S
from pytest_kcontroller.runtime.platforms import LINUX, WINDOWS
from pytest_kcontroller.runtime.scale import scale_timeout
from pytest_kcontroller.testing.progress import MIN_POLL_S, Progress, Timer

CLOCK_ERROR_S = 0.05 if WINDOWS else 0.0
"""Extends each limit. Windows counts CPU time in ticks of 16 ms, and charges a whole tick to the call that it meets."""
REFERENCE_FACTOR = 3
"""Allows for a scheduler that prefers the parent, as Windows does with a foreground process."""
_SPINS_PER_POLL = 20
_BLOCKED = (psutil.STATUS_SLEEPING, psutil.STATUS_DISK_SLEEP)


class Meter(Protocol):
    """Measures one batch of calls."""

    def exceeded(self, poll_s: float) -> bool:
        """Returns whether the batch has exceeded its limit. It is called every `poll_s` while the plugin is running."""
        ...


class StatusMeter:
    """Adds the worker's CPU time and the polls at which it is blocked."""

    def __init__(self, pid: int, timer: Timer, limit_s: float) -> None:
        self._process = psutil.Process(pid)
        self._timer = timer
        self._limit_s = limit_s
        self._blocked_s = 0.0

    def exceeded(self, poll_s: float) -> bool:
        if self._process.status() in _BLOCKED:
            self._blocked_s += poll_s
        return self._blocked_s + self._timer.used_s(sum(self._process.cpu_times()[:2])) > self._limit_s


class ReferenceMeter:
    """Measures the CPU time that an overdue batch could have had, by competing for a CPU in this process.

    The load of the machine slows both processes alike. No property of the worker is read: Windows reports no status,
    macOS a wrong one, Wine the caller's CPU time, and in a virtual environment the pid is that of a launcher.
    """

    def __init__(self, pid: int, timer: Timer, limit_s: float) -> None:
        self._timer = timer
        self._batch = timer.batch
        self._limit_s = limit_s
        self._waited_s = 0.0
        self._available_s = 0.0

    def exceeded(self, poll_s: float) -> bool:
        self._waited_s += poll_s
        if self._waited_s < self._limit_s:
            return False
        for _ in range(_SPINS_PER_POLL):
            spent_s = _spin(MIN_POLL_S)
            if self._timer.batch != self._batch or (self._batch and not self._timer.in_call):
                break
            self._available_s += spent_s
        return self._available_s > REFERENCE_FACTOR * self._limit_s


def _spin(seconds: float) -> float:
    """Uses at least this much CPU time, and returns the amount."""
    started = time.thread_time()
    while (spent_s := time.thread_time() - started) < seconds:
        pass
    return spent_s


METER: Callable[[int, Timer, float], Meter] = StatusMeter if LINUX else ReferenceMeter


def watch(worker: subprocess.Popen[bytes], findings: Path, progress: Progress) -> Timer | None:
    """Waits until the worker has finished or exited. Returns a timer as soon as it exceeds its limit.

    Batch 0 of `progress.calls` is the loading of the plugin.
    """
    timers = (progress.calls, progress.own_rule)
    poll_s = progress.calls.poll_s
    meters: dict[Timer, tuple[int, Meter]] = {}
    while True:
        threading.Event().wait(poll_s)
        if findings.exists() or worker.poll() is not None:
            return next((timer for timer in timers if timer.expired), None)
        timer = progress.own_rule if progress.own_rule.in_call else progress.calls
        batch = timer.batch
        if batch and not timer.in_call:
            continue
        if timer not in meters or meters[timer][0] != batch:
            meters[timer] = batch, METER(worker.pid, timer, timer.limit_s if batch else scale_timeout(LOAD_S))
        if meters[timer][1].exceeded(poll_s) and timer.batch == batch:
            return timer
