"""Aggregates recoveries, faults, invariants and figures over many runs. No row mixes setups."""

from pyspark.sql import DataFrame, GroupedData
from pyspark.sql import functions as F

from kcontroller_chaos.evaluation.recovery import SKIPPED
from pytest_kcontroller.utils.text import NUMBER

#: The minimum number of values for each percentile. With fewer, only the maximum is shown.
NEEDED_FOR_P50 = 3
NEEDED_FOR_P95 = 20
NEEDED_FOR_P99 = 100
#: The most recovery times that are collected per row. They include the minimum, the quartiles and the maximum.
QUANTILES = 301

FAULT_NAME = "concat_ws(':', kind, mode)"  # as in `session_expiry:natural`
_FAILED = f"(why != '' OR startswith(status, 'not-')) AND NOT status <=> '{SKIPPED}'"


def without_numbers(text: str) -> str:
    """Masks numbers in an SQL expression as the CLI does, so that a failure has the same text for every seed."""
    return f"regexp_replace({text}, r'{NUMBER}', '#')"


def aggregate(groups: GroupedData, **columns: str) -> DataFrame:
    """Like `agg`, with SQL expressions."""
    return groups.agg(*(F.expr(f"{value} AS {name}") for name, value in columns.items()))


def fault_kind_rows(faults: DataFrame) -> DataFrame:
    """Returns one row per setup, fault kind and mode, with the count and the delays of each step, and the recoveries.

    A recovery without an end counts as infinitely long.
    """
    recovered = "if(start_us IS NULL, NULL, coalesce(recovered, if(recovery_us IS NULL, 'no', 'yes')))"
    took = """CASE WHEN recovered = 'yes' AND recovery_us IS NOT NULL THEN double(recovery_us)
        WHEN recovered != 'nothing to recover' THEN double('inf') END"""
    incomplete = f"(applied_us IS NULL OR observed_us IS NULL OR healed_us IS NULL) AND NOT status <=> '{SKIPPED}'"
    delays = {"apply": "applied_us - asked_us", "observe": "observed_us - applied_us"}
    median = "bigint(percentile_disc(0.5) WITHIN GROUP (ORDER BY {}))"
    kinds = aggregate(
        faults.withColumns({"fault": F.expr(FAULT_NAME), "recovered": F.expr(recovered)}).groupBy("setup", "fault"),
        asked="count(*)",
        skipped=f"count_if(status = '{SKIPPED}')",
        failed=f"count_if(({_FAILED}) OR ({incomplete}))",
        **{step: f"count({step}_us)" for step in ("applied", "observed", "healed")},
        **{f"{name}_p50_us": median.format(delay) for name, delay in delays.items()},
        **{f"{name}_max_us": f"max({delay})" for name, delay in delays.items()},
        n=f"count({took})",
        not_ended=f"count_if({took} = double('inf'))",
        idle="count_if(recovered = 'nothing to recover')",
        all_times=f"sort_array(collect_list({took}))",
    )
    return with_percentiles(kinds)


def with_percentiles(groups: DataFrame) -> DataFrame:
    """Replaces `all_times`, a sorted array of `n` values, with its percentiles, its maximum and the sample `times`."""
    needed = {50: NEEDED_FOR_P50, 95: NEEDED_FOR_P95, 99: NEEDED_FOR_P99}
    quantiles = f"transform(sequence(0, {QUANTILES - 1}), i -> {_nearest_rank('i', QUANTILES - 1)})"
    return groups.selectExpr(
        "* EXCEPT (all_times)",
        *(f"if(n >= {n}, {_nearest_rank(str(p), 100)}, NULL) AS p{p}_us" for p, n in needed.items()),
        "array_max(all_times) AS max_us",
        f"if(n <= {QUANTILES}, all_times, {quantiles}) AS times",
    )


def _nearest_rank(part: str, whole: int) -> str:
    """The quantile `part / whole`. With few values, interpolation would report a time that was never observed."""
    return f"get(all_times, int(greatest((n * {part} + {whole - 1}) DIV {whole}, 1)) - 1)"


def fault_failure_rows(faults: DataFrame) -> DataFrame:
    """Returns one row per setup, fault and failure reason, worded as in its first run. Skipped faults are not failures."""
    return aggregate(
        faults.where(_FAILED)
        .selectExpr("setup", "directory", f"{FAULT_NAME} AS fault", "if(why != '', why, status) AS why")
        .groupBy("setup", "fault", F.expr(without_numbers("why"))),
        n="count(*)",
        example="min(struct(directory, why))",
    ).selectExpr("setup", "fault", "example.why", "n", "example.directory")


def invariant_rows(invariants: DataFrame) -> DataFrame:
    """Returns one row per setup and invariant, with the number of runs per verdict and the total number of checks."""
    unchecked = "verdict = 'held' AND checks <=> 0"
    return aggregate(
        invariants.groupBy("setup", "invariant"),
        kind="min(kind)",
        runs="count(*)",
        held=f"count_if(verdict = 'held' AND NOT ({unchecked}))",
        violated="count_if(verdict = 'violated')",
        unknown="count_if(verdict = 'unknown')",
        never=f"count_if(verdict = 'never exercised' OR {unchecked})",
        checks="coalesce(sum(checks), 0)",
        example="""coalesce(
            min(if(verdict = 'violated', directory, NULL)), min(if(verdict = 'unknown', directory, NULL)))""",
    )


def figure_rows(figures: DataFrame) -> DataFrame:
    """Returns one row per setup, campaign and figure. Figures that share only their name are kept apart."""
    return aggregate(
        figures.groupBy("setup", "campaign", "figure", "label", "unit", "lower_is_better"),
        runs="count(*)",
        min="min(value)",
        median="median(value)",
        max="max(value)",
    )
