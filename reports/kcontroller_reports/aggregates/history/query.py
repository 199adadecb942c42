"""The past of a report's runs, in one query: episodes of failures, nights, missing runs, flaky seeds and trends."""

from functools import reduce

from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.history.facts import ancestor_rows, group_rows, run_facts
from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.aggregates.history.missing import Part, missing_runs, part_rows
from kcontroller_reports.aggregates.history.nights import nights_of
from kcontroller_reports.aggregates.history.origins import Owners, history_by_site, owners_of
from kcontroller_reports.aggregates.history.revisions import Revisions
from kcontroller_reports.aggregates.history.trends import MAX_TRENDS, trend_of, trend_rows
from kcontroller_reports.aggregates.history.values import Flaky, History
from kcontroller_reports.spark.cluster import is_local

MAX_FLAKY = 50
_HELD, _VIOLATED = (f"verdict = '{verdict}'" for verdict in (Outcome.HELD, Outcome.VIOLATED))


def build_history(
    all_rows: DataFrame, scope_rows: DataFrame, *, failed: bool = True, revisions: bool = True, plans: bool = True
) -> tuple[History, Owners]:
    """Returns the history of `scope_rows` within `all_rows`, and the owners of their violations, in one query.

    Both arguments are run rows without duplicates.
    The caller can save work: `failed` is False if every run in scope held, `revisions` is False if all runs have the
    same commit and day, and `plans` is False if no planned run can be missing.
    """
    if not (failed or revisions or plans):
        return History(), {}
    facts = run_facts(all_rows, scope_rows)
    parts = {}
    if failed or revisions:
        # Spark does not recognise a cached plan that contains a checkpoint twice, and would scan the store again.
        facts = facts.localCheckpoint() if is_local(facts.sparkSession.sparkContext.master) else facts.persist()
        parts["groups"] = group_rows(facts)
    if plans:
        parts["parts"] = part_rows(facts)
    if failed or all_rows is not scope_rows:  # a seed that held now may have been violated in the store
        order = "altered, last.started_us DESC, campaign, setup, seed, last.directory"
        parts["flaky"] = _first(flaky_rows(facts), MAX_FLAKY, order)
    if revisions:
        parts["ancestors"] = ancestor_rows(all_rows)
        trend = trend_rows(facts.where("NOT edited"))
        parts["trend"] = _first(trend, MAX_TRENDS, "altered, latest DESC, given DESC, campaign, base_setup")
    try:
        rows = _collect_together(parts)
    finally:
        facts.unpersist()
    groups = [Group(**row.asDict()) for row in rows.get("groups", ())]
    jobs = [Part(**row.asDict()) for row in rows.get("parts", ())]
    planned = {(name, job.planned_us) for job in jobs for name, _ in filter(None, job.campaigns)}
    tested = Revisions(groups, rows.get("ancestors", ()), planned)
    missing, skipped, nightly = missing_runs(jobs)
    flaky, trends = (sorted(rows.get(name, ()), key=lambda row: row["rank"]) for name in ("flaky", "trend"))
    lines = (trend_of(row, tested.ancestry, tested.tip(tested.last)) for row in trends if tested.last)
    history = History(
        flaky=tuple(map(_flaky, flaky)),
        flaky_omitted=_omitted(flaky),
        trends=tuple(line for line in lines if len(line.points) > 1),
        trends_omitted=_omitted(trends),
        nights=nights_of(groups, nightly),
        missing=missing,
        skipped=skipped,
        commits=tested.commits,
        by_site=history_by_site(groups, tested),
        branch=tested.branch,
    )
    return history, owners_of(groups, tested)


def flaky_rows(facts: DataFrame) -> DataFrame:
    """Returns one row per seed of the report whose identical runs both held and were violated.

    Runs that are edited, or do not record their campaign file and schedule, are not known to be identical.
    """
    recorded = ("seed", "campaign_sha256", "schedule_sha256")
    has_all = " AND ".join(f"{name} IS NOT NULL" for name in recorded)
    return (
        facts.where(f"({_HELD} OR {_VIOLATED}) AND NOT edited AND {has_all}")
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
    rank = f"row_number() OVER ({everything} ORDER BY {order})"
    total = f"count(*) OVER ({everything})"
    return rows.selectExpr("*", f"{rank} AS rank", f"{total} AS total").where(f"rank <= {limit}")


def _omitted(rows: list[Row]) -> int:
    return rows[0]["total"] - len(rows) if rows else 0


def _collect_together(parts: dict[str, DataFrame]) -> dict[str, list[Row]]:
    """Collects DataFrames of different schemas in one query."""
    nested = [rows.selectExpr(f"struct(*) AS {name}") for name, rows in parts.items()]
    rows = reduce(lambda a, b: a.unionByName(b, allowMissingColumns=True), nested).collect()
    return {name: [row[name] for row in rows if row[name] is not None] for name in parts}


def _flaky(row: Row) -> Flaky:
    last = row["last"]
    return Flaky(
        **{name: row[name] for name in ("campaign", "setup", "seed", "violated", "runs")},
        commit=row["revision"]["commit"],
        cause=last["cause_key"],
        directory=last["directory"],
        last_day=last["day"],
    )
