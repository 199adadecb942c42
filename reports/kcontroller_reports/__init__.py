"""Everything that uses Spark: the report over many runs, and the executor that distributes seeds.

Only `SparkExecutor` and the files of a report (docs/reports.md) are a stable interface.

PYTEST_DONT_REWRITE
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kcontroller_reports.spark.executor import SparkExecutor

__all__ = ["SparkExecutor"]


def __getattr__(name: str) -> type:
    """Imports the executor on first access, because a report does not need the chaos engine."""
    if name != "SparkExecutor":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from kcontroller_reports.spark.executor import SparkExecutor

    return SparkExecutor
