"""The borders of the excuses of `one_writer`, and what it and `no_lost_writes` report."""

import pytest

from kcontroller_chaos.znode_invariants import no_lost_writes, one_writer
from tests.tools.histories.events import HELD, IDLE, VIOLATED, S
from tests.tools.histories.service_events import LEADER, OWNS, SESSIONS, create, delete, history, read, write

(ONE_WRITER,) = one_writer()
(NO_LOSS,) = no_lost_writes()


def evaluate(invariant, calls, *events):
    return invariant.evaluate(history(calls, *SESSIONS, *events))


def overlap(t_s, other=1):
    """Node 0 accepts writes for 2.5 s, and another node accepts one from 1 s to 1.5 s into that time."""
    return [write(t_s, 0, took_s=0.5), write(t_s + 1, other, took_s=0.5), write(t_s + 2, 0, took_s=0.5)]


FAILBACKS = {
    "around the other node's write": (5.9, 6.6, HELD),
    "the widest": (5, 7.5, HELD),
    "lost before the first write": (4.9, 7, VIOLATED),
    "regained after the last write": (6, 7.6, VIOLATED),
    "lost as the other write ends": (6.5, 7, HELD),
    "lost after the other write": (6.6, 7, VIOLATED),
    "regained as the other write begins": (5.5, 6, HELD),
    "regained before the other write": (5.5, 5.9, VIOLATED),
}


@pytest.mark.parametrize(("lost_s", "back_s", "verdict"), FAILBACKS.values(), ids=FAILBACKS)
def test_a_failback_excuses_only_the_writes_that_it_can_order(lost_s, back_s, verdict):
    passes = [delete(lost_s - 0.01, "0xa", LEADER), create(lost_s, "0xb", LEADER)]
    returns = [delete(back_s - 0.01, "0xb", LEADER), create(back_s, "0xa", LEADER)]
    assert evaluate(ONE_WRITER, overlap(5), OWNS, *passes, *returns)["verdict"] == verdict


WRITES = {
    "a span of max_gap_s": ([write(1, 0), write(2, 1), write(5, 0, took_s=1)], VIOLATED),
    "a longer span": ([write(1, 0), write(2, 1), write(5, 0, took_s=1.1)], HELD),
    "a rejection before the first write": ([write(4, 0, "fail", took_s=1), *overlap(5)], VIOLATED),
    "a rejection during the first write": ([write(4, 0, "fail", took_s=1.1), *overlap(5)], HELD),
    "a timeout is no acknowledgement": ([write(1, 0), write(2, 1), write(3, 0, "info")], HELD),
}


@pytest.mark.parametrize(("calls", "verdict"), WRITES.values(), ids=WRITES)
def test_two_writers(calls, verdict):
    assert evaluate(ONE_WRITER, calls)["verdict"] == verdict


EPISODES = {
    "the same nodes soon after": (overlap(4), 5.5),
    "the same nodes much later": (overlap(12), 2.5),
    "another node": (overlap(4, other=2), 2.5),
}


@pytest.mark.parametrize(("later", "until_s"), EPISODES.values(), ids=EPISODES)
def test_the_witness_covers_one_episode(later, until_s):
    assert evaluate(ONE_WRITER, [*overlap(1), *later])["witness"]["until_us"] == until_s * S


REASONS = {
    "no acknowledgement": (ONE_WRITER, [write(1, 0, "fail")], "none of 1 writes was acknowledged"),
    "no node": (ONE_WRITER, [write(1, None)], "no acknowledged write has a `node`"),
    "an early read": (NO_LOSS, [read([], t_s=1), write(2, 0)], "no write was acknowledged before the final read"),
}


@pytest.mark.parametrize(("invariant", "calls", "reason"), REASONS.values(), ids=REASONS)
def test_why_nothing_was_checked(invariant, calls, reason):
    result = evaluate(invariant, calls)
    assert result["verdict"] == IDLE
    assert reason in result["seen"]


@pytest.mark.parametrize(("count", "ending"), [(3, "lacks 0, 1, 2"), (4, "lacks 0, 1, 2, ...")])
def test_at_most_three_lost_writes_are_listed(count, ending):
    calls = [write(1 + value, 0, value=value) for value in range(count)]
    assert evaluate(NO_LOSS, [*calls, read([])])["seen"].endswith(ending)


def test_a_read_is_blamed_only_for_the_writes_that_it_lacks():
    calls = [write(1, 0, value=1), write(2, None, value=2), read([2], node=0), read([1], node=1)]
    result = evaluate(NO_LOSS, calls)
    assert result["seen"].endswith("the final read of node 0 lacks 1")
    assert result["witness"]["nodes"] == [0]
