"""The time for a campaign's consumers to recover, their lag and their rebalances, and the limits on them."""

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_history
from tests.tools.histories.consumer_runs import ConsumerRun, working
from tests.tools.named_rows import table


def killed(**keys):
    return working(**keys).fault(10, 11).input(10.5, "b").input(12, "c")


def recovered():
    return killed().join(50, generation=2).output(51, "b").output(53, "c")


RECOVERIES = {
    "no fault": (working(), {}),
    "until a record from after the healing": (recovered(), {"at-10": 42}),
    "each fault": (recovered().fault(60, 61).input(62, "d").output(63, "d"), {"at-10": 42, "at-60": 2}),
    "the slowest partition": (
        recovered().fetch(1, 0, "in-1").input(12, "x", partition=1).output(60, "x"),
        {"at-10": 49},
    ),
    "a commit": (killed().commit(20, 3), {"at-10": 9}),
    "never": (killed().output(51, "b"), {"at-10": None}),
    "only a backlog": (working().fault(10, 11).input(10.5, "b").output(51, "b"), {"at-10": 40}),
    "input that resumes late": (working().fault(10, 11).input(20, "b").output(51, "b"), {"at-10": 40}),
    "no input": (working().fault(10, 11), {"at-10": 0}),
}


@table("run,recoveries_s", RECOVERIES)
def test_recovery(run, recoveries_s):
    counts = run.counts()
    assert counts["consumer_recoveries_s"] == recoveries_s
    longest_s = None if None in recoveries_s.values() else max(recoveries_s.values(), default=None)
    assert counts["consumer_recovery_s"] == longest_s


def test_the_lag_has_only_due_messages_of_all_partitions():
    run = recovered().input(0, "old", partition=1).fetch(1, 1, "in-1").input(20, "x", "|", partition=1)
    assert run.output(54, "x").counts()["consumer_lag"] == 3


REBALANCES = {
    "the first join": (working(), 0),
    "two members in one generation": (recovered().join(50, generation=2), 1),
    "after the stop": (working().join(401, generation=2), 0),
    "another group": (working(group="g").join(50, group="other"), 0),
    "no group": (ConsumerRun().fetch(1).input(1, "a").output(2, "a"), None),
}


@table("run,count", REBALANCES)
def test_rebalances(run, count):
    assert run.counts()["rebalances"] == count


def test_a_consumer_without_progress_has_no_figures():
    assert set(ConsumerRun().join(1).input(1, "a").counts().values()) == {None}


@pytest.mark.parametrize(("steps", "counts"), [("bc", (0, 0)), ("abbc", (0, 2)), ("c", (1, 0)), ("b", (None, 0))])
def test_steps_count_skipped_and_reprocessed_records(steps, counts):
    found = killed(consumes=["in"]).consume(51, *steps).counts()
    assert (found["skipped"], found["reprocessed"]) == counts


@pytest.mark.parametrize(
    ("run", "figure", "maximum", "verdict"),
    [
        (recovered(), "consumer_recovery_s", 42, "held"),
        (recovered(), "consumer_recovery_s", 41, "violated"),
        (killed(), "consumer_recovery_s", 1000, "unknown"),
        (recovered(), "consumer_lag", 2, "held"),
        (recovered(), "consumer_lag", 1, "violated"),
        (recovered(), "rebalances", 1, "held"),
        (recovered(), "rebalances", 0, "violated"),
    ],
)
def test_limits(run, figure, maximum, verdict):
    verdicts = evaluate_history(run.history(), None, [], run={"thresholds": {f"max_{figure}": maximum}})
    assert [entry["verdict"] for entry in verdicts["invariants"]] == [verdict]
