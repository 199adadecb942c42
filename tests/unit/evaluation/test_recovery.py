"""Which fault an election is attributed to, and which cluster states each fault met, in simulated runs."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from kcontroller_chaos.search.spec import StoredSchedule
from tests.tools.stored_releases.recording import released_file

DATA = Path(__file__).parents[2] / "data"
HEAD = """
[campaign]
name = "c"
duration_s = 12
[cluster]
nodes = 4
session_timeout_ms = 1000
[[topics]]
name = "t"
partitions = 8
replication_factor = {replicas}
"""
PLANNED = """
[[workload]]
kind = "admin"
action = "elect_preferred"
at_s = 5
[[workload]]
kind = "admin"
action = "reassign"
at_s = 7
topic = "t"
whole_topic = true
replicas = [2, 3]
"""


def fault(kind, target, at_s, duration_s, more=""):
    keys = f'id = "{kind}"\nkind = "{kind}"\ntarget = "{target}"\nat_s = {at_s}\nduration_s = {duration_s}'
    return f"[[faults]]\n{keys}\n{more}\n"


def simulate(*sections, replicas=3):
    spec = RunSpec(campaign=HEAD.format(replicas=replicas) + "".join(sections), backend="sim", keep=False)
    (run,) = InProcessExecutor().run([spec])
    assert run.verdict == "held"
    return run.details


def test_preferred_elections_and_reassignments_are_not_part_of_a_recovery():
    details = simulate(fault("graceful_stop", "node:1", 1, 1), PLANNED)
    assert details["figures"]["replicas_moved"] > 0
    assert 0 < details["figures"]["recovery_ms"] < 100


@pytest.fixture(scope="module")
def outage():
    """The partitions of node 1 are offline for seconds. Meanwhile, a harmless fault affects another node."""
    return simulate(fault("kill", "node:1", 1, 6), fault("latency", "node:2", 4, 1, "delay_ms = 20"), replicas=1)


def test_a_returning_leader_belongs_to_the_fault_that_removed_it_and_its_absence_is_not_recovery_time(outage):
    kill, latency = outage["recovery"]
    assert (kill["recovered"], latency["recovered"]) == ("yes", "nothing to recover")
    assert kill["published_us"] > 6e6
    assert kill["recovery_us"] < 100_000
    assert outage["figures"]["leaderless_partition_s"] > 10


def test_each_fault_has_the_states_just_before_its_injection(outage):
    kill, latency = (entry["state"] for entry in outage["faults"])
    assert kill == ["steady"]
    assert latency == ["broker down", "offline partitions", "under-replicated", "another fault"]


def test_a_leader_whose_response_the_stopping_controller_missed_has_recovered(tmp_path):
    entries = map(json.loads, (DATA / "campaigns" / "explore_4.jsonl").read_text().splitlines())
    schedule = StoredSchedule(4, tuple({key: entry[key] for key in entry if key != "seed"} for entry in entries))
    file = tmp_path / "explore.toml"
    file.write_text(released_file("0.1.0", "chaos/campaigns/explore.toml"))
    spec = RunSpec.from_file(file, seed=4, backend="sim", keep=False, schedule=schedule)
    (run,) = InProcessExecutor().run([spec])
    stops = [entry for entry in run.details["recovery"] if entry["kind"] == "graceful_stop"]
    assert stops
    assert all(entry["recovered"] == "yes" and entry["recovery_us"] < 1e6 for entry in stops)
