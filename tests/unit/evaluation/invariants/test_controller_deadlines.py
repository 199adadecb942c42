"""The deadlines for registering, for electing a controller, for its failover, and for resigning."""

import pytest

from kcontroller_chaos.effects import Pause
from tests.tools.histories.cluster_invariants import (
    CLUSTER,
    TOOL,
    TOPIC,
    assign,
    check,
    create,
    delete,
    elect,
    elected,
    expire,
    failover,
    missed,
    of_node,
    put,
    register,
    resign,
    restart,
    state,
    take_over,
)
from tests.tools.histories.events import HELD, IDLE, VIOLATED, S, at, exits, fault

REGISTRATIONS = {
    "at the deadline": ([expire(10, 2), register(11, 2)], []),
    "late": ([expire(10, 2), register(11.1, 2)], [(2, 11)]),
    "never": ([expire(10, 2)], [(2, 11)]),
    "the node has exited": ([exits(9, 2), expire(10, 2)], []),
    "a tool deleted it unnoticed": ([delete(10, "/brokers/ids/2", TOOL)], []),
    "the next one is due again": ([delete(10, "/brokers/ids/2", TOOL), register(20, 2), expire(30, 2)], [(2, 31)]),
    "a new node": ([of_node(10, 4, "node.started", node=4)], [(4, 11)]),
}


@pytest.mark.parametrize(("events", "deadlines"), REGISTRATIONS.values(), ids=REGISTRATIONS)
def test_a_healthy_node_registers_within_a_bound(events, deadlines):
    assert missed(check("registered-in-time", events)) == deadlines


TERMS = {
    "in time": ([expire(10, 1), elect(11, 2, 2), failover(12, 2, 2, zxid=11000)], []),
    "each registered node is a candidate": ([expire(10, 1)], [(2, 11), (3, 11)]),
    "late failover": ([*take_over(10, 2), failover(11.1, 2, 2)], [(2, 11)]),
    "failover of another node": ([*take_over(10, 2), failover(10.5, 1, 1)], [(2, 11)]),
    "failover of an earlier term": (take_over(10, 1), [(1, 11)]),
}


@pytest.mark.parametrize(("events", "deadlines"), TERMS.values(), ids=TERMS)
def test_the_election_and_the_failover_each_get_a_bound(events, deadlines):
    assert missed(check("controller-in-time", events)) == deadlines


def test_a_late_failover_is_not_reported_as_a_missing_election():
    assert "node 2 owns /controller, but has not finished" in check("controller-in-time", take_over(10, 2)).seen


SIGNS = {
    "deleted just after the failover": ([delete(1.5, "/controller", TOOL)], ("unwatched-deletion",)),
    "deleted a bound after the failover": ([delete(1.6, "/controller", TOOL)], ()),
    "expired just after the failover": ([expire(1.5, 1)], ()),
    "only an earlier term was short": ([*take_over(1.5, 2), failover(2, 2, 2), delete(9, "/controller", TOOL)], ()),
    "the winner did not notice": (take_over(10, 2), ("unnoticed-election",)),
    "the winner noticed": ([*take_over(10, 2), elected(10, 2, 2)], ()),
}


@pytest.mark.parametrize(("events", "signs"), SIGNS.values(), ids=SIGNS)
def test_a_missing_controller_has_the_sign_of_its_cause(events, signs):
    assert check("controller-in-time", events).signs == signs


RESIGNATIONS = {
    "at the deadline": ([expire(10, 1), resign(11, 1, 1)], HELD),
    "late": ([expire(10, 1), resign(11.1, 1, 1)], VIOLATED),
    "never": ([expire(10, 1)], VIOLATED),
    "from another epoch": ([expire(10, 1), resign(10.5, 1, 2)], VIOLATED),
    "before its exit": ([resign(8, 1, 1), exits(9, 1), expire(10, 1)], HELD),
    "an unnoticed term has none": ([*take_over(10, 2), resign(10, 1, 1), expire(20, 2)], HELD),
}


@pytest.mark.parametrize(("events", "verdict"), RESIGNATIONS.values(), ids=RESIGNATIONS)
def test_a_deposed_controller_resigns_within_a_bound(events, verdict):
    assert check("deposed-resign-in-time", events).verdict == verdict


NOT_DUE = {
    "still the controller": [],
    "resigned, but still the owner": [resign(10, 1, 1)],
    "exited": [exits(10, 1), expire(10, 1)],
    "restarted": [restart(9, 1), expire(10, 1)],
}


@pytest.mark.parametrize("events", NOT_DUE.values(), ids=NOT_DUE)
def test_only_a_live_process_that_was_deposed_has_to_resign(events):
    verdict = check("deposed-resign-in-time", events)
    assert verdict.obligations == {"met": 0, "violated": 0, "undecided": 0, "waived": {}}


def test_the_time_after_a_tool_changed_the_epoch_is_listed_as_unchecked():
    verdict = check("registered-in-time", [put(5, "/controller_epoch", 7), expire(10, 2)])
    assert verdict.verdict == HELD
    assert verdict.unchecked[0].startswith("the time after 5.000 s")


def test_a_change_of_the_epoch_at_the_end_leaves_nothing_unchecked():
    assert not check("registered-in-time", [put(60, "/controller_epoch", 7)]).unchecked


ACTION = at(5, "workload.started", workload="produce-0", name="produce", arguments={})
NEW_TOPIC = assign(10, [1, 2], TOOL, "create")


def first_state(t_s):
    return state(t_s, 1, [1, 2], kind="create")


WORK = {
    "in time": ([ACTION, first_state(11)], HELD),
    "late": ([ACTION, first_state(11.1)], VIOLATED),
    "the set-up is no evidence": ([first_state(11)], IDLE),
    "the set-up lasts until the first action": ([ACTION | {"t_us": 11 * S}, first_state(11)], IDLE),
    "late during the set-up": ([first_state(11.1)], VIOLATED),
    "withdrawn while the controller was paused": ([*fault(5, 20, Pause(), node=1), delete(10.5, TOPIC, TOOL)], IDLE),
}


@pytest.mark.parametrize(("events", "verdict"), WORK.values(), ids=WORK)
def test_due_work_counts_if_it_was_late_or_was_done_after_the_set_up(events, verdict):
    assert check("due-work-is-done", [NEW_TOPIC, *events], CLUSTER).verdict == verdict


def test_undone_work_names_its_partition():
    assert check("due-work-is-done", [NEW_TOPIC], CLUSTER).witness["topic"] == "t"


def test_an_unhandled_request_names_its_znode():
    path = "/admin/preferred_replica_election"
    request = create(10, path, {"partitions": [{"topic": "t", "partition": 0}]})
    assert check("due-work-is-done", [request]).witness["path"] == path
