"""When a failover begins and ends, for the invariant, the figure and the limit; and the counts of service deadlines."""

import pytest

from kcontroller_chaos.analysis.ownership.failovers import failovers
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.search import describe
from kcontroller_chaos.znode_invariants import ephemeral_back_within
from tests.tools.histories.events import IDLE
from tests.tools.histories.servers import isolation, move
from tests.tools.histories.service_checks import AGAIN, CLAIM, CUT, FAILOVER, LEADING, PAUSED, STEPS_DOWN, steps_down
from tests.tools.histories.service_events import (
    LEADER,
    create,
    delete,
    exited,
    expired,
    fault,
    granted,
    history,
    moves,
    printed,
)
from tests.tools.histories.service_runs import Service, limit, summary

SESSIONS = [granted(0.1, 0, "0xa"), granted(0.1, 1, "0xb")]
THIRD = granted(0.1, 2, "0xd")
OUTAGE = fault(2, 8, "zookeeper_restart", node=None)
SLOW = fault(2, 15, "latency:zookeeper")
KILL = [*fault(2, 15, "kill"), exited(2.1, 0)]
RELEASE = [delete(9, "0xa", LEADER), create(10, "0xb", LEADER)]
(BACK,) = ephemeral_back_within(LEADER, "3s")


def check(events, verdict, periods):
    """`periods` has the start and the length of each failover, in seconds."""
    run = history([], *events)
    result = FAILOVER.evaluate(run)
    assert result["verdict"] == verdict, result["seen"]
    entries = [entry for entry in failovers(run, Pattern(LEADER)) if entry["outcome"] != "kept"]
    assert [(entry["start_us"] / 1e6, entry["elapsed_us"] / 1e6) for entry in entries] == periods


def leads(node, t_s):
    return printed(node, t_s, leads=LEADER)


OWNERS = {
    "exit, replaced in time": ([exited(2, 0), *moves(6, 7)], "held", [(2, 5)]),
    "exit, replaced late": ([exited(2, 0), *moves(6, 7.5)], "violated", [(2, 5.5)]),
    "exit with a claim": ([CLAIM, exited(2, 0), *moves(6, 8), leads(1, 8)], "violated", [(2, 6)]),
    "exit, regained late": ([exited(2, 0), AGAIN, *moves(8, 8.5, "0xc")], "violated", [(2, 6.5)]),
    "exit, session outlasts the run": ([exited(2, 0)], "violated", [(2, 18)]),
    "exit, session resumed in time": ([exited(2, 0), granted(4, 0, "0xa")], IDLE, []),
    "exit, session resumed late": ([exited(2, 0), granted(8, 0, "0xa")], "violated", []),
    "exit of another node": ([exited(2, 1)], IDLE, []),
    "exit of an earlier process": ([exited(0.05, 0)], IDLE, []),
    "exit under latency": ([*SLOW, exited(9, 0), *moves(12, 13)], "held", [(9, 4)]),
    "exit in reaction to latency": ([*SLOW, exited(3, 0), *moves(6, 7)], "held", [(2, 5)]),
    "exit before a fault": ([exited(2, 0), *fault(5, 9, "pause"), *moves(6, 8)], "violated", [(2, 6)]),
    "exit in an outage": ([*OUTAGE, exited(3, 0), *moves(12, 12.5)], IDLE, [(3, 9.5)]),
    "exit in an outage, late": ([*OUTAGE, exited(3, 0), *moves(12, 13.5)], "violated", [(3, 10.5)]),
    "kill healed in time": ([*fault(2, 3, "kill"), exited(2.1, 0), AGAIN, *moves(8, 9, "0xc")], IDLE, [(2, 7)]),
    "exit in a short pause": ([*fault(2, 3, "pause"), exited(3, 0), AGAIN, *moves(8, 9, "0xc")], "violated", [(2, 7)]),
    "expiry without a fault": (moves(2, 3), "held", [(2, 1)]),
    "znode deleted by another": ([delete(2, "0xf", LEADER), create(3, "0xb", LEADER)], "held", [(2, 1)]),
    "resignation": ([delete(2, "0xa", LEADER), create(3, "0xb", LEADER)], "held", []),
    "resignation after an outage": ([*OUTAGE, *RELEASE], "held", []),
    "steps down in an outage": ([CLAIM, *OUTAGE, *steps_down(5), *RELEASE, leads(1, 10)], "held", [(5, 5)]),
}


@pytest.mark.parametrize(("events", "verdict", "periods"), OWNERS.values(), ids=OWNERS)
def test_failover_of_an_owner(events, verdict, periods):
    check([*LEADING, *events], verdict, periods)


@pytest.mark.parametrize(("expires_s", "verdict"), [(9, "held"), (12, "violated")])
def test_a_candidate_that_has_exited_does_not_end_a_failover(expires_s, verdict):
    sessions = ("0xa", "0xb", "0xd")
    queue = [create(1 + index / 10, session, f"{LEADER}/n-{index:010d}") for index, session in enumerate(sessions)]
    second_exits = [*fault(4.9, 5.2, "kill", node=1), exited(5, 1), granted(5.5, 1, "0xe"), expired(expires_s, "0xb")]
    check([*SESSIONS, THIRD, *queue, *KILL, expired(6, "0xa"), *second_exits], verdict, [(2, expires_s - 2)])


@pytest.mark.parametrize("exits_s", [5.9, 6.1], ids=["before its turn", "on taking over"])
@pytest.mark.parametrize(("slow_node", "verdict"), [(1, "held"), (0, "violated")])
def test_the_exit_of_the_next_in_line_is_excused_only_after_a_fault_on_it(exits_s, slow_node, verdict):
    sessions = ("0xa", "0xb", "0xd")
    queue = [create(1 + index / 10, session, f"{LEADER}/n-{index:010d}") for index, session in enumerate(sessions)]
    first = [leads(0, 1.5), *KILL, expired(6, "0xa")]
    second = [*fault(5, 5.5, "latency:zookeeper", node=slow_node), exited(exits_s, 1), expired(10, "0xb")]
    check([*SESSIONS, THIRD, *queue, *first, *second, leads(2, 10)], verdict, [(2, 8)])


ISOLATED = {
    "replaced in time": (1, moves(14, 14), "held", [(10, 4)]),
    "replaced late": (1, moves(17, 17), "violated", [(10, 7)]),
    "steps down, replaced late": (1, [CLAIM, *steps_down(12), *moves(17, 17), leads(1, 17)], "violated", [(10, 7)]),
    "reaches another server": (1, [move(13, 0, 2, "0xa"), *moves(17, 17)], "held", [(17, 0)]),
    "was on another server": (2, moves(17, 17), "held", [(17, 0)]),
}


@pytest.mark.parametrize(("server", "events", "verdict", "periods"), ISOLATED.values(), ids=ISOLATED)
def test_failover_of_an_owner_whose_server_is_isolated(server, events, verdict, periods):
    connections = [move(0.2, 0, server, "0xa"), move(0.2, 1, 2, "0xb"), move(12, 0, None, "0xa")]
    recorded = [{"writer": "engine", "seq": 0, **event} for event in (*connections, *isolation(), *events)]
    check([*LEADING, *recorded], verdict, periods)


RESIGNS = printed(0, 6, follows=LEADER)
SECOND_STOPPED = [*KILL, THIRD, *fault(5, 15, "pause", node=2)]
CLAIMANTS = {
    "killed, replaced in time": ([*KILL, leads(1, 7)], "held", [(2, 5)]),
    "killed, replaced late": ([*KILL, leads(1, 8)], "violated", [(2, 6)]),
    "exit, never replaced": ([exited(2, 0)], "violated", [(2, 18)]),
    "paused, replaced": ([*fault(2, 15, "pause"), leads(1, 6), printed(0, 15, follows=LEADER)], "held", [(2, 4)]),
    "paused, never replaced": (fault(2, 15, "pause"), "violated", []),
    "paused briefly": (fault(2, 4, "pause"), IDLE, []),
    "exit long after a pause": ([*fault(2, 3, "pause"), exited(9, 0), leads(1, 13)], "held", [(9, 4)]),
    "resigns": ([RESIGNS], IDLE, []),
    "resigns long after a pause": ([*fault(2, 3, "pause"), RESIGNS], IDLE, []),
    "resigns under latency": ([*SLOW, RESIGNS], IDLE, []),
    "resigns while another node is paused": ([*fault(5, 7, "pause", node=1), RESIGNS], IDLE, []),
    "follows in a cut": ([*CUT, RESIGNS, leads(1, 8)], "violated", [(2, 6)]),
    "follows after an expiry": ([create(1, "0xa", "/member"), expired(5, "0xa"), RESIGNS], "violated", [(6, 14)]),
    "follows in an outage": ([*OUTAGE, RESIGNS, leads(1, 12)], IDLE, [(6, 6)]),
    "follows in an outage, late": ([*OUTAGE, RESIGNS, leads(1, 14)], "violated", [(6, 8)]),
    "next in line stopped": ([*SECOND_STOPPED, leads(1, 9)], IDLE, [(2, 7)]),
    "next in line stopped, late": ([*SECOND_STOPPED, leads(1, 11)], "violated", [(2, 9)]),
    "an earlier claim remains": ([leads(1, 3), exited(5, 1)], "held", [(5, 0)]),
}


@pytest.mark.parametrize(("events", "verdict", "periods"), CLAIMANTS.values(), ids=CLAIMANTS)
def test_failover_of_a_leader_without_a_znode(events, verdict, periods):
    check([*SESSIONS, CLAIM, *events], verdict, periods)


@pytest.mark.parametrize("leading", [LEADING, [*SESSIONS, CLAIM]])
def test_the_run_waits_after_an_exit_until_the_limit(leading):
    assert FAILOVER.pending(build_history([*leading, exited(2, 0)]))
    assert FAILOVER.pending(history([], *leading, exited(16, 0)))
    assert not FAILOVER.pending(history([], *leading, exited(14, 0)))


def test_the_run_waits_for_the_session_of_a_restarted_leader():
    run = history([], *LEADING, *fault(2, 3, "kill"), exited(2.1, 0), AGAIN)
    assert FAILOVER.pending(run)
    assert "raise `duration_s`" in FAILOVER.evaluate(run)["seen"]


def test_the_run_waits_for_a_znode_until_the_limit():
    assert BACK.pending(history([], *LEADING, expired(18, "0xa")))
    assert not BACK.pending(history([], *LEADING, expired(16, "0xa")))


ONE_OWNER = [{"kind": "one_owner", "path": "/leader"}]


def test_an_exit_without_a_fault_is_measured_and_limited():
    verdicts = Service().exits(2, 0, 1).loses(4, 0).owns(5, 1).verdicts(ONE_OWNER, max_failover_ms=2000)
    assert verdicts["figures"]["failover_ms"] == 3000
    assert "after node 0 exited took 3000 ms" in limit(verdicts, "max_failover_ms")["seen"]
    lines = describe.detail_lines(summary(verdicts), verbose=True)
    assert "no fault (exit): /leader passed from node 0 to node 1 after 3.000 s" in lines


@pytest.mark.parametrize(("maximum", "verdict"), [(2999, "violated"), (3000, IDLE), (8000, "held")])
def test_the_limit_excuses_the_outage_that_made_the_leader_exit(maximum, verdict):
    service = Service().fault(2, 8, "zookeeper_restart", node=None).exits(3, 0, 1).loses(10, 0).owns(11, 1)
    assert limit(service.verdicts(ONE_OWNER, max_failover_ms=maximum), "max_failover_ms")["verdict"] == verdict


COUNTS = [
    (FAILOVER, [*CUT, *steps_down(4), *moves(6, 6.5), leads(1, 6.6)], {"met": 1}),
    (FAILOVER, [*CUT, *moves(6, 8)], {"violated": 1}),
    (FAILOVER, [exited(17, 0)], {"undecided": 1}),
    (FAILOVER, [*OUTAGE, exited(3, 0), *moves(12, 12.5)], {"waived": {"f2 (zookeeper_restart)": 1}}),
    (STEPS_DOWN, [*CUT, *steps_down(4)], {"met": 1}),
    (STEPS_DOWN, [*CUT, *steps_down(6)], {"violated": 1}),
    (STEPS_DOWN, [CLAIM, expired(18, "0xa")], {"undecided": 1}),
    (STEPS_DOWN, CUT, {"undecided": 1}),
    (STEPS_DOWN, [*PAUSED, *steps_down(12)], {"waived": {"f2 (pause)": 1}}),
    (BACK, moves(2, 4), {"met": 1}),
    (BACK, moves(2, 6), {"violated": 1}),
    (BACK, [expired(18, "0xa")], {"undecided": 1}),
    (BACK, [*CUT, *moves(6, 16)], {"waived": {"f2 (partition:zookeeper)": 1}}),
]


@pytest.mark.parametrize(("invariant", "events", "counts"), COUNTS)
def test_each_deadline_is_counted_once(invariant, events, counts):
    recorded = invariant.evaluate(history([], *LEADING, *events))["obligations"]
    assert {status: number for status, number in recorded.items() if number} == counts
