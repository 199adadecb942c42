"""Who places the replicas after each way in which a strategy's call can end, and what is recorded in which order."""

import sys

import pytest

from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.situations import PLACED_BY_DEFAULT, REJECTED
from pytest_kcontroller.plugin.assigning import Assigner
from pytest_kcontroller.plugin.placement_judge import PlacementJudge
from pytest_kcontroller.testing import assignment_request

REQUEST = assignment_request([0, 1, 2], partitions=2, replication_factor=1)
STRIPED = {0: (0,), 1: (1,)}
REVERSED = {0: (2,), 1: (1,)}
CALLED = "strategy.called"
JUDGED = "plugin.judged"
BREACH = "plugin.breach"
BAD_ANSWER = "strategy.bad-answer"


class Strategy:
    name = "mine"

    def __init__(self, behaviour, waived=()):
        self._behaviour = behaviour
        self.kcontroller_waive = waived

    def assign(self, request, draw):
        return self._behaviour(request)


class OtherFallback(Strategy):
    name = "fallback"


def place(request):
    return {1: [1], 0: [2]}


def reject(request):
    raise AssignmentError("no")


def fail(request):
    raise KeyError("boom")


def hang(request):
    while True:
        pass


def assigner_of(strategy, fallback=None, *, judged=True, limit_s=60):
    judge = PlacementJudge(strategy) if judged else None
    assigner = Assigner(strategy, fallback or StripedStrategy(), lambda bound: 0, limit_s=limit_s, judge=judge)
    events = []
    assigner.record = events.append
    return assigner, events


def kinds(events):
    return [event.kind for event in events]


@pytest.mark.parametrize(("judged", "recorded"), [(True, [CALLED, JUDGED]), (False, [CALLED])])
def test_a_valid_result_is_sorted_and_has_tuples(judged, recorded):
    assigner, events = assigner_of(Strategy(place), judged=judged)
    assigned = assigner.assign(REQUEST)
    assert list(assigned.replicas.items()) == list(REVERSED.items())
    assert (assigned.by, assigned.bad_answer) == ("mine", None)
    assert kinds(events) == recorded


def test_a_request_that_kafka_rejects_reaches_no_strategy():
    assigner, events = assigner_of(Strategy(place))
    with pytest.raises(AssignmentError):
        assigner.assign(assignment_request([0], replication_factor=2), StripedStrategy())
    assert events == []


@pytest.mark.parametrize(("judged", "recorded"), [(True, [CALLED, JUDGED, BAD_ANSWER]), (False, [CALLED, BAD_ANSWER])])
@pytest.mark.parametrize(
    ("behaviour", "why", "has_traceback"),
    [
        (fail, "the strategy raised KeyError: 'boom'", True),
        (lambda request: sys.exit(3), "the strategy raised SystemExit: 3", True),
        (lambda request: {0: (0,), 1: (7,)}, "7", False),
    ],
)
def test_the_fallback_places_only_the_request_that_failed(behaviour, why, has_traceback, judged, recorded):
    assigner, events = assigner_of(Strategy(behaviour), judged=judged)
    assigner.assign(REQUEST)
    assigned = assigner.assign(REQUEST, Strategy(place))
    assert kinds(events) == 2 * recorded
    assert (assigned.replicas, assigned.by, assigned.bad_answer) == (STRIPED, "mine", events[-1])
    assert why in assigned.bad_answer.why
    assert bool(assigned.bad_answer.traceback) == has_traceback


def test_the_fallback_places_all_requests_after_a_timeout():
    assigner, events = assigner_of(Strategy(hang), limit_s=0.01)
    first = assigner.assign(REQUEST)
    assert (first.replicas, first.by) == (STRIPED, "mine")
    assert first.bad_answer.why.endswith("; the strategy is disabled")

    second = assigner.assign(REQUEST)
    assert (second.replicas, second.by, second.bad_answer) == (STRIPED, "striped", None)
    assert kinds(events) == [CALLED, JUDGED, BAD_ANSWER]


def test_a_failure_is_recorded_even_if_the_fallback_raises():
    assigner, events = assigner_of(Strategy(fail), OtherFallback(reject))
    with pytest.raises(AssignmentError):
        assigner.assign(REQUEST)
    assert kinds(events) == [CALLED, JUDGED, BAD_ANSWER]


def test_an_interrupt_is_no_failure_of_the_strategy():
    def interrupt(request):
        raise KeyboardInterrupt

    assigner, events = assigner_of(OtherFallback(interrupt), OtherFallback(interrupt))
    with pytest.raises(KeyboardInterrupt):
        assigner.assign(REQUEST)
    assert events == []


def test_the_default_places_a_request_that_was_rejected_within_the_rules():
    assigner, events = assigner_of(Strategy(reject, ["rejections"]))
    assigned = assigner.assign(REQUEST, Strategy(place))
    assert (assigned.replicas, assigned.by, assigned.bad_answer) == (REVERSED, "mine", None)
    assert kinds(events) == [CALLED, JUDGED]
    assert list(events[1].situations)[-2:] == [REJECTED, PLACED_BY_DEFAULT]


@pytest.mark.parametrize(
    ("waived", "default", "judged", "recorded"),
    [
        pytest.param(["rejections"], None, True, [CALLED, JUDGED], id="no default"),
        pytest.param([], Strategy(place), True, [CALLED, JUDGED, BREACH], id="breach"),
        pytest.param(["rejections"], Strategy(place), False, [CALLED], id="no judge"),
    ],
)
def test_any_other_rejection_stands(waived, default, judged, recorded):
    assigner, events = assigner_of(Strategy(reject, waived), judged=judged)
    with pytest.raises(AssignmentError) as raised:
        assigner.assign(REQUEST, default)
    assert raised.value.by == "mine"
    assert kinds(events) == recorded
    assert not any(PLACED_BY_DEFAULT in event.situations for event in events if event.kind == JUDGED)


def test_the_calls_of_a_chosen_fallback_are_neither_recorded_nor_judged():
    assigner, events = assigner_of(StripedStrategy())
    assert assigner.assign(REQUEST).replicas == STRIPED
    assert events == []

    assigner, events = assigner_of(OtherFallback(reject), OtherFallback(reject))
    with pytest.raises(AssignmentError) as raised:
        assigner.assign(REQUEST, Strategy(place))
    assert raised.value.by == "fallback"
    assert events == []
