"""A start-up timeout that does not count the time a process spends waiting for a CPU."""

import asyncio
from pathlib import Path

from pytest_kcontroller.infra.supervision.tree import descendants
from pytest_kcontroller.runtime.starvation import CURRENT_THREAD, MAX_STARVATION_FACTOR, starved_s


class Deadline:
    """A timeout for the process `pid`, starting now. `pid` is None if the process is not visible on this machine.

    Time in which that process, a descendant or the calling thread waited for a CPU is not counted, if the kernel
    reports it.
    """

    def __init__(self, timeout_s: float, pid: int | None) -> None:
        self._timeout_s = timeout_s
        self._pid = pid
        self._loop = asyncio.get_running_loop()
        self._start_s = self._loop.time()
        self._own_wait_s = starved_s(CURRENT_THREAD)

    @property
    def elapsed_s(self) -> float:
        """Wall-clock seconds since the deadline was created."""
        return self._loop.time() - self._start_s

    @property
    def remaining_s(self) -> float:
        """Seconds left, or 0 if expired. /proc is read only once the plain timeout has passed."""
        if (remaining_s := self._timeout_s - self.elapsed_s) > 0:
            return remaining_s
        pids = () if self._pid is None else (self._pid, *descendants(self._pid))
        tasks = [task for pid in pids for task in _threads(pid)]
        cpu_wait_s = max([starved_s(CURRENT_THREAD) - self._own_wait_s, *map(starved_s, tasks)])
        return max(0.0, min(self._timeout_s + cpu_wait_s, MAX_STARVATION_FACTOR * self._timeout_s) - self.elapsed_s)


def _threads(pid: int) -> list[Path]:
    try:
        return list(Path(f"/proc/{pid}/task").iterdir())
    except OSError:  # it has exited
        return []
