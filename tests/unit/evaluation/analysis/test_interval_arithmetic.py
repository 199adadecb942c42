"""The operations on periods of time, on each side of their borders."""

import pytest

from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Slowdown, Stretches, end_us, merged
from tests.tools.histories.events import S, at, history

TWO_SPANS = Stretches(((0, 10), (20, 40)))


@pytest.mark.parametrize(
    ("kinds", "end_s"),
    [
        (["zk.tree", "run.ended", "node.stopping"], 2),
        (["zk.tree", "zk.tree", "node.stopping"], 2),
        (["node.started", "node.stopping"], 2),
        ([], 0),
    ],
)
def test_a_run_ends_at_its_final_check_or_else_at_its_last_event(kinds, end_s):
    events = [at(t_s, kind) for t_s, kind in enumerate(kinds, start=1)]
    assert end_us(history(*events)) == end_s * S


def test_periods_that_touch_are_merged():
    assert merged([(5, 8), (0, 5), (1, 2), (9, 10)]) == [(0, 8), (9, 10)]


@pytest.mark.parametrize(("span", "parts"), [((9, 21), ((9, 10), (20, 21))), ((10, 20), ()), ((5, 5), ())])
def test_an_intersection_has_no_empty_parts(span, parts):
    assert TWO_SPANS.within([span]).spans == parts


@pytest.mark.parametrize(("at_us", "covered"), [(19, False), (20, True), (39, True), (40, False)])
def test_a_span_covers_its_start_but_not_its_end(at_us, covered):
    assert TWO_SPANS.covers(at_us) is covered


@pytest.mark.parametrize(("period", "reached"), [((0, 9), False), ((0, 10), True), ((25, 30), True), ((26, 30), False)])
def test_a_block_reaches_from_its_start_to_the_end_of_its_aftermath(period, reached):
    assert Block(10, 20, "cut", aftermath_us=5).reaches(*period) is reached


def test_joining_keeps_all_causes_and_clips_each_slowdown_to_its_part():
    cut = Block(50, 60, "cut")
    slow = Stretches(((10, 50),), (Slowdown(0, 90, 7, "during"), Slowdown(50, 90, 7, "after")))
    joined = Stretches.joined([slow, Stretches(blocks=(cut,))])
    assert joined == Stretches(((10, 50),), (Slowdown(10, 50, 7, "during"),), (cut,))


TIMERS = {
    "earlier slowdown": (Slowdown(0, 99, 7), 110),
    "slowdown until the start": (Slowdown(0, 100, 7), 117),
    "slowdown from the end": (Slowdown(200, 300, 7), 117),
    "later slowdown": (Slowdown(201, 300, 7), 110),
    "standstill": (Slowdown(105, 125, FOREVER), 130),
}


@pytest.mark.parametrize(("slowdown", "deadline_us"), TIMERS.values(), ids=TIMERS)
def test_an_uninterrupted_timer_gets_the_extra_time_of_each_slowdown_that_touches_it(slowdown, deadline_us):
    assert Stretches(ALWAYS.spans, (slowdown,)).overdue(100, 200, 10, resume_us=50) == (100, deadline_us)


def test_slowdowns_add_up_while_they_overlap():
    stretches = Stretches(ALWAYS.spans, (Slowdown(-50, 50, 100), Slowdown(20, 80, 200), Slowdown(-90, -60, 900)))
    # The work advances by 10 until 20, by 7 until 50, and by 10 until 80.
    assert stretches.overdue(0, 500, 100) == (0, 153)


def test_work_has_its_full_speed_between_two_standstills():
    stretches = Stretches(ALWAYS.spans, (Slowdown(0, 50, FOREVER), Slowdown(60, 90, FOREVER)))
    assert stretches.overdue(0, 200, 10) == (0, 60)
    assert stretches.overdue(0, 200, 11) == (0, 91)


@pytest.mark.parametrize(("work_us", "done_us"), [(10, 10), (11, 31), (21, FOREVER)])
def test_work_is_done_in_the_first_span_that_is_long_enough(work_us, done_us):
    assert TWO_SPANS.done_by(0, work_us) == done_us


@pytest.mark.parametrize(("work_us", "begun_us"), [(5, 20), (6, 4), (11, None)])
def test_work_began_in_the_last_span_that_is_long_enough(work_us, begun_us):
    assert TWO_SPANS.begun_by(0, 25, work_us) == begun_us


@pytest.mark.parametrize(("period", "free_us"), [((0, 5), 5), ((5, 25), 10), ((30, 50), 10)])
def test_free_time_counts_only_within_the_period(period, free_us):
    assert TWO_SPANS.free_us(*period) == free_us


@pytest.mark.parametrize(("period", "cause"), [((0, 10), ""), ((0, 11), "cut"), ((19, 30), "cut"), ((20, 30), "")])
def test_a_fault_hinders_only_work_that_it_overlaps(period, cause):
    assert ALWAYS.blocked([Block(10, 20, "cut")]).hindrance(*period) == cause
