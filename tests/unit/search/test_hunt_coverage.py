"""The coverage of a hunt: what simulated runs reach, what they never reach, and how that is printed."""

from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.search import Hunt, InProcessExecutor, RunSpec, RunSummary, hunt
from kcontroller_chaos.search.coverage import Combination, Coverage, run_coverage
from pytest_kcontroller.cli.campaigns.hunt_coverage import coverage_document, coverage_lines

CAMPAIGN = """
[campaign]
name = "covered"
duration_s = 10

[cluster]
nodes = 3
session_timeout_ms = 1000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 2

[[workload]]
kind = "admin"
action = "create_topic"
at_s = 1
topic = "later"
partitions = 1
replication_factor = 1

[[faults]]
kind = "kill"
target = "others"
at_s = 2
duration_s = 3

[[faults]]
kind = "drop_reply"     # armed while the controller writes nothing
target = "controller"
at_s = 8
duration_s = 0.1
if_possible = true
"""
SPEC = RunSpec(campaign=CAMPAIGN, backend="sim")


@pytest.fixture(scope="module")
def hunted() -> tuple[Hunt, list[RunSummary]]:
    runs: list[RunSummary] = []
    return hunt(SPEC, max_runs=2, executor=InProcessExecutor(), on_run=runs.append), runs


def test_transitions_belong_to_the_event_that_attempts_them(hunted: tuple[Hunt, list[RunSummary]]) -> None:
    reached = hunted[0].coverage.combinations
    assert reached[Combination("TopicChange", "NonExistentPartition->NewPartition", "")] == 2
    assert reached[Combination("BrokerChange", "OnlineReplica->OfflineReplica", "kill")] == 2
    assert Combination("BrokerChange", "OnlineReplica->OfflineReplica", "") not in reached
    assert Combination("TopicChange", "", "kill") not in reached


def test_never_reached_lists_only_what_no_run_reached(hunted: tuple[Hunt, list[RunSummary]]) -> None:
    never = hunted[0].coverage.never_reached
    assert "TopicDeletion" in never["events"] and "BrokerChange" not in never["events"]
    assert "OfflinePartition->NonExistentPartition" in never["partition_transitions"]
    assert "NewPartition->OnlinePartition" not in never["partition_transitions"]
    assert "OfflineReplica->ReplicaDeletionStarted" in never["replica_transitions"]
    assert (never["faults"], never["admin_actions"]) == (["drop_reply"], [])


def test_coverage_survives_the_way_from_a_worker(hunted: tuple[Hunt, list[RunSummary]]) -> None:
    total = Coverage()
    for run in hunted[1]:
        received = RunSummary.from_json(run.to_json()).coverage
        assert received is not None
        total.add(received)
    assert total == hunted[0].coverage


def test_tracing_does_not_change_a_run(hunted: tuple[Hunt, list[RunSummary]], tmp_path: Path) -> None:
    traced = hunted[1][0]
    (plain,) = InProcessExecutor().run([replace(traced.spec, keep=True, out=tmp_path)])
    assert plain.coverage is None and plain.details and traced.details
    assert (plain.invariants, plain.details["recovery"]) == (traced.invariants, traced.details["recovery"])


def test_each_active_fault_gives_a_combination() -> None:
    stages = [(10, "applied", "kill"), (20, "applied", "pause"), (30, "healed", "kill")]
    history = build_history(
        {"writer": "engine", "seq": seq, "t_us": t_us, "kind": f"fault.{stage}", "fault": kind, "fault_kind": kind}
        | {"mode": None}
        for seq, (t_us, stage, kind) in enumerate(stages)
    )
    steps = [(9, "before", ""), (10, "one", ""), (25, "both", ""), (30, "unhealed", "")]
    reached = run_coverage(SPEC.load_campaign(), history, steps)
    pairs = [(event, fault) for event, _, fault in reached["combinations"]]
    assert pairs == [("before", ""), ("both", "kill"), ("both", "pause"), ("one", "kill"), ("unhealed", "pause")]
    assert reached["admin_actions"] == {"create_topic": False}


def test_lines_are_shortened_and_json_is_complete(hunted: tuple[Hunt, list[RunSummary]]) -> None:
    coverage = hunted[0].coverage
    lines, document = coverage_lines(coverage), coverage_document(coverage)
    assert lines[0].startswith(f"coverage: {document['combinations']} combinations of ")
    assert f"and {len(document['never_reached']['events']) - 5} more" in " ".join(" ".join(lines).split())
    assert lines[-1].split() == ["faults", "drop_reply"]
    assert coverage_lines(Coverage()) == []
