"""Sums the acknowledged and lost records of each setup, from `records` in verdicts.json."""

from dataclasses import dataclass, field
from itertools import groupby

from pyspark.sql import DataFrame, Row

from kcontroller_reports.aggregates.figures import aggregate

SKIPPED = "records_skipped"
ANOMALIES = ("abandoned", "records_duplicated", SKIPPED, "records_reprocessed")


@dataclass(frozen=True, slots=True)
class Records:
    """The sums over a setup's runs with client operations."""

    setup: str
    runs: int
    acknowledged: int
    lost: int
    lost_by_cause: dict[str, int]  # the most frequent cause first
    uncounted: int  # the number of runs without a final read, whose losses are unknown
    unavailable_max_us: int | None  # the largest `client_unavailable_s` of a run
    expected: int = 0  # the messages of `expect`
    expected_lost: int | None = None  # None if some run could not tell
    anomalies: dict[str, int] = field(default_factory=dict)  # the sum of each of ANOMALIES that occurred


def sum_records(runs: DataFrame) -> tuple[Records, ...]:
    """Returns one entry per setup that has runs with client operations, in one query."""
    by_cause = runs.where("result.records IS NOT NULL").selectExpr(
        "setup",
        "result.records.*",
        *(f"result.figures.{name}" for name in ANOMALIES[1:]),
        "posexplode_outer(result.records.lost_by_cause) AS (place, cause, n)",
    )
    first = "coalesce(place, 0) = 0"  # a run has a row for each cause, and counts in the first one
    rows = aggregate(
        by_cause.groupBy("setup", "cause"),
        runs=f"count_if({first})",
        uncounted=f"count_if({first} AND lost IS NULL)",
        acknowledged=f"sum(if({first}, acknowledged, 0))",
        lost=f"sum(if({first}, lost, 0))",
        n="sum(n)",
        expected_uncounted="count_if(expected IS NOT NULL AND expected_lost IS NULL)",
        **{name: f"bigint(sum(if({first}, {name}, 0)))" for name in ("expected", "expected_lost", *ANOMALIES)},
        unavailable_s="max(client_unavailable_s)",
    ).collect()
    rows.sort(key=lambda row: (row["setup"], -(row["n"] or 0), row["cause"] or ""))
    return tuple(_records(setup, list(group)) for setup, group in groupby(rows, key=lambda row: row["setup"]))


def _records(setup: str, rows: list[Row]) -> Records:
    def total(name: str) -> int:
        return sum(row[name] or 0 for row in rows)

    times_us = [round(row["unavailable_s"] * 1e6) for row in rows if row["unavailable_s"] is not None]
    return Records(
        setup=setup,
        runs=total("runs"),
        acknowledged=total("acknowledged"),
        lost=total("lost"),
        lost_by_cause={row["cause"]: row["n"] for row in rows if row["n"]},
        uncounted=total("uncounted"),
        unavailable_max_us=max(times_us, default=None),
        expected=total("expected"),
        expected_lost=total("expected_lost") or (None if total("expected_uncounted") else 0),
        anomalies={name: total(name) for name in ANOMALIES if total(name)},
    )
