"""An invariant names what it had to skip, and skips no more than its cause allows."""

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History
from tests.tools.histories.cluster_zxids import GOOD, engine, follow, node, stop


def evaluate(*events):
    verdicts = evaluate_history(History((*GOOD, *events)))
    return {entry["name"]: entry for entry in verdicts["invariants"]}, verdicts["notes"]


def failed_directory(partition):
    return node(7, "broker.log-dir-offline", directory="d", partitions=[partition], file="f", code="EIO", why="broken")


def test_a_replica_in_a_failed_directory_is_named_and_not_counted():
    entries, notes = evaluate(follow(6, leader_epoch=9) | {"t_us": 0}, failed_directory("t-0"))
    assert entries["replicas-hosted-after-healing"]["verdict"] == "never exercised"
    assert notes == ["not checked by replicas-hosted-after-healing: t-0 on node 1, whose log directory has failed"]


def test_a_failed_directory_excuses_no_replica_in_another():
    entries, _ = evaluate(follow(6, leader_epoch=9) | {"t_us": 0}, failed_directory("u-0"))
    assert entries["replicas-hosted-after-healing"]["verdict"] == "violated"


@pytest.mark.parametrize(("partition", "verdict"), [("t-0", "held"), ("u-0", "violated")])
def test_a_deletion_may_fail_only_in_the_failed_directory(partition, verdict):
    entries, _ = evaluate(failed_directory(partition), stop(8, refused=56))
    assert entries["removed-replicas-are-gone"]["verdict"] == verdict


def test_a_running_node_without_a_report_is_not_covered():
    started = node(0, "node.started", node=2, pid=2) | {"writer": "node-2"}
    entries, _ = evaluate(started)
    assert entries["metadata-agrees-after-healing"]["unchecked"] == ["node 2, which did not report its state"]
    assert evaluate(started, engine("run.ended"))[0]["metadata-agrees-after-healing"]["verdict"] == "unknown"
    exited = engine("process.exited", node=2, status=-9)
    assert "unchecked" not in evaluate(started, exited)[0]["metadata-agrees-after-healing"]
