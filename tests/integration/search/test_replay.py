"""`kcontroller replay`, and the sharding and time limit of `campaign run`."""

import hashlib
import json
import os
import subprocess
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.simulated

CAMPAIGNS = Path(__file__).parents[3] / "chaos" / "campaigns"

SIM = ("--backend", "sim")
QUIET = '[campaign]\nname = "quiet"\nduration_s = 1\nseeds = "1..4"\n[cluster]\nnodes = 1\n'
QUIET += '[[topics]]\nname = "t"\n[thresholds]\nfaults_applied = 0\noperations_ok = 0\n'


def kcontroller(*arguments: object, cwd: Path) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if name != "GITHUB_STEP_SUMMARY"}
    return run_kcontroller(*arguments, timeout=scaled(180), cwd=cwd, env=environment)


def test_simulated_replay_has_an_identical_history(tmp_path: Path) -> None:
    smoke = CAMPAIGNS / "smoke.toml"
    assert kcontroller("campaign", "run", smoke, "--seeds", 2, *SIM, cwd=tmp_path).returncode == 0
    (run,) = (tmp_path / "runs").glob("*/*")
    again = kcontroller("replay", run, "--times", 2, "--out", "again", cwd=tmp_path)
    assert "the verdict reproduced 2 of 2 times: held" in again.stdout
    assert "the first decision that differs" not in again.stdout
    replays = list((tmp_path / "again").glob("*/*"))
    assert len(replays) == 2
    before = {file.name: file.read_bytes() for file in (run / "history").iterdir()}
    for replay in replays:
        assert {file.name: file.read_bytes() for file in (replay / "history").iterdir()} == before
    assert b"/brokers/topics/orders" in before["zookeeper.jsonl"]


@pytest.mark.slow
def test_replay_uses_the_stored_schedule(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(QUIET + '[[faults]]\nid = "f"\nkind = "pause"\nduration_s = 0.1\nat_s = 0.5\n')
    assert kcontroller("campaign", "run", "c.toml", "--seeds", 1, *SIM, cwd=tmp_path).returncode == 0
    (run,) = (tmp_path / "runs").glob("*/*")
    action = json.loads((run / "schedule.jsonl").read_text())
    (run / "schedule.jsonl").write_text(json.dumps({**action, "kind": "kill", "at_us": 1}) + "\n")
    again = kcontroller("replay", run, "--out", "again", cwd=tmp_path)
    (replay,) = (tmp_path / "again").glob("*/*")
    (fault,) = json.loads((replay / "verdicts.json").read_text())["faults"]
    assert fault["kind"] == "kill", again.stdout


@pytest.mark.slow
def test_warns_about_a_changed_schedule(tmp_path: Path) -> None:
    pause = '[[faults]]\nkind = "pause"\nduration_s = 0.1\nat_s = {}\n'
    (tmp_path / "c.toml").write_text(QUIET + pause.format(0.5) + pause.format(0.9))
    assert kcontroller("campaign", "run", "c.toml", "--seeds", 1, *SIM, cwd=tmp_path).returncode == 0
    (run,) = (tmp_path / "runs").glob("*/*")
    changed = "changed since the run: "
    assert changed not in kcontroller("replay", run, "--out", "same", cwd=tmp_path).stderr
    first, second = (run / "schedule.jsonl").read_text().splitlines(keepends=True)
    older = first.replace(',"parameters":{}', "") + second
    assert older != first + second
    (run / "schedule.jsonl").write_text(older)
    metadata = json.loads((run / "run.json").read_text())
    recorded = {"actions": 2, "sha256": hashlib.sha256(older.encode()).hexdigest()}
    (run / "run.json").write_text(json.dumps({**metadata, "schedule": recorded}))
    assert changed not in kcontroller("replay", run, "--out", "same", cwd=tmp_path).stderr
    (run / "schedule.jsonl").write_text(first)
    assert f"{changed}it has 1 actions, the run had 2" in kcontroller("replay", run, cwd=tmp_path).stderr
    (run / "schedule.jsonl").write_text(first + second.replace("fault-1", "fault-9"))
    assert f"{changed}its actions differ" in kcontroller("replay", run, cwd=tmp_path).stderr


@pytest.mark.parametrize(
    ("prepare", "arguments", "message"),
    [
        ("", ["none.toml"], "none.toml: cannot be read"),
        ("", ["."], "it has no run.json"),
        ("", [".", "--seed", "1"], "a run directory records its own seed"),
        ("", [".", "--backend", "sim"], "a run directory records its own backend"),
        ("", [".", "--plugin", "odd"], "--plugin: a run directory records its own plugins"),
        ("", ["c.toml", "--times", "0"], "--times: 0 is too small"),
        ("{}", ["."], "this run has no campaign.toml"),
        ("{", ["."], "run.json: cannot be read"),
        ("[]", ["."], "run.json: is not a JSON object"),
    ],
)
def test_rejects_what_cannot_be_replayed(tmp_path: Path, prepare: str, arguments: list[str], message: str) -> None:
    (tmp_path / "c.toml").write_text(QUIET)
    if prepare:
        (tmp_path / "run.json").write_text(prepare)
    done = kcontroller("replay", *arguments, cwd=tmp_path)
    assert done.returncode == 2, done.stdout + done.stderr
    assert message in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.exhaustive
def test_campaign_with_crash_points_replays_in_simulation(tmp_path: Path) -> None:
    done = kcontroller("replay", CAMPAIGNS / "explore.toml", "--seed", 3, cwd=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    (run,) = (tmp_path / "runs").glob("explore/*-seed-3/run.json")
    assert json.loads(run.read_text())["backend"] == "sim"


ODD = """
from dataclasses import dataclass
from kcontroller_chaos.faults import Fault
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Odd(Fault):
    kind = "odd"

    def declared_effects(self):
        return []

    async def inject(self, on):
        pass

    async def observe(self, on):
        return {}

@hookimpl
def kcontroller_faults():
    return [Odd]
"""


@pytest.mark.slow
def test_campaign_file_needs_its_plugin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "odd.py").write_text(ODD)
    (tmp_path / "c.toml").write_text(QUIET + '[[faults]]\nkind = "odd"\nat_s = 0.5\n')
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    done = kcontroller("replay", "c.toml", *SIM, cwd=tmp_path)
    assert done.returncode == 2 and "is a --plugin missing?" in done.stderr, done.stderr
    done = kcontroller("replay", "c.toml", *SIM, "--plugin", "odd", cwd=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    (run,) = (tmp_path / "runs").glob("*/*")
    again = kcontroller("replay", run, cwd=tmp_path)
    assert "the verdict reproduced 1 of 1 times: held" in again.stdout, again.stderr


def test_reports_missing_run_metadata(tmp_path: Path) -> None:
    (tmp_path / "campaign.toml").write_text(QUIET)
    (tmp_path / "run.json").write_text('{"campaign": {"file": "c.toml"}}')
    done = kcontroller("replay", ".", cwd=tmp_path)
    assert done.returncode == 2
    assert "`schema` is missing" in done.stderr


@pytest.mark.slow
def test_shards_partition_the_runs_and_max_seconds_stops_early(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(QUIET)
    for shard, seeds in (("1/3", ["1", "4"]), ("3/3", ["3"])):
        done = kcontroller("campaign", "run", "c.toml", *SIM, "--shard", shard, "--out", shard[0], cwd=tmp_path)
        assert done.returncode == 0, done.stdout + done.stderr
        assert sorted(run.name.rpartition("-")[2] for run in (tmp_path / shard[0]).glob("*/*")) == seeds
    none = kcontroller("campaign", "run", "c.toml", *SIM, "--shard", "5/5", cwd=tmp_path)
    assert none.returncode == 5
    assert "there are only 4 runs, none for this shard" in none.stderr
    early = kcontroller("campaign", "run", "c.toml", *SIM, "--max-seconds", 0.001, cwd=tmp_path)
    assert early.returncode == 0
    assert "stopped after 1 of 4 runs: --max-seconds 0.001" in early.stdout
