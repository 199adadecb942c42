"""Aggregates the failovers, client writes and respawns of a user's service.

The rows separate campaigns, because two configurations of a service often differ only in their campaign files.
"""

from dataclasses import dataclass

from pyspark.sql import DataFrame

from kcontroller_chaos.analysis.clients.programs.read_anomalies import ANOMALIES
from kcontroller_reports.aggregates.figures import FAULT_NAME, aggregate, with_percentiles

HAS_PROGRAM_FIGURES = "size(result.failovers) > 0 OR size(result.respawns) > 0 OR writes_acknowledged IS NOT NULL"
"""An SQL condition on a run with the columns of the table `runs`."""
_KEY = ("setup", "campaign")


@dataclass(frozen=True, slots=True)
class Failovers:
    """The failovers after one kind of fault. Of `n`, `not_ended` had no end. `kept` more faults caused none."""

    setup: str
    campaign: str
    fault: str
    n: int
    not_ended: int
    kept: int
    p50_us: float | None
    p95_us: float | None
    p99_us: float | None
    max_us: float | None
    claimed_max_us: int | None = None  # the longest time until a successor said that it leads


@dataclass(frozen=True, slots=True)
class Writes:
    """The sums over a campaign's runs with `write` operations."""

    setup: str
    campaign: str
    runs: int
    acknowledged: int
    lost: int
    uncounted: int  # the number of runs whose losses are unknown
    unavailable_max_us: int | None  # the largest `client_unavailable_s` of a run
    values_duplicated: int | None = None  # this and the following sums are None if no run has the figure
    stale_reads: int | None = None
    values_never_written: int | None = None
    failed_writes_stored: int | None = None


@dataclass(frozen=True, slots=True)
class Respawns:
    """How often a node exited with one status and was restarted. No fault explains `unexplained` of the `n` exits."""

    setup: str
    campaign: str
    node: int
    status: int
    n: int
    unexplained: int


@dataclass(frozen=True, slots=True)
class Service:
    failovers: tuple[Failovers, ...] = ()
    writes: tuple[Writes, ...] = ()
    respawns: tuple[Respawns, ...] = ()


def summarize_programs(runs: DataFrame) -> Service:
    return Service(failovers=_failovers(runs), writes=_writes(runs), respawns=_respawns(runs))


def _failovers(runs: DataFrame) -> tuple[Failovers, ...]:
    took = "CASE outcome WHEN 'kept' THEN NULL WHEN 'unfinished' THEN double('inf') ELSE double(elapsed_us) END"
    entries = runs.selectExpr(*_KEY, "inline(result.failovers)").selectExpr(
        *_KEY, f"{FAULT_NAME} AS fault", "outcome", "claimed_after_us", f"{took} AS took"
    )
    groups = aggregate(
        entries.groupBy(*_KEY, "fault"),
        n="count(took)",
        not_ended="count_if(outcome = 'unfinished')",
        kept="count_if(outcome = 'kept')",
        claimed_max_us="max(claimed_after_us)",
        all_times="sort_array(collect_list(took))",
    )
    rows = (Failovers(**row.asDict()) for row in with_percentiles(groups).drop("times").collect())
    return tuple(sorted(rows, key=lambda row: (row.setup, row.campaign, row.fault)))


def _writes(runs: DataFrame) -> tuple[Writes, ...]:
    groups = aggregate(
        runs.where("writes_acknowledged IS NOT NULL").groupBy(*_KEY),
        runs="count(*)",
        acknowledged="bigint(sum(writes_acknowledged))",
        lost="bigint(coalesce(sum(writes_lost), 0))",
        uncounted="count_if(writes_lost IS NULL)",
        unavailable_max_us="bigint(round(max(client_unavailable_s) * 1e6))",
        **{name: f"bigint(sum({name}))" for name in ANOMALIES},
    )
    return tuple(
        sorted((Writes(**row.asDict()) for row in groups.collect()), key=lambda row: (row.setup, row.campaign))
    )


def _respawns(runs: DataFrame) -> tuple[Respawns, ...]:
    entries = runs.selectExpr(*_KEY, "inline(result.respawns)").where("node IS NOT NULL AND status IS NOT NULL")
    groups = aggregate(entries.groupBy(*_KEY, "node", "status"), n="count(*)", unexplained="count_if(fault IS NULL)")
    rows = (Respawns(**row.asDict()) for row in groups.collect())
    return tuple(sorted(rows, key=lambda row: (row.setup, row.campaign, row.node, row.status)))
