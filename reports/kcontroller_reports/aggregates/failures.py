"""Groups failed runs by cause. The cause is a run's first violation; later violations are listed under it."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from pyspark.sql import Column, DataFrame, Row, Window
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.figures import fault_name, without_numbers
from kcontroller_reports.columns import VERDICTS
from kcontroller_reports.tables import PARTS, Tables


@dataclass(frozen=True, slots=True)
class Consequence:
    """An invariant that was violated after the cause, in this number of `runs`."""

    invariant: str
    kind: str | None
    runs: int
    seen: str | None
    where: str | None
    began_us: int | None


@dataclass(frozen=True, slots=True)
class Failure:
    """Runs with the same settings that failed for the same cause. The other fields describe the first of them."""

    setup: str
    verdict: str
    cause: str
    runs: int
    known: int  # the number of runs in which the campaign expects it
    campaign: str
    campaign_file: str | None
    seed: int | None
    run: str
    directory: str
    backend: str | None
    mutant: str | None
    noop_fault: str | None
    expected: str | None
    seen: str | None
    where: str | None
    kind: str | None
    witness: str | None
    began_us: int | None
    parts: dict[str, str | None]
    faults: tuple[str, ...]  # the example's faults that were applied before the violation, in order
    consequences: tuple[Consequence, ...]


_DETAILS = ("expected", "seen", "where", "kind", "witness", "began_us")
_ENTRY = ("invariant", *_DETAILS, "known")
_EXAMPLE = (
    "campaign", "seed", "run", "directory", "campaign_file", "backend", "mutant", "noop_fault",
    "cause", *_DETAILS, "parts", "faults", "rest",
)  # fmt: skip


def failures(tables: Tables) -> tuple[Failure, ...]:
    """Returns the failures, worst first."""
    return tuple(_failure(row) for row in sorted(failure_rows(tables).collect(), key=_sort_key))


def failure_rows(tables: Tables) -> DataFrame:
    """Returns one row per setup, verdict and cause, with the number of runs and the first undamaged run as the example.

    Unfinished runs are not failures. Reasons that differ only in numbers, such as ids and times, are one cause.
    Invariant names are compared exactly, because they may contain a znode path.
    """
    violation = F.coalesce("first.invariant", "detail")
    cause = F.when(F.col("verdict") == Outcome.VIOLATED, violation).otherwise(F.coalesce("damage", "detail"))
    return (
        tables.runs.where(
            (F.col("verdict") != Outcome.HELD) & ~((F.col("verdict") == Outcome.UNKNOWN) & F.col("unfinished"))
        )
        # A liveness violation does not count if the run's environment failed.
        .join(
            tables.invariants.transform(violations_by_run).withColumn("verdict", F.lit(Outcome.VIOLATED)),
            ["directory", "verdict"],
            "left",
        )
        .join(tables.faults.transform(faults_by_run), "directory", "left")
        .withColumn("cause", F.coalesce(cause, F.lit("no reason was recorded")))
        .select("*", *(F.col(f"first.{name}").alias(name) for name in _DETAILS))
        .withColumn("parts", F.struct(*[F.col(name) for name in PARTS]))
        .groupBy("setup", "verdict", F.coalesce("first.invariant", without_numbers(F.col("cause"))).alias("alike"))
        .agg(
            F.count_distinct("directory").alias("runs"),
            F.count_distinct(F.when(F.col("known").isNotNull() | _known("first.known"), F.col("directory"))).alias(
                "known"
            ),
            F.flatten(F.collect_list(F.col("rest.invariant"))).alias("after"),
            F.min(F.struct(F.col("damage").isNotNull().alias("damaged"), *_EXAMPLE)).alias("example"),
        )
        .select("setup", "verdict", "runs", "known", "after", *(f"example.{name}" for name in _EXAMPLE))
    )


def violations_by_run(invariants: DataFrame) -> DataFrame:
    """Returns each run's `first` violation and the `rest`, ordered: unexpected, then safety, then earliest."""
    order = Window.partitionBy("directory").orderBy(
        _known("known"),
        F.coalesce(F.col("kind") == "liveness", F.lit(False)),
        F.col("began_us").asc_nulls_last(),
        "invariant",
    )
    return (
        invariants.where(F.col("verdict") == Outcome.VIOLATED)
        .select("directory", F.row_number().over(order).alias("number"), F.struct(*_ENTRY).alias("entry"))
        .groupBy("directory")
        .agg(F.array_sort(F.collect_list(F.struct("number", "entry"))).alias("all"))
        .select(
            "directory",
            F.col("all")[0]["entry"].alias("first"),
            F.transform(F.slice("all", 2, 1_000), lambda one: one["entry"]).alias("rest"),
        )
    )


def _known(name: str) -> Column:
    return F.coalesce(F.col(name) != "", F.lit(False))


def faults_by_run(faults: DataFrame) -> DataFrame:
    """Returns each run's `faults` in the order of application, each with its time and a name such as `kill (node 1)`."""
    on = F.when(F.col("node").isNotNull(), F.concat(F.lit(" (node "), "node", F.lit(")"))).otherwise("")
    return (
        faults.where(F.col("applied_us").isNotNull())
        .groupBy("directory")
        .agg(
            F.array_sort(
                F.collect_list(
                    F.struct(F.col("applied_us").alias("at_us"), "fault", F.concat(fault_name(), on).alias("name"))
                )
            ).alias("faults")
        )
    )


def _sort_key(row: Row) -> tuple[int, bool, bool, bool, int, str, str]:
    """Orders by verdict, then unexpected before known, unmodified code before mutants, and safety before liveness."""
    known, liveness = row["known"] == row["runs"], row["kind"] == "liveness"
    altered = bool(row["mutant"] or row["noop_fault"])
    return VERDICTS.index(row["verdict"]), known, altered, liveness, -row["runs"], row["cause"], row["setup"]


def _failure(row: Row) -> Failure:
    values = {name: row[name] for name in ("setup", "verdict", "runs", "known", *_EXAMPLE[:-1])}
    until = row["began_us"]
    faults = [
        fault["name"]
        for fault in row["faults"] or ()
        if until is None or fault["at_us"] is None or fault["at_us"] <= until
    ]
    return Failure(
        **{**values, "parts": row["parts"].asDict(), "faults": tuple(faults), "consequences": _consequences(row)}
    )


def _consequences(row: Row) -> tuple[Consequence, ...]:
    """Counts the runs of each later violation, and takes its details from the example if it occurred there."""
    by_name = {entry["invariant"]: entry.asDict() for entry in row["rest"] or ()}
    result = []
    for name, runs in sorted(Counter(row["after"] or ()).items(), key=lambda item: (-item[1], item[0])):
        entry = by_name.get(name, {})
        facts = {key: entry.get(key) for key in ("kind", "seen", "where", "began_us")}
        result.append(Consequence(invariant=name, runs=runs, **facts))
    return tuple(result)
