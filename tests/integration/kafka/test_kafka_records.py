"""The record clients work against Apache Kafka's brokers as they do against the built-in nodes."""

from pathlib import Path

import pytest

from pytest_kcontroller import KafkaReleases
from tests.tools.backend_runs import run_on_kafka

TESTS = """
import pytest

pytest.register_assert_rewrite("tests.integration.fixtures.cluster.records_scenarios")
from tests.integration.fixtures.cluster import records_scenarios as scenarios


@pytest.mark.kcontroller(nodes=3, session_timeout_ms=18_000)
def test_records(kcluster):
    scenarios.round_trip(kcluster)
    scenarios.large_logs(kcluster)
    scenarios.unknown_outcomes(kcluster)
    scenarios.truncation(kcluster)
"""


@pytest.mark.exhaustive
def test_records_on_kafka(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    ran = run_on_kafka(TESTS, tmp_path)
    assert ran.returncode == 0 and "1 passed" in ran.stdout, ran.stdout + ran.stderr
