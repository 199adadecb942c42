"""Runs benchmarks/mutations.py, so that it does not break unnoticed."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

BENCHMARK = Path(__file__).parents[3] / "benchmarks" / "mutations.py"


@pytest.mark.slow
def test_mutation_that_runs_is_found_and_dead_code_is_not_reached():
    command = [sys.executable, BENCHMARK, "25", "28", "--schedules", "1", "--json"]
    results = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    assert [(one["function"], one["fate"]) for one in results] == [
        ("MetadataCache.update", "found"),
        ("Replicas.hosted", "not reached"),
    ]
