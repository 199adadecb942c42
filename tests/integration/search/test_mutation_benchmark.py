"""Runs the mutation benchmarks, so that they do not break unnoticed."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.simulated

BENCHMARK = Path(__file__).parents[3] / "benchmarks" / "mutations.py"
RULE = """\
import logging

def holds(safe, finished):
    logging.debug("safe: %s", safe or finished)
    return safe and finished

def lag(end, offset):
    return end - offset

def close(log):
    log.clear()

def drain(queue):
    for _ in iter(queue.__len__, 0):
        queue.pop()
"""
RULE_TESTS = """\
import subprocess, sys
import pytest
from rule import close, drain, holds

pytestmark = pytest.mark.simulated

def test_fails_without_a_mutation():
    assert holds(safe=True, finished=False) == "never"

def test_unsafe_run_does_not_hold():
    assert not holds(safe=False, finished=True)

def test_in_a_subprocess():
    subprocess.run([sys.executable, "-c", "import rule; assert rule.lag(3, 1) == 2"], check=True)

@pytest.mark.exhaustive
def test_outside_ci():
    close(log := [1])
    assert not log

def test_drain():
    drain(queue := [1])
    assert not queue
"""
ADDED_TEST = """
def test_unfinished_run_does_not_hold():
    assert not holds(safe=True, finished=False)
"""
MEASURE = """\
from pathlib import Path
import mutation_score as benchmark

assert all(any(Path(benchmark.__file__).parents[1].glob(path)) for path in [*benchmark.SCOPE, *benchmark.TESTS])
benchmark.main()
"""


@pytest.mark.exhaustive
def test_mutation_that_crashes_every_node_fails_and_dead_code_is_not_reached():
    command = [sys.executable, BENCHMARK, "28", "43", "--schedules", "1", "--json"]
    dead, crashing = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    assert (dead["function"], dead["fate"]) == ("Replicas.hosted", "not reached")
    assert crashing["function"] == "TopicConfigs.set_store" and crashing["fate"] in ("found", "environment")


def measure_fates(project, output, *options):
    command = [sys.executable, "-c", MEASURE, "chaos", "--tests", "test_rule.py", "--output", output, *options]
    environment = os.environ | {"PYTHONPATH": str(BENCHMARK.parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run(command, cwd=project, env=environment, check=True)
    results = map(json.loads, (project / output).read_text().splitlines())
    return {result["mutation"].removeprefix("chaos/rule.py:"): result["fate"] for result in results}


@pytest.mark.exhaustive
def test_sweep_finds_each_fate_and_survivors_rerun_after_an_edit(tmp_path):
    for folder in ("pytest_kcontroller", "plugins", "chaos", "reports"):
        (tmp_path / folder).mkdir()
    (tmp_path / "chaos/rule.py").write_text(RULE)
    (tmp_path / "test_rule.py").write_text(RULE_TESTS)
    assert measure_fates(tmp_path, "first.jsonl", "--all") == {
        "5 holds, drop operand: safe and finished -> finished": "caught",
        "5 holds, drop operand: safe and finished -> safe": "survived",
        "8 lag, swap operands: end - offset -> offset - end": "caught",
        "11 close, drop statement: log.clear() -> pass": "not reached",
        "14 drain, drop statement: for _ in iter(queue.__len__, 0): -> pass": "caught",
        "15 drain, drop statement: queue.pop() -> pass": "endless",
    }

    (tmp_path / "chaos/rule.py").write_text("\n" + RULE)
    (tmp_path / "test_rule.py").write_text(RULE_TESTS + ADDED_TEST)
    assert measure_fates(tmp_path, "second.jsonl", "--survivors", "first.jsonl") == {
        "6 holds, drop operand: safe and finished -> safe": "caught",
        "12 close, drop statement: log.clear() -> pass": "not reached",
    }
