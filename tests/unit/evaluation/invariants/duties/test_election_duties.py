"""Which deadlines a controller misses if it omits an election (docs/4-internals/deadlines.md, Due work).

The bound is 1 s.
"""

import json

import pytest

from tests.tools.histories.cluster_duties import (
    CONTROLLER,
    ELECTION,
    MARKER,
    PLAN,
    TOOL,
    delete,
    dies,
    failover,
    led,
    listing,
    missed_s,
    paused,
    request,
    selector,
    state,
    topic,
)
from tests.tools.histories.events import at
from tests.tools.histories.service_events import of_node, put


def admin(t_s, action="request_elect_preferred", name=""):
    return at(t_s, "admin.invoke", action=action, topic=name)


def prefers(t_s, leader, *, partition=0, epoch=1):
    return of_node(0, t_s, "selector.preferred", topic="t", partition=partition, leader=leader, epoch=epoch)


DISPLACED = led(2, [1, 2])
DEFINES_PREFERRED = [selector("preferred"), of_node(0, 0, "selector.defines-preferred")]
ADMIN_REQUESTS = {
    "ignored": ([*DISPLACED, admin(20)], [21]),
    "for this topic": ([*DISPLACED, admin(20, name="t")], [21]),
    "for another topic": ([*DISPLACED, admin(20, name="u")], []),
    "another action": ([*DISPLACED, admin(20, "elect_unclean")], []),
    "carried out": ([*DISPLACED, admin(20), state(20.9, 1, [1, 2])], []),
    "carried out late": ([*DISPLACED, admin(20), state(21, 1, [1, 2])], [21]),
    "in sync for one bound": ([*DISPLACED, admin(11)], [12]),
    "in sync for less": ([*DISPLACED, admin(10.9)], []),
    "leads already": ([*led(1, [1, 2]), admin(20)], []),
    "out of sync": ([*led(2, [2]), admin(20)], []),
    "no leader": ([*led(-1, [1]), admin(20)], []),
    "no replicas": ([*led(2, [2], []), admin(20)], []),
    "dead": ([*DISPLACED, admin(20), dies(20.5, 1)], []),
    "controller pauses": ([*DISPLACED, admin(20), *paused(0, 19.5, 19.6)], []),
    "earlier failover": ([*DISPLACED, admin(20), *failover(15)], [21]),
    "later failover": ([*DISPLACED, admin(20), *failover(25)], [21]),
    "selector for another reason": ([*DISPLACED, admin(20), selector("offline")], [21]),
}


@pytest.mark.parametrize(("events", "missed"), ADMIN_REQUESTS.values(), ids=ADMIN_REQUESTS)
def test_a_preferred_election_that_a_client_requests(events, missed):
    assert missed_s("preferred_elections", *events) == missed


LISTED = request(20, ELECTION, listing())
HANDLED = delete(22, CONTROLLER, ELECTION)
ZNODE_REQUESTS = {
    "deleted without an election": ([LISTED, HANDLED], [23]),
    "carried out": ([LISTED, state(21, 1, [1, 2]), HANDLED], []),
    "state changes on arrival": ([LISTED, state(20, 2, [1, 2]), HANDLED], []),
    "still open": ([LISTED], []),
    "withdrawn": ([LISTED, delete(22, TOOL, ELECTION)], []),
    "rewritten": ([LISTED, put(22, CONTROLLER, ELECTION, listing())], []),
    "written into an earlier request": ([put(20, TOOL, ELECTION, listing()), HANDLED], []),
    "another topic": ([request(20, ELECTION, listing("u")), HANDLED], []),
    "unreadable": ([request(20, ELECTION, "{"), HANDLED], []),
    "another znode": ([request(20, PLAN, listing()), delete(22, CONTROLLER, PLAN)], []),
    "healthy for one bound before": ([*paused(0, to_s=19), LISTED, HANDLED], [23]),
    "healthy for less": ([*paused(0, to_s=19.1), LISTED, HANDLED], []),
    "deleted by the next controller": ([*paused(0), LISTED, *failover(21), delete(22, "0xa2", ELECTION)], [23]),
}


@pytest.mark.parametrize(("events", "missed"), ZNODE_REQUESTS.values(), ids=ZNODE_REQUESTS)
def test_a_controller_deletes_the_request_only_after_the_election(events, missed):
    assert missed_s("preferred_elections", *DISPLACED, *events) == missed


SELECTOR_CALLS = {
    "not asked": ([], [21]),
    "keeps the leader": ([prefers(20.1, 2)], []),
    "declines": ([prefers(20.1, -1)], []),
    "chooses another leader": ([prefers(20.1, 1)], [21]),
    "asked about another partition": ([prefers(20.1, 2, partition=1)], [21]),
    "asked earlier": ([prefers(15, 2)], [21]),
    "asked before the last change": ([prefers(15, 2), state(19.5, 2, [2])], []),
    "asked after the next change": ([state(20.5, 2, [2]), prefers(30, 2)], []),
    "no leader": ([state(15, -1, [2])], []),
}


@pytest.mark.parametrize(("events", "missed"), SELECTOR_CALLS.values(), ids=SELECTOR_CALLS)
def test_a_selector_that_defines_preferred_leaders_is_asked(events, missed):
    assert missed_s("preferred_elections", *DEFINES_PREFERRED, *DISPLACED, admin(20), *events) == missed


def elects(t_s, leader, reason):
    return of_node(0, t_s, "leader.elected", topic="t", partition=0, leader=leader, epoch=1, reason=reason)


CHOICES = {
    "its choice": ([prefers(19, 1), elects(20, 1, "preferred")], []),
    "another leader": ([prefers(19, 2), elects(20, 1, "preferred")], [21]),
    "another first leader": ([prefers(19, 2), elects(20, 1, "new")], [21]),
    "first leader left to the controller": ([prefers(19, -1), elects(20, 1, "new")], []),
    "declined election": ([prefers(19, -1), elects(20, 1, "preferred")], [21]),
    "choice of another term": ([prefers(19, 1, epoch=0), elects(20, 1, "preferred")], [21]),
    "choice for an earlier election": ([prefers(15, 1), elects(16, 1, "new"), elects(20, 1, "preferred")], [21]),
    "election for another reason": ([prefers(19, 2), elects(20, 1, "offline")], []),
}


@pytest.mark.parametrize(("events", "missed"), CHOICES.values(), ids=CHOICES)
def test_only_a_selector_that_defines_preferred_leaders_binds_the_controller(events, missed):
    assert missed_s("selected_leaders", *DEFINES_PREFERRED, *events) == missed
    assert missed_s("selected_leaders", selector("preferred"), *events) == []


def rebalancing(interval_s, percent=10):
    return {
        "auto.leader.rebalance.enable": True,
        "leader.imbalance.check.interval.seconds": interval_s,
        "leader.imbalance.per.broker.percentage": percent,
    }


def takes_over(t_s):
    return of_node(0, t_s, "controller.failover")


def second_topic(replicas, leader):
    return [topic(6, replicas, name="u"), state(6.5, leader, [leader], name="u")]


REBALANCES = {
    "disabled": ([], rebalancing(10) | {"auto.leader.rebalance.enable": False}, []),
    "never": ([], rebalancing(10), [21]),
    "within an interval": ([state(21, 1, [1, 2])], rebalancing(10), []),
    "at the threshold": (second_topic([1], 1), rebalancing(10, 50), []),
    "over the threshold": (second_topic([1], 1), rebalancing(10, 49), [21]),
    "over it from 30 s": ([*second_topic([1, 2], 1), state(30, 2, [2], name="u")], rebalancing(10, 50), [41]),
    "partitions of others do not count": (second_topic([2, 1], 1), rebalancing(10, 50), [21]),
    "a new partition is not displaced": ([topic(6, [1], name="u")], rebalancing(10, 50), []),
    "nor a marked one": ([*second_topic([1, 2], 2), request(7, "/admin/delete_topics/u")], rebalancing(10, 50), []),
    "unknown partitions do not count": ([request(7, PLAN, listing("u", replicas=[1]))], rebalancing(10, 50), [21]),
    "a selector has no threshold": (DEFINES_PREFERRED, rebalancing(10, 100), [21]),
    "not even for a first replica": ([*DEFINES_PREFERRED, *second_topic([2], 2)], rebalancing(10, 100), [17.5, 21]),
    "being deleted": ([request(15, MARKER)], rebalancing(10), []),
    "first check": ([takes_over(20)], rebalancing(300), [26]),
    "first check, displaced for one bound": ([takes_over(6)], rebalancing(300), [12]),
    "first check, displaced for less": ([takes_over(20), state(24.1, 2, [1, 2])], rebalancing(300), []),
    "first check elects": ([takes_over(20), state(25.9, 1, [1, 2])], rebalancing(300), []),
    "first check elects late": ([takes_over(20), state(26, 1, [1, 2])], rebalancing(300), [26]),
    "term ends before the first check": ([takes_over(20), *failover(21)], rebalancing(300), []),
    "term ends after the first check": ([takes_over(20), *failover(26)], rebalancing(300), [26]),
    "short interval waits for the first check": ([takes_over(10), state(15.9, 1, [1, 2])], rebalancing(1), []),
    "but no longer": ([takes_over(10)], rebalancing(1), [16, 16]),
}


@pytest.mark.parametrize(("events", "config", "missed"), REBALANCES.values(), ids=REBALANCES)
def test_leaders_are_rebalanced_at_the_next_check(events, config, missed):
    assert missed_s("rebalances", *DISPLACED, *events, config=config) == missed


UNCLEAN = "unclean.leader.election.enable"
OWN = "topics/t"
DEFAULT = "brokers/<default>"


def written(t_s, entity, value):
    values = {} if value is None else {UNCLEAN: value}
    return put(t_s, TOOL, f"/config/{entity}", json.dumps({"version": 1, "config": values}))


def notified(t_s, entity, value):
    """Writes the config half a second before its notification."""
    change = json.dumps({"version": 2, "entity_path": entity})
    return [written(t_s - 0.5, entity, value), request(t_s, "/config/changes/config_change_0000000000", change)]


UNCLEAN_ELECTIONS = {
    "forbidden": (False, [], []),
    "allowed": (True, [], [11]),
    "carried out": (True, [state(11, 2, [2])], []),
    "no live replica": (True, [dies(9, 2)], []),
    "requested": (False, [admin(20, "elect_unclean")], [21]),
    "topic allows it": (False, notified(20, OWN, "true"), [21]),
    "another topic allows it": (False, notified(20, "topics/u", "true"), []),
    "no notification": (False, [written(9, OWN, "true")], []),
    "no notification, well before the loss": (False, [written(8.9, OWN, "true")], [11]),
    "allowed again": (True, notified(20, OWN, "true"), [11]),
    "topic forbids it in time": (True, [written(11, OWN, "false")], []),
    "topic forbids it late": (True, [written(11.1, OWN, "false")], [11]),
    "topic sets something else": (True, notified(7, OWN, None), [11]),
    "unreadable config": (True, [put(7, TOOL, f"/config/{OWN}", "{")], []),
    "false is removed": (True, [*notified(7, OWN, "false"), *notified(20, OWN, None)], []),
    "false is deleted before": (True, [written(6, OWN, "false"), delete(7, TOOL, f"/config/{OWN}")], [11]),
    "default allows it": (False, notified(20, DEFAULT, "true"), [21]),
    "default without a notification": (False, [written(7, DEFAULT, "true")], []),
    "default forbids it": (True, notified(7, DEFAULT, "false"), []),
    "default sets something else": (True, notified(11, DEFAULT, None), [11]),
    "topic overrides the default": (False, [*notified(7, OWN, "false"), *notified(20, DEFAULT, "true")], []),
    "default does not notify a topic": (False, [written(15, OWN, "true"), *notified(20, DEFAULT, "true")], []),
    "same default": (True, [written(7, OWN, "false"), written(15, OWN, None), *notified(20, DEFAULT, "true")], []),
    "a broker has its own value": (True, notified(7, "brokers/0", "false"), []),
    "a broker sets something else": (True, notified(7, "brokers/0", None), [11]),
}


@pytest.mark.parametrize(("static", "events", "missed"), UNCLEAN_ELECTIONS.values(), ids=UNCLEAN_ELECTIONS)
def test_an_unclean_election_is_due_once_it_is_allowed_and_triggered(static, events, missed):
    assert missed_s("unclean_elections", dies(8, 1), *led(-1, [1]), *events, config={UNCLEAN: static}) == missed


@pytest.mark.parametrize(("allowed_s", "missed"), [(7, []), (10, []), (20, [21])])
def test_adding_a_replica_triggers_no_unclean_election(allowed_s, missed):
    events = [dies(8, 1), *led(-1, [1], adding=[2]), *notified(allowed_s, OWN, "true")]
    assert missed_s("unclean_elections", *events) == missed
