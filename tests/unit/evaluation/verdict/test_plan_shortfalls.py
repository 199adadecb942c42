"""A run that tested too little is unknown, and says why."""

import pytest

from kcontroller_chaos.catalogue.invariants import from_entries
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.evaluation.coverage import (
    MAX_REASONS,
    Plan,
    describe_unsuccessful,
    fault_shortfall,
    operation_shortfall,
    operations,
    untested_reason,
)
from kcontroller_chaos.evaluation.recovery import fault_records
from kcontroller_chaos.evaluation.verdict import evaluate_history
from tests.tools.histories.cluster_verdicts import cluster, rule, txn
from tests.tools.histories.events import S, at, fault_step, history, observed_fault

NO_ACTIONS = Plan(faults_applied=0, operations_ok=0)
OWNER = [{"kind": "one_owner", "path": "/misspelt"}]
SHORTFALL = "0 of the campaign's 1 `[[invariants]]` had anything to check"
VIOLATED = Verdict.violated(1, seen="broken", where="here", witness={"t_us": S})


def test_the_plan_comes_from_the_schedule_and_the_thresholds():
    actions = [{"id": "f", "what": "fault", "duration_us": 5}, {"id": "a", "what": "admin", "duration_us": None}]
    run = {"thresholds": {"faults_applied": 2}, "schedule": {"no_room": "too short"}}
    expected = Plan(
        faults=("f",),
        operations=("a",),
        no_fault_reason="too short",
        faults_applied=2,
        durations_us={"f": 5},
        on_brokers=True,
    )
    assert Plan.of(actions, run) == expected
    assert Plan.of([], {}) == Plan(on_brokers=True)
    assert Plan.of([], {"system": True}) == Plan()


EMPTY_PLANS = {
    "faults required": (Plan(operations_ok=0), True),
    "operations required": (Plan(faults_applied=0), True),
    "nothing required": (NO_ACTIONS, False),
    "no room for required faults": (Plan(no_fault_reason="too short"), True),
    "no room for optional faults": (Plan(no_fault_reason="too short", faults_applied=0), False),
}


@pytest.mark.parametrize(("plan", "falls_short"), EMPTY_PLANS.values(), ids=EMPTY_PLANS)
def test_a_plan_without_actions_must_not_require_any(plan, falls_short):
    assert bool(fault_shortfall([], plan)) == falls_short


def test_the_shortfall_has_the_reason_for_each_skipped_fault():
    run = history(
        *observed_fault(1, 2),
        fault_step(3, "not-observed", "g", why="idle"),
        fault_step(4, "skipped", "g", why="no trigger"),
    )
    shortfall = fault_shortfall(fault_records(run), Plan(faults=("f", "g"), faults_applied=2))
    assert shortfall == "1 of 2 faults were applied (`[thresholds]` requires 2): 1 skipped: no trigger"


OPERATIONS = {
    "finished plan": ("execute_plan", "ok", "", ""),
    "pending plan": ("execute_plan", "invoke", "", "the plan of b did not finish: still pending"),
    "rejected plan": ("execute_plan", "fail", "no broker\nmore", "the plan of b did not finish: no broker"),
    "another rejected action": ("reassign", "fail", "no broker", ""),
}


@pytest.mark.parametrize(("action", "status", "error", "expected"), OPERATIONS.values(), ids=OPERATIONS)
def test_a_reassignment_plan_must_finish_whatever_else_succeeded(action, status, error, expected):
    run = history(
        at(1, "admin.ok", op="a", action="reassign"), at(2, f"admin.{status}", op="b", action=action, error=error)
    )
    assert operation_shortfall(operations(run), Plan(operations=("a", "b"))) == expected


@pytest.mark.parametrize(
    ("count", "end"), [(1, "no reason was given"), (MAX_REASONS, "?"), (MAX_REASONS + 2, "and 2 more reasons")]
)
def test_only_the_first_reasons_are_listed(count, end):
    (line,) = describe_unsuccessful([{"status": "fail", "why": "?" * number} for number in range(count)])
    assert line.endswith(end)


def evaluate(*invariants, run=None, plan=NO_ACTIONS, **settings):
    """The campaign's only `[[invariants]]` entry has nothing to check."""
    checked = [*from_entries(OWNER), rule("sound", Verdict.of(1)), rule("idle", Verdict.of(0)), *invariants]
    settings |= {"invariants": OWNER, "started": "2030-01-01"}
    return evaluate_history(run or cluster(), plan, checked, run=settings)


def known(name, until="2030-01-01"):
    return {"invariant": name, "faults": [], "reason": "a bug", "until": until}


def test_the_unexercised_invariants_are_named_once():
    verdicts = evaluate(expected=[known("sound")])
    assert untested_reason(verdicts).startswith(f"{SHORTFALL}; never exercised: one-owner(/misspelt)")
    assert verdicts["notes"] == []


@pytest.mark.parametrize("system", [None, {"command": ["true"]}])
def test_the_notes_name_only_unexercised_invariants_that_the_campaign_requested(system):
    invariants, limits = evaluate(plan=None, system=system, thresholds={"max_writes_lost": 0})["notes"]
    assert invariants.count("(/misspelt)") == (2 if system else 1)  # only a user's program claims to lead
    assert "idle" not in invariants
    assert limits.startswith("never exercised: max_writes_lost")


def test_a_failed_start_has_no_note_on_coverage():
    assert evaluate(run=history(at(1, "run.failed", error="no port", of_workload=False)))["notes"] == []


OTHER_CAUSES = {
    "unknown invariant": (Verdict.unknown("unseen"), cluster()),
    "violation": (VIOLATED, cluster()),
    "unfinished run": (Verdict.of(1), history(txn(1))),
}


@pytest.mark.parametrize(("verdict", "run"), OTHER_CAUSES.values(), ids=OTHER_CAUSES)
def test_a_run_with_another_problem_is_not_merely_untested(verdict, run):
    assert untested_reason(evaluate(rule("other", verdict), run=run, plan=Plan())) == ""


@pytest.mark.parametrize(("names", "expected"), [("ab", "unknown"), ("a", "violated")])
def test_known_violations_do_not_hide_a_shortfall(names, expected):
    verdicts = evaluate(rule("a", VIOLATED), rule("b", VIOLATED), expected=[known(name) for name in names])
    assert verdicts["unexpected"] == expected
    assert verdicts["parts"]["invariants"]["verdict"] == expected


def test_an_exercised_limit_is_not_noted_as_unexercised():
    (note,) = evaluate(thresholds={"max_leaderless_partition_s": 1})["notes"]
    assert note.startswith("outages were not measured")


def test_an_expired_known_failure_is_listed_only_if_it_occurred():
    verdicts = evaluate(rule("a", VIOLATED), expected=[known("a", "2029-12-31"), known("sound", "2029-12-31")])
    assert verdicts["unexpected"] == "violated"
    assert verdicts["lapsed"] == ["a: a bug, until 2029-12-31"]
