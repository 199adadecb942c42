"""Runs a contract in worker processes, and reports the result of each rule."""

import importlib.util
import os
import pickle
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, UsageError
from pytest_kcontroller.model.policies import CONSISTENT_RACKS, NOTED_IF_LENIENT, RACKS
from pytest_kcontroller.runtime.loading import LOAD_S
from pytest_kcontroller.runtime.own_rule import LIMIT_S as OWN_RULE_LIMIT_S
from pytest_kcontroller.runtime.own_rule import METHOD, OWN_RULE
from pytest_kcontroller.runtime.plugin_guard import TIMED_OUT
from pytest_kcontroller.runtime.process_tree import ProcessTree
from pytest_kcontroller.runtime.scale import scale_timeout
from pytest_kcontroller.testing.layout_series import STOPPED_IN_LAYOUT, ExistingCluster
from pytest_kcontroller.testing.names import NO_NAMES, Names
from pytest_kcontroller.testing.progress import Progress
from pytest_kcontroller.testing.recipe import Recipe
from pytest_kcontroller.testing.report import Report
from pytest_kcontroller.testing.rules import EXCEPTIONS, SAME_CALLS, SAME_INSTANCES, TIME, Rules, Violation
from pytest_kcontroller.testing.series_effect import STOPPED
from pytest_kcontroller.testing.strategy_rules import StrategyRules
from pytest_kcontroller.testing.watching import CLOCK_ERROR_S, watch
from pytest_kcontroller.testing.worker import FINDINGS, JOB, PROGRESS, Findings, Job

_OUTPUT = "output"
_PROGRAM = f"import gc, sys; gc.disable(); sys.path[:] = sys.argv[2:]; from {Job.__module__} import main; main()"
"""The worker enables the garbage collector again after its imports."""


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
        if isinstance(rules, StrategyRules) and names.racks and _ignores_racks(first) and not rules.rack_aware:
            rules = replace(rules, rack_aware=True)  # the user's cluster has racks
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
    lenient = () if rules.strict_policies else NOTED_IF_LENIENT
    noted = {rule: violations.pop(rule) for rule in lenient if rule in violations}
    waived = first.waived.union(rules.waived)
    found = first.names.by_kind()
    used = {kind: [name for name in found[kind] if (kind, name) in first.exercised] for kind in found}
    unused = {kind: [name for name in found[kind] if (kind, name) not in first.exercised] for kind in found}
    return Report(rules, violations, len(first.results), unchecked, evaluated, used, unused, waived, noted, first.notes)


def _ignores_racks(findings: Findings) -> bool:
    """Whether racks changed none of a strategy's results, although it does not waive `racks`."""
    return not findings.evaluated[RACKS] and RACKS not in findings.waived


def check_with_series(
    recipe: Recipe, rules: Rules, limit_s: float, names: Names = NO_NAMES, cluster: ExistingCluster | None = None
) -> Report:
    """Checks a strategy, and adds its effect. Each series has its own process, so that it cannot change a verdict."""
    report = check(recipe, rules, limit_s, names)
    if TIME in (*report.violations, *report.unchecked):  # the strategy hung, or ended its process
        return report
    job = Job(recipe, rules, 1, names=names, series=True)
    findings = _run_series(job, limit_s, STOPPED)
    report = replace(report, series=findings.series, notes=(*report.notes, *findings.notes))
    if cluster is None:
        return report
    unbatched = StrategyRules(batch=1)  # as in a cluster, each request has the whole time limit
    findings = _run_series(replace(job, rules=unbatched, cluster=cluster), limit_s, STOPPED_IN_LAYOUT)
    return replace(report, layout_series=findings.series, notes=(*report.notes, *findings.notes))


def _run_series(job: Job, limit_s: float, if_stopped: str) -> Findings:
    try:
        return _run(job, scale_timeout(limit_s))
    except _StoppedError as stopped:
        timed_out = stopped.violation.rule == TIME
        problem = "the strategy exceeded its time limit" if timed_out else stopped.violation.problem
        return Findings(notes=(f"{if_stopped}: {problem}",))
    except (UsageError, EnvironmentFailure) as error:
        return Findings(notes=(f"{if_stopped}: {error}",))


def _run(job: Job, limit_s: float) -> Findings:
    own_rule_limit_s = scale_timeout(OWN_RULE_LIMIT_S)
    with (
        tempfile.TemporaryDirectory(prefix="kcontroller-contract-", ignore_cleanup_errors=True) as name,
        Progress(Path(name, PROGRESS)) as progress,
    ):
        directory = Path(name)
        progress.calls.limit_s = limit_s + CLOCK_ERROR_S
        progress.own_rule.limit_s = own_rule_limit_s + CLOCK_ERROR_S
        worker = _start(job, directory)
        try:
            expired = watch(worker.process, directory / FINDINGS, progress)
        finally:
            worker.kill()
        if expired is None and (directory / FINDINGS).exists():
            findings: Findings = pickle.loads((directory / FINDINGS).read_bytes())
            if findings.error:
                raise UsageError(f"the plugin cannot be created in a new process: {findings.error}")
            return findings
        if expired is not None and progress.calls.batch == 0:
            raise UsageError(f"the plugin did not load within {scale_timeout(LOAD_S):g} s in a new process")
        status = worker.process.returncode
        if expired is progress.calls:
            rule = TIME
            problem = (
                f"the limit of {limit_s:g} s for up to {job.rules.batch:,} consecutive calls expired at this input"
            )
        elif expired is progress.own_rule:
            rule = OWN_RULE
            problem = f"{METHOD}: {TIMED_OUT} {own_rule_limit_s:g} s"
        elif progress.calls.in_call:
            rule = EXCEPTIONS
            problem = f"the call ended its process with status {status}"
        elif progress.own_rule.in_call:
            rule = OWN_RULE
            problem = f"{METHOD} ended its process with status {status}"
        else:
            tail = (directory / _OUTPUT).read_bytes()[-2000:].decode(errors="replace")
            raise EnvironmentFailure(f"the contract's worker process exited with status {status}\n{tail}")
        raise _StoppedError(Violation(rule, problem, job.rules.source(progress.case())))


def _start(job: Job, directory: Path) -> ProcessTree:
    (directory / JOB).write_bytes(pickle.dumps(job))
    with (directory / _OUTPUT).open("wb") as output:
        return ProcessTree(
            [sys.executable, "-c", _PROGRAM, str(directory), *map(str, sys.path)],
            env={
                **os.environ,
                "PYTHONHASHSEED": str(job.seed),
                "PYTHONIOENCODING": "utf-8:backslashreplace",  # a plugin's `print` must not fail in a code page
                "HYPOTHESIS_STORAGE_DIRECTORY": str(directory),
            },
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
