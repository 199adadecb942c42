"""Counts how often each limit of `[thresholds]` was met, and finds its worst value. No row mixes setups or campaigns."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from pyspark.sql import DataFrame

from kcontroller_chaos.evaluation.measuring import MAX_VALUE
from kcontroller_reports.aggregates.figures import aggregate

Result = Literal["missed", "unknown", "not measured", "known", "met"]
"""Worst first."""


@dataclass(frozen=True, slots=True)
class LimitResult:
    """One limit over the runs of a campaign that set it to `bound`. The five counts add up to `runs`."""

    setup: str
    campaign: str
    limit: str
    bound: float
    runs: int
    met: int
    missed: int
    known: int  # missed, as the campaign expects
    unknown: int
    never_exercised: int
    worst: float | None  # of the runs that met or missed it

    @property
    def is_minimum(self) -> bool:
        return not self.limit.startswith("max_")

    @property
    def result(self) -> Result:
        if self.missed:
            return "missed"
        if not (self.met or self.known):
            return "not measured"
        return "unknown" if self.unknown else "known" if self.known else "met"


# run.json has every minimum, so only one above the default of 1 shows that the campaign set it.
_IS_SET = (
    f"bound <= {MAX_VALUE} AND (startswith(name, 'max_') OR name IN ('faults_applied', 'operations_ok') AND bound > 1)"
)
_PART = (
    "CASE name WHEN 'faults_applied' THEN result.parts.injected WHEN 'operations_ok' THEN result.parts.operations END"
)
# A violation counts only in a violated run: after a failure of the environment it is no evidence.
_STATE = """CASE WHEN damage IS NOT NULL OR unfinished THEN 'unknown'
    WHEN part.`of` = 0 OR entry.verdict = 'never exercised' THEN 'never_exercised'
    WHEN part.count >= bound OR entry.verdict = 'held' THEN 'met'
    WHEN part.count < bound THEN 'missed'
    WHEN entry.verdict = 'violated' AND verdict = 'violated' THEN if(entry.known != '', 'known', 'missed')
    ELSE 'unknown' END"""
# The witness has the value even if the figure is null, as for a recovery without an end. A plugin may replace a figure.
_VALUE = """coalesce(part.count, double(get_json_object(entry.witness, '$.value')),
    if(array_contains(result.plugin_figures.name, substr(name, 5)), NULL, result.figures[substr(name, 5)]))"""


def limit_results(runs: DataFrame) -> tuple[LimitResult, ...]:
    """Returns one entry per setup, campaign, limit and bound, from the rows of `with_run_columns`, in one query."""
    per_run = (
        runs.selectExpr("*", "explode(info.thresholds) AS (name, bound)")
        .where(_IS_SET)
        .selectExpr("*", f"{_PART} AS part", "get(filter(result.invariants, i -> i.name = name), 0) AS entry")
        .selectExpr("setup", "campaign", "name AS limit", "bound", f"{_STATE} AS state", f"{_VALUE} AS value")
    )
    measured = f"if(state IN ('met', 'missed', 'known') AND abs(value) <= {MAX_VALUE}, value, NULL)"
    rows = aggregate(
        per_run.groupBy("setup", "campaign", "limit", "bound"),
        runs="count(*)",
        **{state: f"count_if(state = '{state}')" for state in ("met", "missed", "known", "unknown", "never_exercised")},
        worst=f"if(startswith(limit, 'max_'), max({measured}), min({measured}))",
    )
    return tuple(LimitResult(**row.asDict()) for row in sorted(rows.collect(), key=lambda row: row[:4]))
