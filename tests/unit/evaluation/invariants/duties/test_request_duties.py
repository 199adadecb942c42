"""Which deadlines a controller misses if it ignores a request (docs/4-internals/deadlines.md, Due work).

The bound is 1 s.
"""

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
    topic,
    violations,
)
from tests.tools.histories.service_events import of_node, put

NOTIFICATION = "/isr_change_notification/isr_change_0000000000"
NOTIFIED = request(20, NOTIFICATION)
MARKED = request(20, MARKER)
ZNODES = {
    "notification stays": ([NOTIFIED], [21]),
    "notification is deleted": ([NOTIFIED, delete(21, CONTROLLER, NOTIFICATION)], []),
    "paused controller": ([NOTIFIED, *paused(0)], [31]),
    "paused broker": ([NOTIFIED, *paused(1)], [21]),
    "election request stays": ([request(20, ELECTION, listing())], [21]),
    "unreadable election request": ([request(20, ELECTION, "{")], []),
    "a plan may stay": ([request(20, PLAN, listing(replicas=[1]))], []),
    "marker of an unknown topic": ([MARKED], [21]),
    "marker of a topic that only a plan names": ([request(10, PLAN, listing(replicas=[1])), MARKED], [21]),
    "deletion waits for a replica": ([topic(10, [1]), MARKED, *paused(1)], [31]),
    "but not for another broker": ([topic(10, [1]), topic(11, [2], name="u"), MARKED, *paused(2)], [21]),
    "nor for a former replica": ([topic(10, [2]), topic(11, [1]), MARKED, *paused(2)], [21]),
    "unless a tool removed it": ([topic(10, [2]), topic(11, [1], by=TOOL), MARKED, *paused(2)], [31]),
    "which a failover forgets": ([topic(10, [2]), topic(11, [1], by=TOOL), *failover(15, 0), MARKED, *paused(2)], [21]),
    "later replica": ([topic(10, [1]), MARKED, delete(25, CONTROLLER, MARKER), topic(26, [2]), *paused(2)], [21]),
}


@pytest.mark.parametrize(("events", "missed"), ZNODES.values(), ids=ZNODES)
def test_a_request_znode_is_deleted(events, missed):
    assert missed_s("request_znodes", *events) == missed


def raises(t_s, exception):
    return of_node(0, t_s, "controller.event-failed", event="E", error=f"{exception}: t-0", exception=exception)


FAILOVER_FAILS = of_node(1, 40, "controller.resigned", failover_error="KeyError: t-0")
SIGNS = {
    "deletion": (MARKER, [], ("topic-deletion",)),
    "election": (ELECTION, [raises(20, "KeyError")], ("election-request",)),
    "no leader": (ELECTION, [raises(20, "NoSuchElementError")], ("election-request", "leaderless-election")),
    "failovers fail alike": (NOTIFICATION, [raises(20.9, "KeyError"), FAILOVER_FAILS], ("fails-failovers",)),
    "failovers fail otherwise": (NOTIFICATION, [raises(20, "NoSuchElementError"), FAILOVER_FAILS], ()),
    "earlier error": (NOTIFICATION, [raises(19.9, "KeyError"), FAILOVER_FAILS], ()),
    "later error": (NOTIFICATION, [raises(21, "KeyError"), FAILOVER_FAILS], ()),
}


@pytest.mark.parametrize(("path", "events", "signs"), SIGNS.values(), ids=SIGNS)
def test_an_ignored_request_has_the_signs_of_its_cause(path, events, signs):
    (violation,) = violations("request_znodes", request(20, path, listing()), *events)
    assert violation.witness["path"] == path
    assert violation.signs == signs


ON_NODE_1 = led(1, [1], [1])
MOVE = listing(replicas=[2])
REQUESTED = [*ON_NODE_1, request(20, PLAN, MOVE)]
STARTED = topic(21, [2, 1], adding=[2], removing=[1])
CAUGHT_UP = led(1, [1, 2], [2, 1], adding=[2], removing=[1])
REASSIGNMENTS = {
    "no request": (ON_NODE_1, []),
    "ignored": (REQUESTED, [21]),
    "started": ([*REQUESTED, STARTED], []),
    "started with another target": ([*REQUESTED, topic(21, [0, 1], adding=[0], removing=[1])], [22]),
    "removed": ([*REQUESTED, delete(21, CONTROLLER, PLAN)], []),
    "entry for the current replicas stays": ([*ON_NODE_1, request(20, PLAN, listing(replicas=[1]))], [21]),
    "entry for an unknown topic stays": ([request(20, PLAN, MOVE)], [21]),
    "target in sync": (CAUGHT_UP, [11]),
    "completed": ([*CAUGHT_UP, topic(11, [2])], []),
    "target partly in sync": (led(1, [1], adding=[2]), []),
    "dead target": ([*led(1, [1, 2], adding=[2]), dies(8, 2)], []),
    "dead old replica": ([*CAUGHT_UP, dies(8, 1)], [11]),
}


@pytest.mark.parametrize(("events", "missed"), REASSIGNMENTS.values(), ids=REASSIGNMENTS)
def test_a_reassignment_starts_and_completes(events, missed):
    assert missed_s("reassignments", *events) == missed


PLANS = {
    "created": ([request(20, PLAN, MOVE)], ()),
    "changed by a client": ([put(20, TOOL, PLAN, MOVE)], ("changed-plan",)),
    "changed by the controller": ([put(20, CONTROLLER, PLAN, MOVE)], ()),
    "changed earlier": ([put(15, TOOL, PLAN, "{}"), put(20, CONTROLLER, PLAN, MOVE)], ()),
    "changed later": ([request(20, PLAN, MOVE), put(30, TOOL, PLAN, "{}")], ()),
    "another request is changed": ([put(15, TOOL, ELECTION), request(20, PLAN, MOVE)], ()),
}


@pytest.mark.parametrize(("events", "signs"), PLANS.values(), ids=PLANS)
def test_only_an_entry_that_a_client_wrote_into_an_existing_plan_is_marked(events, signs):
    (violation,) = violations("reassignments", *ON_NODE_1, *events)
    assert "to move t-0 to [2]" in violation.seen
    assert violation.signs == signs


def reassignment(step, target, *, node=0, partition=0):
    return of_node(node, 20, f"reassignment.{step}", topic="t", partition=partition, target=target)


ACCEPTED = reassignment("requested", [2])
ACCEPTANCES = {
    "never written": ([ACCEPTED], [21]),
    "written": ([ACCEPTED, STARTED], []),
    "nothing to change": ([reassignment("requested", [1])], []),
    "another partition": ([reassignment("requested", [2], partition=1)], []),
    "failed": ([ACCEPTED, reassignment("failed", [2])], []),
    "another request failed": ([ACCEPTED, reassignment("failed", [0])], [21]),
    "the term ends": ([ACCEPTED, *failover(20.5, node=0)], []),
    "accepted as the term begins": ([ACCEPTED, *failover(19.9, node=0)], [21]),
    "accepted by a deposed controller": ([ACCEPTED, *failover(15)], []),
}


@pytest.mark.parametrize(("events", "missed"), ACCEPTANCES.values(), ids=ACCEPTANCES)
def test_an_accepted_reassignment_is_written_in_that_term(events, missed):
    assert missed_s("accepted_reassignments", *ON_NODE_1, *events) == missed
