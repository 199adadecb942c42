"""`make demo BACKEND=docker`, in a path with a space."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.tools.mock_engine import VERSION, MockEngine, on_unix_socket

pytest.importorskip("docker")
pytestmark = pytest.mark.skipif(not shutil.which("make"), reason="make is not on the path")

ROOT = Path(__file__).parents[3]


class Desktop(MockEngine):
    def do_GET(self):
        self.respond(200, {**VERSION, "Name": "docker-desktop", "OperatingSystem": "Docker Desktop"})


@pytest.fixture
def checkout(tmp_path):
    """Has this test's environment as its `.venv`."""
    directory = tmp_path / "my checkout"
    shutil.copytree(ROOT / "docs/examples/demote", directory / "docs/examples/demote")
    shutil.copy(ROOT / "Makefile", directory)
    (directory / "tests").symlink_to(ROOT / "tests")
    (directory / ".venv").symlink_to(sys.prefix)
    return directory


def run_demo(checkout, **variables):
    command = ["make", "demo", "BACKEND=docker", "SEEDS=1", "VENV=.venv", "--old-file=.venv/.kcontroller-installed"]
    env = {**os.environ, "MAKEFLAGS": "", "RUNS": "my runs", "REPORT": "my report", **variables}
    return subprocess.run(command, cwd=checkout, env=env, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("suffix", "reason"),
    [("", "the Docker engine is in a virtual machine"), (".missing", "cannot connect to the Docker engine")],
    ids=["Docker Desktop", "no engine"],
)
def test_nothing_starts_without_a_suitable_engine(checkout, suffix, reason):
    earlier_run = checkout / "my runs/demo/earlier"
    earlier_run.mkdir(parents=True)
    with on_unix_socket(Desktop) as url:
        done = run_demo(checkout, DOCKER_HOST=url + suffix)
    assert done.returncode != 0
    assert reason in done.stderr
    assert "`make demo` needs none" in done.stderr
    assert list(earlier_run.parent.iterdir()) == [earlier_run]


@pytest.mark.parametrize(("value", "is_noted"), [("docker", True), ("postgres", False)])
def test_environment_does_not_choose_the_backend(checkout, value, is_noted):
    command = ["make", "demo", "--dry-run", "VENV=.venv", "--old-file=.venv/.kcontroller-installed"]
    env = {**os.environ, "MAKEFLAGS": "", "BACKEND": value}
    done = subprocess.run(command, cwd=checkout, env=env, capture_output=True, text=True, check=True)
    assert "--backend process" in done.stdout
    assert ("make demo BACKEND=docker" in done.stderr) == is_noted


@pytest.mark.jvm
@pytest.mark.timeout(900)
def test_the_demo_ends_with_a_report(checkout, in_containers, image_with_toxiproxy):
    toxiproxy = f"container={image_with_toxiproxy}"
    done = run_demo(checkout, KC_ZOOKEEPER_IMAGE=in_containers, KCONTROLLER_TOXIPROXY=toxiproxy)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "2 of 2 faults" in done.stdout
    [run_file] = checkout.glob("my runs/demo/demote/*-seed-1/run.json")
    run = json.loads(run_file.read_text())
    assert run["backend"] == "docker"
    assert run["versions"]["toxiproxy"] == f"container of {image_with_toxiproxy}"
    report = checkout / "my report/report.html"
    assert f"the report is {report}" in done.stdout
    assert "session_expiry" in report.read_text()
