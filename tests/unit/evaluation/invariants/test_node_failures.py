"""How exits, unready nodes, internal errors and roles in a failed log directory are reported."""

import pytest

from kcontroller_chaos.effects import Exit
from tests.tools.histories.cluster_invariants import (
    check,
    check_only,
    log_dir_offline,
    of_node,
    resign,
    role,
    status,
    tree,
    violations,
)
from tests.tools.histories.events import HELD, VIOLATED, at, exits, fault

STAY_UP = "nodes-stay-up"


def output(t_s, node):
    return at(t_s, "program.ended", node=node, last=["a", "b"])


def stopping(t_s, node):
    return of_node(t_s, node, "node.stopping", node=node, error="no disk")


REASONS = {
    "none": ([exits(10, 2, 0)], "0"),
    "a signal": ([exits(10, 2, -9)], "-9 (killed by signal 9)"),
    "its own error": ([stopping(10, 2), exits(10, 2)], "1: no disk"),
    "errors of other processes": ([stopping(9, 3), exits(10, 2), stopping(11, 2)], "1"),
    "its log": ([exits(10, 2, logged="bad")], "1; the last error in its log: bad"),
    "its output": ([output(10, 2), exits(10, 2)], "1; its last output: a | b"),
    "output of other processes": ([output(9, 3), exits(10, 2), output(11, 2)], "1"),
}


@pytest.mark.parametrize(("events", "suffix"), REASONS.values(), ids=REASONS)
def test_an_exit_is_reported_with_its_own_reason(events, suffix):
    assert check(STAY_UP, events).seen == f"node 2 exited with status {suffix}"


def test_an_exit_at_the_teardown_is_no_violation():
    assert check(STAY_UP, [exits(60, 2)]).verdict == HELD


def unready(*, has_exited):
    return at(20, "node.ready", node=2, why="port closed", exited=has_exited)


def kill(from_s, to_s, node=2):
    return fault(from_s, to_s, Exit(), node=node, ends_process=True)


def not_healed(t_s):
    asked, applied, healed = kill(10, t_s)
    return [asked, applied, healed | {"kind": "fault.not-healed"}]


DOWN = {
    "the kill begins": (kill(20, 30), HELD),
    "the kill has ended": (kill(10, 20), VIOLATED),
    "another node is killed": (kill(10, 30, node=3), VIOLATED),
    "its restart has failed": (not_healed(20), VIOLATED),
    "its restart fails later": (not_healed(21), HELD),
}


@pytest.mark.parametrize(("events", "verdict"), DOWN.values(), ids=DOWN)
def test_a_program_may_be_down_only_during_its_fault(events, verdict):
    assert check_only(STAY_UP, [*events, unready(has_exited=True)]).verdict == verdict


@pytest.mark.parametrize(("has_exited", "seen"), [(True, "exited unexpectedly"), (False, "ready again: port closed")])
def test_an_unready_program_has_exited_or_is_still_running(has_exited, seen):
    verdict = check_only(STAY_UP, [unready(has_exited=has_exited)])
    assert verdict.seen.endswith(seen)
    assert verdict.witness["why"] == "port closed"


def test_each_exit_and_each_running_node_is_an_obligation():
    events = [*kill(10, 11), exits(10.5, 2), exits(30, 3)]
    verdict = check(STAY_UP, [*events, status(1), status(2), status(3), tree(brokers=[1, 2])])
    assert violations(verdict)[-1].nodes == (3,)
    assert verdict.obligations["met"] == 2
    assert verdict.obligations["violated"] == 2
    assert sum(verdict.obligations["waived"].values()) == 1


def internal_error(code):
    return of_node(10, 1, "node.internal-error", doing="work", error="KeyError", raised_at="f", code=code)


@pytest.mark.parametrize(("code", "nodes"), [("task", None), ("reassignment", ())])
def test_an_error_of_the_controller_is_not_limited_to_its_node(code, nodes):
    assert check("no-internal-errors", [internal_error(code)]).nodes == nodes


@pytest.mark.parametrize(("error", "signs"), [("KeyError", ("fails-failovers",)), ("TypeError", ())])
def test_an_error_that_ends_a_failover_has_a_sign(error, signs):
    assert check("no-internal-errors", [internal_error("task"), resign(11, 1, 1, error)]).signs == signs


@pytest.mark.parametrize(("node", "seen"), [(1, "became leader of t-0"), (2, "became follower of t-0")])
def test_only_a_role_after_the_failure_of_its_directory_is_reported(node, seen):
    events = [role(2, node), log_dir_offline(5, node), role(9, node, leader_epoch=1)]
    verdict = check("failed-replicas-take-no-role", events)
    assert seen in verdict.seen
    assert verdict.witness["leader_epoch"] == 1


def test_a_ready_program_is_up():
    assert check_only(STAY_UP, [at(20, "node.ready", node=2, why="", exited=False)]).verdict == HELD
