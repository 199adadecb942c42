"""Turns run directories into tables, through chains of DataFrame transformations.

Each chain ends by selecting the columns and types of its schema in `schemas`. Rows are written in key order, so that
the same input gives the same bytes.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, fields

from pyspark.sql import DataFrame, Window
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

from kcontroller_reports import schemas
from kcontroller_reports.columns import (
    assignment,
    duration_us,
    format_map,
    kafka_compat,
    kafka_release,
    program,
    verdict,
    zookeeper_version,
)

PARTS = schemas.PARTS


@dataclass(frozen=True, slots=True)
class Tables:
    runs: DataFrame
    faults: DataFrame
    elections: DataFrame
    invariants: DataFrame

    def named(self) -> list[tuple[str, DataFrame]]:
        return [(field.name, getattr(self, field.name)) for field in fields(self)]


def build_tables(runs: DataFrame) -> Tables:
    """Builds the tables from the rows of `read_runs`, after duplicates have been removed."""
    return Tables(
        runs=runs.transform(run_table),
        faults=runs.transform(fault_table),
        elections=runs.transform(election_table),
        invariants=runs.transform(invariant_table),
    )


def without_duplicates(rows: DataFrame) -> DataFrame:
    """Adds `copy_of`: the directory that is used instead, if a run with the same campaign, id and start occurs twice.

    An undamaged copy is preferred. A run without a readable start is never considered a copy.
    """
    same = Window.partitionBy("campaign", "run", "info.started").orderBy(F.col("damage").isNotNull(), "directory")
    first = F.first("directory").over(same)
    copy = F.col("info.started").isNotNull() & (first != F.col("directory"))
    return rows.withColumn("copy_of", F.when(copy, first))


def run_table(rows: DataFrame) -> DataFrame:
    """Returns one row per run, with its settings, its verdict and any damage to its files."""
    part = {name: F.col(f"result.parts.{name}") for name in PARTS}
    details = [F.when(part[name]["detail"] != "", F.concat(F.lit(f"{name}: "), part[name]["detail"])) for name in PARTS]
    detail = F.concat_ws("; ", *details)
    return rows.withColumns(
        {
            **{name: value["verdict"] for name, value in part.items()},
            **{f"{name}_{what}": value[what] for name, value in part.items() for what in ("count", "of")},
            "notes": F.when(F.size("result.notes") > 0, F.concat_ws("; ", "result.notes")),
            "verdict": verdict(),
            "unfinished": ~F.col("has_result") | ~F.coalesce("result.ended", F.lit(True)),
            "known": F.when(F.size("result.expected") > 0, F.concat_ws("; ", "result.expected")),
            "detail": F.when(detail != "", detail),
            "overloaded": F.coalesce(F.size("result.overloaded"), F.lit(0)),
            "zookeeper": zookeeper_version(),
            **{name: F.col("info.versions")[name] for name in ("kcontroller", "python", "java")},
            **{name: F.col("info.host")[name] for name in ("cpus", "system")},
            "selectors": format_map("info.selectors"),
            "campaign_file": F.col("info.campaign.file"),
            "campaign_sha256": F.col("info.campaign.sha256"),
            "duration_us": F.when(duration_us() >= 0, duration_us()),
            **{
                name: F.col(f"info.{name}")
                for name in ("backend", "mutant", "noop_fault", "commit", "started", "ended")
            },
            "assignment": assignment(),
            "kafka_release": kafka_release(),
            "kafka_compat": kafka_compat(),
            "program": program(),
            "plugins": format_map("info.plugin_versions"),
        }
    ).transform(_as(schemas.RUNS))


def fault_table(rows: DataFrame) -> DataFrame:
    """Returns one row per fault of a run, with its recovery times."""
    keys = schemas.RUN_KEY.fieldNames()
    faults = (
        rows.select(*keys, F.explode("result.faults").alias("of"))
        .where(F.col("of.id").isNotNull())
        .select(*keys, F.col("of.id").alias("fault"), *[f"of.{name}" for name in schemas.FAULT_FIELDS])
    )
    recovery = rows.select(*keys, F.explode("result.recovery").alias("of")).select(
        "directory",
        "of.fault",
        F.col("of.start_us").alias("observed_us"),
        *[f"of.{n}" for n in schemas.RECOVERY_FIELDS],
    )
    # A fault on two nodes has two rows with one id. A recovery belongs to the row whose effect started it.
    join_keys = ["directory", "fault", "observed_us"]
    return faults.join(recovery.dropDuplicates(join_keys), join_keys, "left").transform(_as(schemas.FAULTS))


def election_table(rows: DataFrame) -> DataFrame:
    return rows.select("*", F.explode("result.elections").alias("of")).select(
        *schemas.RUN_KEY.fieldNames(), "of.*"
    ).transform(_as(schemas.ELECTIONS))  # fmt: skip


def invariant_table(rows: DataFrame) -> DataFrame:
    return (
        rows.select(*schemas.RUN_KEY.fieldNames(), F.explode("result.invariants").alias("of"))
        .where(F.col("of.name").isNotNull())
        .select(*schemas.RUN_KEY.fieldNames(), F.col("of.name").alias("invariant"), "of.*")
        .transform(_as(schemas.INVARIANTS))
    )


def _as(schema: StructType) -> Callable[[DataFrame], DataFrame]:
    """Selects exactly the schema's columns, in its order and with its types."""

    def select(rows: DataFrame) -> DataFrame:
        return rows.select(*[F.col(field.name).cast(field.dataType).alias(field.name) for field in schema.fields])

    return select
