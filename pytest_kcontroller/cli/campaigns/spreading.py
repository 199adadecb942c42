"""The default of `--jobs` for `hunt` and `campaign run`: one job at first, then as many as the remaining runs repay."""

import math
import os
from collections.abc import Generator, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass, field

import psutil

from kcontroller_chaos.search import Executor, LocalExecutor, RunSpec, RunSummary
from kcontroller_chaos.search.memory import MARGIN, MemoryBudget
from kcontroller_chaos.search.stopwatch import stopwatch
from pytest_kcontroller.runtime.debugger import has_debugger
from pytest_kcontroller.runtime.platforms import usable_cpus
from pytest_kcontroller.runtime.quotas import memory_quota
from pytest_kcontroller.utils.text import int_or_none

MIN_START_S = 1.0
MAX_START_S = 4.0
WARM_UP = 0.5
"""The imports of the first run, as a share of a worker's start."""
WORK_PER_JOB = 1.5
"""The least work for which a worker is started, as a multiple of its start."""


def _worker_start_s() -> float:
    """Estimates how long a worker takes to start. This process has just imported the same modules and plugins."""
    times = psutil.Process().cpu_times()
    return min(max(MIN_START_S, float(times.user + times.system)), MAX_START_S)


@dataclass(frozen=True, slots=True)
class SpreadingExecutor:
    """Runs specs on `first`, which has one job, and moves to `workers` once more jobs would finish sooner."""

    first: Executor
    workers: LocalExecutor
    max_runs: float = math.inf
    max_seconds: float = math.inf
    start_s: float = field(default_factory=_worker_start_s)

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        """See `Executor.run`."""
        pending = iter(specs)
        elapsed_s = stopwatch()
        spent_s = 0.0
        with closing(self.first.run(pending, timeout_s=timeout_s)) as runs:
            for finished, run in enumerate(runs, start=1):
                yield run
                spent_s += run.seconds
                if (jobs := self._jobs_after(finished, spent_s)) > 1:
                    break
            else:
                return

        self.workers.jobs = jobs
        self.workers.memory = MemoryBudget(_free_bytes(), run.spec, _job_bytes())
        yield from self.workers.run(pending, timeout_s=None if timeout_s is None else timeout_s - elapsed_s())

    def _jobs_after(self, finished: int, spent_s: float) -> int:
        if spent_s < self.start_s:  # too short to predict the other runs
            return 1
        if has_debugger():  # it cannot follow a run into a worker
            return 1
        runs_left = self.max_runs - finished
        run_s = (spent_s - WARM_UP * self.start_s) / finished
        work_s = min(runs_left * run_s, self.max_seconds - spent_s)
        jobs = min(_own_cores(), runs_left, work_s / (WORK_PER_JOB * self.start_s))
        return int(jobs) if jobs >= 2 and _free_bytes() >= 2 * MARGIN * _job_bytes() else 1


def _own_cores() -> int:
    """A test that runs the command shares the cores with the other workers of pytest-xdist."""
    sharers = int_or_none(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "")) or 1
    return usable_cpus() // sharers


def _job_bytes() -> int:
    """The runs so far were in this process or in its worker, so the larger of those is the size of a job."""
    own = psutil.Process()
    job_bytes = own.memory_info().rss
    for child in own.children(recursive=True):
        with suppress(psutil.Error):  # it has just exited
            job_bytes = max(job_bytes, child.memory_info().rss)
    return int(job_bytes)


def _free_bytes() -> int:
    return int(min(psutil.virtual_memory().available, memory_quota() - psutil.Process().memory_info().rss))
