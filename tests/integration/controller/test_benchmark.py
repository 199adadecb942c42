"""Runs the controller benchmarks, so that they do not break unnoticed."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled

ROOT = Path(__file__).parents[3]
BENCHMARK = ROOT / "benchmarks" / "controller.py"


@pytest.mark.exhaustive
def test_the_benchmark_of_the_controller_measures_every_row() -> None:
    command = [sys.executable, BENCHMARK, "--partitions", "1000", "--json"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=scaled(120), check=False)
    assert done.returncode == 0, done.stderr
    (rows,) = json.loads(done.stdout)["now"].values()
    assert {"failover", "broker failure", "controlled shutdown", "one topic created"} <= rows.keys()
    assert rows["failover"]["requests"] == 15


@pytest.mark.exhaustive
def test_kafka_comparison_reports_a_missing_release(tmp_path: Path) -> None:
    command = [sys.executable, ROOT / "benchmarks" / "against_kafka.py"]
    without = {**os.environ, "KCONTROLLER_KAFKA_JARS": str(tmp_path)}
    done = subprocess.run(command, env=without, capture_output=True, text=True, timeout=scaled(60), check=False)
    assert (done.returncode, done.stdout) == (6, "")
    assert re.fullmatch(r".*: Kafka \S+ is not in this directory; .*\n  -> add its jars.*\n", done.stderr)


@pytest.mark.exhaustive
def test_the_benchmark_of_outages_measures_every_row() -> None:
    command = [sys.executable, ROOT / "benchmarks" / "outages.py", "--backends", "sim", "--rounds", "1", "--json"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=scaled(120), check=False)
    assert done.returncode == 0, done.stderr
    rows = json.loads(done.stdout)["outages_s"]["sim"]
    assert len(rows) == 6
    for fault, (simulated_s,) in rows.items():
        if fault in ("killed-leader", "paused-follower"):
            assert 12 < simulated_s < 19, f"{fault} lasts until the session of 18 s expires"
        elif fault in ("isolated-leader", "leader-without-zookeeper"):
            assert 60 <= simulated_s < 61, f"{fault} lasts for two request timeouts, as with Java's producer"
        else:
            assert 30 <= simulated_s < 31, f"{fault} lasts until the request times out after 30 s"


@pytest.mark.exhaustive
def test_make_bench_continues_after_a_failure(tmp_path: Path) -> None:
    """Tests only the Makefile, with a fake Python that fails for one benchmark."""
    (tmp_path / "bin").mkdir()
    python = tmp_path / "bin/python"
    python.write_text('#!/bin/sh\ncase "$1" in */mutants.py) exit 6;; esac\n')
    python.chmod(0o755)
    for stamp in ("installed", "dev-tools", "bench-tools"):
        (tmp_path / f".kcontroller-{stamp}").touch()
    done = subprocess.run(
        ["make", "bench", f"VENV={tmp_path}"], cwd=ROOT, capture_output=True, text=True, timeout=scaled(30), check=False
    )
    assert done.returncode == 2
    assert done.stdout.split()[1::2] == sorted(f"benchmarks/{one.name}" for one in (ROOT / "benchmarks").glob("*.py"))
    assert "not measured, for the reasons above: benchmarks/mutants.py\n" in done.stderr
