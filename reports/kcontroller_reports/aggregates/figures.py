"""Aggregates recoveries, faults and invariants over many runs. No row mixes setups (runs with different settings)."""

from __future__ import annotations

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as F

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.evaluation.recovery import SKIPPED
from pytest_kcontroller.model.text import NUMBER

#: The minimum number of values for each percentile. With fewer, only the maximum is shown.
NEEDED_FOR_P50, NEEDED_FOR_P95, NEEDED_FOR_P99 = 3, 20, 100
_PERCENTILES = (("p50", 0.5), ("p95", 0.95), ("p99", 0.99))


def fault_name() -> Column:
    """The kind and mode, as in `session_expiry:natural`."""
    return F.concat_ws(":", "kind", "mode")


def without_numbers(text: Column) -> Column:
    """Masks numbers as the CLI does, so that the same failure has the same text for every seed."""
    return F.regexp_replace(text, NUMBER, "#")


def recovery_rows(faults: DataFrame) -> DataFrame:
    """Returns one row per setup, fault kind and mode. A recovery without an end counts as infinitely long."""
    ended = F.col("recovery_us").isNotNull()
    recorded = F.coalesce("recovered", F.when(ended, F.lit("yes")).otherwise("no"))
    recovered = F.when(F.col("start_us").isNotNull(), recorded)
    duration = F.when(ended & (recovered == "yes"), F.col("recovery_us").cast("double")).when(
        recovered != "nothing to recover", F.lit(float("inf"))
    )
    return (
        faults.withColumns({"fault": fault_name(), "recovered": recovered, "took": duration})
        .groupBy("setup", "fault")
        .agg(
            F.count("took").alias("n"),
            F.count_if(F.col("took") == float("inf")).alias("not_ended"),
            F.count_if(F.col("recovered") == "nothing to recover").alias("idle"),
            # Nearest rank: with few values, interpolation would report a time that was never observed.
            *[
                F.expr(f"percentile_disc({part}) WITHIN GROUP (ORDER BY took)").alias(name)
                for name, part in _PERCENTILES
            ],
            F.max("took").alias("max_us"),
            F.sort_array(F.collect_list("took")).alias("times"),
        )
        .where((F.col("n") > 0) | (F.col("idle") > 0))
        .select(
            "setup",
            "fault",
            "n",
            "not_ended",
            "idle",
            F.when(F.col("n") >= NEEDED_FOR_P50, F.col("p50")).alias("p50_us"),
            F.when(F.col("n") >= NEEDED_FOR_P95, F.col("p95")).alias("p95_us"),
            F.when(F.col("n") >= NEEDED_FOR_P99, F.col("p99")).alias("p99_us"),
            "max_us",
            "times",
        )
    )


def fault_kind_rows(faults: DataFrame) -> DataFrame:
    """Returns one row per setup, fault kind and mode, with the count and the delays of each step."""
    apply, observe = F.col("applied_us") - F.col("asked_us"), F.col("observed_us") - F.col("applied_us")
    delays = [("apply", apply), ("observe", observe)]
    return (
        faults.withColumns({"fault": fault_name(), **{f"{name}_us": delay for name, delay in delays}})
        .groupBy("setup", "fault")
        .agg(
            F.count("*").alias("asked"),
            F.count_if(F.col("status") == SKIPPED).alias("skipped"),
            *[F.count(f"{step}_us").alias(step) for step in ("applied", "observed", "healed")],
            *[
                F.expr(f"{percentile} WITHIN GROUP (ORDER BY {name}_us)").cast("bigint").alias(f"{name}_{column}_us")
                for name, _ in delays
                for column, percentile in (("p50", "percentile_disc(0.5)"), ("max", "percentile_disc(1.0)"))
            ],
        )
    )


def fault_failure_rows(faults: DataFrame) -> DataFrame:
    """Returns one row per setup, fault and failure reason, worded as in its first run. Skipped faults are not failures."""
    why = F.when(F.col("why") != "", F.col("why"))
    reason = F.coalesce(why, F.col("status"))
    failed = why.isNotNull() | F.coalesce(F.col("status").startswith("not-"), F.lit(False))
    return (
        faults.where(failed & (F.coalesce("status", F.lit("")) != SKIPPED))
        .groupBy("setup", fault_name().alias("fault"), without_numbers(reason).alias("alike"))
        .agg(F.count("*").alias("n"), F.min(F.struct("directory", reason.alias("why"))).alias("first"))
        .select("setup", "fault", "first.why", "n", "first.directory")
    )


def invariant_rows(invariants: DataFrame) -> DataFrame:
    """Returns one row per setup and invariant, with the number of runs per verdict and the total number of checks."""
    never = F.coalesce("checks", F.lit(1)) == 0
    verdict = F.when(never & (F.col("verdict") == Outcome.HELD), Outcome.NEVER_EXERCISED).otherwise(F.col("verdict"))
    names = (("held", "held"), ("violated", "violated"), ("unknown", "unknown"), ("never", "never exercised"))
    return (
        invariants.withColumn("verdict", verdict)
        .groupBy("setup", "invariant")
        .agg(
            F.min("kind").alias("kind"),
            F.count("*").alias("runs"),
            *[F.count_if(F.col("verdict") == name).alias(column) for column, name in names],
            F.coalesce(F.sum("checks"), F.lit(0)).alias("checks"),
            *[
                F.min(F.when(F.col("verdict") == name, F.col("directory"))).alias(f"in_{name}")
                for name in ("violated", "unknown")
            ],
        )
        .select(
            "setup", "invariant", "kind", "runs", *(column for column, _ in names), "checks",
            F.coalesce("in_violated", "in_unknown").alias("example"),
        )
    )  # fmt: skip
