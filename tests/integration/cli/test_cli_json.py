"""With `--json`, stdout is one document of docs/cli.schema.json, and all other output goes to stderr."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools import schemas
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.simulated

ROOT = Path(__file__).parents[3]
ZOMBIE = ROOT / "chaos/campaigns/zombie.toml"
SCHEMA = json.loads((ROOT / "docs/cli.schema.json").read_text())


def document(*arguments: object, folder: Path) -> dict[str, Any]:
    done = run_kcontroller(*arguments, "--json", cwd=folder, timeout=scaled(120))
    value: dict[str, Any] = json.loads(done.stdout)
    schemas.validate(value, SCHEMA)
    assert value["status"] == done.returncode, done.stderr
    return value


@pytest.fixture(scope="module")
def first_failure(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, dict[str, Any]]:
    """A campaign of five seeds that stops after the first failure."""
    folder = tmp_path_factory.mktemp("json")
    options = ("--backend", "sim", "--mutant", "KAFKA-6082", "--fail-fast")
    return folder, document("campaign", "run", ZOMBIE, *options, folder=folder)


def test_schema_is_valid() -> None:
    jsonschema.Draft202012Validator.check_schema(SCHEMA)
    with pytest.raises(jsonschema.ValidationError):
        schemas.validate({"schema": 1, "command": "hunt", "status": 0}, SCHEMA)


def test_campaign_run_describes_each_run(first_failure: tuple[Path, dict[str, Any]]) -> None:
    folder, value = first_failure
    assert (value["status"], value["planned"], value["stopped"]) == (1, 5, "--fail-fast")
    (run,) = value["runs"]
    assert (run["verdict"], run["parts"]["injected"]["count"], run["parts"]["operations"]["of"]) == ("violated", 3, 1)
    assert "no-stale-epoch-write" in [entry["name"] for entry in run["violated"]]
    assert run["figures"] == json.loads((folder / run["directory"] / "verdicts.json").read_text())["figures"]
    assert run["figures"]["leaderless_partition_s"] > 0, "the held controller delays the leaders of a new topic"
    (failing,) = value["failing"]
    assert (failing["seeds"], f"--seeds {run['seed']} --backend sim --mutant KAFKA-6082" in failing["again"]) == (
        [1],
        True,
    )
    assert [cause["runs"] for cause in value["causes"]] == [[{"campaign": "zombie", "seed": 1}]]


BROKEN = """
import json
from kcontroller_chaos.runner import run as runner
from pytest_kcontroller.hookspecs import hookimpl

evaluate = runner.evaluate_run

def broken(run, *rest, **options):
    return 1 / (json.loads((run / "run.json").read_text())["seed"] - 2) and evaluate(run, *rest, **options)

runner.evaluate_run = broken

@hookimpl
def kcontroller_mutants():
    return []
"""


@pytest.mark.slow
@pytest.mark.parametrize(("jobs", "seeds"), [(1, [1]), (3, [1, 3])], ids=["sequential", "parallel"])
def test_finished_runs_are_reported_when_another_raises(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, jobs: int, seeds: list[int]
) -> None:
    (tmp_path / "kct_broken.py").write_text(BROKEN)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    options = ("--backend", "sim", "--plugin", "kct_broken", "--seeds", "1..3", "--jobs", jobs)
    value = document("campaign", "run", ROOT / "chaos/campaigns/smoke.toml", *options, folder=tmp_path)
    assert (value["status"], value["planned"], [run["seed"] for run in value["runs"]]) == (3, 3, seeds)
    assert value["stopped"].endswith("division by zero")


@pytest.mark.slow
def test_replay_counts_reproductions(first_failure: tuple[Path, dict[str, Any]]) -> None:
    folder, value = first_failure
    again = document("replay", value["runs"][0]["directory"], "--times", 2, folder=folder)
    assert (again["came_back"], again["original"]["verdict"], again["differences"]) == (2, "violated", [])


@pytest.mark.exhaustive
def test_hunt_reports_its_finding_and_next_seed(tmp_path: Path) -> None:
    value = document("hunt", ZOMBIE, "--mutant", "KAFKA-6082", "--from-seed", 7, folder=tmp_path)
    assert (value["status"], value["counted"], value["next_seed"]) == (1, {"violated": 1}, 8)
    assert value["mutant"]["fate"] == "found"
    assert value["more"].endswith("zombie.toml --from-seed 8 --mutant KAFKA-6082")


@pytest.mark.slow
def test_report_without_runs_prints_a_document(tmp_path: Path) -> None:
    value = document("report", tmp_path, folder=tmp_path)
    assert (value["status"], value["runs"]) == (5, 0)


@pytest.mark.slow
@pytest.mark.parametrize("jobs", [1, 2])
def test_violation_sets_the_status_despite_a_later_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, jobs: int
) -> None:
    (tmp_path / "kct_broken.py").write_text(BROKEN)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    options = ("--backend", "sim", "--plugin", "kct_broken", "--seeds", "1..2", "--jobs", jobs)
    value = document("campaign", "run", ZOMBIE, "--mutant", "KAFKA-6082", *options, folder=tmp_path)
    assert (value["status"], value["verdicts"]) == (1, {"violated": 1})
    assert value["stopped"].endswith("division by zero")


UNRULY = """\
import os, threading
from pytest_kcontroller.hookspecs import hookimpl

threading.Thread(target=lambda: threading.Event().wait(), name="metrics").start()
os.system("echo a child of the plugin")
threading.Thread(target=lambda: (threading.main_thread().join(), print("late")), daemon=True).start()

@hookimpl
def kcontroller_mutants():
    return []
"""


@pytest.mark.slow
def test_plugin_child_and_thread_neither_corrupt_json_nor_block_exit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "kct_unruly.py").write_text(UNRULY)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    options = ("--backend", "sim", "--plugin", "kct_unruly", "--mutant", "KAFKA-6082", "--seeds", "1", "--jobs", "2")
    command = [Path(sys.executable).with_name("kcontroller"), "campaign", "run", ZOMBIE, *options, "--json"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=scaled(120), check=False)
    assert (done.returncode, json.loads(done.stdout)["stopped"]) == (1, None)
    assert "a child of the plugin" in done.stderr
    assert "exiting with threads still running: metrics (kct_unruly.py:4)" in done.stderr
