"""The content of a report as one value, which Spark computes once for all output formats.

Times are microseconds. A recovery without an end is infinite, so that it counts as the maximum instead of being
dropped. No figure combines setups (backend, mutant, plugins, commit, ...): each row names its own.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.recovery import SKIPPED
from kcontroller_reports.aggregates.failures import Failure, failures
from kcontroller_reports.aggregates.figures import (
    fault_failure_rows,
    fault_kind_rows,
    fault_name,
    invariant_rows,
    recovery_rows,
)
from kcontroller_reports.tables import PARTS, Tables

#: The number of failures that are shown in full. The tables have all of them.
SHOWN_FAILURES = 10
#: The verdicts, plus `unfinished` for an unknown run that was killed, interrupted or is still running.
OUTCOMES = ("violated", "unknown", "environment", "unfinished", "held")


@dataclass(frozen=True, slots=True)
class Run:
    campaign: str
    seed: int | None
    run: str
    directory: str
    setup: str
    verdict: str
    parts: dict[str, str | None]
    coverage: dict[str, int | None]  # `injected_count`, `injected_of`, ...: the counts of each part of the verdict
    notes: str | None  # explanations of anomalies, such as a clock step
    unfinished: bool
    known: str | None  # why the campaign expects its violations
    reason: str | None  # damaged files, or the details of the verdict's parts
    overloaded: int  # the number of sessions that expired without a fault
    backend: str | None
    zookeeper: str | None
    kcontroller: str | None
    python: str | None
    java: str | None
    cpus: str | None
    system: str | None
    selectors: str | None
    assignment: str | None
    kafka_release: str | None  # if the nodes are Kafka brokers
    kafka_compat: str | None  # the Kafka bugs that built-in nodes reproduce
    program: str | None  # the command of `[system]`
    plugins: str | None  # third-party plugins, with their versions
    campaign_file: str | None
    mutant: str | None
    noop_fault: str | None
    commit: str | None
    started: str | None
    ended: str | None
    duration_us: int | None

    @property
    def outcome(self) -> str:
        return "unfinished" if self.verdict == Outcome.UNKNOWN and self.unfinished else self.verdict


@dataclass(frozen=True, slots=True)
class Setup:
    """Runs that share all settings that affect figures. `label` has only the settings that differ in the report."""

    name: str
    label: str
    altered: bool  # has a mutant or a disabled fault, so failures are intended
    runs: tuple[Run, ...]

    def count(self, outcome: str) -> int:
        return sum(run.outcome == outcome for run in self.runs)

    @property
    def coverage(self) -> tuple[str, ...]:
        """Phrases such as `8 of 10 faults applied`, summed over the runs that record counts."""
        result = []
        for part, words in _COVERAGE_LABELS.items():
            count, of = (sum(run.coverage.get(f"{part}_{what}") or 0 for run in self.runs) for what in ("count", "of"))
            if of:
                result.append(f"{count:,} of {of:,} {words}")
        return tuple(result)


_COVERAGE_LABELS = {
    "injected": "faults applied", "operations": "operations succeeded", "observed": "effects observed",
    "invariants": "invariants exercised", "healed": "faults healed",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Fault:
    """One fault on one node in one run."""

    directory: str
    fault: str
    name: str
    target: str | None
    node: str | None
    status: str | None
    why: str | None
    asked_us: int | None
    applied_us: int | None
    observed_us: int | None
    healed_us: int | None

    @property
    def skipped(self) -> bool:
        """Whether the fault found no target. It then counts as neither applied nor failed."""
        return self.status == SKIPPED

    @property
    def failed(self) -> bool:
        """Whether any step failed. `status` is not enough, because a fault that was not observed is still healed."""
        return not self.skipped and (bool(self.why) or (self.status or "").startswith("not-"))


@dataclass(frozen=True, slots=True)
class FaultKind:
    """How often a kind of fault reached each step, and how long it took to be applied and observed."""

    setup: str
    fault: str
    asked: int
    skipped: int
    applied: int
    observed: int
    healed: int
    apply_p50_us: int | None
    apply_max_us: int | None
    observe_p50_us: int | None
    observe_max_us: int | None

    @property
    def failed(self) -> int:
        return self.asked - self.skipped - min(self.applied, self.observed, self.healed)


@dataclass(frozen=True, slots=True)
class FaultFailure:
    """Faults that failed for the same reason, with the directory of the first such run."""

    setup: str
    fault: str
    why: str
    n: int
    directory: str


@dataclass(frozen=True, slots=True)
class Recovery:
    """The recoveries from one kind of fault. Of `n`, `not_ended` had no end. `idle` more faults had nothing to recover."""

    setup: str
    fault: str
    n: int
    not_ended: int
    idle: int
    p50_us: float | None
    p95_us: float | None
    p99_us: float | None
    max_us: float | None
    times: tuple[float, ...]


@dataclass(frozen=True, slots=True)
class Invariant:
    setup: str
    invariant: str
    kind: str | None
    runs: int
    held: int
    violated: int
    unknown: int
    never: int  # never exercised
    checks: int
    example: str | None  # the first run that violated it, or else the first in which it is unknown


@dataclass(frozen=True, slots=True)
class Summary:
    """The content of a report. Every list has a stable order, worst first."""

    runs: tuple[Run, ...]
    failures: tuple[Failure, ...]
    recovery: tuple[Recovery, ...]
    invariants: tuple[Invariant, ...]
    fault_kinds: tuple[FaultKind, ...]
    fault_failures: tuple[FaultFailure, ...]
    failure_faults: dict[str, tuple[Fault, ...]]  # of the first SHOWN_FAILURES examples, by directory
    remarks: tuple[str, ...] = ()  # problems with input files and directories

    def count(self, outcome: str) -> int:
        return sum(run.outcome == outcome for run in self.runs)

    @property
    def known(self) -> int:
        """The number of runs whose violations are all known failures."""
        return sum(run.known is not None for run in self.runs)

    @property
    def setups(self) -> tuple[Setup, ...]:
        return setups(self.runs)


DIFFERENCES = {
    "backend": "backend",
    "zookeeper": "ZooKeeper",
    "kafka_release": "Kafka release",
    "kafka_compat": "kafka_compat",
    "mutant": "mutant",
    "noop_fault": "disabled fault",
    "selectors": "selectors",
    "assignment": "assignment",
    "program": "program of [system]",
    "plugins": "third-party plugins",
    "commit": "commit",
}
"""The settings by which runs are grouped, and their display names."""
_LABEL_PREFIXES = {
    "backend": "",
    "zookeeper": "ZooKeeper ",
    "kafka_release": "Kafka ",
    "noop_fault": "without the fault ",
}


def setups(runs: Sequence[Run]) -> tuple[Setup, ...]:
    """Groups runs by their settings, unmodified code before mutants. The label is empty if there is only one group."""
    groups: dict[str, list[Run]] = {}
    for run in runs:
        groups.setdefault(run.setup, []).append(run)
    samples = [group[0] for group in groups.values()]
    differ = [name for name in DIFFERENCES if len({getattr(run, name) for run in samples}) > 1]
    if len({(run.backend, run.zookeeper) for run in samples}) == len({run.backend for run in samples}):
        differ = [name for name in differ if name != "zookeeper"]  # the backend implies the ZooKeeper version
    if len({run.commit for run in samples if run.commit}) < 2 and len(
        {_label(run, differ[:-1]) for run in samples}
    ) == len(samples):
        differ = [name for name in differ if name != "commit"]  # a single known commit distinguishes nothing
    result = [
        Setup(name, _label(group[0], differ), bool(group[0].mutant or group[0].noop_fault), tuple(group))
        for name, group in groups.items()
    ]
    return tuple(sorted(result, key=lambda one: (one.altered, one.name)))


def _label(run: Run, differ: Sequence[str]) -> str:
    if not differ:
        return ""
    values = {name: getattr(run, name) for name in ("backend", *(name for name in differ if name != "backend"))}
    words = [
        f"{_LABEL_PREFIXES.get(name, name + ' ')}{value[:10] if name == 'commit' else value}"
        for name, value in values.items()
        if value
    ]
    return " · ".join(words) or "unknown setup"


def summarize(tables: Tables, remarks: Sequence[str] = ()) -> Summary:
    """Runs the aggregations. Those for failures run only if needed, because each Spark query takes a second."""
    runs = tuple(_run(row) for row in _collect(tables.runs.transform(run_rows), "campaign", "seed", "run", "directory"))
    result = failures(tables) if any(run.outcome not in (Outcome.HELD, "unfinished") for run in runs) else ()
    return Summary(
        runs=runs,
        failures=result,
        recovery=tuple(_recovery(row) for row in _collect(tables.faults.transform(recovery_rows), "setup", "fault")),
        invariants=tuple(sorted(
            (Invariant(**row.asDict()) for row in tables.invariants.transform(invariant_rows).collect()),
            key=lambda row: (row.setup, -row.violated, -row.unknown, -row.never, row.invariant),
        )),
        fault_kinds=tuple(sorted(
            (FaultKind(**row.asDict()) for row in tables.faults.transform(fault_kind_rows).collect()),
            key=lambda row: (row.setup, -row.failed, row.fault),
        )),
        fault_failures=tuple(sorted(
            (FaultFailure(**row.asDict()) for row in tables.faults.transform(fault_failure_rows).collect()),
            key=lambda row: (row.setup, -row.n, row.fault, row.why),
        )),
        failure_faults=_failure_faults(tables.faults, [failure.directory for failure in result[:SHOWN_FAILURES]]),
        remarks=tuple(remarks),
    )  # fmt: skip


def run_rows(runs: DataFrame) -> DataFrame:
    derived = {
        "parts": F.struct(*PARTS),
        "coverage": F.struct(*[f"{part}_{suffix}" for part in PARTS for suffix in ("count", "of")]),
        "reason": F.coalesce("damage", "detail"),
        "overloaded": F.coalesce("overloaded", F.lit(0)),
    }
    return runs.withColumns(derived).select(*(field.name for field in fields(Run)))


def _failure_faults(faults: DataFrame, directories: list[str]) -> dict[str, tuple[Fault, ...]]:
    if not directories:
        return {}
    selected = (
        faults.where(F.col("directory").isin(directories))
        .withColumn("name", fault_name())
        .select(*(field.name for field in fields(Fault)))
    )
    result = sorted(
        (Fault(**row.asDict()) for row in selected.collect()), key=lambda fault: (fault.asked_us or 0, fault.fault)
    )
    return {directory: tuple(f for f in result if f.directory == directory) for directory in directories}


def _collect(rows: DataFrame, *keys: str) -> list[Row]:
    """Collects rows sorted by `keys`, nulls first. So few rows are not worth a distributed sort."""
    return sorted(rows.collect(), key=lambda row: [(row[key] is not None, row[key]) for key in keys])


def _run(row: Row) -> Run:
    return Run(**{**row.asDict(), "parts": row["parts"].asDict(), "coverage": row["coverage"].asDict()})


def _recovery(row: Row) -> Recovery:
    return Recovery(**{**row.asDict(), "times": tuple(row["times"])})
