"""A hunt shrinks its finding, and writes a pytest file that works in any project."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import jsonschema
import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.simulated

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
CAMPAIGN = '''
# a comment with """quotes""", {braces} and a \\
[campaign]
name = "mine"
duration_s = 3

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[faults]]
kind = "graceful_stop"
target = "others"
at_s = 0.5
duration_s = 0.5

[[faults]]
id = "for-nothing"
kind = "latency"
at_s = 2
duration_s = 0.2
'''
SELECTOR = """
from pytest_kcontroller.hookspecs import hookimpl

class Mine:
    name = "mine"
    kcontroller_waive = ["shutdown-election"]

    def select(self, partition, reason):
        raise ZeroDivisionError

@hookimpl
def kcontroller_leader_selectors():
    return [Mine]
"""
HUNT = ("hunt", "mine.toml", "--plugin", "mine", "--selector", "controlled_shutdown=mine")


def run_pytest(project: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-P", "-m", "pytest"]
    return subprocess.run(command, cwd=project, capture_output=True, text=True, timeout=scaled(120), check=False)


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (folder := tmp_path / "hunted").mkdir()
    (folder / "mine.toml").write_text(CAMPAIGN)
    (folder / "mine.py").write_text(SELECTOR)
    return folder


@pytest.mark.slow
def test_written_test_fails_in_another_project_until_the_bug_is_fixed(project: Path, tmp_path: Path) -> None:
    done = run_kcontroller(*HUNT, "--json", timeout=scaled(120), cwd=project)
    assert done.returncode == 1, done.stderr
    jsonschema.validate(document := json.loads(done.stdout), SCHEMA)
    shrunk, (run,) = document["shrunk"], project.glob("runs/mine/*")
    assert (shrunk["actions"], [action["kind"] for action in shrunk["left"]]) == (2, ["graceful_stop"])
    assert (project / shrunk["test"], project / shrunk["campaign"]) == (
        run / "test_mine_seed_1.py",
        run / "shrunk.toml",
    )
    assert "for-nothing" not in (run / "shrunk.toml").read_text()
    assert done.stderr.index("mine seed 1: violated") < done.stderr.index("shrinking for up to 30 s")

    (other := tmp_path / "other").mkdir()
    shutil.copytree(project / "runs", other / "runs")  # pytest must not collect the test in here
    shutil.copy(project / shrunk["test"], other)
    shutil.copy(project / "mine.py", other)
    failed = run_pytest(other)
    assert " 1 failed in " in failed.stdout and f"violated: {shrunk['invariant']}" in failed.stdout, failed.stdout

    fix = "return None"
    (other / "mine.py").write_text(SELECTOR.replace("raise ZeroDivisionError", fix))
    passed = run_pytest(other)
    assert passed.returncode == 0 and " 1 passed in " in passed.stdout, passed.stdout


@pytest.mark.exhaustive
def test_ctrl_c_while_shrinking_keeps_the_finding(project: Path) -> None:
    """Only the shrinker's worker starts after the run directory exists. It never finishes importing the plugin."""
    block = 'if sys.argv[0].endswith("worker.py") and glob.glob("runs/*/*/verdicts.json"): threading.Event().wait()'
    (project / "mine.py").write_text(f"import glob, sys, threading\n{block}\n{SELECTOR}")
    command = [Path(sys.executable).with_name("kcontroller"), *HUNT]
    with subprocess.Popen(command, cwd=project, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert any(line.startswith("shrinking for up to") for line in process.stdout)
        os.kill(process.pid, signal.SIGINT)
        output = process.stdout.read()
    (run,) = project.glob("runs/mine/*")
    assert process.returncode == 130
    assert f"shrinking was interrupted; the finding is in {run.relative_to(project)}\n" in output
    assert json.loads((run / "verdicts.json").read_text())["overall"] == "violated"
    assert output.splitlines()[-1].startswith("more seeds: ")
