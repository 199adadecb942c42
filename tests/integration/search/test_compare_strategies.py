"""`kcontroller compare` with a plugin whose strategies only seem better, and which adds figures."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.tools import schemas
from tests.tools.programs import run_kcontroller

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
PLUGIN = """
from kcontroller_chaos.figures import Figure
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError

class Emptiest:
    name = "emptiest"

    def assign(self, request, draw):
        emptiest = min(request.brokers, key=lambda broker: broker.replicas)
        return dict.fromkeys(range(request.partitions), (emptiest.id,))

class SmallOnly(Emptiest):
    name = "small-only"
    kcontroller_waive = ["rejections"]

    def assign(self, request, draw):
        if request.partitions > 1:
            raise AssignmentError("too large")
        return super().assign(request, draw)

@hookimpl
def kcontroller_assignment_strategies():
    return [Emptiest, SmallOnly]

@hookimpl
def kcontroller_figures():
    return [
        Figure("spare", "spare capacity", "", lower_is_better=False, measure=lambda history: -len(history.txns)),
        Figure("broken", "broken", "", measure=lambda history: 1 / 0),
    ]
"""
CAMPAIGN = """
campaign = { name = "grow", duration_s = 60 }
cluster = { nodes = 3 }
topics = [{ name = "a" }, { name = "b" }]
workload = [
    { kind = "admin", action = "create_topic", at_s = 0.1, topic = "c" },
    { kind = "admin", action = "create_topic", at_s = 40, topic = "large", partitions = 18 },
]
"""


def compare(strategy: str, project: Path) -> tuple[dict[str, Any], str]:
    (project / "c.toml").write_text(CAMPAIGN)
    (project / "mine.py").write_text(PLUGIN)
    options = ("--plugin", "mine", "--b", f"assignment={strategy}", "--seeds", "1..16", "--jobs", "1", "--json")
    ran = run_kcontroller("compare", "c.toml", *options, cwd=project)
    assert ran.returncode == 0, ran.stderr
    schemas.validate(document := json.loads(ran.stdout), SCHEMA)
    return {figure["name"]: figure for figure in document["comparison"]["figures"]}, ran.stderr


@pytest.mark.exhaustive
def test_a_strategy_that_ends_with_one_busy_broker_loses(tmp_path: Path) -> None:
    figures, output = compare("emptiest", tmp_path)
    assert (figures["leader_imbalance"]["better"], figures["leader_imbalance"]["withheld"]) == (None, "ends worse")
    assert (figures["final_leader_imbalance"]["better"], figures["final_leader_imbalance"]["median_b"]) == ("A", 12)
    assert "less work" not in output and "0 to 0" not in output


@pytest.mark.exhaustive
def test_a_strategy_that_rejects_a_topic_wins_nothing(tmp_path: Path) -> None:
    figures, output = compare("small-only", tmp_path)
    assert "B" not in {figure["better"] for figure in figures.values()}
    assert (figures["spare"]["label"], figures["spare"]["withheld"]) == ("spare capacity", "did less work")
    assert "B did less work in 16 of 16 pairs" in output and "create_topic (admin-1) was rejected: too large" in output
    assert "broken" not in figures and "unmeasured figure broken: it raised ZeroDivisionError" in output


@pytest.mark.exhaustive
def test_the_notes_of_each_layout_are_printed_once(tmp_path: Path) -> None:
    for name in ("now.txt", "next.txt"):
        (tmp_path / name).write_text(
            "Topic: t PartitionCount: 1 ReplicationFactor: 2 Configs: x.y=2\n"
            "  Topic: t Partition: 0 Leader: 1 Replicas: 1,2 Isr: 1,2\n"
        )
    (tmp_path / "c.toml").write_text('campaign = { name = "c", duration_s = 1 }\n[cluster]\nlayout = "now.txt"\n')
    note = "these topic configs cannot be applied: x.y"
    for variant, files in (("layout=next.txt", ["now.txt", "next.txt"]), ("assignment=striped", ["now.txt"])):
        ran = run_kcontroller("compare", "c.toml", "--b", variant, "--seeds", "1", "--jobs", "1", cwd=tmp_path)
        assert [line for line in ran.stdout.splitlines() if note in line] == [f"{name}: {note}" for name in files]


@pytest.mark.exhaustive
def test_a_setting_that_only_prolongs_the_runs_changes_no_balance(tmp_path: Path) -> None:
    (tmp_path / "c.toml").write_text(
        'campaign = { name = "c", duration_s = 3 }\ncluster = { nodes = 3 }\ntopics = [{ name = "a", partitions = 3 }]\n'
        'workload = [{ kind = "admin", action = "create_topic", at_s = 2, topic = "b" }]\n'
    )
    settings = ("auto.leader.rebalance.enable=true", "leader.imbalance.check.interval.seconds=10")
    options = [word for setting in settings for word in ("--a", f"config.{setting}")]
    options += ["--b", "config.auto.leader.rebalance.enable=false", "--seeds", "1..10", "--jobs", "1", "--json"]
    ran = run_kcontroller("compare", "c.toml", *options, cwd=tmp_path)
    schemas.validate(document := json.loads(ran.stdout), SCHEMA)
    figures = {figure["name"]: figure for figure in document["comparison"]["figures"]}
    assert {figure["better"] for figure in figures.values()} == {None}
    assert figures["leader_imbalance"]["withheld"] == "gains from run length"
