"""SQL settings that depend on the amount of data, which is known only after Spark has started."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

RUNS_PER_PARTITION = 2_500
"""A task's rows then fit a small heap, and a task runs for much longer than it takes to schedule."""
COMPILE_FROM_RUNS = 2_000
"""With fewer runs, generating code costs more than it saves."""


def tune(spark: SparkSession, runs: int) -> None:
    """Sets partitions and code generation for queries over about `runs` runs. The user's own settings stay."""
    given = spark.sparkContext.getConf()
    for key, value in _for_size(runs, spark.sparkContext.defaultParallelism).items():
        if not given.contains(key):
            spark.conf.set(key, value)


def _for_size(runs: int, cores: int) -> dict[str, str]:
    compiled = runs >= COMPILE_FROM_RUNS
    partitions = max(min(cores, 1 + runs // 250), runs // RUNS_PER_PARTITION)
    return {
        "spark.sql.shuffle.partitions": str(partitions),
        "spark.sql.codegen.factoryMode": "FALLBACK" if compiled else "NO_CODEGEN",
        # Both cost planning time in each of a report's many small queries.
        "spark.sql.codegen.wholeStage": "false",
        "spark.sql.adaptive.enabled": "false",
    }
