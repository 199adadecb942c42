"""What `steps_down_within` takes as evidence that a leader stepped down, or did not."""

import pytest

from kcontroller_chaos.analysis.ownership.losses import losses
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.znode_invariants import steps_down_within
from tests.tools.histories.events import HELD, IDLE, UNKNOWN, VIOLATED, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    SESSIONS,
    closed,
    create,
    delete,
    directory,
    exited,
    expired,
    fault,
    follows,
    history,
    in_seconds,
    leads,
    reader,
    reader_path,
    run_of,
    write,
)

(STEPS_DOWN,) = steps_down_within(LEADER, "3s")
CUT = fault(5, 15.1, "partition:zookeeper")
"""It certainly lasts from 5 s to 15 s."""


def accepts(t_s, node=0):
    return write(t_s, node, took_s=0)


def rejects(t_s, node=0):
    return write(t_s, node, "fail", took_s=0)


def evaluate(calls, *events):
    return STEPS_DOWN.evaluate(history(calls, *SESSIONS, OWNS, *events))


def losses_in(*events):
    return losses(run_of(*events), Pattern(LEADER), 3 * S)


WRITES = {
    "rejects as the loss begins": ([accepts(2), rejects(5)], HELD),
    "rejects at the limit": ([accepts(2), rejects(8)], HELD),
    "is sent a write only after the limit": ([accepts(2), rejects(8.1)], IDLE),
    "rejects soon after its last acknowledgement": ([accepts(7), rejects(10)], HELD),
    "rejects long after its last acknowledgement": ([accepts(7), rejects(10.1)], IDLE),
    "accepts again after a prompt rejection": ([rejects(6), accepts(7), rejects(14)], IDLE),
    "never accepted a write": ([accepts(2, node=1), rejects(3), rejects(6)], IDLE),
    "accepted a write only before its term": ([accepts(0.5), rejects(6)], IDLE),
    "another node rejects": ([accepts(2), rejects(6, node=1)], IDLE),
    "another node accepts": ([accepts(2), rejects(6), accepts(12, node=1)], HELD),
    "accepts at the end of the loss": ([accepts(15)], VIOLATED),
    "accepts after the loss": ([accepts(2), rejects(6), accepts(15.2)], HELD),
}


@pytest.mark.parametrize(("calls", "verdict"), WRITES.values(), ids=WRITES)
def test_the_writes_of_a_leader_that_is_cut_off(calls, verdict):
    assert evaluate(calls, *CUT)["verdict"] == verdict


def test_a_withdrawn_claim_is_no_evidence_while_the_node_accepts_writes():
    assert evaluate([accepts(7)], *CUT, leads(0, 2), follows(0, 6))["verdict"] == IDLE


def test_a_violation_counts_only_the_late_writes():
    result = evaluate([accepts(7), accepts(9), accepts(10)], *CUT)
    assert "acknowledged 2 writes past the limit" in result["seen"]
    assert result["checks"] == 1


def test_an_observed_step_down_leaves_nothing_unchecked():
    result = evaluate([], *CUT, leads(0, 2), follows(0, 6))
    assert result["verdict"] == HELD
    assert "unchecked" not in result


@pytest.mark.parametrize(("follows_s", "verdict"), [(7, HELD), (7.5, IDLE)])
def test_a_step_down_after_a_short_loss_is_no_evidence(follows_s, verdict):
    short_cut = fault(5, 7.1, "partition:zookeeper")
    assert evaluate([], *short_cut, leads(0, 2), follows(0, follows_s))["verdict"] == verdict


SILENCE = {
    "no line and no write": (CUT, True),
    "a loss as long as the limit": ([expired(17, "0xa")], False),
    "the leader exits": ([*CUT, exited(6, 0)], False),
    "it exits as its session ends": ([closed(6, "0xa"), exited(6, 0)], False),
    "another node exits": ([*CUT, exited(6, 1)], True),
    "a claim before the term": ([*CUT, leads(0, 0.5), follows(0, 0.9)], True),
    "a claim until the term": ([*CUT, leads(0, 0.5), follows(0, 1)], False),
    "a claim at the end of the loss": ([*CUT, leads(0, 15)], False),
    "a claim after the loss": ([*CUT, leads(0, 16)], True),
}


@pytest.mark.parametrize(("events", "unobserved"), SILENCE.values(), ids=SILENCE)
def test_a_loss_is_unobserved_if_nothing_shows_what_the_leader_did(events, unobserved):
    (loss,) = losses_in(OWNS, *events)
    assert loss.unobserved == unobserved


TWO_READERS = [reader(1, "0xa", 0), reader(2, "0xa", 1), delete(5, "0xa", reader_path(0))]
LOSSES = {
    "an owner that is no node": ([create(1, "0xf", LEADER), expired(5, "0xf")], []),
    "one of two shares": (TWO_READERS, []),
    "the last share": ([*TWO_READERS, expired(7, "0xa")], [7]),
    "a cut before the term": ([OWNS, *fault(0.2, 0.8, "partition:zookeeper")], []),
}


@pytest.mark.parametrize(("events", "starts_s"), LOSSES.values(), ids=LOSSES)
def test_what_counts_as_a_loss(events, starts_s):
    assert [in_seconds(loss.from_us) for loss in losses_in(*events)] == starts_s


WAITS = {
    "the limit is ahead": ([expired(18, "0xa")], True),
    "the limit has passed": ([expired(16, "0xa")], False),
    "the loss is over": (fault(5, 7, "partition:zookeeper"), False),
}


@pytest.mark.parametrize(("events", "pending"), WAITS.values(), ids=WAITS)
def test_the_run_waits_only_for_an_undecided_claim(events, pending):
    assert STEPS_DOWN.pending(run_of(OWNS, leads(0, 2), *events)) == pending


OTHER_LOCK = {
    "before it owns the other lock": (7.9, [], VIOLATED),
    "as it takes the other lock": (8, [], IDLE),
    "at the limit of the other lock": (13, [], IDLE),
    "past that limit": (13.1, [], VIOLATED),
    "at the limit that a pause extends": (15, fault(11, 13, "pause"), IDLE),
    "past the extended limit": (15.1, fault(11, 13, "pause"), VIOLATED),
}


@pytest.mark.parametrize(("t_s", "events", "verdict"), OTHER_LOCK.values(), ids=OTHER_LOCK)
def test_another_lock_entitles_a_node_to_accept_writes(t_s, events, verdict):
    (invariant,) = steps_down_within("/my/*", "3s")
    locks = [OWNS, delete(2, "0xa", LEADER), create(8, "0xa", "/my/other"), delete(10, "0xa", "/my/other")]
    run = history([accepts(t_s)], *SESSIONS, *locks, *events)
    assert invariant.evaluate(run)["verdict"] == verdict


def test_an_unknown_recipe_gives_no_verdict():
    run = run_of(directory(LEADER), create(1, "0xa", f"{LEADER}/holder"))
    assert STEPS_DOWN.evaluate(run)["verdict"] == UNKNOWN
