"""When the term of a lock's leader ends, and who leads next."""

import pytest

from kcontroller_chaos.analysis.ownership.terms import terms
from tests.tools.histories.events import S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    create,
    exited,
    expired,
    fault,
    follows,
    granted,
    in_seconds,
    leads,
    reader,
    timeline_of,
)


@pytest.mark.parametrize(
    "events", [[reader(1, "0xa", 0), reader(2, "0xb", 1)], [create(1, "0xf", LEADER)]], ids=["readers", "no node"]
)
def test_only_a_node_that_owns_a_lock_alone_has_a_term(events):
    assert terms(timeline_of(*events)) == []


QUEUE = [candidate(1, "0xa", 0), candidate(3, "0xb", 1), expired(6, "0xa"), expired(10, "0xb")]
EXITS = {
    "before it queued": ([exited(2, 1)], True, None),
    "while it waits": ([exited(4, 1)], False, None),
    "while it waits, and resumes the session": ([exited(4, 1), granted(5, 1, "0xb")], True, None),
    "as its turn comes": ([exited(6, 1)], False, None),
    "in its term": ([exited(7, 1)], True, 7),
    "in its term, and resumes at once": ([exited(7, 1), granted(7, 1, "0xb")], True, None),
    "after its term": ([exited(11, 1)], True, None),
}


@pytest.mark.parametrize(("events", "led", "exited_s"), EXITS.values(), ids=EXITS)
def test_the_exit_of_the_next_in_line(events, led, exited_s):
    first, second = terms(timeline_of(*QUEUE, *events))
    assert (first.successor is not None) == led
    assert second.led == led
    assert in_seconds(second.exited_us) == exited_s


def test_a_new_epoch_leaves_no_gap_in_a_term():
    (term,) = terms(timeline_of(OWNS, leads(0, 2, 1), leads(0, 3, 2), follows(0, 4), leads(0, 5, 3)))
    assert term.unclaimed == [(4 * S, 5 * S)]


def test_without_a_znode_the_next_claim_ends_a_term():
    first, _ = terms(timeline_of(leads(0, 1), leads(1, 3), follows(0, 5)))
    assert first.to_us == 3 * S
    assert first.stepped_down_us is None


EARLIER_CLAIMANT = {
    "still claims": ([], (0, 5)),
    "withdraws later": ([follows(0, 9)], None),
    "repeats its claim afterwards": ([leads(0, 6), follows(0, 9)], (0, 5)),
    "repeats its claim too early": ([leads(0, 5), follows(0, 9)], None),
    "is paused": (fault(2, 8, "pause"), (0, 8)),
    "is paused until the end": (fault(2, 20, "pause"), None),
    "resumes after a third node claims": ([*fault(2, 8, "pause"), leads(2, 7)], (2, 7)),
    "resumes before a third node claims": ([*fault(2, 8, "pause"), leads(2, 9)], (0, 8)),
}


@pytest.mark.parametrize(("events", "expected"), EARLIER_CLAIMANT.values(), ids=EARLIER_CLAIMANT)
def test_an_earlier_claimant_leads_again_if_its_claim_stands(events, expected):
    successor = terms(timeline_of(leads(0, 1), leads(1, 3), exited(5, 1), *events))[1].successor
    found = (successor.node, successor.leads_us / S) if successor else None
    assert found == expected
