"""Everything that uses Spark: the report over many runs, and the executor that distributes seeds.

Only `SparkExecutor`, `spark_session` and the files of a report (docs/3-reference/reports.md) are a stable interface.

PYTEST_DONT_REWRITE
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kcontroller_reports.spark.executor import SparkExecutor
    from kcontroller_reports.spark.session import spark_session

__all__ = ["SparkExecutor", "spark_session"]
_MODULES = {"SparkExecutor": "executor", "spark_session": "session"}


def __getattr__(name: str) -> object:
    """Imports a name on first access, because a report does not need the chaos engine."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.spark.{_MODULES[name]}"), name)
