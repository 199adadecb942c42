"""The verdicts and witnesses of `owned_after_healing` and `exists_after_healing`."""

import pytest

from kcontroller_chaos.znode_invariants import exists_after_healing, owned_after_healing
from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED, S
from tests.tools.histories.service_events import (
    LEADER,
    OWNS,
    candidate_path,
    create,
    delete,
    directory,
    ends,
    expired,
    fault,
    follows,
    granted,
    leads,
    printed,
    reader,
    run_of,
)


def evaluate(invariants, *events):
    return invariants[0].evaluate(run_of(*events))


OWNED = owned_after_healing(LEADER)
HEALED = fault(2, 3, "pause", node=1)
UNCLAIMED = [leads(0, 1), follows(0, 5)]
LEADERS = {
    "a hand-over of 2 s": ([OWNS, expired(18, "0xa")], HELD),
    "a longer hand-over": ([OWNS, expired(17.9, "0xa")], VIOLATED),
    "a hand-over from a leader since the healing": ([*HEALED, create(3, "0xa", LEADER), expired(19, "0xa")], HELD),
    "a hand-over from an older leader": ([*HEALED, create(2.9, "0xa", LEADER), expired(19, "0xa")], UNKNOWN),
    "an owner that is no node": ([create(1, "0xf", LEADER)], HELD),
    "a claimant without any session": ([leads(2, 1)], HELD),
    "a claim on a persistent znode": ([directory(LEADER), leads(0, 1), delete(5, "0xa", LEADER)], VIOLATED),
    "only followers": ([follows(0, 1)], VIOLATED),
    "an older session ends late": ([*UNCLAIMED, granted(5, 2, "0xd"), expired(19, "0xd")], UNKNOWN),
    "a newer session ends late": ([*UNCLAIMED, granted(6, 2, "0xd"), expired(19, "0xd")], VIOLATED),
    "only a disconnected reader claims": (
        [reader(1, "0xa", 0), reader(2, "0xb", 1), leads(0, 1), *fault(15, 19, "partition:zookeeper")],
        UNKNOWN,
    ),
}


@pytest.mark.parametrize(("events", "verdict"), LEADERS.values(), ids=LEADERS)
def test_the_final_leader(events, verdict):
    assert evaluate(OWNED, *events)["verdict"] == verdict


WITNESSES = {
    "a lost znode": ([OWNS, expired(5, "0xa")], {"zxid": hex(5000), "session": "0xa", "how": "expired"}),
    "an unclaimed znode": ([OWNS, *UNCLAIMED], {"zxid": hex(1000), "session": "0xa"}),
    "no znode": ([*UNCLAIMED, leads(1, 6), follows(1, 7)], {"node": 1, "t_us": 7 * S}),
}


@pytest.mark.parametrize(("events", "witness"), WITNESSES.values(), ids=WITNESSES)
def test_the_witness_is_the_last_leader(events, witness):
    assert evaluate(OWNED, *events)["witness"] == {"path": LEADER, **witness}


OTHER = "/my/other"
WITH_DATA = create(2, "0xb", OTHER, "node-1", ephemeral=False)
SECOND_LOCKS = {
    "a persistent leader znode": ([WITH_DATA], VIOLATED),
    "one that was removed": ([WITH_DATA, delete(3, "0xb", OTHER)], HELD),
    "a persistent sequential znode": ([directory(candidate_path(0, OTHER))], HELD),
    "a violation outranks a doubt": ([*ends(19), create(2, "0xb", OTHER), expired(3, "0xb")], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), SECOND_LOCKS.values(), ids=SECOND_LOCKS)
def test_each_match_of_a_pattern_needs_a_leader(events, verdict):
    assert evaluate(owned_after_healing("/my/*"), OWNS, *events)["verdict"] == verdict


def test_only_a_lock_without_a_znode_is_noted_as_checked_by_claims():
    result = evaluate(owned_after_healing("/my/*"), OWNS, printed(1, 2, leads=OTHER))
    assert result["seen"].endswith(f"there is no znode: {OTHER}")


MEMBERS = {
    "a znode elsewhere": ([create(1, "0xa", "/elsewhere")], VIOLATED, "0 of 1 znodes exist: none"),
    "a persistent znode of an exited process": ([directory(OTHER), *ends(19)], HELD, ""),
    "too many persistent znodes": ([directory(OTHER), directory(LEADER, 1), *ends(19)], VIOLATED, f"{OTHER} of node 0"),
}


@pytest.mark.parametrize(("events", "verdict", "text"), MEMBERS.values(), ids=MEMBERS)
def test_exactly_one_member(events, verdict, text):
    result = evaluate(exists_after_healing("/my/*", max_count=1), *events)
    assert result["verdict"] == verdict
    assert text in result["seen"]


def test_a_persistent_znode_suffices_beside_one_that_may_expire():
    assert evaluate(exists_after_healing("/my/*"), directory(OTHER), OWNS, *ends(19))["verdict"] == HELD


def test_too_few_znodes_point_to_the_last_removal():
    events = [directory("/my/kept"), OWNS, create(2, "0xb", OTHER), expired(3, "0xa"), expired(4, "0xb")]
    result = evaluate(exists_after_healing("/my/*", count=2), *events)
    assert result["witness"] == {"path": OTHER, "there": ["/my/kept"], "zxid": hex(4000), "session": "0xb"}
    assert "removed last, at 4.000 s" in result["seen"]
