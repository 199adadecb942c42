"""How rulings on obligations become a verdict with witnesses."""

import pytest

from kcontroller_chaos.analysis.consequences import related
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block
from kcontroller_chaos.analysis.judge import Obligation, decide, judge
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import Verdict

CUT = ALWAYS.blocked([Block(50, 500, "cut")])
RULINGS = {
    "done in time despite a fault": (Obligation((60, 160), CUT, 100), 1000, ("met", True)),
    "done as the run ends": (Obligation((60, 550), CUT, 100), 550, ("waived", True)),
    "done after the run": (Obligation((60, 550), CUT, 100), 549, ("waived", False)),
    "run ends within the bound": (Obligation((60, 400), CUT, 100), 160, ("undecided", False)),
    "run ends after the bound": (Obligation((60, 400), CUT, 100), 161, ("waived", False)),
    "free time equals the bound": (Obligation((0, 550), CUT, 100, cumulative=True), 1000, ("waived", True)),
    "free time exceeds the bound": (Obligation((0, 551), CUT, 100, cumulative=True), 1000, ("violated", True)),
    "free time after the run": (Obligation((0, FOREVER), CUT, 100, cumulative=True), 550, ("waived", False)),
}


@pytest.mark.parametrize(("obligation", "end_us", "expected"), RULINGS.values(), ids=RULINGS)
def test_only_observed_time_counts(obligation, end_us, expected):
    ruling = decide(obligation, end_us)
    assert (ruling.status, ruling.enforced) == expected


def test_the_earliest_missed_deadline_is_reported_first():
    verdict = judge([Obligation((0, 900), CUT, 100), Obligation((200, 900), ALWAYS, 100)], 1000)
    assert verdict.witness == {"t_us": 300, "due_us": 200, "healthy_us": 200}
    assert [other.witness for other in verdict.others] == [{"t_us": 600, "due_us": 0, "healthy_us": 500}]
    assert verdict.obligations == {"met": 0, "violated": 2, "undecided": 0, "waived": {}}


@pytest.mark.parametrize(
    ("period", "stall"), [((0, 300), None), ((0, 301), (200, 301)), ((300, 999), (300, 900)), ((301, 999), None)]
)
def test_a_violation_stalls_the_controller_only_if_its_deadline_lies_in_such_a_period(period, stall):
    assert judge([Obligation((200, 900), ALWAYS, 100, stalls=[period])], 1000).stall == stall


def test_faults_are_blamed_for_a_lack_of_checks_only_if_work_was_due():
    assert "suspended every deadline" in judge([Obligation((60, 400), CUT, 100)], 1000).seen
    assert judge([], 1000).seen == "nothing to check"


def test_a_plain_verdict_can_carry_further_violations():
    second = Violation(checks=2, seen="second")
    verdict = first_of([Verdict(verdict="violated", checks=2, seen="first"), second], 2)
    assert verdict == Violation(checks=2, seen="first", others=(second,))


def test_causes_come_from_the_rows_of_the_invariant_its_aspect_and_its_signs():
    table = {"mine": ("a",), "mine:late": ("b",), "mine:loop": ("c",), "mine:early": ("d",), "other:late": ("e",)}
    assert related(table, "mine", Violation(checks=1, aspect="late", signs=("loop",))) == ("a", "b", "c")
