"""`kcontroller shrink`: removes unnecessary actions from a run, in simulation and on real nodes."""

import json
import os
import shlex
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools import schemas
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

ROOT = Path(__file__).parents[3]
ZOMBIE = ROOT / "chaos" / "campaigns" / "zombie.toml"
SCHEMA = json.loads((ROOT / "docs/cli.schema.json").read_text())
MORE = """

[[workload]]
kind = "admin"
action = "create_topic"
at_s = 0.5
topic = "for-nothing"

[[faults]]
id = "for-nothing"
kind = "latency"
target = "others"
at_s = 5
duration_s = 1
"""

JOINS = """
[campaign]
name = "joins"
duration_s = 1

[cluster]
nodes = 1

[[topics]]
name = "orders"

[[workload]]
kind = "admin"
action = "create_topic"
at_s = 0.2
topic = "for-nothing"

[[workload]]
kind = "admin"
action = "add_node"
at_s = 0.8

[[invariants]]                       # always violated: the new node registers itself and is not the controller
kind = "only_owner_writes"
path = "/controller"
written_path = "/brokers/ids/1"
"""


@pytest.mark.slow
def test_removes_unneeded_actions_and_writes_a_campaign(tmp_path: Path) -> None:
    def kcontroller(*arguments: object) -> tuple[int, str]:
        done = run_kcontroller(*arguments, timeout=scaled(120), cwd=tmp_path)
        return done.returncode, done.stdout + done.stderr

    (tmp_path / "zombie.toml").write_text(ZOMBIE.read_text() + MORE)
    mutant = ("--backend", "sim", "--mutant", "KAFKA-6082")
    status, output = kcontroller("campaign", "run", "zombie.toml", "--seeds", 3, *mutant)
    assert status == 1, output
    (run,) = (tmp_path / "runs").glob("*/*")
    status, output = kcontroller("shrink", run, "--out", "small", "-o", "small.toml")
    assert status == 0, output
    assert "6 faults and actions, which violate no-stale-epoch-write" in output
    assert "4 of 6 violate it" in output
    assert "to run it: kcontroller campaign run small.toml --seeds 3 --backend sim --mutant KAFKA-6082\n" in output
    assert "regression test: test_small.py\n    verified: it fails with no-stale-epoch-write\n" in output
    assert 'mutant="KAFKA-6082"' in (tmp_path / "test_small.py").read_text()
    (small,) = (tmp_path / "small").glob("*/*")
    for left in (small / "schedule.jsonl", tmp_path / "small.toml"):
        assert "depose" in left.read_text() and "for-nothing" not in left.read_text()
    status, output = kcontroller("campaign", "run", "small.toml", *mutant)
    assert status == 1 and "no-stale-epoch-write" in output, output

    for target, message in (
        ("small.toml", "already exists"),
        ("none/small.toml", "none: no such directory"),
        (f"{'x' * 300}.toml", "cannot be written: File name too long"),
    ):
        status, output = kcontroller("shrink", run, "-o", target)
        assert status == 2 and message in output, output
        assert "faults and actions" not in output, "the file is checked before any run"

    metadata = json.loads((run / "run.json").read_text())
    (run / "run.json").write_text(json.dumps({**metadata, "mutant": None}))
    status, output = kcontroller("shrink", run, "-o", "nothing.toml")
    assert status == 4 and "the violation did not reproduce" in output, output
    assert not (tmp_path / "nothing.toml").exists()


HEAVY = """
from pytest_kcontroller.hookspecs import hookimpl


class Heavy:
    name = "heavy"

    def __init__(self, weight=1):
        self.weight = weight

    def select(self, partition, reason):
        return None


@hookimpl
def kcontroller_leader_selectors():
    return [Heavy]
"""


@pytest.mark.exhaustive
def test_suggested_command_has_the_options_that_the_file_lacks(tmp_path: Path) -> None:
    """A selector with options has no command-line form, so it must stay in the file."""

    def kcontroller(*arguments: object) -> tuple[int, str]:
        env = {**os.environ, "PYTHONPATH": str(tmp_path)}
        done = run_kcontroller(*arguments, timeout=scaled(120), cwd=tmp_path, env=env)
        return done.returncode, done.stdout + done.stderr

    (tmp_path / "heavy.py").write_text(HEAVY)
    table = 'selectors = { preferred = { name = "heavy", weight = 2 } }'
    (tmp_path / "zombie.toml").write_text(ZOMBIE.read_text().replace("nodes = 3\n", f"nodes = 3\n{table}\n"))
    flags = ("--backend", "sim", "--mutant", "KAFKA-6082", "--selector", "offline=noop", "--plugin", "heavy")
    status, output = kcontroller("campaign", "run", "zombie.toml", "--seeds", 3, *flags)
    assert status == 1, output
    (run,) = (tmp_path / "runs").glob("*/*")
    status, output = kcontroller("shrink", run, "--out", "small", "-o", "small.toml")
    assert status == 0, output
    (line,) = (line.partition("to run it: ")[2] for line in output.splitlines() if "to run it: " in line)
    assert line == f"kcontroller campaign run small.toml --seeds 3 {shlex.join(flags)}"
    status, output = kcontroller(*shlex.split(line)[1:])
    assert status == 1 and "no-stale-epoch-write" in output, output

    metadata = json.loads((run / "run.json").read_text())
    edited = {**metadata["selectors"], "reassigned": {"name": "heavy", "weight": 3}}
    (run / "run.json").write_text(json.dumps({**metadata, "selectors": edited}))
    status, output = kcontroller("shrink", run, "--out", "small", "-o", "edited.toml")
    assert status == 0 and """--selector 'reassigned={"name":"heavy","weight":3}'""" in output, output


FADING = """
from dataclasses import dataclass
from pathlib import Path
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

COUNTER = Path(__file__).with_suffix(".count")

@dataclass(frozen=True, kw_only=True)
class Fading(Fault):
    kind = "fading"

    def declared_effects(self):
        return []

    async def inject(self, on):
        with COUNTER.open("a") as counter:
            counter.write("x")

    async def observe(self, on):
        return {}

class Faded(Invariant):
    \"\"\"More than three runs have happened.\"\"\"

    name = "faded"
    kind = SAFETY
    expected = "more"
    source = "a test"

    def check(self, history):
        if any(event["kind"] == "fault.observed" for event in history.events) and COUNTER.stat().st_size <= 3:
            return Verdict.violated(1, seen="few", where="here", witness={"it": "is"})
        return Verdict.of(1)

@hookimpl
def kcontroller_faults():
    return [Fading]

@hookimpl
def kcontroller_invariants():
    return [Faded]
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("max_runs", "runs", "expected"),
    [
        (1, 5, "faded was not violated in 1 seed"),
        exhaustive(4, 6, "faded was not violated in 2 seeds"),
        (500, 25, "faded was not violated in 21 seeds"),
    ],
)
def test_export_is_verified_once_even_after_the_limit(tmp_path: Path, max_runs: int, runs: int, expected: str) -> None:
    """The original, its first rerun and the kept run violate the invariant. The exported files never do."""

    def kcontroller(*arguments: object) -> tuple[int, str]:
        env = {**os.environ, "PYTHONPATH": str(tmp_path)}
        done = run_kcontroller(*arguments, timeout=scaled(120), cwd=tmp_path, env=env)
        return done.returncode, done.stdout + done.stderr

    (tmp_path / "fading.py").write_text(FADING)
    fading = '[campaign]\nname = "fading"\nduration_s = 2\n[[faults]]\nkind = "fading"\nat_s = 1\n'
    (tmp_path / "fading.toml").write_text(fading)
    status, output = kcontroller(
        "campaign", "run", "fading.toml", "--seeds", 30, "--backend", "sim", "--plugin", "fading"
    )
    assert status == 1, output
    (run,) = (tmp_path / "runs").glob("*/*")
    status, output = kcontroller("shrink", run, "--max-runs", max_runs)
    assert status == 0 and expected in output, output
    assert ("had reached its limit" in output.splitlines()[-2]) == (max_runs < 500), output
    assert "no regression test was written" in output and not list(tmp_path.glob("test_*"))
    assert (tmp_path / "fading.count").stat().st_size == runs


@pytest.mark.exhaustive
@pytest.mark.sessions
def test_real_nodes_retry_a_candidate(tmp_path: Path) -> None:
    def kcontroller(*arguments: object) -> tuple[dict[str, Any], str]:
        done = run_kcontroller(*arguments, "--json", timeout=scaled(300), cwd=tmp_path)
        value: dict[str, Any] = json.loads(done.stdout)
        schemas.validate(value, SCHEMA)
        assert value["status"] == done.returncode, done.stderr
        return value, done.stderr

    (tmp_path / "joins.toml").write_text(JOINS)
    value, output = kcontroller("campaign", "run", "joins.toml", "--seeds", 1)
    assert value["status"] == 1, output
    value, output = kcontroller("shrink", value["runs"][0]["directory"], "--tries", 2, "-o", "small.toml")
    assert value["status"] == 0, output
    untested, violated = ["unknown", "unknown"], ["violated"]
    assert [(one["actions"], one["verdicts"]) for one in value["tried"]] == [
        (2, violated),
        (1, violated),
        (0, untested),
    ]
    assert "1 of 2 violate it, on try 1 of 2, after 2 runs  runs/joins/" in output
    assert "0 of 2 do not violate it in 2 runs (unknown, unknown), after 4 runs\n" in output
    assert [action["kind"] for action in value["left"]] == ["add_node"]
    assert [entry["name"] for entry in value["run"]["violated"]] == [value["invariant"]]
    schedule = (tmp_path / value["run"]["directory"] / "schedule.jsonl").read_text()
    assert "add_node" in schedule and "for-nothing" not in schedule
    assert value["again"] == "kcontroller campaign run small.toml --seeds 1"
    assert "for-nothing" not in (tmp_path / "small.toml").read_text()
