"""`failover_within` and `steps_down_within` on built histories, and the znode invariants across a wipe."""

from __future__ import annotations

import pytest

from kcontroller_chaos.analysis.ownership.failovers import failovers
from kcontroller_chaos.analysis.ownership.owners import ownerships
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.znode_invariants import (
    exists_after_healing,
    failover_within,
    one_owner,
    owned_after_healing,
    steps_down_within,
    value_never_decreases,
)
from tests.tools.service_events import IDLE, fault, granted, moves
from tests.unit.evaluation.test_write_invariants import Call, history, write
from tests.unit.evaluation.test_znode_invariants import (
    ELECTION,
    FIRST,
    LEADER,
    SECOND,
    Event,
    by_test,
    create,
    delete,
    engine,
    exited,
    expired,
    printed,
    txn,
)

(FAILOVER,) = failover_within(LEADER, "5s")
(STEPS_DOWN,) = steps_down_within(LEADER, "3s")


LEADING = [granted(0.1, 0, "0xa"), granted(0.1, 1, "0xb"), create(1, "0xa", LEADER)]
CUT = fault("partition:zookeeper", 2, 15)
CLAIM = printed(0, 1.1, leads=LEADER)
AGAIN = granted(5, 0, "0xc")

FAILOVERS = {
    "in time": ([*CUT, *moves(6, 6.5)], "held", ""),
    "late": ([*CUT, *moves(6, 8)], "violated", "node 1 led only 6.000 s later"),
    "never": ([*CUT, expired(6, "0xa")], "violated", "no other node led in the next 18.000 s"),
    "session outlasts the fault": (fault("pause", 2, 10), "violated", "no other node led in the next 7.900 s"),
    "healed in time": (fault("pause", 2, 6), IDLE, "the same node led again"),
    "healed, then regained": ([*fault("kill", 2, 3), AGAIN, *moves(8, 8.1, "0xc")], IDLE, "the same node"),
    "regained late": (
        [*fault("session_expiry:server", 2, 2.1), AGAIN, *moves(2.05, 9, "0xc")],
        "violated",
        "node 0 led",
    ),
    "latency does not stop it": (fault("latency:zookeeper", 2, 15), IDLE, "never stopped"),
    "lost late under latency": ([*fault("latency:zookeeper", 2, 15), *moves(12, 13)], "held", ""),
    "resigns after a pause": ([*fault("pause", 2, 3), delete(9, "0xa", LEADER), create(10, "0xb", LEADER)], "held", ""),
    "no fault": (moves(2, 9), "violated", "before any fault"),
    "run ends": ([expired(17, "0xa")], IDLE, "the run ended"),
    "other node paused": ([*CUT, *fault("pause", 3, 10, 1), *moves(6, 11)], IDLE, "no other node could lead"),
    "other node down": ([*CUT, exited(1.5, 1), expired(6, "0xa")], IDLE, "no other node could lead"),
    "ZooKeeper down": (
        [*CUT, *fault("zookeeper_restart", 4, 8, None, server="follower"), *moves(12, 12.5)],
        IDLE,
        "could lead",
    ),
    "claimed late": ([*CUT, CLAIM, *moves(6, 6.5), printed(1, 9, leads=LEADER)], "violated", "only 7.000 s"),
    "claim read late": ([*CUT, CLAIM, *moves(6, 6.5), printed(1, 9, 2.4, leads=LEADER)], "held", ""),
    "never claimed": ([*CUT, CLAIM, *moves(6, 6.5)], "violated", "had not claimed it"),
    "test kills": ([by_test(2, "kill", 0), *moves(6, 6.5)], "held", ""),
    "main process killed": (
        [*fault("kill", 2, 15, processes="main"), *moves(6, 12)],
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


def follows(t_s: float, late_s: float = 0) -> list[Event]:
    return [CLAIM, printed(0, t_s, late_s, follows=LEADER)]


def on_link(t_s: float, action: str, arguments: str) -> Event:
    return engine(t_s, "test.action", action=action, arguments=arguments)


ACCEPTS = [write(1.5, 0), write(4, 0), write(11, 0)]
PAUSED = [*fault("pause", 2, 10), *moves(6, 6.5)]
MAIN_PAUSED = [*fault("pause", 2, 15, processes="main"), *moves(6, 6.5)]
IN_ENSEMBLE = {**txn(1.2, "0xf", "create-session"), "zxid": 1 << 32}
ONE_SERVER = fault("zookeeper_pause", 2, 9, None, server="leader")
TEST_CUT = on_link(2, "net.cut", "0, zookeeper, direction=both")
STEPS = {
    "in time": ([*CUT, *follows(4)], [], "held", ""),
    "late": ([*CUT, *follows(6)], [], "violated", "lost ZooKeeper at 2.000 s"),
    "line read late": ([*CUT, *follows(6, 1.5)], [], "held", ""),
    "short cut": ([*fault("partition:zookeeper", 2, 4), CLAIM], [], IDLE, "recovered before the limit"),
    "short cut, then expiry": ([*fault("partition:all", 2, 4.5), *moves(4, 5), *follows(6)], [], "violated", "4.000 s"),
    "cut between nodes": ([*fault("partition:control", 2, 15), CLAIM], [], IDLE, "no running owner"),
    "expired": ([*moves(2, 3), CLAIM], [], "violated", f"lost {LEADER} at 2.000 s"),
    "owns it again": ([AGAIN, *moves(4, 6, "0xc"), CLAIM], [], IDLE, "recovered"),
    "killed": ([*fault("kill", 2, 15), exited(2.1, 0), *moves(6, 7), CLAIM], [], IDLE, "exited"),
    "paused": ([*PAUSED, *follows(12)], ACCEPTS[:2], "held", ""),
    "late after a pause": ([*PAUSED, *follows(14)], [], "violated", "still claimed to lead at 14.000 s"),
    "write just after a pause": (PAUSED, [*ACCEPTS, write(12, 0, "fail")], "held", ""),
    "main process paused": (MAIN_PAUSED, ACCEPTS, "violated", 'a write past the limit; "0@11" was sent at 11.000 s'),
    "claim of a paused main process": ([*MAIN_PAUSED, *follows(16)], [], "held", ""),
    "slow acknowledgement": (CUT, [write(1.5, 0), write(4, 0, took_s=5), write(10, 0, "fail")], "held", ""),
    "no write is sent": (CUT, [write(1.5, 0)], IDLE, "was sent no write"),
    "ZooKeeper down": ([*ONE_SERVER, CLAIM], [], "violated", "zookeeper_pause"),
    "one server of three": ([*ONE_SERVER, IN_ENSEMBLE, CLAIM], [], IDLE, "no running owner"),
    "reconnected": ([*fault("zookeeper_restart", 2, 9, None), granted(4, 0, "0xa"), CLAIM], [], IDLE, "recovered"),
    "test cuts": ([TEST_CUT, CLAIM], [], "violated", "the test's net.cut"),
    "test heals": ([TEST_CUT, on_link(4, "net.heal", ""), CLAIM], [], IDLE, "recovered"),
    "no evidence": (CUT, [], IDLE, "no program claimed"),
}


@pytest.mark.parametrize(("events", "calls", "verdict", "seen"), STEPS.values(), ids=STEPS)
def test_steps_down_within(events: list[Event], calls: list[Call], verdict: str, seen: str) -> None:
    result = STEPS_DOWN.evaluate(history(calls, *LEADING, *events))
    assert result["verdict"] == verdict, result["seen"]
    assert seen in result["seen"]


WIPE = [*fault("zookeeper_wipe", 3, 5, None), txn(4, "0x0", "wipe", cxid=0), granted(6, 1, "0xd")]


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
