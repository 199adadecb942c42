"""Creates DataFrames from a few rows of the driver, without starting Python on the executors."""

import json
from collections.abc import Iterable, Sequence
from typing import Any

from pyspark.sql import DataFrame, SparkSession


def small_frame(spark: SparkSession, rows: Iterable[Sequence[Any]], columns: dict[str, str]) -> DataFrame:
    """Like `createDataFrame`, which needs a Python worker to unpickle the rows. `columns` maps names to SQL types."""
    lines = "\n".join(json.dumps(dict(zip(columns, row, strict=True))) for row in rows)
    jvm: Any = spark._jvm
    session: Any = spark._jsparkSession
    context: Any = spark.sparkContext._jsc
    strings = jvm.java.util.Collections.list(jvm.java.util.StringTokenizer(lines, "\n"))  # one call, not one per row
    dataset = session.createDataset(context.parallelize(strings, 1).rdd(), jvm.org.apache.spark.sql.Encoders.STRING())
    return DataFrame(dataset.toDF(), spark).selectExpr(f"inline(array(from_json(value, '{ddl(columns)}')))")


def ddl(columns: dict[str, str]) -> str:
    return ", ".join(f"{name} {kind}" for name, kind in columns.items())
