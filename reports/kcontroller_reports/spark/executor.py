"""Distributes simulated runs over a Spark cluster.

Each job has one task with a few specs (task.py), and a driver thread waits for it. Spark returns one result per task
however often it retries, and only the driver writes under `out`. So a lost executor neither loses nor repeats a seed.
"""

import itertools
import uuid
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

lazy from pyspark.sql import SparkSession

from kcontroller_chaos import backends
from kcontroller_chaos.search import RunSpec, RunSummary
from kcontroller_chaos.search.executor import reproduce_hint
from kcontroller_chaos.search.stopwatch import stopwatch
from kcontroller_chaos.search.variables import environment
from kcontroller_reports.spark import task, task_plugins
from kcontroller_reports.spark.executor_output import Output
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, NotOnThisBackend, UsageError
from pytest_kcontroller.infra import timing
from pytest_kcontroller.plugin.versions import versions
from pytest_kcontroller.utils.text import safe_repr

TASK_S = 2.0
"""The intended duration of a task: long enough to hide Spark's overhead, short enough to stop a hunt promptly."""
MAX_SPECS = 32
"""The most specs in one task."""
MAX_JOBS = 1024
"""The most tasks at a time. Each takes a thread in the driver."""
CANCEL_TIMEOUT_S = 30.0
_INSTALL_HINT = "install the same build of pytest-kcontroller and the same plugins on the driver and on every worker"


class SparkExecutor:
    """Executes simulated runs on the workers of a Spark session, up to `jobs` at a time (default: one per core).

    The workers need the same build of this package and the same installed plugins; otherwise `run` raises
    EnvironmentFailure. Plugins that are local files are sent to them. Run directories are written on the driver.

    With `pack`, a run that held gets no directory. It becomes a row of a shard summary under the spec's `out`, even if
    the spec has `keep=False`. `kcontroller report` reads these rows.
    """

    def __init__(self, spark: SparkSession, *, jobs: int | None = None, pack: bool = False) -> None:
        if jobs is not None and jobs < 1:
            raise UsageError(f"jobs must be at least 1, not {jobs}")
        self._spark = spark
        self._jobs = jobs
        self._pack = pack
        self.shard_summaries: list[Path] = []
        """The shard summaries that `run` has written."""

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        """See `Executor.run`. It reads about two seconds of work ahead per job. An abandoned run leaves nothing."""
        pending = iter(specs)
        elapsed_s = stopwatch()
        size = 1
        errors: list[KControllerError] = []
        with (
            closing(Output(self._pack, self.shard_summaries)) as output,
            closing(_Jobs(self._spark, self._pack)) as jobs,
        ):
            while timeout_s is None or elapsed_s() < timeout_s:
                try:
                    capacity = min(self._jobs or jobs.cores(), MAX_JOBS)
                    while not errors and len(jobs) < capacity and (batch := list(itertools.islice(pending, size))):
                        jobs.submit(batch)
                except KControllerError as error:
                    errors.append(error)
                if not jobs:
                    break
                # Waiting in slices notices new executors.
                for job in jobs.finished(TASK_S if timeout_s is None else min(TASK_S, timeout_s - elapsed_s())):
                    try:
                        result = job.result()
                    except KControllerError as error:
                        errors.append(error)
                        continue
                    size = _next_size([summary.seconds for summary, _ in result.runs])
                    for summary, files in result.runs:
                        yield output.save(summary, files)
                    if result.error is not None:
                        kind, message = result.error
                        errors.append(kind(message + reproduce_hint(job.specs[len(result.runs)])))
        if errors:
            raise errors[0]


def _next_size(seconds: Sequence[float]) -> int:
    """The number of specs for the next task, given the duration of each run in the last one."""
    fitting = int(TASK_S * len(seconds) / max(sum(seconds), 1e-3))
    return max(1, min(fitting, 2 * len(seconds), MAX_SPECS))


@dataclass(frozen=True, slots=True)
class _Code:
    """The code that the specs with one set of plugins need."""

    run: Callable[[list[str]], task.Result | str]
    plugin_versions: dict[str, str]


@dataclass(frozen=True, slots=True)
class _Job:
    specs: list[RunSpec]
    code: _Code
    future: Future[task.Result | str]

    def result(self) -> task.Result:
        """Raises EnvironmentFailure if Spark failed, or if the worker has other code than the driver."""
        try:
            result = self.future.result()
        except Exception as error:
            raise _spark_failure(error, f"run {self.specs[0].name}") from error
        if isinstance(result, str):
            raise EnvironmentFailure(result, hint=_INSTALL_HINT)
        for summary, _ in result.runs:  # a module on the worker's import path takes precedence over one that was sent
            imported = (summary.run_json or {})["plugin_versions"]
            if problems := task_plugins.differences(self.code.plugin_versions, imported):
                what = f"Spark worker {result.host}: the plugin {problems[0]}"
                raise EnvironmentFailure(what, hint="remove or update the worker's own copy")
        return result


class _Jobs:
    """The unfinished Spark jobs of one call of `run`."""

    def __init__(self, spark: SparkSession, pack: bool) -> None:
        self._context = spark.sparkContext
        self._pack = pack
        self._group = f"kcontroller-{uuid.uuid4().hex}"
        self._threads = ThreadPoolExecutor(MAX_JOBS, "spark job")
        self._jobs: list[_Job] = []
        self._code: dict[tuple[str, ...], _Code] = {}

    def __len__(self) -> int:
        return len(self._jobs)

    def cores(self) -> int:
        """The cores of the current executors. `defaultParallelism` would give a setting that is meant for queries."""
        context: Any = self._context
        try:
            scheduler = context._jsc.sc()
            return max(
                1, int(scheduler.maxNumConcurrentTasks(scheduler.resourceProfileManager().defaultResourceProfile()))
            )
        except Exception as error:
            raise _spark_failure(error, "count its cores") from error

    def submit(self, batch: Sequence[RunSpec]) -> None:
        for spec in batch:
            if not spec.simulated:
                hint = f"use the backend {backends.simulated().name}, or a LocalExecutor"
                raise NotOnThisBackend(f"backend {spec.backend!r} cannot run on Spark", hint=hint)
        for plugins, group in itertools.groupby(batch, lambda spec: spec.plugins):
            specs = list(group)
            if plugins not in self._code:
                with environment(specs[0].env):
                    self._code[plugins] = _Code(_task_function(plugins, self._pack), versions(plugins))
            code = self._code[plugins]
            self._jobs.append(_Job(specs, code, self._threads.submit(self._execute, specs, code)))

    def _execute(self, specs: Sequence[RunSpec], code: _Code) -> task.Result | str:
        self._context.setJobGroup(self._group, f"{specs[0].name} and {len(specs) - 1} more", interruptOnCancel=True)
        return self._context.parallelize([[spec.to_json() for spec in specs]], 1).map(code.run).collect()[0]

    def finished(self, timeout_s: float) -> Iterator[_Job]:
        """Waits for a job, and removes and yields those that have finished."""
        done, _ = wait([job.future for job in self._jobs], timeout_s, FIRST_COMPLETED)
        for job in [job for job in self._jobs if job.future in done]:
            self._jobs.remove(job)
            yield job

    def close(self) -> None:
        """Cancels the jobs. It repeats that, because a thread may be just about to submit its job."""
        self._threads.shutdown(wait=False)
        running = {job.future for job in self._jobs}
        elapsed_s = stopwatch()
        while running and elapsed_s() < timing.scaled(CANCEL_TIMEOUT_S):
            with suppress(Exception):  # if the JVM is dead, the jobs fail by themselves
                self._context.cancelJobGroup(self._group)
            _, running = wait(running, 0.2)


def _task_function(plugins: Sequence[str], pack: bool) -> Callable[[list[str]], task.Result | str]:
    """Returns the function that a worker calls with specs. It returns a message if the worker has other code.

    Spark sends a nested function by value. This one captures only built-in types, so it loads without this package.
    """
    distributions, files = task_plugins.collect(plugins)
    required = task_plugins.installed(distributions)
    env = {timing.VARIABLE: str(timing.scale_timeout(1))}

    def run(specs: list[str]) -> Any:
        import socket
        import sys

        worker = f"Spark worker {socket.gethostname()} ({sys.executable})"
        try:
            from kcontroller_reports.spark import task, task_plugins
        except ImportError as error:
            return f"{worker}: pytest-kcontroller is missing there, or is another version: {error}"
        if problems := task_plugins.differences(required, task_plugins.installed(distributions)):
            return f"{worker}: {'; '.join(problems)}"
        return task.run(specs, files, env, pack)

    return run


def _spark_failure(error: Exception, action: str) -> EnvironmentFailure:
    """Shortens an error of Spark to the lines that give its cause, without the stack traces."""
    text = safe_repr(error, str)  # str() of a Java error calls the JVM, which may be dead
    lines = [line for line in text.split("\\x0a") if line and not line.startswith((" ", "\t", "\\x09"))]
    hint = "see the logs of Spark's executors" + "".join(f"\n    {line[:500]}" for line in lines[:5])
    return EnvironmentFailure(f"Spark failed to {action}: {type(error).__name__}", hint=hint)
