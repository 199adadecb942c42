"""The deadlines for giving a partition a live leader, and for removing a dead broker from its state."""

import pytest

from tests.tools.histories.cluster_invariants import (
    CLUSTER,
    TOOL,
    assign,
    check,
    declines,
    elects,
    expire,
    missed,
    register,
    state,
    take_over,
    timing,
)
from tests.tools.histories.events import HELD, IDLE, VIOLATED, at

LEADER_DIES = [state(5, 2, [1, 2], 1), expire(10, 2)]
LAST_MEMBER_DIES = [state(5, 2, [2], 1), expire(10, 2)]
UNCLEAN = timing({"unclean.leader.election.enable": True})


def selector(reason):
    return at(0, "plugin.chosen", plugin="mine", reason=reason)


ADDS_3 = [UNCLEAN, assign(6, [2]), *LAST_MEMBER_DIES, assign(20, [2, 3])]
ELECTIONS = {
    "at the deadline": ([*LEADER_DIES, state(11, 1, [1], 2)], []),
    "late": ([*LEADER_DIES, state(11.1, 1, [1], 2)], [(1, 11)]),
    "no leader at all": ([state(10, -1, [1, 2], 1)], [(1, 11), (2, 11)]),
    "no live in-sync replica": (LAST_MEMBER_DIES, []),
    "the last member returns": ([*LAST_MEMBER_DIES, state(10.5, -1, [2], 2), register(20, 2)], [(2, 21)]),
    "the member is no longer a replica": ([assign(6, [2]), *LEADER_DIES], []),
    "a replica that is not a node": ([assign(6, [1, 2, 9]), *LEADER_DIES], [(1, 11)]),
    "unclean election": ([UNCLEAN, *LAST_MEMBER_DIES], [(1, 11)]),
    "a selector that did not decline": ([UNCLEAN, selector("offline"), *LAST_MEMBER_DIES], [(1, 11)]),
    "the selector declined": ([*LEADER_DIES, declines(10)], []),
    "it declined several": ([*LEADER_DIES, declines(10, "u-0 t-0")], []),
    "it declined another partition": ([*LEADER_DIES, declines(10, "t-1")], [(1, 11)]),
    "it declined too late": ([*LEADER_DIES, declines(11.1)], [(1, 11)]),
    "it declined an earlier election": ([*LEADER_DIES, declines(4), elects(5)], [(1, 11)]),
    "an added replica starts no election": (ADDS_3, []),
    "its registration does": ([*ADDS_3, expire(25, 3), register(30, 3)], [(3, 31)]),
    "a failover does": ([*ADDS_3, *take_over(30, 3)], [(3, 31)]),
}


@pytest.mark.parametrize(("events", "deadlines"), ELECTIONS.values(), ids=ELECTIONS)
def test_a_replica_that_may_lead_is_elected_within_a_bound(events, deadlines):
    assert missed(check("leaders-in-time", events), "broker") == deadlines


def test_each_replica_of_a_new_partition_may_lead():
    verdict = check("leaders-in-time", [assign(10, [2, 3], TOOL, "create")], CLUSTER)
    assert missed(verdict, "broker") == [(2, 11), (3, 11)]


def test_a_timely_election_is_one_check_however_many_replicas_may_lead():
    events = [assign(10, [2, 3], TOOL, "create"), state(11, 2, [2, 3], kind="create")]
    assert check("leaders-in-time", events, CLUSTER).checks == 1


def test_an_election_that_never_became_due_is_no_check():
    assert check("leaders-in-time", ADDS_3).checks == check("leaders-in-time", []).checks


REMOVALS = {
    "at the deadline": ([expire(10, 2), state(11, 1, [1], 1)], HELD),
    "late": ([expire(10, 2), state(11.1, 1, [1], 1)], VIOLATED),
    "the last member still leads": (LAST_MEMBER_DIES, VIOLATED),
    "the last member stays in the ISR": ([*LAST_MEMBER_DIES, state(10.5, -1, [2], 2)], HELD),
    "a replica outside the ISR": ([assign(5, [1, 2, 3]), expire(10, 3)], IDLE),
    "no longer a replica": ([assign(5, [1]), expire(10, 2)], IDLE),
}


@pytest.mark.parametrize(("events", "verdict"), REMOVALS.values(), ids=REMOVALS)
def test_a_dead_broker_is_removed_within_a_bound(events, verdict):
    assert check("dead-leave-isr-in-time", events).verdict == verdict


REMOVED = [expire(10, 2), state(10.5, 1, [1], 1)]
SIGNS = {
    "never removed": ([expire(10, 2)], ()),
    "kept by a write as it died": ([expire(10, 2), state(10, 1, [2, 1])], ()),
    "added again": ([*REMOVED, state(20, 1, [1, 2], 1)], ("rejoined",)),
    "elected": ([*REMOVED, state(20, 2, [2], 2)], ()),
    "in the first state": ([expire(0.9, 2)], ()),
}


@pytest.mark.parametrize(("events", "signs"), SIGNS.values(), ids=SIGNS)
def test_only_a_dead_follower_that_was_added_to_the_isr_has_rejoined(events, signs):
    assert check("dead-leave-isr-in-time", events).signs == signs
