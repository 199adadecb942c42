"""Runs on a cluster from a layout, with sparse ids and racks."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import FaultAsked
from tests.tools.tiers import exhaustive

CAMPAIGN = """
[campaign]
name = "production"
duration_s = 8

[cluster]
layout = "cluster/describe.txt"
session_timeout_ms = 3000
racks = { 7 = "a", 1001 = "b", 1003 = "b" }

[[faults]]
id = "outage"
kind = "kill"
target = "rack:b"
at_s = 0
duration_s = 5

[[faults]]
kind = "pause"
target = "leader-of:orders-0"
when = "healed:outage"
duration_s = 0.1
"""
DESCRIBE = """
Topic: orders  Partition: 0  Leader: 7  Replicas: 7,1001  Isr: 7,1001
Topic: orders  Partition: 1  Leader: 1003  Replicas: 1003,1001  Isr: 1003,1001
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "cluster").mkdir()
    (tmp_path / "cluster/describe.txt").write_text(DESCRIBE)
    (tmp_path / "c.toml").write_text(CAMPAIGN)
    return tmp_path / "c.toml"


@pytest.mark.parametrize("backend", ["sim", exhaustive("process")])
def test_faults_target_the_brokers_and_racks_of_the_layout(file: Path, backend: str) -> None:
    (run,) = InProcessExecutor().run([RunSpec.from_file(file, backend=backend, out=file.parent)])
    assert run.verdict == Outcome.HELD and run.directory is not None
    assert [event["nodes"] for event in read_history(run.directory / "history").of(FaultAsked)] == [
        [1001, 1003],
        [7],
    ]


@pytest.mark.exhaustive
def test_a_stored_run_replays_and_shrinks_without_the_layout_file(file: Path) -> None:
    executor = InProcessExecutor()
    (run,) = executor.run([RunSpec.from_file(file, backend="sim", out=file.parent, mutant="KAFKA-5083")])
    assert run.violated and run.directory is not None
    (file.parent / "cluster/describe.txt").unlink()

    (replayed,) = executor.run([StoredRun.load(run.directory, out=file.parent).spec])
    assert replayed.violated == run.violated

    exported = search.shrink(run.directory, out=file.parent, executor=executor).exported
    assert exported is not None
    original, shrunk = run.spec.load_campaign(), exported.load_campaign()
    assert (shrunk.cluster.ids, shrunk.cluster.racks) == (original.cluster.ids, original.cluster.racks)
    assert (shrunk.cluster.assignment, shrunk.topics) == (original.cluster.strategy, original.topics)
    assert [fault.target for fault in shrunk.faults] == ["rack:b"]


@pytest.mark.exhaustive
def test_the_layout_benchmark_runs() -> None:
    command = [sys.executable, Path(__file__).parents[3] / "benchmarks/layout.py", "--json", "--keep"]
    command += ["--brokers", "6", "--partitions", "100", "--topics", "7"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["run_cpu_s"] > 0


@pytest.mark.exhaustive
def test_the_drain_benchmark_runs() -> None:
    command = [sys.executable, Path(__file__).parents[3] / "benchmarks/drain.py", "--partitions", "40"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)
    assert done.returncode == 0, done.stderr
    assert "CPU s" in done.stdout
