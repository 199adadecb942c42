"""Reads an example of each open failure that only the store has."""

from collections.abc import Sequence

from pyspark.sql import DataFrame

from kcontroller_reports.aggregates.failures import with_cause
from kcontroller_reports.aggregates.history.values import OpenFailure
from kcontroller_reports.schemas import RUN_ROWS
from kcontroller_reports.tables import with_run_columns


def example_runs(stored: DataFrame, failures: Sequence[OpenFailure]) -> DataFrame:
    """Returns the failed runs that started when the examples of `failures` did, with the columns of `with_cause`."""
    starts = ", ".join(str(failure.example_started_us) for failure in failures)
    examples = stored.where(f"cause_key IS NOT NULL AND unix_micros(try_to_timestamp(info.started)) IN ({starts})")
    return examples.select(*RUN_ROWS.fieldNames()).transform(with_run_columns).transform(with_cause)
