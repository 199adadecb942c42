"""Runs a contract in worker processes, and reports the result of each rule."""

from __future__ import annotations

import contextlib
import importlib.util
import os
import pickle
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, UsageError
from pytest_kcontroller.model.policies import CONSISTENT_RACKS, NOTED_BY_DEFAULT, RACKS
from pytest_kcontroller.runtime.loading import LOAD_S
from pytest_kcontroller.runtime.scale import scale_timeout
from pytest_kcontroller.testing.names import NO_NAMES, Names
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.report import Report
from pytest_kcontroller.testing.rules import EXCEPTIONS, SAME_CALLS, SAME_INSTANCES, TIME, Rules, Violation
from pytest_kcontroller.testing.worker import FINDINGS, JOB, PROGRESS, Findings, Job

_POLL_S = 0.01
_BLOCKED = (psutil.STATUS_SLEEPING, psutil.STATUS_DISK_SLEEP)
_PROGRAM = f"import sys; sys.path[:] = sys.argv[2:]; from {Job.__module__} import main; main()"


class _StoppedError(Exception):
    """The plugin hung, or ended its process."""

    def __init__(self, violation: Violation) -> None:
        self.violation = violation


def check(recipe: Recipe, rules: Rules, limit_s: float, names: Names = NO_NAMES) -> Report:
    """Checks a plugin. Raises UsageError if the plugin cannot be created or Hypothesis is missing."""
    if importlib.util.find_spec("hypothesis") is None:
        raise MissingExtraError("a plugin contract", "testing")
    if not isinstance(limit_s, int | float) or not limit_s > 0:
        raise UsageError(f"{limit_s!r} is not a positive number of seconds", where="limit_s")
    limit_s = scale_timeout(limit_s)
    first = Findings()
    try:
        first = _run(Job(recipe, rules, 1, names=names), limit_s)
        second = _run(Job(recipe, rules, 2, first.results), limit_s)
    except _StoppedError as stopped:
        violations = {**first.violations, stopped.violation.rule: stopped.violation}
        unchecked = tuple(rule for rule in rules.descriptions if rule not in violations)
        evaluated = first.evaluated
    else:
        violations = {**first.violations, **second.violations}
        evaluated = first.evaluated + second.evaluated
        unchecked = (SAME_INSTANCES,) if SAME_CALLS in violations and SAME_INSTANCES not in violations else ()
    if not evaluated[RACKS]:  # racks never change the result, so the strategy ignores them consistently
        violations.pop(CONSISTENT_RACKS, None)
        del evaluated[CONSISTENT_RACKS]
    lenient = () if rules.strict_policies else NOTED_BY_DEFAULT
    noted = {rule: violations.pop(rule) for rule in lenient if rule in violations}
    waived = first.waived.union(rules.waived)
    found = first.names.by_kind()
    used = {kind: [name for name in found[kind] if (kind, name) in first.exercised] for kind in found}
    unused = {kind: [name for name in found[kind] if (kind, name) not in first.exercised] for kind in found}
    return Report(rules, violations, len(first.results), unchecked, evaluated, used, unused, waived, noted)


def _run(job: Job, limit_s: float) -> Findings:
    with tempfile.TemporaryDirectory(prefix="kcontroller-contract-") as name:
        directory = Path(name)
        (directory / JOB).write_bytes(pickle.dumps(job))
        progress = Progress(directory / PROGRESS)
        with (directory / "output").open("wb") as output:
            worker = subprocess.Popen(
                [sys.executable, "-c", _PROGRAM, name, *map(str, sys.path)],
                env={**os.environ, "PYTHONHASHSEED": str(job.seed), "HYPOTHESIS_STORAGE_DIRECTORY": name},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        try:
            in_time = _watch(worker, directory / FINDINGS, progress, limit_s)
        finally:
            with contextlib.suppress(ProcessLookupError, PermissionError):  # the latter for a zombie on macOS
                os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()
        if in_time and (directory / FINDINGS).exists():
            findings: Findings = pickle.loads((directory / FINDINGS).read_bytes())
            if findings.error:
                raise UsageError(f"the plugin cannot be created in a new process: {findings.error}")
            return findings
        if not in_time and progress.batch == 0:
            raise UsageError(f"the plugin did not load within {scale_timeout(LOAD_S):g} s in a new process")
        if not in_time:
            problem = f"the limit of {limit_s:g} s for {job.rules.batch:,} consecutive calls expired at this input"
            raise _StoppedError(Violation(TIME, problem, job.rules.source(progress.case())))
        if progress.in_call:
            problem = f"the call ended its process with status {worker.returncode}"
            raise _StoppedError(Violation(EXCEPTIONS, problem, job.rules.source(progress.case())))
        tail = (directory / "output").read_bytes()[-2000:].decode(errors="replace")
        raise EnvironmentFailure(f"the contract's worker process exited with status {worker.returncode}\n{tail}")


def _watch(worker: subprocess.Popen[bytes], findings: Path, progress: Progress, limit_s: float) -> bool:
    """Waits until the worker has finished or exited. Returns False as soon as the plugin exceeds its time limit."""
    process = psutil.Process(worker.pid)
    batch = 0
    blocked_s = 0.0
    while not findings.exists():
        with contextlib.suppress(subprocess.TimeoutExpired):
            worker.wait(_POLL_S)
            break
        if progress.batch != batch:
            batch = progress.batch
            blocked_s = 0.0
        if (batch == 0 or progress.in_call) and process.status() in _BLOCKED:
            blocked_s += _POLL_S
        if blocked_s + progress.used_s(sum(process.cpu_times()[:2])) > (limit_s if batch else scale_timeout(LOAD_S)):
            return False
    return True
