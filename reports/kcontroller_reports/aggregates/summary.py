"""The content of a report as one value for all output formats. Its size does not grow with the number of runs.

Times are microseconds. A recovery without an end is infinite, so that it counts as the maximum instead of being
dropped. No figure combines setups (backend, mutant, plugins, commit, ...): each row names its own. Only
`CampaignFigures` combine the default placements.
"""

from dataclasses import dataclass, field

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.recovery import SKIPPED
from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.coverage import Coverage
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.history.values import History
from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.aggregates.outages import Outages
from kcontroller_reports.aggregates.plugin_calls import PluginCalls
from kcontroller_reports.aggregates.programs import Service
from kcontroller_reports.aggregates.records import Records
from kcontroller_reports.aggregates.run import Run

#: The number of failures that are shown in full. The tables have all of them.
SHOWN_FAILURES = 10
#: Limits that keep the page readable and small enough for a phone. summary.json has every run and remark.
SHOWN_RUNS = 500
SHOWN_NOTES = 8
SHOWN_REMARKS = 50
#: More plots would make the page slow to open.
SHOWN_FAILING_RUNS = 10
SHOWN_HELD_RUNS = 5
#: The verdicts, plus `unfinished` for an unknown run that was killed, interrupted or is still running.
OUTCOMES = ("violated", "unknown", "environment", "unfinished", "held")
FAILING = OUTCOMES[:3]


@dataclass(frozen=True, slots=True)
class Setup:
    """Runs that share all settings that affect figures. `label` has only the settings that differ in the report."""

    name: str
    label: str
    altered: bool  # has a mutant or a disabled fault, so failures are intended
    outcomes: dict[str, int]  # the number of runs
    counts: dict[str, int]  # the sums of `Run.coverage`
    commit: str | None
    last_started: str | None
    key: str = ""  # `columns.SETUP_KEY`
    plugins: str | None = None

    @property
    def total(self) -> int:
        return sum(self.outcomes.values())

    def count(self, outcome: str) -> int:
        return self.outcomes.get(outcome, 0)

    @property
    def without_commit(self) -> str:
        """The name that this setup shares with the same settings at other commits."""
        return self.name.removesuffix(f"commit {self.commit[:10]}").removesuffix(" · ") if self.commit else self.name

    @property
    def coverage(self) -> tuple[str, ...]:
        """Phrases such as `8 of 10 faults applied`, summed over the runs that record counts."""
        return tuple(
            f"{self.counts.get(f'{part}_count', 0):,} of {of:,} {words}"
            for part, words in _COVERAGE_LABELS.items()
            if (of := self.counts.get(f"{part}_of"))
        )


_COVERAGE_LABELS = {
    "injected": "faults applied", "operations": "operations succeeded", "observed": "effects observed",
    "healed": "faults healed",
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
    failed: int = 0  # the number of faults that failed or never reached a step, other than skipped ones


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
    """The recoveries from one kind of fault. Of `n`, `not_ended` had no end. `idle` more faults caused no election."""

    setup: str
    fault: str
    n: int
    not_ended: int
    idle: int
    p50_us: float | None
    p95_us: float | None
    p99_us: float | None
    max_us: float | None
    times: tuple[float, ...]  # sorted: every value, or QUANTILES evenly spaced ones if there are more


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
class FigureRange:
    """One figure over the runs of a campaign that measured it, in the figure's own unit."""

    setup: str
    campaign: str
    figure: str
    label: str
    unit: str
    lower_is_better: bool | None  # None for a figure of a later release
    runs: int
    min: float
    median: float
    max: float


@dataclass(frozen=True, slots=True)
class Seeds:
    """The distinct seeds of a report."""

    count: int = 0
    lowest: int | None = None
    highest: int | None = None
    first: tuple[int, ...] = ()  # the six lowest


@dataclass(frozen=True, slots=True)
class StoreCounts:
    added: int  # the runs that this report added to the store
    stored: int  # the runs in the store


@dataclass(frozen=True, slots=True)
class CampaignFigures:
    """The figures of the last tested commit. The `setup` of each entry is the key of a `CampaignRow`."""

    outages: Outages = field(default_factory=Outages)
    records: tuple[Records, ...] = ()
    limits: tuple[LimitResult, ...] = ()
    recovery: tuple[Recovery, ...] = ()
    service: Service = field(default_factory=Service)


@dataclass(frozen=True, slots=True)
class Summary:
    """The content of a report. Every list has a stable order, worst first."""

    setups: tuple[Setup, ...]  # unmodified code before mutants, then the newest commit first
    facts: dict[str, dict[str, int]]  # for each of FACTS, the number of runs with each value
    seeds: Seeds
    started: tuple[str, ...]  # the earliest and the latest start, if any run has one
    duration_us: int
    known: int  # the number of runs whose violations are all known failures
    overloaded: int  # the number of runs in which a session expired without a fault
    noted_count: int  # the number of runs with notes
    runs: tuple[Run, ...] = ()  # only the worst SHOWN_RUNS
    plotted: tuple[Run, ...] = ()  # the failures' examples, other failed runs, then one passing run per campaign
    noted: tuple[Run, ...] = ()  # the first SHOWN_NOTES runs with notes
    failures: tuple[Failure, ...] = ()  # by setup, cause, and site or else campaign; a missed limit is always a cause
    failures_by_cause: tuple[Failure, ...] = ()  # by first violation, for summary.json; empty if that is the same
    stored_failures: tuple[Failure, ...] = ()  # the open ones that only the store has
    recovery: tuple[Recovery, ...] = ()
    invariants: tuple[Invariant, ...] = ()
    fault_kinds: tuple[FaultKind, ...] = ()
    fault_failures: tuple[FaultFailure, ...] = ()
    failure_faults: dict[str, tuple[Fault, ...]] = field(default_factory=dict)  # of the first examples, by directory
    remarks: tuple[str, ...] = ()  # problems with the input and with plugins; at most SHOWN_REMARKS are about runs
    remark_count: int = 0
    may_lack_runs: bool = False  # by the totals alone; `history.missing` has the answer
    history: History = field(default_factory=History)
    coverage: Coverage = field(default_factory=Coverage)
    store: StoreCounts | None = None
    runs_with_plugins: int = 0
    plugin_calls: tuple[PluginCalls, ...] = ()
    runs_with_records: int = 0
    records: tuple[Records, ...] = ()
    runs_with_service: int = 0
    service: Service = field(default_factory=Service)
    figures: tuple[FigureRange, ...] = ()
    branches: tuple[str, ...] = ()
    limits: tuple[LimitResult, ...] = ()
    outages: Outages = field(default_factory=Outages)
    campaigns: tuple[CampaignRow, ...] = ()
    campaign_figures: CampaignFigures | None = None  # None if one campaign has a row for each current setup
    misspelt_checks: tuple[tuple[str, str], ...] = ()  # a setup, and its note on a misspelt `kcontroller_check`

    def count(self, outcome: str) -> int:
        return sum(setup.count(outcome) for setup in self.setups)

    @property
    def total(self) -> int:
        return sum(setup.total for setup in self.setups)

    @property
    def failing(self) -> int:
        return sum(map(self.count, FAILING))

    @property
    def verdicts(self) -> dict[str, int]:
        """The number of runs with each verdict that occurred, worst first. An unfinished run is unknown."""
        counts = {outcome: self.count(outcome) for outcome in OUTCOMES}
        counts[Outcome.UNKNOWN] += counts.pop("unfinished")
        return {verdict: count for verdict, count in counts.items() if count}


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
FACTS = (*DIFFERENCES, "campaign", "kcontroller", "python", "java", "system", "cpus")
"""The fields of a run whose values a report counts."""
