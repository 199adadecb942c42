"""Runs benchmarks/mutations.py, so that it does not break unnoticed."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.simulated

BENCHMARK = Path(__file__).parents[3] / "benchmarks" / "mutations.py"


@pytest.mark.slow
def test_mutation_that_crashes_every_node_fails_and_dead_code_is_not_reached():
    command = [sys.executable, BENCHMARK, "28", "43", "--schedules", "1", "--json"]
    dead, crashing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    assert (dead["function"], dead["fate"]) == ("Replicas.hosted", "not reached")
    assert crashing["function"] == "TopicConfigs.set_store" and crashing["fate"] in ("found", "environment")
