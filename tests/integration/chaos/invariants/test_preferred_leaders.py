"""The example selector `demote` holds, and a controller that ignores its preference is found."""

import json
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.controller.events import replica_leader_election
from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import (
    AutoPreferredReplicaLeaderElection,
)
from pytest_kcontroller.controller.machines import partitions
from tests.tools.duty_campaigns import CAMPAIGN, FAILOVERS, REBALANCE, admin, fault_section, skipped
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

EXAMPLE = Path(__file__).parents[4] / "docs" / "examples" / "demote"
DEMOTE = 'selectors.preferred = { name = "demote", brokers = [1] }\n'
BOUNCE = fault_section("kill", "node:2", 1, 2)
"""Leaves the demoted broker as the leader of `orders`."""


@pytest.fixture(autouse=True)
def importable_example(monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLE)
    yield
    sys.modules.pop("demote", None)


def violations(directory, actions, cluster=""):
    directory.mkdir()
    file = directory / "campaign.toml"
    file.write_text(CAMPAIGN.format(cluster=DEMOTE + cluster) + FAILOVERS + BOUNCE + actions)
    status = main(["campaign", "run", str(file), "--backend", "sim", "--plugin", "demote", "--out", str(directory)])
    entries = json.loads(next(directory.rglob("verdicts.json")).read_text())["invariants"]
    violated = {entry["name"]: entry for entry in entries if entry["verdict"] == "violated"}
    assert status == bool(violated)
    return violated


def trust_the_first_replica(monkeypatch):
    def first_replica_leads(term, tp, kind):
        return term.context.leadership[tp].leader == term.context.assignments[tp].replicas[0]

    monkeypatch.setattr(replica_leader_election, "_has_valid_leader", first_replica_leads)


def keep_every_leader(monkeypatch):
    monkeypatch.setattr(partitions.PartitionMachine, "_needs_no_write", lambda *_: True)


def discard_first_leaders(monkeypatch):
    original = partitions.PartitionMachine._select_first_leaders

    async def discarding(machine, first):
        await original(machine, first)
        return {}

    monkeypatch.setattr(partitions.PartitionMachine, "_select_first_leaders", discarding)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "actions", "cluster", "duty"),
    [
        (trust_the_first_replica, admin("elect_preferred"), "", "preferred_elections"),
        exhaustive(trust_the_first_replica, admin("request_elect_preferred"), "", "preferred_elections"),
        (keep_every_leader, "", REBALANCE % 1, "rebalances"),
        exhaustive(skipped(AutoPreferredReplicaLeaderElection), "", REBALANCE % 300, "rebalances"),
        (discard_first_leaders, "", "", "selected_leaders"),
    ],
    ids=["znode", "request", "periodic rebalance", "first rebalance", "first leader"],
)
def test_an_ignored_preference_is_found(tmp_path, monkeypatch, bug, actions, cluster, duty):
    assert violations(tmp_path / "correct", actions, cluster) == {}
    bug(monkeypatch)
    violated = violations(tmp_path / "buggy", actions, cluster)
    assert violated["due-work-is-done"]["witness"]["duty"] == duty


def test_not_needed_is_true_only_if_the_selector_keeps_the_leader(tmp_path, monkeypatch):
    request = admin("request_elect_preferred")
    twice = request + request.replace("at_s = 6", "at_s = 8")
    assert violations(tmp_path / "correct", twice) == {}
    keep_every_leader(monkeypatch)
    assert "orders-0" in violations(tmp_path / "buggy", twice)["controller-messages-valid"]["seen"]


def test_a_partition_without_a_leader_has_no_preferred_leader_available(tmp_path, monkeypatch):
    offline = fault_section("kill", "node:3", 3.5, 5) + fault_section("kill", "node:0", 3.6, 5)
    actions = offline + admin("request_elect_preferred", topic="other")
    actions += admin("create_topic", topic="new")  # a run holds only if an operation succeeds
    assert violations(tmp_path / "correct", actions) == {}
    monkeypatch.setattr(replica_leader_election, "_has_valid_leader", lambda *_: True)
    assert "other-0" in violations(tmp_path / "buggy", actions)["controller-messages-valid"]["seen"]


@pytest.mark.exhaustive
def test_the_example_passes_the_contract(capsys):
    assert main(["plugins", "check", "demote:brokers=[0]", "--plugin", "demote"]) == 0
    assert "stable-preference" in capsys.readouterr().out
