"""A run from before schema 23 has no times of progress, so only what its consumer went past is a violation."""

from dataclasses import replace

import pytest

from kcontroller_chaos.invariants import named
from tests.tools.histories.consumer_runs import PROCESS, ConsumerRun


def older(*processed, killed_s=None):
    run = ConsumerRun(consumes=["in"])
    run.logs.clear()
    for value in "abc":
        run.step(1, "produce", "feed", topic="in", partition=0, value=value)
    run.consume(2, *processed)
    if killed_s:
        run.fault(killed_s, killed_s + 1)
    records = [[offset, 0, value] for offset, value in enumerate("abc")]
    run.step(405, "final-read", "final", topic="in", partition=0, offset=0, records=records, last=True)
    return replace(run.history(), schema=22)


@pytest.mark.parametrize(
    ("history", "verdict"),
    [
        pytest.param(older("a", "b", "c"), "held", id="all"),
        pytest.param(older("a", "c"), "violated", id="went past one"),
        pytest.param(older("a"), "unknown", id="behind"),
        pytest.param(older("a", "c", killed_s=3), "unknown", id="may be rejoining"),
    ],
)
def test_verdict(history, verdict):
    assert named(PROCESS).check(history).verdict == verdict
