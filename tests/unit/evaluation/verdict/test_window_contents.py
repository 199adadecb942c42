"""The time, subject and events of the window around a failure."""

import pytest

from kcontroller_chaos.evaluation.recovery import fault_records
from kcontroller_chaos.evaluation.windows import (
    MAX_EVENTS,
    MAX_ROUTINE_EVENTS,
    failure_windows,
    final_window,
    violation_start_us,
)
from tests.tools.histories.cluster_verdicts import entry, expires, leads, put, state_path, txn
from tests.tools.histories.events import S, at, exits, fault_step, history

T0 = {"topic": "t", "partition": 0}
NOW = {"t_us": 10 * S}


def window_of(witness, *events):
    findings = {"invariants": [entry(witness=witness), entry("sound", "held")], "faults": []}
    (window,) = failure_windows(history(*events), findings, {"0x7": 7})
    return window


def times_s(window):
    return [event["t_us"] / S for event in window["events"]]


def marks(window):
    return [event["witness"] for event in window["events"]]


def says(t_s, node, word="leads", **fields):
    return at(t_s, "program.said", node=node, said={word: "/leader"}, since_us=0, **fields)


STARTS = {
    "time before zxid": ({"t_us": 7 * S, "zxid": 1000}, 7),
    "zxid before partition": (T0 | {"zxid": 1000}, 1),
    "hexadecimal zxid": ({"zxid": hex(2000)}, 2),
    "zxid that is not in the log": ({"zxid": 5}, 8),
    "last write of the partition": (T0, 3),
    "state znode": ({"path": state_path()}, 3),
    "metadata of the partition": ({"what": "t-0"}, 3),
    "last change of the leader": (T0 | {"leader": 2}, 2),
    "state that never had a leader": ({"what": "t-1", "leader": None}, 4),
    "topic": ({"topic": "t"}, 8),
    "no witness": (None, 8),
}


@pytest.mark.parametrize(("witness", "expected_s"), STARTS.values(), ids=STARTS)
def test_a_violation_dates_from_its_witness_or_else_from_the_final_state(witness, expected_s):
    writes = [leads(1, 1), leads(2, 2), leads(3, 2, isr=[2]), txn(4, put(state_path(1), []))]
    run = history(*writes, at(8, "zk.tree"), at(9, "run.ended"))
    assert violation_start_us(run, entry(witness=witness)) == expected_s * S
    assert violation_start_us(run, entry(verdict="unknown", witness=witness)) is None


NODES = {
    "most relevant first": ({"isr": [5, 6], "leader": 3, "session": "0x7", "node": 0}, [0, 7, 3, 5]),
    "each once": ({"broker": 1, "missing": [1, 2]}, [1, 2]),
    "values that are no nodes": ({"leader": -1, "node": True, "dead": ["all"], "active": 2}, []),
    "no witness": (None, []),
}


@pytest.mark.parametrize(("witness", "expected"), NODES.values(), ids=NODES)
def test_a_window_names_the_nodes_of_its_witness(witness, expected):
    assert window_of(witness)["nodes"] == expected


@pytest.mark.parametrize(("ended_s", "expected"), [(60, [8, 10, 12]), (11, [8, 10, 11]), (9, [8, 9, 10])])
def test_a_window_reaches_two_seconds_each_way_but_not_into_the_teardown(ended_s, expected):
    events = [exits(t_s, 1) for t_s in (7.9, 8, 10, 12, 12.1)]
    window = window_of(NOW, *events, at(ended_s, "run.ended"))
    assert times_s(window) == expected
    assert window["from_us"] == 8 * S


MARKS = {
    "only event at that time": (NOW, [exits(9, 1), exits(10, 1)], [False, True]),
    "two equal candidates": (NOW, [exits(10, 1), exits(10, 2)], [False, False]),
    "event of the node": (NOW | {"node": 2}, [exits(10, 1), exits(10, 2)], [False, True]),
    "event of no node": (NOW | {"node": 2}, [at(10, "mine")], [False]),
    "most shared fields": (NOW | {"status": 1}, [at(10, "mine"), exits(10, 1)], [False, True]),
    "lists are not compared": (NOW | {"isr": [1]}, [at(10, "mine", isr=[2])], [True]),
    "deadline": (NOW | {"due_us": 0}, [exits(10, 1)], [False]),
    "event of a partition": (NOW | T0, [at(10, "mine", **T0)], [True]),
    "write of the partition": (NOW | T0, [leads(10, 1)], [True]),
    "write of its topic": (NOW | T0, [txn(10, put("/other"), put("/brokers/topics/t"))], [True]),
    "write of another partition": (T0 | {"zxid": 10_000}, [leads(10, 1, partition=1)], [False]),
    "write below the znode": (NOW | {"path": "/a"}, [txn(10, put("/b"), put("/a/b"))], [True]),
    "write beside the znode": (NOW | {"path": "/a"}, [txn(10, put("/ab"))], [False]),
    "check of the znode": (NOW | {"path": "/a"}, [txn(10, put("/a") | {"type": "check"}, put("/b"))], [False]),
    "end of a session": (NOW | {"path": "/a"}, [expires(10, 1)], [True]),
    "transaction": ({"zxid": 10_000}, [txn(10, put("/a"), {"type": "error", "code": -101})], [True]),
}


@pytest.mark.parametrize(("witness", "events", "expected"), MARKS.values(), ids=MARKS)
def test_an_event_is_marked_only_if_the_witness_identifies_it(witness, events, expected):
    assert marks(window_of(witness, *events)) == expected


def test_the_claims_of_a_witness_are_shown_however_old():
    witness = NOW | {"believed": [{"node": 1, "from_us": S}, {"node": 2, "from_us": 2 * S}]}
    window = window_of(witness, says(1, 1), says(1, 1, "follows"), says(1, 3), says(3, 2, at_us=2 * S), says(4, 1))
    assert times_s(window) == [1, 3]
    assert marks(window) == [True, True]


def test_a_hidden_event_is_shown_only_as_the_witness():
    calls = [at(t_s, "selector.called", plugin="mine", reason="offline", calls=1) for t_s in (9, 10)]
    assert times_s(window_of(NOW, *calls)) == [10]


PRIORITIES = {
    "partition before rank": (T0, leads(8, 1), True),
    "another partition": (T0, leads(9.5, 1, partition=1), False),
    "rank before distance": ({}, leads(9.5, 1), False),
    "named node before distance": ({"node": 2}, exits(8, 2), True),
    "writing node before distance": ({"node": 2}, at(8, "mine", writer="node-2"), True),
    "event of an unknown kind": (T0, at(9.5, "mine"), True),
    "nearer": ({}, exits(10.5, 2), True),
    "farther": ({}, exits(8, 2), False),
}


@pytest.mark.parametrize(("witness", "event", "shown"), PRIORITIES.values(), ids=PRIORITIES)
def test_a_full_window_keeps_the_most_relevant_events(witness, event, shown):
    window = window_of(NOW | witness, event, *[exits(9, 1) | {"logged": ""}] * MAX_EVENTS)
    assert (event["t_us"] / S in times_s(window)) == shown
    assert window["left_out"] == 1


def test_a_failed_fault_is_shown_at_its_own_first_failure():
    run = history(
        fault_step(10, "not-observed", why="no effect"),
        fault_step(11, "not-healed", why="stuck"),
        fault_step(20, "not-applied", node=2, why="gone"),
        fault_step(30, "not-applied", "g", why="gone"),
    )
    faults = [record.entry(None) for record in fault_records(run)]
    windows = failure_windows(run, {"invariants": [], "faults": faults}, {})
    assert [window["at_us"] / S for window in windows] == [10, 20, 30]
    assert marks(windows[0]) == [True, False]


def test_the_final_window_ends_with_the_last_event():
    window = final_window(history(exits(1, 1), at(10, "mine", answer=42)), {})
    assert [event["text"] for event in window["events"]] == ["mine answer 42"]


def test_routine_events_have_a_smaller_limit_in_which_the_witness_does_not_count():
    rejected = [txn(10 + number / 100, type="error", error=-101, time_ms=0) for number in range(MAX_EVENTS)]
    window = window_of(NOW, exits(9, 1), *rejected)
    assert marks(window) == [False, True] + [False] * MAX_ROUTINE_EVENTS
