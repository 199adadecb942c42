"""Which claims `one_owner` takes for a second leader, and what it reports about them."""

import pytest

from kcontroller_chaos.znode_invariants import one_owner
from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate,
    candidate_path,
    create,
    delete,
    ends,
    expired,
    fault,
    follows,
    granted,
    leads,
    moves,
    printed,
    reader,
    run_of,
    wiped,
)


def evaluate(*events, path=LEADER):
    _, claimant = one_owner(path)
    return claimant.evaluate(run_of(*events))


PASSES = [OWNS, *moves(5, 5.1)]
BUFFERED = [printed(0, 15, late_s=13, leads=LEADER, epoch=1), printed(0, 15, late_s=1, follows=LEADER)]
"""Node 0 has claimed the lock at some time after 2 s, but at no time for certain."""


def two_owners(first, second):
    return [first(1, "0xa", 0), leads(0, 2), expired(5, "0xa"), second(6, "0xb", 1), leads(1, 7)]


CLAIMS = {
    "a hand-over at one instant": ([leads(0, 1), follows(0, 5), leads(1, 5)], HELD),
    "only the second claim has an epoch": ([leads(0, 1), leads(1, 5, 2)], VIOLATED),
    "only the first claim has an epoch": ([leads(0, 1, 1), leads(1, 5)], VIOLATED),
    "a second claimant that never owned": ([OWNS, leads(0, 1), leads(1, 5)], VIOLATED),
    "a first claimant that never owned": ([OWNS, leads(1, 2), leads(0, 5)], VIOLATED),
    "a lower epoch within one term": ([OWNS, leads(0, 2, 2), leads(0, 3, 1)], HELD),
    "a non-owner claims 100 ms before the end": ([OWNS, follows(0, 1), leads(1, 19.9)], VIOLATED),
    "its transaction may be missing from the log": ([OWNS, follows(0, 1), leads(1, 19.95)], HELD),
    "a former owner's claim leaves a buffer at once": ([OWNS, expired(5, "0xa"), leads(0, 15), follows(0, 15)], HELD),
    "no buffer excuses a node that never owned": ([OWNS, follows(0, 1), leads(1, 15), follows(1, 15)], VIOLATED),
    "an uncertain overlap": ([*PASSES, leads(1, 6, 2), *BUFFERED], HELD),
    "a reader after a reader": (two_owners(reader, reader), HELD),
    "a writer after a reader": (two_owners(reader, candidate), VIOLATED),
    "a reader after a writer": (two_owners(candidate, reader), VIOLATED),
    "epoch 0 is fenced": ([*PASSES, leads(0, 2, 0), leads(1, 6, 1), follows(0, 7)], HELD),
    "epoch 0 fences nothing": ([OWNS, leads(0, 2, 1), wiped(5), create(6, "0xb", LEADER), leads(1, 6, 0)], VIOLATED),
    "a node keeps its epoch in a second term": (
        [OWNS, leads(0, 2, 1), follows(0, 3), delete(4, "0xa", LEADER), create(5, "0xa", LEADER), leads(0, 6, 1)],
        HELD,
    ),
}


@pytest.mark.parametrize(("events", "verdict"), CLAIMS.values(), ids=CLAIMS)
def test_claims_on_one_lock(events, verdict):
    assert evaluate(*events)["verdict"] == verdict


NAMES = {
    "the same candidate": (candidate_path(0), VIOLATED),
    "the directory": (LEADER, VIOLATED),
    "its own candidate": (candidate_path(1), UNKNOWN),
}


@pytest.mark.parametrize(("named", "verdict"), NAMES.values(), ids=NAMES)
def test_claims_on_sequential_znodes_compete_only_if_they_name_one_lock(named, verdict):
    queue = [candidate(1, "0xa", 0), candidate(2, "0xb", 1)]
    result = evaluate(*queue, printed(0, 3, leads=candidate_path(0)), printed(1, 4, leads=named), path=f"{LEADER}/*")
    assert result["verdict"] == verdict
    assert ("both claim" in result["seen"]) == (verdict == VIOLATED)


def test_a_waiting_candidate_may_not_claim_under_a_pattern():
    events = [candidate(1, "0xa", 0), candidate(2, "0xb", 1), leads(1, 4)]
    assert evaluate(*events, path=f"{LEADER}/*")["verdict"] == VIOLATED


def test_only_an_owned_lock_without_claims_is_unchecked():
    others = [create(2, "0xb", "/my/silent"), printed(1, 3, follows="/my/unused")]
    assert evaluate(OWNS, leads(0, 2), *others, path="/my/*")["unchecked"] == ["/my/silent (no program claimed it)"]


SHUTS_DOWN = [leads(0, 3), *fault(5, 9, "kill"), *ends(6.5, alive_s=6)]
SUCCESSORS = {
    "as the shutdown begins": ([leads(1, 5)], 1),
    "after the last poll": ([leads(1, 6)], 0),
    "an earlier leader": ([leads(1, 1), follows(1, 2)], 0),
    "a fellow reader": ([reader(1, "0xa", 0), reader(2, "0xb", 1), leads(1, 5.5)], 0),
}


@pytest.mark.parametrize(("events", "notes"), SUCCESSORS.values(), ids=SUCCESSORS)
def test_an_overlap_that_a_shutdown_excuses_is_noted(events, notes):
    result = evaluate(*SHUTS_DOWN, *events)
    assert result["verdict"] == HELD
    assert len(result.get("unchecked", ())) == notes


def test_a_falling_epoch_is_compared_with_the_highest():
    assert "lower epoch 2 after 3" in evaluate(leads(0, 1, 1), leads(0, 2, 3), leads(0, 3, 2))["seen"]


def test_a_falling_epoch_names_the_earlier_owner():
    assert "earlier owner, node 0" in evaluate(*PASSES, leads(0, 2, 2), follows(0, 3), leads(1, 6, 1))["seen"]


def test_the_witness_of_a_claim_after_the_loss():
    result = evaluate(*PASSES, leads(0, 15, 3))
    assert "had lost the znode at 5.000 s" in result["seen"]
    assert result["witness"]["owner"] == "0xb"
    assert result["witness"]["believed"] == [{"node": 0, "epoch": 3, "from_us": 15 * S, "to_us": None}]


@pytest.mark.parametrize(
    ("first", "second", "text"), [(1, 1, "lead in epoch 1;"), (1, None, "lead;"), (None, None, "lead;")]
)
def test_a_conflict_names_only_a_shared_epoch(first, second, text):
    assert text in evaluate(leads(0, 1, first), leads(1, 2, second))["seen"]


def test_the_witness_of_a_conflict_has_the_first_loss_during_the_claim():
    earlier = [create(0.3, "0xa", LEADER), delete(0.5, "0xa", LEADER)]
    later = [expired(8, "0xb"), granted(8, 0, "0xc"), create(9, "0xc", LEADER), expired(10, "0xc")]
    result = evaluate(*earlier, *PASSES, leads(0, 2), leads(1, 6), *later)
    assert result["witness"]["lost"] == {"session": "0xa", "zxid": hex(5000), "how": "expired"}
