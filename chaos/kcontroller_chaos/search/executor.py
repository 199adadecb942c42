"""The executor interface, and its implementation with worker processes on this machine."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from itertools import chain
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Protocol, Self

import psutil

from kcontroller_chaos.campaign.builtin import builtin_campaigns
from kcontroller_chaos.campaign.drill_tables import BASELINE, SEPARATOR
from kcontroller_chaos.history.rundir import utc_timestamp
from kcontroller_chaos.invariants.applications.applications_stay_up import ApplicationsStayUp
from kcontroller_chaos.search.describe import run_command
from kcontroller_chaos.search.memory import MemoryBudget
from kcontroller_chaos.search.spec import RunSpec, RunSummary
from kcontroller_chaos.search.stopwatch import stopwatch
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.errors import EnvironmentFailure, ExitCode, KControllerError, UsageError
from pytest_kcontroller.infra.progress import progress_descriptor, report_progress
from pytest_kcontroller.infra.supervision.processes import VARIABLE, session_id
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.plugin.child_processes import child_environment
from pytest_kcontroller.runtime.platforms import file_name
from pytest_kcontroller.runtime.process_tree import INHERITS_DESCRIPTORS, ProcessTree
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.utils.wording import pluralize

EXIT_TIMEOUT_S = 30.0
"""How long a worker may take to heal its cluster and exit before it is killed."""
WAIT_SLICE_S = 0.2
"""Ctrl-C does not interrupt a wait on Windows, so the parent never waits longer at a time."""
INTERRUPT = "interrupt"
"""The request that makes a worker abandon its run."""
OUTPUT_BYTES = 64 * 1024
OUTPUT_LINES = 20
_BY_SIGKILL = -9
_KILLED = "its worker process was killed, probably for lack of memory"
_RUN_MODULE = "import gc, runpy, sys; gc.disable(); runpy.run_module(sys.argv.pop(1), None, '__main__', True)"
"""Like `python -m`, but collects no garbage during the imports. The worker enables the collector again."""


class Executor(Protocol):
    """Executes runs somewhere. Implement this to distribute `run`, `replay`, `hunt` and `shrink`.

    `RunSpec` and `RunSummary` convert to and from a JSON string with `to_json` and `from_json`, and a spec contains the
    campaign's text. The other machine needs the same version of this package, the spec's plugins, and any program that
    `[system]` names.
    """

    def run(self, specs: Iterable[RunSpec], *, timeout_s: float | None = None) -> Generator[RunSummary]:
        """Yields one summary for each spec, in the order in which the runs finish.

        `specs` may be endless, and is read only as capacity becomes free. Closing the generator, or reaching
        `timeout_s`, abandons the runs in progress. If a run raises, no more are started, and the exception follows the
        summaries of the runs in progress.
        """
        ...


class LocalExecutor:
    """Executes up to `jobs` runs at a time in worker processes. Use it as a context manager, or call `close`.

    Workers start on demand, are reused for simulated runs and drills, and die with this process. A run that raises becomes a
    UsageError, EnvironmentFailure or KControllerError that names the run. A run on a real cluster executes alone,
    because parallel clusters would distort each other's timing. Drills other than the baseline run side by side, and
    one that gives no verdict there runs again, alone. If a worker is killed beside others, as for lack of
    memory, `jobs` is halved and its run starts again.

    A plugin's module-level state carries over between the runs of a worker. A worker is replaced after another run on real
    nodes, an error or a timeout, and when the working directory, the environment variables or `sys.path` have changed.
    Ctrl-C heals the cluster, leaves a run with the verdict `unknown`, and raises KeyboardInterrupt.
    """

    def __init__(self, jobs: int = 1) -> None:
        if jobs < 1:
            raise UsageError(f"jobs must be at least 1, not {jobs}")
        self.jobs = jobs
        self.memory: MemoryBudget | None = None
        """If it is set, a run starts only when it fits."""
        self._idle: list[_Worker] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops the idle workers. The executor starts new ones if it is used again."""
        idle, self._idle = self._idle, []
        _stop(idle)

    def run(
        self, specs: Iterable[RunSpec], *, timeout_s: float | None = None, stop: threading.Event | None = None
    ) -> Generator[RunSummary]:
        """See `Executor.run`. Another thread can set `stop`, which acts like the timeout.

        An abandoned run heals its cluster and keeps its directory, with the verdict *unknown*.
        """
        stop = stop or threading.Event()
        pending = iter(specs)
        killed: list[RunSpec] = []  # each runs again
        disturbed: dict[str, RunSummary] = {}  # by name; each runs again at the end, alone
        context = _context()
        elapsed_s = stopwatch()
        if any(worker.context != context or worker.process.poll() is not None for worker in self._idle):
            self.close()
        busy: list[_Worker] = []
        finished = SimpleQueue[_Worker]()
        spec: RunSpec | None = None  # read from `specs`, but not started
        alone = False  # whether the last run that started needs the machine for itself
        errors: list[KControllerError] = []
        try:
            while not stop.is_set() and (timeout_s is None or elapsed_s() < timeout_s):
                while not errors and len(busy) < (1 if alone else self.jobs) and (spec := spec or next(pending, None)):
                    alone = self.jobs > 1 and (not _may_share_machine(spec) or spec.name in disturbed)
                    if (alone and busy) or not self._fits(spec, busy):
                        break
                    busy.append(self._idle.pop() if self._idle else _Worker(context))
                    busy[-1].is_one_of_several = self.jobs > 1 and not alone
                    busy[-1].submit(spec, finished)
                    spec = None
                if not busy:
                    break
                wait_s = WAIT_SLICE_S if timeout_s is None else min(WAIT_SLICE_S, timeout_s - elapsed_s())
                ended = _take_all(finished, max(0, wait_s))
                self._measure(busy, ended)
                for worker in ended:
                    if worker.is_one_of_several and (lost := worker.killed_run()) is not None:
                        self.jobs = max(1, min(self.jobs, len(busy)) // 2)
                        busy.remove(worker)
                        _stop([worker, *self._idle])
                        self._idle.clear()
                        killed.append(lost)
                        pending = chain([lost], pending)
                        continue
                    result = worker.result()
                    busy.remove(worker)
                    if isinstance(result, RunSummary) and _is_clean(result):
                        self._idle.append(worker)
                    else:
                        _stop([worker])
                    if not isinstance(result, RunSummary):
                        errors.append(result)
                    elif worker.is_one_of_several and _may_be_disturbed(result, like_others=bool(disturbed)):
                        report_progress(f"{result.spec.name} gave no verdict beside others, and will run again alone")
                        self.jobs = 1 if disturbed else self.jobs
                        disturbed[result.spec.name] = result
                        pending = chain(pending, [result.spec])
                    else:
                        if (first := disturbed.get(result.spec.name)) and first.directory:
                            shutil.rmtree(first.directory, ignore_errors=True)
                        yield _as_second_try(result, self.jobs) if result.spec in killed else result
        finally:
            _stop(busy)
        if errors:
            raise errors[0]

    def _fits(self, spec: RunSpec, busy: list[_Worker]) -> bool:
        """An idle worker keeps the memory of its runs, so it is stopped when a run must wait."""
        if self.memory is None or self.memory.admits(spec, [worker.spec for worker in busy if worker.spec]):
            return True
        self.close()
        return False

    def _measure(self, busy: list[_Worker], ended: list[_Worker]) -> None:
        for worker in busy:
            if self.memory is not None and worker.spec is not None:
                with suppress(psutil.Error):  # it has exited
                    used_bytes = psutil.Process(worker.process.pid).memory_info().rss
                    self.memory.observe(worker.spec, used_bytes, has_ended=worker in ended)


def _may_share_machine(spec: RunSpec) -> bool:
    return spec.simulated or (spec.drill is not None and spec.drill.name != BASELINE)


def _may_be_disturbed(run: RunSummary, *, like_others: bool) -> bool:
    """Drills compete for the cores. If the application has a fixed port, all but one fail to start, or to restart."""
    if run.spec.simulated:
        return False
    has_only_crashed = run.violated == (ApplicationsStayUp.name,)
    return run.exit_code in (ExitCode.ENVIRONMENT, ExitCode.UNKNOWN) or (like_others and has_only_crashed)


def _as_second_try(summary: RunSummary, jobs: int) -> RunSummary:
    remark = f"{summary.spec.name}: {_KILLED}, so it ran again with {pluralize(jobs, 'job')}\n"
    return replace(summary, output=remark + summary.output)


def run(spec: RunSpec, seeds: Iterable[int] | None = None, *, executor: Executor | None = None) -> list[RunSummary]:
    """Runs the spec once for each seed, or once with its own seed. Returns the summaries, sorted by seed.

    A violation is a result, not an exception. Raises UsageError if the spec is invalid.
    """
    specs = [spec] if seeds is None else (replace(spec, seed=seed) for seed in seeds)
    with or_default(executor) as chosen:
        return sorted(chosen.run(specs), key=lambda summary: summary.spec.seed)


@contextmanager
def or_default(executor: Executor | None) -> Iterator[Executor]:
    """Yields `executor`, or a temporary `LocalExecutor` if it is None."""
    with LocalExecutor() as default:
        yield default if executor is None else executor


def reproduce_hint(spec: RunSpec) -> str:
    """Returns the last line of the error of a run that raised, or "" if no command can repeat the run."""
    if spec.schedule is None and (
        spec.file in builtin_campaigns() or Path(spec.file.partition(SEPARATOR)[0]).is_file()
    ):
        return f"\n  -> to reproduce: {run_command(spec)}"
    return ""


def _is_clean(summary: RunSummary) -> bool:
    """Whether the worker can be reused. A real cluster, or a simulation that timed out, can leave threads behind.

    A drill is so short that a new worker would add a fifth to its cost.
    """
    return (summary.spec.simulated or summary.spec.drill is not None) and not summary.error


def _context() -> tuple[Path, dict[str, str]]:
    """The working directory and environment for a worker. One that was started with others is not reused."""
    with environment({}):  # without the variables of a run in another thread
        env = {**os.environ, **child_environment(), VARIABLE: session_id()}
    env.pop("PYTEST_CURRENT_TEST", None)  # changes with every test
    return Path.cwd(), env


def _take_all(finished: SimpleQueue[_Worker], timeout_s: float) -> list[_Worker]:
    """Waits for the first worker, and returns all that have finished."""
    workers: list[_Worker] = []
    with suppress(Empty):
        workers.append(finished.get(timeout=timeout_s))
        while True:
            workers.append(finished.get_nowait())
    return workers


def _stop(workers: list[_Worker]) -> None:
    """Lets the workers exit in parallel, then kills whatever is left, even if a second Ctrl-C ends the wait."""
    with ExitStack() as stack:
        for worker in workers:
            stack.callback(worker.kill)
            worker.request_exit()
        for worker in workers:
            with suppress(subprocess.TimeoutExpired):
                worker.process.wait(scaled(EXIT_TIMEOUT_S))


class _Worker:
    """One worker process; worker.py describes the protocol."""

    def __init__(self, context: tuple[Path, dict[str, str]]) -> None:
        self.context = context
        self.spec: RunSpec | None = None
        self.is_one_of_several = False
        self._output = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 - closed by kill()
        self._reader: threading.Thread | None = None
        self._response = b""
        self._submitted = ""
        progress = [progress_descriptor()] if INHERITS_DESCRIPTORS else []  # only real backends report progress
        try:
            self._tree = ProcessTree(
                [sys.executable, "-u", "-P", "-c", _RUN_MODULE, "kcontroller_chaos.search.worker", *map(str, progress)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._output,
                pass_fds=progress,
                cwd=context[0],
                env=context[1],
            )
        finally:
            for descriptor in progress:
                os.close(descriptor)
        self.process = self._tree.process
        assert self.process.stdin is not None and self.process.stdout is not None
        self._requests = self.process.stdin
        self._responses = self.process.stdout

    def submit(self, spec: RunSpec, finished: SimpleQueue[_Worker]) -> None:
        """Starts a run. This worker is put into `finished` when it has responded or exited."""
        self.spec = spec
        self._submitted = utc_timestamp(RunStart.now().wall_ns)
        self._output.seek(0)  # the worker shares this offset
        self._output.truncate()
        self._send(spec.to_json())
        reader = threading.Thread(target=self._receive, args=(finished,), name="worker response", daemon=True)
        reader.start()
        self._reader = reader

    def _receive(self, finished: SimpleQueue[_Worker]) -> None:
        """Runs in a thread, because Windows cannot wait for several pipes."""
        self._response = b""
        with suppress(OSError, ValueError):  # kill() has closed the pipe
            self._response = self._responses.readline()
        finished.put(self)

    def killed_run(self) -> RunSpec | None:
        """Returns the simulated run that SIGKILL has ended, if any. Removes its directory, which has no history."""
        spec = self.spec
        if spec is None or not spec.simulated or self._response.endswith(b"\n") or self.process.wait() != _BY_SIGKILL:
            return None
        for path in (spec.out / file_name(spec.campaign_name)).glob("*/run.json") if spec.keep else ():
            with suppress(OSError, ValueError, KeyError):  # another run is writing it
                run = json.loads(path.read_bytes())
                is_own = (run["seed"], run["campaign"]["file"]) == (spec.seed, spec.file)
                if is_own and run["ended"] is None and run["started"] >= self._submitted:
                    shutil.rmtree(path.parent)
        return spec

    def result(self) -> RunSummary | KControllerError:
        """Decodes the response to the submitted spec."""
        line = self._response.decode()
        spec, self.spec = self.spec, None
        assert spec is not None
        if line.endswith("\n"):
            code, _, payload = line.partition(" ")
            if int(code) == ExitCode.OK:
                return replace(RunSummary.from_json(payload), output=self._printed())
            known = {kind.exit_status: kind for kind in (UsageError, EnvironmentFailure)}
            kind = known.get(int(code), KControllerError)
            message = json.loads(payload)
        else:  # a plugin may have called os._exit(), with any status
            kind = KControllerError
            message = f"the worker process exited with status {self.process.wait()}"
            if self.process.returncode == _BY_SIGKILL:
                message = f"{_KILLED}: free some, or make the campaign smaller"
            if lines := self._printed().splitlines()[-OUTPUT_LINES:]:
                message += "\n    ".join(["; last lines of its output:", *lines])
        return kind(f"{spec.name}: {message}{reproduce_hint(spec)}")

    def request_exit(self) -> None:
        if self.spec is None:
            self._send("")
        elif self.spec.keep:
            self._send(INTERRUPT)
        else:  # a run without a directory has nothing to heal or save
            self._tree.kill()

    def kill(self) -> None:
        self._tree.kill()
        self._output.close()
        with suppress(OSError):
            self._requests.close()
        if self._reader is not None:
            self._reader.join(scaled(1))
        # A fork that left the process group can keep the reader waiting, and close() would wait for the reader.
        if self._reader is None or not self._reader.is_alive():
            self._responses.close()

    def _send(self, line: str) -> None:
        with suppress(OSError):  # result() reports the dead worker
            self._requests.write(f"{line}\n".encode())
            self._requests.flush()

    def _printed(self) -> str:
        omitted = max(0, os.fstat(self._output.fileno()).st_size - OUTPUT_BYTES)
        self._output.seek(omitted)
        text = self._output.read(OUTPUT_BYTES).decode(errors="replace").replace(os.linesep, "\n")
        if omitted:
            return f"[{omitted:,} bytes omitted; `kcontroller campaign run --jobs 1` prints everything]\n{text}"
        return text
