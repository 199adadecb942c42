"""Runs the aggregations and fills the summary. Independent queries run at once, and one without a result is skipped."""

import json
from collections.abc import Mapping, Sequence
from concurrent.futures import Executor
from dataclasses import fields, replace
from typing import Any, NamedTuple

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.figures import FIGURES
from kcontroller_reports import schemas
from kcontroller_reports.aggregates.coverage import coverage_matrix
from kcontroller_reports.aggregates.current import current_campaigns, needs_campaign_rows
from kcontroller_reports.aggregates.failures import LIMITS_BY_NAME, Consequence, Failure, PluginBug, failure_rows
from kcontroller_reports.aggregates.figures import fault_failure_rows, fault_kind_rows, figure_rows, invariant_rows
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.origins import Owners
from kcontroller_reports.aggregates.history.query import build_history
from kcontroller_reports.aggregates.history.stored_failures import example_runs
from kcontroller_reports.aggregates.history.values import GroupedHistory, History, Origin
from kcontroller_reports.aggregates.limits import limit_results
from kcontroller_reports.aggregates.listing import RUN_FIELDS, run_of
from kcontroller_reports.aggregates.outages import summarize_outages
from kcontroller_reports.aggregates.plugin_calls import sum_plugin_calls
from kcontroller_reports.aggregates.programs import Service, summarize_programs
from kcontroller_reports.aggregates.records import sum_records
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import (
    SHOWN_FAILURES,
    CampaignFigures,
    Fault,
    FaultFailure,
    FaultKind,
    FigureRange,
    Invariant,
    Recovery,
    Setup,
    Summary,
)
from kcontroller_reports.aggregates.totals import count_runs
from kcontroller_reports.columns import VERDICTS
from kcontroller_reports.tables import fault_table, figure_table, invariant_table
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.workload_target import is_workload_target

_EXAMPLE = f"struct({', '.join(RUN_FIELDS)})"
_Origins = Mapping[tuple[str, ...], Origin]


def summarize(rows: DataFrame, stored: DataFrame | None, threads: Executor) -> tuple[Summary, list[Run]]:
    """Returns the summary without its runs and remarks, and the example runs of its first failures.

    `rows` include duplicates. `stored` has the run rows of the store. Raises UsageError if there is no run.
    """
    runs = rows.where("copy_of IS NULL")
    faults = threads.submit(_faults, runs)
    invariants = threads.submit(_invariants, runs)
    figures = threads.submit(_figures, runs)
    limits = threads.submit(limit_results, runs)
    outages = threads.submit(summarize_outages, runs)
    coverage = threads.submit(coverage_matrix, runs)
    summary = count_runs(rows)
    if not summary.total:
        raise UsageError("there is nothing to report: the input has no run", hint="pass directories that hold runs")
    histories = threads.submit(_history, runs, stored, summary)
    records = threads.submit(sum_records, runs) if summary.runs_with_records else None
    plugin_calls = threads.submit(sum_plugin_calls, runs) if summary.runs_with_plugins else None
    service = threads.submit(summarize_programs, runs) if summary.runs_with_service else None
    found = failure_rows(runs, _EXAMPLE, by_site=True).collect() if summary.failing else []
    history, owners = histories.result()
    setups = _newest_first(summary.setups, history)
    summary = replace(summary, setups=setups, history=history)
    campaign_figures = _campaign_figures(runs, summary, threads)
    origins = {origin.key: origin for origin in history.by_site.origins}
    failures = _ordered([(_failure(row, origins, owners), row) for row in found], summary.setups)
    failures = _examples_first(failures, origins)
    shown = failures[:SHOWN_FAILURES]
    recovery, fault_kinds, fault_failures = faults.result()
    summary = replace(
        summary,
        failures=tuple(failure for failure, _ in failures),
        failures_by_cause=_failures_by_cause(runs, found, summary.setups),
        stored_failures=_stored_failures(
            runs if stored is None else stored, history.by_site, owners, [failure for failure, _ in failures]
        ),
        failure_faults={failure.directory: _example_faults(row) for failure, row in shown},
        recovery=recovery,
        fault_kinds=fault_kinds,
        fault_failures=fault_failures,
        invariants=invariants.result(),
        figures=figures.result(),
        limits=limits.result(),
        outages=outages.result(),
        campaign_figures=campaign_figures,
        coverage=coverage.result(),
        records=records.result() if records else (),
        plugin_calls=plugin_calls.result() if plugin_calls else (),
        service=service.result() if service else Service(),
    )
    examples = {failure.directory: failure.example for failure, _ in shown if failure.example}
    return summary, list(examples.values())


def _campaign_figures(runs: DataFrame, summary: Summary, threads: Executor) -> CampaignFigures | None:
    """Repeats the first screen's queries with campaign rows in place of setups. Returns None if those are the same."""
    rows = current_campaigns(summary)
    setups = [{part.setup for part in row.parts} for row in rows]
    if not needs_campaign_rows(summary) and all(len(its) == 1 for its in setups):
        return None
    keys = {"\n".join(part): row.key for row in rows for part in row.parts}
    part = F.expr(r"concat_ws('\n', setup, coalesce(campaign, ''), coalesce(campaign_file, ''))")
    key = F.try_element_at(F.from_json(F.lit(json.dumps(keys)), "map<string, string>"), part)
    keyed = runs.withColumn("setup", key).where("setup IS NOT NULL")
    outages = threads.submit(summarize_outages, keyed)
    limits = threads.submit(limit_results, keyed)
    records = threads.submit(sum_records, keyed) if summary.runs_with_records else None
    service = threads.submit(summarize_programs, keyed) if summary.runs_with_service else None
    return CampaignFigures(
        recovery=_recovery(fault_kind_rows(fault_table(keyed)).collect()),
        outages=outages.result(),
        limits=limits.result(),
        records=records.result() if records else (),
        service=service.result() if service else Service(),
    )


def _history(runs: DataFrame, stored: DataFrame | None, summary: Summary) -> tuple[History, Owners]:
    commits = summary.facts["commit"]
    one_commit = list(commits.values()) in ([], [summary.total])
    one_day = len({start[:10] for start in summary.started}) < 2
    failed = summary.count(Outcome.HELD) < summary.total
    revisions = stored is not None or not (one_commit and one_day)
    scope = runs.selectExpr(*schemas.RUN_ROWS.fieldNames(), "verdict", "cause_key")
    plans = stored is not None or summary.may_lack_runs
    return build_history(scope if stored is None else stored, scope, failed=failed, revisions=revisions, plans=plans)


def _failures_by_cause(runs: DataFrame, by_site: Sequence[Row], setups: Sequence[Setup]) -> tuple[Failure, ...]:
    causes = {(row["example"]["setup"], row["example"]["verdict"], row["cause_key"]) for row in by_site}
    has_later_limit = any(name in LIMITS_BY_NAME for row in by_site for name, _ in row["later"])
    if len(causes) == len(by_site) and not has_later_limit:
        return ()
    failures = [(_failure(row, {}, {}), row) for row in failure_rows(runs, _EXAMPLE).collect()]
    return tuple(failure for failure, _ in _ordered(failures, setups))


def _stored_failures(
    stored: DataFrame, history: GroupedHistory, owners: Owners, reported: Sequence[Failure]
) -> tuple[Failure, ...]:
    """Describes the open failures that the `reported` ones lack. Most reports need no query."""
    described = {(failure.setup_key, *failure.key[1:]) for failure in reported}
    lacking = [
        entry
        for entry in history.open
        if not (entry.reported and (entry.origin.setup_key, *entry.origin.key[1:]) in described)
    ]
    if not lacking:
        return ()
    origins = {entry.origin.key: entry.origin for entry in lacking}
    failures = []
    for row in failure_rows(example_runs(stored, lacking), _EXAMPLE, by_site=True).collect():
        failure = _failure(row, origins, owners)
        if origin := origins.get(failure.key):
            runs = sum(occurrence.runs for occurrence in origin.occurrences)
            failures.append(replace(failure, runs=runs, known=runs if failure.outcome == "known" else 0))
    return tuple(sorted(failures, key=lambda failure: (failure.cause_key, failure.key)))


def _newest_first(setups: Sequence[Setup], history: History) -> tuple[Setup, ...]:
    """Reorders the setups with a commit by the history, which knows that a delayed run makes no commit newer."""
    age = {commit: -place for place, commit in enumerate(history.commits)}
    dated = iter(
        sorted(
            (setup for setup in setups if setup.commit in age),
            key=lambda setup: (setup.altered, age[setup.commit or ""]),
        )
    )
    return tuple(next(dated) if setup.commit in age else setup for setup in setups)


def _faults(runs: DataFrame) -> tuple[tuple[Recovery, ...], tuple[FaultKind, ...], tuple[FaultFailure, ...]]:
    faults = fault_table(runs)
    rows = sorted(fault_kind_rows(faults).collect(), key=lambda row: (row["setup"], row["fault"]))
    failed = fault_failure_rows(faults).collect() if any(row["failed"] for row in rows) else []
    kinds = (FaultKind(**_values(FaultKind, row)) for row in rows)
    failures = (FaultFailure(**row.asDict()) for row in failed)
    return (
        _recovery(rows),
        tuple(sorted(kinds, key=lambda row: (row.setup, -row.failed, row.fault))),
        tuple(sorted(failures, key=lambda row: (row.setup, -row.n, row.fault, row.why))),
    )


def _recovery(kinds: Sequence[Row]) -> tuple[Recovery, ...]:
    return tuple(Recovery(**_values(Recovery, row, times=tuple(row["times"]))) for row in kinds if row.n or row.idle)


def _invariants(runs: DataFrame) -> tuple[Invariant, ...]:
    rows = (Invariant(**row.asDict()) for row in invariant_rows(invariant_table(runs)).collect())
    return tuple(sorted(rows, key=lambda row: (row.setup, -row.violated, -row.unknown, -row.never, row.invariant)))


def _figures(runs: DataFrame) -> tuple[FigureRange, ...]:
    """Lists the figures of plugins first, so that a shortened table keeps them."""
    order = {figure.name: place for place, figure in enumerate(FIGURES)}
    rows = (FigureRange(**row.asDict()) for row in figure_rows(figure_table(runs)).collect())
    return tuple(sorted(rows, key=lambda row: (row.setup, row.campaign, order.get(row.figure, -1), repr(row))))


def _values(kind: Any, row: Row, /, **given: Any) -> dict[str, Any]:
    """Returns the arguments of the dataclass `kind`: those that are `given`, and the others from the row."""
    return {field.name: given[field.name] if field.name in given else row[field.name] for field in fields(kind)}


def _failure(row: Row, origins: _Origins, owners: Owners) -> Failure:
    first, *rest = [entry.asDict() for entry in row["violations"] or ()] or [{}]
    until = first.get("began_us")
    applied = sorted(
        (fault.applied_us, fault.fault, _fault_label(fault))
        for fault in _example_faults(row)
        if fault.applied_us is not None and (until is None or fault.applied_us <= until)
    )
    # A later violation has details only if it occurred in the example.
    details = {entry["invariant"]: entry for entry in rest}
    consequences = (
        Consequence(name, runs=runs, **{key: details.get(name, {}).get(key) for key in _CONSEQUENCE})
        for name, runs in sorted(row["later"], key=lambda consequence: (-consequence["runs"], consequence["name"]))
    )
    given = {
        **{
            name: row[name]
            for name in ("cause", "cause_key", "setup_key", "runs", "known", "site", "line", "invocation", "lapsed")
        },
        "example": run_of(row["example"]),
        **{name: first.get(name) for name in (*_CONSEQUENCE, "expected")},
        "known_reason": row["known_reason"],
        "parts": row["example"]["parts"].asDict(),
        "faults": tuple(name for _, _, name in applied),
        "consequences": tuple(consequences),
        "plugin_bugs": tuple(PluginBug(*bug) for bug in row["plugin_bugs"]),
        "campaigns": tuple(sorted(map(tuple, row["campaigns"]))),
    }
    failure = Failure(**_values(Failure, row["example"], canonical_line="", owner=None, since=None, **given))
    if failure.verdict == Outcome.VIOLATED and not failure.site:
        failure = replace(failure, owner=owners.get((failure.campaign, failure.campaign_file)))
    origin = origins.get(failure.key)
    if origin is None:
        return failure
    since = origin.first_bad.name if failure.owner and origin.first_bad else None
    return replace(failure, canonical_line=origin.canonical_line, since=since)


_CONSEQUENCE = ("kind", "seen", "where", "began_us", "witness")
_FAULT = ("target", "node", "status", "why", "asked_us", "applied_us", "observed_us", "healed_us")


def _fault_label(fault: Fault) -> str:
    if is_workload_target(fault.target):
        return f"{fault.name} ({fault.target})"
    return fault.name if fault.node is None else f"{fault.name} (node {fault.node})"


def _example_faults(row: Row) -> tuple[Fault, ...]:
    faults = (
        Fault(
            directory=row["example"]["directory"],
            fault=fault["id"],
            name=":".join(fault[key] for key in ("kind", "mode") if key in fault),
            **{key: fault.get(key) for key in _FAULT},
        )
        for fault in json.loads(row["faults"] or "[]")
        if fault and "id" in fault
    )
    return tuple(sorted(faults, key=lambda fault: (fault.asked_us or 0, fault.fault)))


class _Rank(NamedTuple):
    """A failure's sort key. Earlier fields weigh more, and False comes before True."""

    is_repeat: bool
    is_older: bool
    verdict: int
    is_known: bool
    is_altered: bool
    is_liveness: bool
    negated_runs: int
    cause: str
    setup: str
    bug: str


def _ordered(failures: list[tuple[Failure, Row]], setups: Sequence[Setup]) -> list[tuple[Failure, Row]]:
    """Orders the failures of each setup's newest commit first, then older causes, and last their older repeats."""
    age = {setup.name: number for number, setup in enumerate(setups)}
    settings = {setup.name: setup.without_commit for setup in setups}
    newest = {setup.without_commit: setup.name for setup in reversed(setups)}
    latest: dict[tuple[str, str, str], str] = {}
    for failure, _ in sorted(failures, key=lambda pair: age[pair[0].setup]):
        latest.setdefault((settings[failure.setup], failure.verdict, failure.cause_key), failure.setup)

    def rank(failure: Failure) -> _Rank:
        return _Rank(
            is_repeat=latest[settings[failure.setup], failure.verdict, failure.cause_key] != failure.setup,
            is_older=newest[settings[failure.setup]] != failure.setup,
            verdict=VERDICTS.index(failure.verdict),
            is_known=failure.known == failure.runs,
            is_altered=bool(failure.mutant or failure.noop_fault),
            is_liveness=failure.kind == "liveness",
            negated_runs=-failure.runs,
            cause=failure.cause,
            setup=failure.setup,
            bug=failure.bug,
        )

    return sorted(failures, key=lambda pair: rank(pair[0]))


def _examples_first(failures: list[tuple[Failure, Row]], origins: _Origins) -> list[tuple[Failure, Row]]:
    """Moves a failure to the end if it shares its entry with another campaign's, which is a better example."""

    def rank(pair: tuple[Failure, Row]) -> tuple[bool, bool]:
        failure, _ = pair
        origin = origins.get(failure.key)
        return failure.outcome == "known", origin is None or origin.state != "new"

    entries = grouped(failures, lambda pair: (*pair[0].key[:-1], pair[0].since))
    ranked = [sorted(same, key=rank) for same in entries.values()]
    return [same[0] for same in ranked] + [other for same in ranked for other in same[1:]]
