"""The Spark session of this folder. A test that starts a session in its own process belongs in ../spark."""

from collections.abc import Iterator

import pytest
from pyspark.sql import SparkSession

from kcontroller_reports.spark.session import spark_session


@pytest.fixture(scope="package")  # a process can have only one session, and it filters the logs of the whole process
def spark() -> Iterator[SparkSession]:
    with spark_session("tests") as session:
        yield session
