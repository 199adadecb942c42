"""Runs the mutation benchmarks, so that they do not break unnoticed."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.simulated

BENCHMARK = Path(__file__).parents[3] / "benchmarks" / "mutations.py"
RULE = """\
def holds(safe, finished):
    return safe and finished

def is_late(seconds):
    return seconds > 1
"""
RULE_TEST = """\
import pytest
from rule import holds

@pytest.mark.simulated
def test_unsafe_run_does_not_hold():
    assert not holds(safe=False, finished=True)
"""
MEASURE_RULE = """\
from pathlib import Path
import verdict_mutations as benchmark

assert all(any(Path(benchmark.__file__).parents[1].glob(path)) for path in [*benchmark.SCOPE, *benchmark.TESTS])
benchmark.PRODUCT = Path.cwd()
benchmark.SCOPE = {"chaos/rule.py": ""}
benchmark.main()
"""


@pytest.mark.exhaustive
def test_mutation_that_crashes_every_node_fails_and_dead_code_is_not_reached():
    command = [sys.executable, BENCHMARK, "28", "43", "--schedules", "1", "--json"]
    dead, crashing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    assert (dead["function"], dead["fate"]) == ("Replicas.hosted", "not reached")
    assert crashing["function"] == "TopicConfigs.set_store" and crashing["fate"] in ("found", "environment")


@pytest.mark.slow
def test_verdict_mutations_are_caught_survive_or_are_not_reached(tmp_path):
    """The scope is a small file, so that other changes to the product do not change the draw."""
    for folder in ("pytest_kcontroller", "plugins", "chaos", "reports"):
        (tmp_path / folder).mkdir()
    (tmp_path / "pytest_kcontroller/__init__.py").touch()
    (tmp_path / "chaos/rule.py").write_text(RULE)
    (tmp_path / "test_rule.py").write_text(RULE_TEST)
    command = [sys.executable, "-c", MEASURE_RULE, "--count", "3", "--tests", "test_rule.py", "--json"]
    environment = os.environ | {"PYTHONPATH": str(BENCHMARK.parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(command, cwd=tmp_path, env=environment, check=True, stdout=subprocess.PIPE)
    assert {result["mutation"]: result["fate"] for result in json.loads(done.stdout)} == {
        "chaos/rule.py:2 holds, drop operand: safe and finished -> finished": "caught",
        "chaos/rule.py:2 holds, drop operand: safe and finished -> safe": "survived",
        "chaos/rule.py:5 is_late, change comparison: seconds > 1 -> seconds >= 1": "not reached",
    }
