"""Deadlines within stretches, and the impairments of faults that the model does not know."""

from kcontroller_chaos.analysis.health.backlogs import backlogs
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import ALWAYS, Slowdown, Stretches
from kcontroller_chaos.history.read import build_history


def test_bound_starts_anew_in_each_stretch():
    able = ALWAYS.without([(80, 80), (150, 200), (160, 170)])
    assert able.overdue(0, 300, 100) is None
    assert able.overdue(0, 301, 100) == (200, 300)


def test_slowdown_stretches_only_the_part_that_it_covers():
    able = Stretches(ALWAYS.spans, (Slowdown(0, 200, 300),))
    assert able.overdue(0, 1000, 100) == (0, 250)
    assert able.overdue(200, 1000, 100) == (200, 300)


def test_slowdown_of_one_term_does_not_reach_the_next():
    slow = Stretches(((0, 50),), (Slowdown(0, 1000, 900),))
    assert Stretches.joined([slow, Stretches(((50, 1000),))]).overdue(0, 1000, 100) == (50, 150)


def test_unknown_fault_suspends_every_node_until_a_session_timeout_after_healing():
    fault = {"fault": "f", "fault_kind": "mine", "mode": None, "node": 1}
    events = [
        {"t_us": 0, "kind": "run.timing", "bound_us": 5, "scale": 1, "session_timeout_ms": 1, "config": {}},
        {"t_us": 0, "kind": "node.started", "node": 0, "writer": "node-0"},
        {"t_us": 100, "kind": "fault.asked", "nodes": [1], "parameters": {}, **fault},
        {"t_us": 200, "kind": "fault.healed", **fault},
        {"t_us": 5000, "kind": "run.ended"},
    ]
    history = build_history({"writer": "engine", "seq": seq, **event} for seq, event in enumerate(events))
    assert health(history).connected(0).spans == ((0, 100), (1200, 5000))


def test_burst_of_transactions_pauses_the_clock_for_a_limited_time():
    times = [0, 5, *range(1000, 1201, 10), *range(5000, 50_000, 10)]
    assert [pause[:2] for pause in backlogs(times, 1000, 100)] == [(1000, 1600), (5000, 9000)]
