"""The notes of a verdict appear only when they apply."""

import pytest

from kcontroller_chaos.catalogue.invariants import from_entries
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.effects import LinkCut, Pause
from kcontroller_chaos.evaluation.coverage import Plan, unchecked_notes
from kcontroller_chaos.evaluation.notes import suspension_notes
from kcontroller_chaos.evaluation.refusals import MAX_LISTED, refusal_notes
from kcontroller_chaos.evaluation.verdict import evaluate_history
from tests.tools.histories.cluster_verdicts import cluster, entry, rule
from tests.tools.histories.events import S, at, exits, history, observed_fault

TIMING = at(0, "run.timing", bound_us=S, scale=1, session_timeout_ms=1000, config={})
UNDECLARED = observed_fault(10, 20, effects=None)
CUT = LinkCut(link="zookeeper")


def notes_of(events, invariants=(), plan=None, **run):
    return evaluate_history(cluster(*events), plan, invariants, run=run)["notes"]


SUSPENSIONS = {
    "undeclared effects": ([TIMING, *UNDECLARED], 1),
    "two faults of one kind": ([TIMING, *UNDECLARED, *observed_fault(30, 40, name="g", effects=None)], 1),
    "declared effects": ([TIMING, *observed_fault(10, 20, Pause())], 0),
    "timed invariants are off": (UNDECLARED, 0),
}


@pytest.mark.parametrize(("events", "count"), SUSPENSIONS.values(), ids=SUSPENSIONS)
def test_a_fault_without_declared_effects_suspends_the_timed_invariants(events, count):
    notes = notes_of(events, [rule("prompt", Verdict.of(1), timed=True), rule("untimed", Verdict.of(1))])
    assert len(notes) == count
    assert all("mine declares no effects, so it suspended prompt while" in note for note in notes)


def test_it_suspends_the_deadline_of_a_service_too():
    invariants = from_entries([{"kind": "failover_within", "path": "/leader", "within_s": 5}])
    (note,) = suspension_notes(history(*UNDECLARED), invariants)
    assert "suspended failover-within" in note


OVERRUNS = {
    "twice the plan and a second": (observed_fault(10, 17, CUT), 0),
    "longer": (observed_fault(10, 17.1, CUT), 1),
    "no cut": (observed_fault(10, 30, Pause()), 0),
    "no planned duration": (observed_fault(10, 30, CUT, name="g"), 0),
    "never observed": (observed_fault(10, 30, CUT)[:2], 0),
}


@pytest.mark.parametrize(("events", "count"), OVERRUNS.values(), ids=OVERRUNS)
def test_a_cut_of_a_service_that_lasted_much_longer_than_planned(events, count):
    actions = [{"id": "f", "what": "fault", "duration_us": 3 * S}, {"id": "g", "what": "fault"}]
    notes = notes_of(events, plan=Plan.of(actions, {}), system={"command": ["true"]})
    assert len(notes) == count
    assert all("longer than its `duration_s` of 3 s" in note for note in notes)


def test_a_note_on_links_names_each_of_its_faults_once():
    events = [at(10, "link.note", fault=name, why="idle") for name in ("f", "f", "g")]
    events.append(at(11, "link.note", fault="g", why="bypassed"))
    assert notes_of(events) == ["faults f, g: idle", "fault g: bypassed"]


def test_a_clock_step_has_its_period():
    (note,) = notes_of([at(11, "clock.stepped", step_us=5 * S, since_us=10 * S, until_us=11 * S)])
    assert "10.000 to 11.000 s into the run" in note


def test_the_notes_of_the_campaign_come_first():
    first, second = notes_of([exits(10, 1), at(11, "node.respawned", node=1)], campaign={"notes": ["too short"]})
    assert first == "too short"
    assert second.startswith("node 1 exited by itself")


@pytest.mark.parametrize(("unchecked", "text"), [("abc", "a; b; c"), ("abcde", "a; b; c; and 2 more")])
def test_invariants_with_the_same_gaps_share_a_note(unchecked, text):
    entries = [entry("first", unchecked=list(unchecked)), entry("second", unchecked=list(unchecked)), entry("third")]
    assert unchecked_notes(entries) == [f"not checked by first, second: {text}"]


def rejections(count):
    return history(*(at(t_s, "node.refused-request", why=f"reason {t_s}") for t_s in range(count)))


def test_the_rejections_of_earlier_tests_are_only_counted():
    *listed, earlier = refusal_notes(rejections(5), since_us=3 * S)
    assert listed == ["rejected request at 4.000 s: reason 4", "rejected request at 3.000 s: reason 3"]
    assert earlier.startswith("not listed: 3 reasons from earlier tests")


@pytest.mark.parametrize(("count", "last"), [(MAX_LISTED, "reason 0"), (MAX_LISTED + 2, "has 2 more reasons")])
def test_the_oldest_of_many_rejections_are_only_counted(count, last):
    assert last in refusal_notes(rejections(count))[-1]
