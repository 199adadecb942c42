"""A replica is an excused leftover only if something kept its deletion from the broker. The bound is 1 s."""

import pytest

from kcontroller_chaos.analysis.leftovers import leftovers
from kcontroller_chaos.effects import ZooKeeperDown
from kcontroller_chaos.history.read import build_history
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.cluster_duties import (
    CONTROLLER,
    MARKER,
    TOOL,
    TOPIC,
    cluster,
    cut,
    delete,
    dies,
    failover,
    missed_s,
    paused,
    request,
    restarts,
    state,
    topic,
)
from tests.tools.histories.cluster_invariants import role, stop_replica
from tests.tools.histories.events import fault

TP = TopicPartition("t", 0)
CREATED = [topic(6, [0, 1]), state(6.1, 0, [0, 1])]
MOVED = [*CREATED, topic(10, [0])]
"""The controller removes node 1 at 10 s."""
RECREATED = [delete(40, CONTROLLER, TOPIC), topic(41, [1], by=TOOL)]
CUT = cut(1, "control", connections="inbound")

CASES = {
    "never sent": (MOVED, False, [11]),
    "deleted in time": ([*MOVED, stop_replica(10.5, 1)], False, []),
    "deleted just before the write": ([*MOVED, stop_replica(9.99, 1)], False, []),
    "deleted late": ([*MOVED, stop_replica(11.1, 1)], False, [11]),
    "only stopped": ([*MOVED, stop_replica(10.5, 1, deletes=False)], False, [11]),
    "rejected by the broker": ([*MOVED, stop_replica(10.5, 1, error=56)], True, []),
    "failover within the bound": ([*MOVED, *failover(10.9)], True, []),
    "failover after the bound": ([*MOVED, *failover(11.1)], False, [11]),
    "dead broker": ([*MOVED, dies(8, 1)], True, []),
    "another dead broker": ([*MOVED, dies(8, 2)], False, [11]),
    "cut link": ([*MOVED, *CUT], True, []),
    "deleted after the cut": ([*MOVED, *CUT, stop_replica(31, 1)], False, []),
    "old role after the topic's deletion": ([*MOVED, *CUT, role(42, 1, leader=0)], True, []),
    "role in the new topic": ([*MOVED, *CUT, role(42, 1, leader=1)], False, []),
    "removed by a tool": ([*CREATED, topic(10, [0], by=TOOL)], True, []),
}
"""The events, whether the replica may block the new topic, and the missed deadlines of its deletion."""


@pytest.mark.parametrize(("events", "is_excused", "missed"), CASES.values(), ids=CASES)
def test_only_a_cause_excuses_an_undeleted_replica(events, is_excused, missed):
    assert leftovers(cluster(*events, *RECREATED)).may_block(1, TP) == is_excused
    assert missed_s("removed_replicas", *events) == missed


@pytest.mark.parametrize(("by", "is_excused"), [(TOOL, True), (CONTROLLER, False)])
def test_only_a_controllers_deletion_of_the_topic_reaches_its_replicas(by, is_excused):
    found = leftovers(cluster(*CREATED, request(39, MARKER), delete(40, by, TOPIC), topic(41, [1], by=TOOL)))
    assert found.may_block(1, TP) == is_excused
    assert not found.may_block(1, TP, 39_000_000)


UNTIMED = {
    "no fault": ([], False),
    "on the broker": (CUT, True),
    "on the controller": (paused(0), True),
    "on a third node": (paused(2), False),
    "on all links": (cut(2, "control", connections="any"), True),
    "on the broker's clients": (cut(1, "client"), False),
    "on ZooKeeper": (fault(8, 9, ZooKeeperDown(), node=2), True),
    "of unknown effect": (fault(8, 9, node=2, effects=None), True),
    "without a target": (fault(8, 9, node=None, effects=None)[::2], False),
    "just before the name is used again": (paused(1, 40.9, 50), True),
    "just after that": (paused(1, 41.1, 50), False),
    "a failover": (failover(50, node=0), True),
    "a second registration": (restarts(50, 1), True),
}


@pytest.mark.parametrize(("events", "is_excused"), UNTIMED.values(), ids=UNTIMED)
def test_without_timing_an_earlier_fault_near_the_deletion_counts(events, is_excused):
    run = cluster(*MOVED, *events, *RECREATED)
    untimed = build_history(event for event in run.events if event["kind"] != "run.timing")
    assert leftovers(untimed).may_block(1, TP) == is_excused
