"""The invariant `no-internal-errors`, with bugs planted in a simulated cluster."""

import pytest

from kcontroller_chaos.checking import InvariantEntry
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run
from pytest_kcontroller.broker.log_dir import LogDirs
from pytest_kcontroller.controller.events.update_metadata_response import UpdateMetadataResponseReceived
from pytest_kcontroller.zookeeper.session import ConnectionLossError

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "errors"
duration_s = 2

[[topics]]
name = "orders"

[[workload]]
kind = "admin"
action = "delete_topic"
topic = "orders"
at_s = 0.5

[[faults]]
kind = "restart"
target = "controller"
at_s = 1
"""


def check(monkeypatch: pytest.MonkeyPatch, owner: type, method: str, error: Exception) -> InvariantEntry:
    def fail(*_: object) -> None:
        monkeypatch.undo()  # only once: a request that always fails is retried until the run ends
        raise error

    monkeypatch.setattr(owner, method, fail)
    [summary] = run(RunSpec(campaign=CAMPAIGN, backend="sim", keep=False), executor=InProcessExecutor())
    assert summary.details
    return next(entry for entry in summary.details["invariants"] if entry["name"] == "no-internal-errors")


@pytest.mark.parametrize(
    ("owner", "method", "doing"),
    [
        (UpdateMetadataResponseReceived, "process", "the controller event UpdateMetadataResponseReceived"),
        (LogDirs, "delete", "a request handler"),
        (LogDirs, "close", "a task"),
    ],
)
def test_bug_is_a_violation_that_names_its_function(monkeypatch, owner, method, doing):
    entry = check(monkeypatch, owner, method, KeyError("oops"))
    assert entry["verdict"] == "violated"
    assert entry["seen"].startswith(f"{doing} raised KeyError('oops') on node ")
    assert entry["where"].endswith("check.<locals>.fail")


def test_error_that_a_fault_can_cause_is_no_violation(monkeypatch):
    assert check(monkeypatch, UpdateMetadataResponseReceived, "process", ConnectionLossError())["verdict"] == "held"
