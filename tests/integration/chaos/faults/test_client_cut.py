"""`partition:client` stops the clients of one broker and nothing else."""

from pathlib import Path

import pytest

from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.analysis.health.model import undisturbed
from kcontroller_chaos.history import read_history
from pytest_kcontroller.cli import main

CAMPAIGN = """
[campaign]
name = "cut"
duration_s = 5

[cluster]
session_timeout_ms = 15000

[[topics]]
name = "orders"
replicas = [[0, 1, 2], [1, 2, 0]]

[[workload]]
kind = "produce"
idempotent = true

[[workload]]
kind = "consume"

[[faults]]
kind = "partition"
mode = "{mode}"
target = "node:0"
at_s = {at_s}
duration_s = 3
"""


def history_of(directory: Path, backend: str, mode: str = "client", at_s: int = 0):
    (directory / "cut.toml").write_text(CAMPAIGN.format(mode=mode, at_s=at_s))
    assert main(["campaign", "run", str(directory / "cut.toml"), "--backend", backend, "--out", str(directory)]) == 0
    (run,) = directory.glob("cut/*/run.json")
    return read_history(run.parent / "history")


def served_during_the_cut(history) -> set[int]:
    """Returns the partitions with an operation that began and succeeded while the fault was in effect."""
    (fault,) = applied_faults(history)
    start_us, end_us = fault.applied_us, min(fault.certain[1], fault.asked_us + 2_900_000)
    steps = [step for step in history.operations() if start_us < step["t_us"] < end_us]
    begun = {step["id"] for step in steps if step["type"] == "invoke"}
    return {step["partition"] for step in steps if step["type"] == "ok" and step["id"] in begun}


@pytest.mark.simulated
def test_only_the_partition_that_the_broker_leads_is_unavailable(tmp_path: Path) -> None:
    history = history_of(tmp_path, "sim", at_s=1)
    assert served_during_the_cut(history) == {1}
    assert [(one["leader"], one["leader_epoch"]) for one in history.of("zk.tree")[-1]["partitions"]] == [(0, 0), (1, 0)]


@pytest.mark.exhaustive
@pytest.mark.sessions
def test_real_clients_do_not_reach_the_broker(tmp_path: Path) -> None:
    history = history_of(tmp_path, "process")
    assert 0 not in served_during_the_cut(history)
    assert applied_faults(history)[0].evidence == {"silent_links": 1}


@pytest.mark.simulated
@pytest.mark.parametrize(("mode", "delays"), [("client", False), ("control", True)])
def test_it_excuses_no_delay_of_the_cluster(tmp_path: Path, mode: str, delays: bool) -> None:
    (fault,) = applied_faults(history_of(tmp_path, "sim", mode, at_s=1))
    assert (undisturbed([fault]).done_by(fault.applied_us, 1000) > fault.end_us) is delays
