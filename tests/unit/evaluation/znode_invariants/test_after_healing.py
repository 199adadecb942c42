"""The final state of a service: leaders without a znode, and the bounds on leaders and znodes."""

import pytest

from kcontroller_chaos.znode_invariants import exists_after_healing, owned_after_healing
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED
from tests.tools.histories.service_checks import OWNED, check
from tests.tools.histories.service_events import (
    LEADER,
    SESSIONS,
    create,
    delete,
    directory,
    ends,
    expired,
    fault,
    follows,
    granted,
    history,
    leads,
    printed,
)

WITHOUT_ZNODE = {
    "keeps leading": ([], HELD, "by claims alone"),
    "fails over": ([*ends(5), expired(9, "0xa"), leads(1, 9.1)], HELD, ""),
    "has no successor": ([*ends(14), expired(17.9, "0xa")], VIOLATED, "no node has claimed it since"),
    "its session has just expired": ([*ends(14), expired(18.1, "0xa")], UNKNOWN, "time to take over"),
    "its session has not expired": (ends(17), UNKNOWN, "node 0 may still expire"),
    "another session has not expired": ([follows(0, 17), *ends(17, node=1)], UNKNOWN, "node 1 may still expire"),
    "hands over at the end": ([follows(0, 18.1)], HELD, ""),
    "steps down for good": ([follows(0, 17.9)], VIOLATED, ""),
    "claims without a session": ([expired(9, "0xa")], UNKNOWN, "not connected"),
    "claims after a long cut": (fault(15, 18, "partition:zookeeper"), UNKNOWN, "not connected"),
    "claims in a new session": ([expired(9, "0xa"), granted(10, 0, "0xc")], HELD, ""),
    "has a persistent znode": ([directory(LEADER)], VIOLATED, "never had an owner"),
}


@pytest.mark.parametrize(("events", "verdict", "seen"), WITHOUT_ZNODE.values(), ids=WITHOUT_ZNODE)
def test_a_leader_without_a_znode_is_checked_by_its_claims(events, verdict, seen):
    check(OWNED, [leads(0, 1), *events], verdict, seen)


LAST_HANDOVERS = {
    "a prompt release": ([follows(0, 17.2), delete(19, "0xa", LEADER)], HELD),
    "a late release": ([follows(0, 16.8), delete(19, "0xa", LEADER)], UNKNOWN),
    "a prompt successor": ([follows(0, 17.2), delete(17.3, "0xa", LEADER), create(19, "0xb", LEADER)], HELD),
    "a late successor": ([follows(0, 5), delete(5.1, "0xa", LEADER), create(19, "0xb", LEADER)], UNKNOWN),
    "a wait for the expiry": ([*ends(15), expired(19, "0xa")], HELD),
}


@pytest.mark.parametrize(("events", "verdict"), LAST_HANDOVERS.values(), ids=LAST_HANDOVERS)
def test_a_handover_at_the_end_holds_only_if_no_leader_was_overdue(events, verdict):
    check(OWNED, [create(1, "0xa", LEADER), leads(0, 1), follows(1, 1), *events], verdict)


def test_the_run_waits_until_a_path_without_a_znode_is_claimed():
    vacant = [*SESSIONS, leads(0, 1), follows(0, 19)]
    assert OWNED.pending(history([], *vacant))
    assert not OWNED.pending(history([], *vacant, leads(1, 19.5)))


@pytest.mark.parametrize(("count", "verdict", "seen"), [(1, HELD, ""), (2, HELD, ""), (3, VIOLATED, "only 2 of 3")])
def test_count_finds_a_shard_that_never_had_a_leader(count, verdict, seen):
    (invariant,) = owned_after_healing("/shards/*", count=count)
    shards = [create(1, "0xa", "/shards/a"), printed(1, 1, leads="/shards/b"), directory("/shards/c")]
    check(invariant, shards, verdict, seen)


def registers_again(t_s):
    return [granted(t_s, 0, "0xc"), create(t_s + 0.1, "0xc", "/members/c")]


REGISTRATIONS = {
    "once": ([], HELD),
    "twice in one session": ([create(19, "0xa", "/members/c")], VIOLATED),
    "the old session is alive": (registers_again(11.9), VIOLATED),
    "the old session may expire": (registers_again(12.1), UNKNOWN),
    "the old session has expired": ([*registers_again(15), expired(19, "0xa")], HELD),
    "after a restart": ([*ends(17), *registers_again(18)], UNKNOWN),
    "twice after a restart": ([*ends(17), *registers_again(18), create(19, "0xc", "/members/d")], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), REGISTRATIONS.values(), ids=REGISTRATIONS)
def test_max_count_finds_a_double_registration(events, verdict):
    members = [create(1, "0xa", "/members/a"), create(1.1, "0xb", "/members/b"), *events]
    (bounded,) = exists_after_healing("/members/*", count=2, max_count=2)
    (unbounded,) = exists_after_healing("/members/*", count=2)
    check(bounded, members, verdict)
    check(unbounded, members, HELD)


@pytest.mark.parametrize(
    ("function", "arguments", "message"),
    [
        (exists_after_healing, {"count": 3, "max_count": 2}, "2 is less than `count`"),
        (exists_after_healing, {"max_count": "2"}, "not an integer"),
        (owned_after_healing, {"count": 0}, "not a positive integer"),
        (owned_after_healing, {"count": 2}, "cannot match 2 paths"),
    ],
)
def test_rejects_an_impossible_bound(function, arguments, message):
    with pytest.raises(UsageError, match=message):
        function("/shards", **arguments)
