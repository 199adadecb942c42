"""The five parts of a verdict, and how they combine (docs/4-internals/verdicts.md)."""

import pytest

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.effects import Pause, encode_effect
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.host_trouble import Trouble
from kcontroller_chaos.evaluation.outcome import overall_verdict, reported_verdict
from kcontroller_chaos.evaluation.parts import injected_part, invariants_part, observed_part, operations_part
from kcontroller_chaos.evaluation.recovery import fault_records
from kcontroller_chaos.evaluation.verdict import evaluate_history
from tests.tools.histories.cluster_verdicts import cluster, entry, expires, rule
from tests.tools.histories.events import S, at, exits, fault_step, history, observed_fault, stall

IDLE = "never exercised"
HELD = Verdict.of(1)
VIOLATED = Verdict.violated(1, seen="broken", where="here", witness={"t_us": S})
FAILED = at(61, "run.failed", error="no response\nmore", of_workload=False)
READ_FAILED = FAILED | {"of_workload": True}


def not_applied(**asked):
    return [
        fault_step(10, "asked", node=None, effects=[]) | asked,
        fault_step(10, "not-applied", node=None, why="no target"),
    ]


INJECTIONS = {
    "no target": (not_applied(), True),
    "beside an applied fault": ([*not_applied(), *observed_fault(20, 30, Pause(), name="g")], True),
    "beside a skipped fault": ([*not_applied(), fault_step(20, "skipped", "g")], True),
    "with a target": (not_applied(nodes=[1]), False),
    "with effects": (not_applied(effects=[encode_effect(Pause())]), False),
    "with undeclared effects": (not_applied(effects=None), False),
    "applied in part": ([*observed_fault(10, 20, node=None), fault_step(11, "not-applied")], False),
    "never requested": ([], False),
}


@pytest.mark.parametrize(("events", "outranked"), INJECTIONS.values(), ids=INJECTIONS)
def test_a_violation_outranks_only_a_failed_fault_that_did_nothing(events, outranked):
    run = history(*events)
    part = injected_part(run, fault_records(run), Plan(faults=("f",)), [entry()])
    assert part["verdict"] == "environment"
    assert part["of"] == 1
    assert ("outranked_by" in part) == outranked


def test_a_run_whose_faults_were_all_skipped_is_unknown():
    run = history(fault_step(10, "skipped"))
    assert injected_part(run, fault_records(run), Plan(faults=("f",)), [])["verdict"] == "unknown"


READS = {
    "with a violation": (cluster(READ_FAILED), "violated", "held", "no final read: no response"),
    "without one": (cluster(READ_FAILED), "held", "environment", ""),
    "failure of the cluster": (cluster(FAILED), "violated", "environment", ""),
    "further failure": (cluster(READ_FAILED, FAILED), "violated", "environment", ""),
    "before the end": (history(READ_FAILED), "violated", "environment", ""),
}


@pytest.mark.parametrize(("run", "verdict", "injected", "detail"), READS.values(), ids=READS)
def test_a_violation_explains_only_a_failed_final_read(run, verdict, injected, detail):
    entries = [entry(verdict=verdict)]
    assert injected_part(run, [], None, entries)["verdict"] == injected
    assert operations_part(run, [], None, entries)["detail"] == detail


def test_too_few_operations_are_reported_before_a_failed_read():
    part = operations_part(cluster(READ_FAILED), [], Plan(operations=("a",)), [entry()])
    assert part["detail"] == "0 of 1 operations succeeded"


def test_an_unobserved_fault_and_trouble_of_the_host_are_both_reported():
    faults = fault_records(history(fault_step(10, "applied")))
    part = observed_part(faults, [Trouble(0, "stall"), Trouble(0, "full disk")], [])
    assert part["detail"] == "f (mine); stall (and 1 more)"


INVARIANTS = {
    "held": (["held", IDLE, IDLE], 1, "held", 1, ""),
    "violated": (["held", "unknown", "violated"], 1, "violated", 3, "rule: violated"),
    "unknown": (["held", "unknown"], 1, "unknown", 2, "rule: unknown"),
    "nothing to check": ([IDLE], 1, "unknown", 0, "no invariant had anything to check"),
    "empty log": (["held"], 0, "unknown", 1, "ZooKeeper's log has no transaction"),
}


@pytest.mark.parametrize(
    ("outcomes", "transactions", "verdict", "count", "detail"), INVARIANTS.values(), ids=INVARIANTS
)
def test_the_worst_invariant_decides_its_part(outcomes, transactions, verdict, count, detail):
    entries = [entry(verdict=outcome, seen=outcome) for outcome in outcomes]
    expected = {"verdict": verdict, "count": count, "of": len(outcomes), "detail": detail}
    assert invariants_part(entries, transactions, "", []) == expected


@pytest.mark.parametrize(
    ("unexpected", "shown"), [("held", "violated"), ("unknown", "unknown"), ("environment", "environment")]
)
def test_a_known_violation_is_shown_unless_the_rest_is_undecided(unexpected, shown):
    assert reported_verdict("violated", unexpected) == shown


AUDITED = at(1, "run.audited", invariant="no-livelock", checks=1, findings=[])
STARTS = {
    "failed start": ([FAILED], "no-livelock", VIOLATED, IDLE),
    "bug in a simulated start": ([FAILED, AUDITED], "no-livelock", VIOLATED, "violated"),
    "no bug in a simulated start": ([FAILED, AUDITED], "no-livelock", HELD, IDLE),
    "another invariant in a simulated start": ([FAILED, AUDITED], "other", VIOLATED, IDLE),
    "failure after the start": ([at(0, "run.started"), FAILED], "other", VIOLATED, "violated"),
    "history of a test": ([], "other", VIOLATED, "violated"),
}


@pytest.mark.parametrize(("events", "name", "verdict", "expected"), STARTS.values(), ids=STARTS)
def test_a_failed_start_proves_only_a_bug_that_prevented_it(events, name, verdict, expected):
    (result,) = evaluate_history(history(*events), invariants=[rule(name, verdict)])["invariants"]
    assert result["verdict"] == expected
    assert result["began_us"] == (S if expected == "violated" else None)


ENDED = at(60, "run.ended")
CONVERGENCE = {
    "liveness held": ([ENDED], [rule("a", HELD), rule("b", Verdict.of(0))], "nothing to recover"),
    "final state instead of an end": ([at(60, "zk.tree")], [rule("a", HELD)], "nothing to recover"),
    "no end": ([], [rule("a", HELD)], "no"),
    "liveness unknown": ([ENDED], [rule("a", HELD), rule("b", Verdict.unknown("unseen"))], "no"),
    "only safety held": ([ENDED], [rule("a", HELD, kind=SAFETY)], "no"),
}


@pytest.mark.parametrize(("events", "invariants", "expected"), CONVERGENCE.values(), ids=CONVERGENCE)
def test_only_liveness_shows_that_there_was_nothing_to_recover(events, invariants, expected):
    (recovery,) = evaluate_history(history(*observed_fault(10, 20), *events), invariants=invariants)["recovery"]
    assert recovery["recovered"] == expected


def test_only_lost_sessions_are_listed_as_overloaded():
    run = cluster(stall(19, 20), expires(20, 1), exits(20, 2))
    assert evaluate_history(run, invariants=[])["overloaded"] == ["0x1"]


def test_ignoring_the_violations_of_an_invariant_keeps_its_other_results():
    verdicts = evaluate_history(cluster(), invariants=[rule("a", HELD)])
    assert overall_verdict(verdicts, ignore=["a"]) == "held"
