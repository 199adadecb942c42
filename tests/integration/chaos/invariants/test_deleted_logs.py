"""`removed-replicas-are-gone` also covers the log of a replica that a reassignment has moved."""

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec, run
from pytest_kcontroller.broker.log_dir import LogDirs

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "moved"
duration_s = 2

[[topics]]
name = "orders"
replicas = [[1]]

[[workload]]
kind = "produce"

[[workload]]
kind = "admin"
action = "reassign"
topic = "orders"
replicas = [2]
at_s = 1
"""


def violated() -> list[str]:
    [summary] = run(RunSpec(campaign=CAMPAIGN, backend="sim", keep=False), executor=InProcessExecutor())
    assert summary.details
    return [entry["seen"] for entry in summary.details["invariants"] if entry["verdict"] == "violated"]


def test_log_that_outlives_its_confirmed_deletion_is_a_violation(monkeypatch):
    assert violated() == []
    monkeypatch.setattr(LogDirs, "delete", lambda *_: None)
    assert violated() == [
        "node-1 confirmed the deletion of orders-0, but still has its log",
        "broker 1 accepted a StopReplica that deletes orders-0, and kept the log",
    ]
