"""What the judge makes of an obligation, on each side of every border."""

import pytest

from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Slowdown, Stretches
from kcontroller_chaos.analysis.judge import Obligation, decide, judge

BOUND, END = 100, 1000
CUT = ALWAYS.blocked([Block(50, 500, "cut")])
SLOW = Stretches(ALWAYS.spans, (Slowdown(0, 900, 300, "latency"),))
UNREGISTERED = ALWAYS.without([(50, 500)])


def ruled(span, needs=ALWAYS, **more):
    ruling = decide(Obligation(span, needs, BOUND, **more), END)
    return ruling.status, ruling.fault, ruling.enforced


@pytest.mark.parametrize(
    ("span", "needs", "expected"),
    [
        ((0, 100), ALWAYS, ("met", "", True)),
        ((0, 101), ALWAYS, ("violated", "", True)),
        ((0, 600), CUT, ("waived", "cut", True)),
        ((0, 601), CUT, ("violated", "", True)),
        ((0, 400), CUT, ("waived", "cut", False)),
        ((0, 401), CUT, ("waived", "cut", True)),
        ((0, 400), SLOW, ("waived", "latency", True)),
        ((0, 401), SLOW, ("violated", "", True)),
        ((0, 400), UNREGISTERED, ("undecided", "", False)),
        ((0, 600), UNREGISTERED, ("met", "", True)),
        ((900, FOREVER), ALWAYS.within([(0, END)]), ("undecided", "", False)),
        ((899, FOREVER), ALWAYS.within([(0, END)]), ("violated", "", True)),
    ],
)
def test_late_work_is_waived_only_by_a_fault_that_hindered_it(span, needs, expected):
    assert ruled(span, needs) == expected


def test_work_on_a_timer_gets_only_its_time_to_resume():
    assert [ruled((0, until), CUT, resume_us=10)[0] for until in (510, 511)] == ["waived", "violated"]


def test_the_fault_behind_the_longest_gap_is_named():
    needs = ALWAYS.blocked([Block(20, 30, "short"), Block(60, 300, "long"), Block(700, 999, "later")])
    assert ruled((0, 350), needs) == ("waived", "long", True)


def test_a_short_fault_is_not_named_for_the_gap_of_a_long_one():
    killed = UNREGISTERED & Stretches(ALWAYS.spans, blocks=(Block(50, 480, "kill", 9000),))
    assert ruled((0, 400), killed.blocked([Block(60, 70, "pause")]))[1] == "kill"
    earlier = Stretches(ALWAYS.spans, blocks=(Block(-90, -10, "kill", 9000),))
    assert ruled((0, 400), earlier & CUT)[1] == "cut"


def test_a_suspect_is_named_only_for_a_gap_that_it_touches():
    def suspect(from_us, to_us):
        return UNREGISTERED & Stretches(ALWAYS.spans, blocks=(Block(from_us, to_us, "kill", 5),))

    assert ruled((0, 400), suspect(10, 45))[:2] == ("waived", "kill")
    assert ruled((0, 400), suspect(10, 44))[:2] == ("undecided", "")


def test_an_invariant_that_enforced_no_deadline_is_never_exercised():
    waived = Obligation((0, 400), CUT, BOUND)
    verdict = judge([waived, waived], END)
    assert verdict.verdict == "never exercised"
    assert verdict.obligations == {"met": 0, "violated": 0, "undecided": 0, "waived": {"cut": 2}}
    assert judge([waived, Obligation((0, 10), CUT, BOUND)], END).verdict == "held"
