"""Adds the given runs to a store, and selects the rows for a report. Only narrow columns of older runs are read."""

from dataclasses import dataclass

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from kcontroller_reports import schemas
from kcontroller_reports.inputs.read import Sources, read_rows, reading_errors
from kcontroller_reports.spark.tuning import tune
from kcontroller_reports.store.rows import Store
from kcontroller_reports.tables import without_duplicates

_ROW = ["write_id", "row_id"]
# Spark does not prune nested fields below several windows: it would read and shuffle every run in full.
_NARROW = (
    "campaign", "run", "directory", "location", "damage", "source", "struct(info.started as started) as info",
    "result.ended <=> false as unfinished",
)  # fmt: skip

# A row is superseded if the store has a better or later state of the same directory. A run whose start is unknown,
# because run.json was damaged, can be recognised only by its place.
_SUPERSEDED = """
    row_number() over (
        partition by directory, campaign, run, info.started
        order by damage is not null, unfinished, write_id desc, row_id
    ) > 1
    or info.started is null and count(info.started) over (partition by coalesce(location, directory)) > 0"""
_IS_NEW = "info.started is null or write_id = min(write_id) over (partition by campaign, run, info.started)"


@dataclass(frozen=True, slots=True)
class Merged:
    scope: DataFrame
    """The RUN_ROWS to report, as `read_rows` would return them: copies of a run are included."""
    given: DataFrame | None
    """The RUN_ROWS of the sources, with copies. None without sources."""
    all: DataFrame
    """Every stored run once: RUN_ROWS, `verdict` and `cause_key`. Select only the columns that you need."""
    added: int
    """The number of runs that the store did not have."""
    stored: int


def merge(store: Store, sources: Sources | None, *, everything: bool = False) -> Merged:
    """Reads and adds the sources that `store` lacks. The scope is the runs of `sources`, or with `everything`, all runs.

    Raises UsageError for a corrupt file in the store or among the sources.
    """
    given_runs = 0 if sources is None else sources.estimated_runs
    tune(store.spark, given_runs, store.estimated_runs)
    with store.reading_errors():
        given, write_id = (None, None) if sources is None else _add_missing(store, sources)
        rows = store.rows()
        states = rows.transform(_states).persist()
        counts = states.groupBy("superseded", "copy", F.expr("if(is_new, write_id, null)").alias("new_in")).count()
        groups = counts.collect()  # a few rows for each write

    def without(unwanted: str) -> DataFrame:
        if not any(group["superseded"] or group["copy"] for group in groups):
            return rows
        dropped = states.where(unwanted).selectExpr(*_ROW, "true as dropped")
        # Below an anti join, Spark would read every field of `info` and `result`.
        return rows.join(dropped, _ROW, "left").where("dropped is null").drop("dropped")

    runs = [group for group in groups if not group["superseded"] and not group["copy"]]
    stored = sum(group["count"] for group in runs)
    scope = given
    if everything or scope is None:
        scope = without("superseded")
        given_runs = stored
    tune(store.spark, given_runs, stored)
    return Merged(
        scope=scope.select(*schemas.RUN_ROWS.fieldNames()),
        given=None if given is None else given.select(*schemas.RUN_ROWS.fieldNames()),
        all=without("superseded or copy").drop(*_ROW),
        added=sum(group["count"] for group in runs if write_id and group["new_in"] == write_id),
        stored=stored,
    )


def _add_missing(store: Store, sources: Sources) -> tuple[DataFrame, str | None]:
    """Returns the stored rows of `sources`, and the id of the write, if one was needed."""
    if store.is_empty:
        return _add(store, sources, skip=None)
    lookup = sources.ids.join(store.sources(), "source", "left").persist()
    writes = {row["write_id"] for row in lookup.select("write_id").distinct().collect()}
    if writes <= {None}:
        return _add(store, sources, skip=None)
    known = lookup.where("write_id is not null")
    old = store.rows(writes - {None}).join(known, ["source", "write_id"], "left_semi")
    if None not in writes:
        return old, None
    new, write_id = _add(store, sources, skip=known.select("source"))
    return old.unionByName(new), write_id


def _add(store: Store, sources: Sources, skip: DataFrame | None) -> tuple[DataFrame, str]:
    with reading_errors():
        write_id = store.add(read_rows(store.spark, sources, skip=skip))
    return store.rows([write_id]), write_id


def _states(rows: DataFrame) -> DataFrame:
    """For each row: is it `superseded`, is it a `copy` of a run elsewhere, and was its run new (`is_new`) when written."""
    return (
        rows.selectExpr(*_ROW, *_NARROW)
        .selectExpr("*", f"{_SUPERSEDED} as superseded", f"{_IS_NEW} as is_new")
        .withColumn("campaign", F.expr("if(superseded, null, campaign)"))  # so that it displaces no current row
        .transform(without_duplicates)
        .selectExpr(*_ROW, "superseded", "copy_of is not null as copy", "is_new")
    )
