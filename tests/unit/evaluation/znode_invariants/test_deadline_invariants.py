"""`failover_within` and `steps_down_within` on built histories, and the znode invariants across a wipe."""

import pytest

from kcontroller_chaos.analysis.ownership.failovers import failovers
from kcontroller_chaos.analysis.ownership.owners import ownerships
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.znode_invariants import (
    exists_after_healing,
    one_owner,
    owned_after_healing,
    value_never_decreases,
)
from tests.tools.histories.events import IDLE, Event
from tests.tools.histories.service_checks import (
    AGAIN,
    CLAIM,
    CUT,
    FAILOVER,
    IN_ENSEMBLE,
    LEADING,
    PAUSED,
    STEPS_DOWN,
    steps_down,
)
from tests.tools.histories.service_events import (
    ELECTION,
    FIRST,
    LEADER,
    SECOND,
    Call,
    by_test,
    create,
    delete,
    exited,
    expired,
    fault,
    granted,
    history,
    moves,
    on_link,
    printed,
    txn,
    write,
)

FAILOVERS = {
    "in time": ([*CUT, *moves(6, 6.5)], "held", ""),
    "late": ([*CUT, *moves(6, 8)], "violated", "node 1 led only 6.000 s later"),
    "never": ([*CUT, expired(6, "0xa")], "violated", "no other node led in the next 18.000 s"),
    "session outlasts the fault": (fault(2, 10, "pause"), "violated", "no other node led in the next 7.900 s"),
    "healed in time": (fault(2, 6, "pause"), IDLE, "the same node led again"),
    "healed, then regained": ([*fault(2, 3, "kill"), AGAIN, *moves(8, 8.1, "0xc")], IDLE, "the same node"),
    "regained late": (
        [*fault(2, 2.1, "session_expiry:server"), AGAIN, *moves(2.05, 9, "0xc")],
        "violated",
        "node 0 led",
    ),
    "latency does not stop it": (fault(2, 15, "latency:zookeeper"), IDLE, "never stopped"),
    "lost late under latency": ([*fault(2, 15, "latency:zookeeper"), *moves(12, 13)], "held", ""),
    "resigns after a pause": ([*fault(2, 3, "pause"), delete(9, "0xa", LEADER), create(10, "0xb", LEADER)], "held", ""),
    "no fault": (moves(2, 9), "violated", "before any fault"),
    "run ends": ([expired(17, "0xa")], IDLE, "the run ended"),
    "other node paused": ([*CUT, *fault(3, 10, "pause", node=1), *moves(6, 11)], IDLE, "excused by fault f3"),
    "other node down": ([*CUT, exited(1.5, 1), expired(6, "0xa")], IDLE, "no other node could lead"),
    "ZooKeeper down": (
        [*CUT, *fault(4, 8, "zookeeper_restart", node=None, server="follower"), *moves(12, 12.5)],
        IDLE,
        "excused by fault f4 (zookeeper_restart)",
    ),
    "claimed late": ([*CUT, CLAIM, *moves(6, 6.5), printed(1, 9, leads=LEADER)], "violated", "only 7.000 s"),
    "claim read late": ([*CUT, CLAIM, *moves(6, 6.5), printed(1, 9, 2.4, leads=LEADER)], "held", ""),
    "never claimed": ([*CUT, CLAIM, *moves(6, 6.5)], "violated", "had not claimed it"),
    "test kills": ([by_test(2, "kill", 0), *moves(6, 6.5)], "held", ""),
    "main process killed": (
        [*fault(2, 15, "kill", processes="main"), *moves(6, 12)],
        "violated",
        "(kill on node 0, main process only), applied at 2.000 s; ",
    ),
    "test kills, late": ([by_test(2, "kill", 0), *moves(6, 8)], "violated", "the test's kill(0)"),
}


@pytest.mark.parametrize(("events", "verdict", "seen"), FAILOVERS.values(), ids=FAILOVERS)
def test_failover_within(events: list[Event], verdict: str, seen: str) -> None:
    result = FAILOVER.evaluate(history([], *LEADING, *events))
    assert result["verdict"] == verdict, result["seen"]
    assert seen in result["seen"]


def test_late_failover_has_the_time_of_the_figure() -> None:
    run = history([], *LEADING, *CUT, *moves(6, 8))
    result = FAILOVER.evaluate(run)
    assert result["witness"]["took_us"] == failovers(run, Pattern(LEADER))[0]["elapsed_us"]
    assert result["seen"] == (
        "node 0 stopped leading at 2.000 s, during fault f2 (partition:zookeeper on node 0), 2.000 s to 15.000 s; "
        "node 1 led only 6.000 s later, although node 1 could lead from 2.000 s to 8.000 s; the limit is 5 s"
    )


def test_waits_for_failover_and_step_down() -> None:
    lost = [*LEADING, CLAIM, expired(2, "0xa")]
    done = [*lost, printed(0, 3, follows=LEADER), create(3, "0xb", LEADER), printed(1, 3.1, leads=LEADER)]
    for invariant in (FAILOVER, STEPS_DOWN):
        assert invariant.pending(build_history(lost))
        assert not invariant.pending(build_history(done))


ACCEPTS = [write(1.5, 0), write(4, 0), write(11, 0)]
MAIN_PAUSED = [*fault(2, 15, "pause", processes="main"), *moves(6, 6.5)]
ONE_SERVER = fault(2, 9, "zookeeper_pause", node=None, server="leader")
TEST_CUT = on_link(2, "net.cut", "0, zookeeper, direction=both")
STEPS = {
    "in time": ([*CUT, *steps_down(4)], [], "held", ""),
    "late": ([*CUT, *steps_down(6)], [], "violated", "lost ZooKeeper at 2.000 s"),
    "line read late": ([*CUT, *steps_down(6, 1.5)], [], "held", ""),
    "short cut": ([*fault(2, 4, "partition:zookeeper"), CLAIM], [], IDLE, "recovered before the limit"),
    "short cut, then expiry": (
        [*fault(2, 4.5, "partition:all"), *moves(4, 5), *steps_down(6)],
        [],
        "violated",
        "4.000 s",
    ),
    "cut between nodes": ([*fault(2, 15, "partition:control"), CLAIM], [], IDLE, "no running owner"),
    "expired": ([*moves(2, 3), CLAIM], [], "violated", f"lost {LEADER} at 2.000 s"),
    "owns it again": ([AGAIN, *moves(4, 6, "0xc"), CLAIM], [], IDLE, "recovered"),
    "killed": ([*fault(2, 15, "kill"), exited(2.1, 0), *moves(6, 7), CLAIM], [], IDLE, "exited"),
    "paused": ([*PAUSED, *steps_down(12)], ACCEPTS[:2], "held", ""),
    "late after a pause": ([*PAUSED, *steps_down(14)], [], "violated", "still claimed to lead at 14.000 s"),
    "write just after a pause": (PAUSED, [*ACCEPTS, write(12, 0, "fail")], "held", ""),
    "main process paused": (MAIN_PAUSED, ACCEPTS, "violated", 'a write past the limit; "0@11" was sent at 11.000 s'),
    "claim of a paused main process": ([*MAIN_PAUSED, *steps_down(16)], [], "held", ""),
    "slow acknowledgement": (CUT, [write(1.5, 0), write(4, 0, took_s=5), write(10, 0, "fail")], "held", ""),
    "no write is sent": (CUT, [write(1.5, 0)], IDLE, "was sent no write"),
    "ZooKeeper down": ([*ONE_SERVER, CLAIM], [], "violated", "zookeeper_pause"),
    "one server of three": ([*ONE_SERVER, IN_ENSEMBLE, CLAIM], [], IDLE, "no running owner"),
    "reconnected": ([*fault(2, 9, "zookeeper_restart", node=None), granted(4, 0, "0xa"), CLAIM], [], IDLE, "recovered"),
    "test cuts": ([TEST_CUT, CLAIM], [], "violated", "the test's net.cut"),
    "test heals": ([TEST_CUT, on_link(4, "net.heal", ""), CLAIM], [], IDLE, "recovered"),
    "no evidence": (CUT, [], IDLE, "no program claimed"),
}


@pytest.mark.parametrize(("events", "calls", "verdict", "seen"), STEPS.values(), ids=STEPS)
def test_steps_down_within(events: list[Event], calls: list[Call], verdict: str, seen: str) -> None:
    result = STEPS_DOWN.evaluate(history(calls, *LEADING, *events))
    assert result["verdict"] == verdict, result["seen"]
    assert seen in result["seen"]


WIPE = [*fault(3, 5, "zookeeper_wipe", node=None), txn(4, "0x0", "wipe", cxid=0), granted(6, 1, "0xd")]


def test_wipe_ends_every_znode() -> None:
    run = history([], *LEADING, create(2, "0xa", "/my/epoch", "7", ephemeral=False), *WIPE)
    for (invariant,) in (owned_after_healing(LEADER), exists_after_healing("/my/epoch")):
        assert invariant.evaluate(run)["verdict"] == "violated"


def test_new_owner_after_wipe_is_a_failover_but_epoch_must_not_restart() -> None:
    epochs = [create(t_s, "0xf", "/my/epoch", value, ephemeral=False) for t_s, value in ((2, "7"), (7.1, "1"))]
    run = history([], *LEADING, *WIPE, create(7, "0xd", LEADER), *epochs)
    invariants = (one_owner(LEADER)[0], FAILOVER, *value_never_decreases("/my/epoch"))
    assert [one.evaluate(run)["verdict"] for one in invariants] == ["held", "held", "violated"]


def test_wipe_does_not_pass_a_lock_to_the_next_candidate() -> None:
    run = history([], create(1, "0xa", FIRST), create(1.1, "0xb", SECOND), *WIPE)
    assert [(one.session, one.end) for one in ownerships(run, Pattern(ELECTION))] == [("0xa", "wiped")]
