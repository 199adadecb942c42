"""The past of a report's runs: since when each failure occurs, which seeds are flaky, and trends by commit.

A *revision* is a commit, or a day (UTC) for runs without one. Revisions are ordered by their first run.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import reduce

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.history_facts import run_facts
from kcontroller_reports.aggregates.trends import MAX_TRENDS, Trend, trend_of, trend_rows
from kcontroller_reports.spark.cluster import is_local

MAX_FLAKY = 50
_HELD, _VIOLATED = (f"verdict = '{verdict}'" for verdict in (Outcome.HELD, Outcome.VIOLATED))


@dataclass(frozen=True, slots=True)
class LastHeld:
    """The last revision before a failure at which `runs` runs of its campaign held and none was violated."""

    commit: str | None
    day: str
    runs: int


@dataclass(frozen=True, slots=True)
class Origin:
    """Since when a failure occurs. `setup`, `verdict` and `cause_key` identify the failure in the report."""

    setup: str
    verdict: str
    cause_key: str
    new: bool  # no earlier revision had this failure
    first_commit: str | None
    first_day: str
    first_campaign: str
    earlier_runs: int  # of that campaign that held or were violated, before the first revision with the failure
    last_held: LastHeld | None
    runs: int  # with this failure, at any revision
    revisions: int  # with this failure
    last_day: str = ""
    later_runs: int = 0  # of its last campaign that held or were violated, after the last revision with the failure


@dataclass(frozen=True, slots=True)
class Flaky:
    """A seed that was `violated` in some of its identical `runs`, and held in the others."""

    campaign: str
    setup: str
    commit: str | None
    seed: int
    violated: int
    runs: int
    cause: str  # of the last violated run
    directory: str  # of that run
    last_day: str


@dataclass(frozen=True, slots=True)
class History:
    """`dataclasses.asdict` gives valid JSON. The `omitted` fields count what exceeds the limits."""

    origins: tuple[Origin, ...] = ()
    flaky: tuple[Flaky, ...] = ()
    flaky_omitted: int = 0
    trends: tuple[Trend, ...] = ()
    trends_omitted: int = 0

    def origin(self, setup: str, verdict: str, cause_key: str) -> Origin | None:
        """Returns the origin of a failure, or None if its runs have no readable start."""
        key = (setup, verdict, cause_key)
        return next((one for one in self.origins if (one.setup, one.verdict, one.cause_key) == key), None)


def build_history(
    all_rows: DataFrame, scope_rows: DataFrame, *, failed: bool = True, revisions: bool = True
) -> History:
    """Returns the history of `scope_rows` within `all_rows`, in one query. Both are run rows without duplicates.

    The caller can save work: `failed` is False if every run in scope held, and `revisions` is False if all runs have
    the same revision.
    """
    if not failed and not revisions:
        return History()
    facts = run_facts(all_rows, scope_rows)
    # Spark does not recognise a cached plan that contains a checkpoint twice, and would scan the store again.
    facts = facts.localCheckpoint() if is_local(facts.sparkSession.sparkContext.master) else facts.persist()
    parts = {}
    if failed:
        parts["origin"] = origin_rows(facts)
    if failed or all_rows is not scope_rows:  # a seed that held now may have been violated in the store
        order = "altered, last.started_us DESC, campaign, setup, seed, last.directory"
        parts["flaky"] = _first(flaky_rows(facts), MAX_FLAKY, order)
    if revisions:
        parts["trend"] = _first(trend_rows(facts), MAX_TRENDS, "altered, latest DESC, given DESC, campaign, base_setup")
    try:
        rows = _collect_together(parts)
    finally:
        facts.unpersist()
    origins = [origin for row in rows.get("origin", ()) for origin in _origins(row)]
    flaky, trends = (sorted(rows.get(name, ()), key=lambda row: row["rank"]) for name in ("flaky", "trend"))
    return History(
        origins=tuple(sorted(origins, key=lambda one: (one.setup, one.verdict, one.cause_key))),
        flaky=tuple(map(_flaky, flaky)),
        flaky_omitted=_omitted(flaky),
        trends=tuple(map(trend_of, trends)),
        trends_omitted=_omitted(trends),
    )


def origin_rows(facts: DataFrame) -> DataFrame:
    """Returns one row per cause in the report and setup without its commit, with its first run and what preceded it."""
    causes = (
        facts.where("cause_key IS NOT NULL")
        .groupBy("base_setup", "verdict", "cause_key")
        .agg(
            F.expr("min(struct(revision, started_us, campaign, day)) AS first"),
            F.expr("max(struct(revision, started_us, campaign, day)) AS last"),
            F.expr("greatest(count_if(counted), count_if(given)) AS runs"),
            F.expr("size(collect_set(revision.name)) AS revisions"),
            F.expr("collect_set(if(given, struct(setup, revision.name), NULL)) AS reported"),
        )
        .where("size(reported) > 0")
    )
    earlier = (
        facts.where("counted")
        .selectExpr("base_setup AS its_setup", "campaign", "revision", "verdict")
        .groupBy("its_setup", "campaign", "revision")
        .agg(
            F.expr(f"count_if({_HELD}) AS held"),
            F.expr(f"count_if({_VIOLATED}) AS violated"),
        )
    )
    before = "campaign = first.campaign AND revision < first.revision"
    after = "campaign = last.campaign AND revision > last.revision"
    return (
        causes.join(earlier, F.expr(f"its_setup = base_setup AND ({before} OR {after})"), "left")
        .groupBy("base_setup", "verdict", "cause_key")
        .agg(
            F.expr("any_value(struct(first, last, runs, revisions, reported)) AS cause"),  # equal in the whole group
            F.expr(f"sum(if({before}, held + violated, 0)) AS earlier_runs"),
            F.expr(f"sum(if({after}, held + violated, 0)) AS later_runs"),
            F.expr(f"max(if({before} AND held > 0 AND violated = 0, struct(revision, held), NULL)) AS last_held"),
        )
    )


def flaky_rows(facts: DataFrame) -> DataFrame:
    """Returns one row per seed of the report whose identical runs both held and were violated.

    Runs that do not record their campaign file and schedule are not known to be identical.
    """
    recorded = ("seed", "campaign_sha256", "schedule_sha256")
    return (
        facts.where(f"({_HELD} OR {_VIOLATED}) AND " + " AND ".join(f"{name} IS NOT NULL" for name in recorded))
        .groupBy("campaign", "setup", "altered", "revision", "version", *recorded)
        .agg(
            F.expr("count_if(counted) AS runs"),
            F.expr(f"count_if(counted AND {_VIOLATED}) AS violated"),
            F.expr("max(given) AS given"),
            F.expr(f"max(if(counted AND {_VIOLATED}, struct(started_us, directory, day, cause_key), NULL)) AS last"),
        )
        .where("given AND violated > 0 AND violated < runs")
    )


def _first(rows: DataFrame, limit: int, order: str) -> DataFrame:
    """Keeps the first `limit` rows, each with its `rank` and the `total` number of rows."""
    everything = "PARTITION BY 0"  # a window without a partition logs a warning
    rank, total = f"row_number() OVER ({everything} ORDER BY {order})", f"count(*) OVER ({everything})"
    return rows.selectExpr("*", f"{rank} AS rank", f"{total} AS total").where(f"rank <= {limit}")


def _omitted(rows: list[Row]) -> int:
    return rows[0]["total"] - len(rows) if rows else 0


def _collect_together(parts: dict[str, DataFrame]) -> dict[str, list[Row]]:
    """Collects DataFrames of different schemas in one query."""
    nested = [rows.selectExpr(f"struct(*) AS {name}") for name, rows in parts.items()]
    rows = reduce(lambda a, b: a.unionByName(b, allowMissingColumns=True), nested).collect()
    return {name: [row[name] for row in rows if row[name] is not None] for name in parts}


def _origins(row: Row) -> list[Origin]:
    """Returns an origin for each setup of the report that has this cause. Only runs without a commit span revisions."""
    cause, held = row["cause"], row["last_held"]
    first = cause["first"]
    later = {one["setup"] for one in cause["reported"] if one["name"] != first["revision"]["name"]}
    return [
        Origin(
            setup=setup,
            verdict=row["verdict"],
            cause_key=row["cause_key"],
            new=setup not in later,
            first_commit=first["revision"]["commit"],
            first_day=first["day"],
            first_campaign=first["campaign"],
            earlier_runs=row["earlier_runs"],
            last_held=LastHeld(held["revision"]["commit"], held["revision"]["day"], held["held"]) if held else None,
            runs=cause["runs"],
            revisions=cause["revisions"],
            last_day=cause["last"]["day"],
            later_runs=row["later_runs"],
        )
        for setup in {one["setup"] for one in cause["reported"]}
    ]


def _flaky(row: Row) -> Flaky:
    last = row["last"]
    return Flaky(
        **{name: row[name] for name in ("campaign", "setup", "seed", "violated", "runs")},
        commit=row["revision"]["commit"],
        cause=last["cause_key"],
        directory=last["directory"],
        last_day=last["day"],
    )
