"""Everything that uses Spark: the report over many runs, and the executor that distributes seeds.

Only `SparkExecutor`, `spark_session` and the files of a report (docs/3-reference/reports.md) are a stable interface.

PYTEST_DONT_REWRITE
"""

lazy from kcontroller_reports.spark.executor import SparkExecutor
lazy from kcontroller_reports.spark.session import spark_session

__all__ = ["SparkExecutor", "spark_session"]
