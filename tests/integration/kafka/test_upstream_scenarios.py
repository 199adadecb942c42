"""The scenarios in tests/fidelity/upstream also pass on Apache Kafka's own brokers."""

import re

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.backend_runs import ROOT
from tests.tools.programs import run_pytest

RELEASE = "3.9.1"
FILES = sorted((ROOT / "tests/fidelity/upstream").glob("test_*.py"))


@pytest.mark.exhaustive
@pytest.mark.timeout(scaled(900))
@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_the_scenarios_pass_on_kafka(file, shared_kafka_release, tmp_path):
    shared_kafka_release(RELEASE)  # skips the test if the release is not available
    options = ["--kc-backend=kafka", f"--kc-kafka-release={RELEASE}", f"--basetemp={tmp_path}", "-pno:cacheprovider"]
    ran = run_pytest(file, *options, cwd=ROOT, timeout=scaled(840))

    written = len(re.findall(r"(?m)^def test_", file.read_text()))
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert f" {written} passed" in ran.stdout
