"""`rebalance-only-if-enabled`: what may have requested the preferred election at 20 s."""

import pytest

from tests.tools.histories.cluster_invariants import MARKER, TOOL, batch, check, create, delete, take_over, timing
from tests.tools.histories.events import HELD, IDLE, VIOLATED, at

NAME = "rebalance-only-if-enabled"
REQUEST = "/admin/preferred_replica_election"
DISABLED = timing({"auto.leader.rebalance.enable": False})
CAMPAIGN = [DISABLED, at(59, "run.recovery", unfinished={}, codes={}, restless=None, stored={})]


def election(reason="preferred", epoch=1):
    return batch(20, 1, "leader.elected", {"leader": 1, "leader_epoch": 1, "isr": [1]}, reason=reason, epoch=epoch)


def admin(t_s, action):
    return at(t_s, "admin.invoke", action=action, op="a")


def workload(name):
    return at(2, "workload.started", workload="w", name=name, arguments={})


def health_check(from_s, to_s):
    return at(to_s, "health.checked", since_us=from_s * 1_000_000)


CAUSES = {
    "nothing": ([], VIOLATED),
    "rebalancing is enabled": ([timing({"auto.leader.rebalance.enable": True})], IDLE),
    "a user's client": ([workload("command")], IDLE),
    "a built-in client": ([workload("produce")], VIOLATED),
    "a health check": ([health_check(19, 21)], HELD),
    "an earlier health check": ([health_check(10, 19)], VIOLATED),
    "a later health check": ([health_check(21, 22)], VIOLATED),
    "a plugin's action": ([admin(20, "mine")], IDLE),
    "a later action": ([admin(21, "mine")], VIOLATED),
    "an action that elects nobody": ([admin(10, "create_topic")], VIOLATED),
    "a pending request": ([create(20, REQUEST)], HELD),
    "a later request": ([create(21, REQUEST)], VIOLATED),
    "another kind of request": ([create(10, MARKER)], VIOLATED),
    "a request that it completes": ([create(10, REQUEST), delete(20, REQUEST)], HELD),
    "a request that it had completed": ([create(10, REQUEST), delete(19, REQUEST)], VIOLATED),
    "a request that a tool withdrew": ([create(10, REQUEST), delete(19, REQUEST, TOOL)], HELD),
    "a request to its successor": ([*take_over(5, 2), create(10, REQUEST)], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), CAUSES.values(), ids=CAUSES)
def test_a_preferred_election_needs_a_request(events, verdict):
    assert check(NAME, [*CAMPAIGN, election(), *events]).verdict == verdict


def test_a_request_that_ended_in_an_earlier_term_explains_nothing():
    events = [create(5, REQUEST), delete(6, REQUEST), *take_over(10, 1), election(epoch=2)]
    assert check(NAME, [*CAMPAIGN, *events]).verdict == VIOLATED


def test_other_elections_need_no_request():
    assert check(NAME, [*CAMPAIGN, election("offline")]).verdict == HELD


def test_the_elections_of_a_test_are_not_checked():
    assert check(NAME, [DISABLED, election()]).verdict == IDLE
