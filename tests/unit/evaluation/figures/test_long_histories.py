"""The work for one recovery does not grow with the length of the history. It is counted in function calls."""

import cProfile

import pytest

from kcontroller_chaos.effects import LinkDelay, Pause
from kcontroller_chaos.evaluation.recovery_waits import Waits
from tests.tools.histories.cluster_verdicts import cluster
from tests.tools.histories.events import S, observed_fault


def slow(from_s, to_s, link, name):
    return observed_fault(from_s, to_s, LinkDelay(link=link, delay_ms=100), node=0, name=name)


def paused_often(times):
    """The controller is paused for 2 s in every 5 s, each time while its links are slow."""
    events = []
    for at_s in range(10, 10 + 5 * times, 5):
        events += slow(at_s - 1, at_s + 1, "zookeeper", f"zookeeper-{at_s}")
        events += slow(at_s - 1, at_s + 1, "control", f"control-{at_s}")
        events += observed_fault(at_s, at_s + 2, Pause(), node=0, name=f"pause-{at_s}")
    return Waits(cluster(*events))


def calls(question, waits):
    question(waits)  # builds what all questions share
    with cProfile.Profile() as profile:
        answer = question(waits)
    assert answer == [(15 * S + 200_000, 17 * S)]
    return sum(entry.callcount for entry in profile.getstats())


@pytest.mark.parametrize(
    "question",
    [lambda waits: waits.for_controller(14 * S, 19 * S), lambda waits: waits.for_leader(1, 14 * S, 19 * S)],
    ids=["controller", "leader"],
)
def test_a_wait_is_found_with_the_same_work_among_few_and_many_faults(question):
    assert calls(question, paused_often(12)) == calls(question, paused_often(3))


def test_latencies_that_overlap_add_up():
    latencies = [*slow(6, 11, "zookeeper", "first"), *slow(8, 30, "zookeeper", "second")]
    waits = Waits(cluster(*latencies, *observed_fault(10, 20, Pause(), node=0)))
    assert waits.for_controller(0, 30 * S) == [(10 * S + 400_000, 20 * S)]
    assert waits.for_controller(11 * S, 30 * S) == [(11 * S + 200_000, 20 * S)]


@pytest.mark.parametrize(("at_s", "start_s"), [(9, 9), (10, 10), (11, 10), (12, 12), (16, 15), (18, 18)])
def test_only_a_wait_in_progress_starts_before_the_given_time(at_s, start_s):
    assert paused_often(2).controller_wait_start_us(at_s * S) == start_s * S
