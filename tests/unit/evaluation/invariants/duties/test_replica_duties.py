"""Which deadlines a cluster misses if it neglects its replicas (docs/4-internals/deadlines.md, Due work).

The bound is 1 s.
"""

import pytest

from kcontroller_chaos.effects import Exit, Halt, ZooKeeperDown
from tests.tools.histories.cluster_duties import (
    MARKER,
    PLAN,
    WORKLOAD,
    cut,
    dies,
    failover,
    led,
    listing,
    missed_s,
    orphan_on,
    paused,
    request,
    restarts,
    state,
    topic,
    violations,
)
from tests.tools.histories.events import S, at, fault
from tests.tools.histories.service_events import of_node

FIRST_LEADERS = {
    "never elected": ([topic(10, [1])], [11]),
    "elected at the deadline": ([topic(10, [1]), state(11, 1, [1])], []),
    "elected late": ([topic(10, [1]), state(11.1, 1, [1])], [11]),
    "dead replica": ([dies(8, 1), topic(10, [1])], []),
    "one live replica": ([dies(8, 1), topic(10, [1, 2])], [11]),
    "unknown broker": ([topic(10, [9])], []),
    "paused controller": ([*paused(0), topic(10, [1])], [31]),
    "being reassigned": ([topic(10, [1, 2], adding=[2])], []),
    "being deleted": ([topic(10, [1]), request(10.5, MARKER)], []),
    "only named in a plan": ([request(10, PLAN, listing(replicas=[1]))], []),
}


@pytest.mark.parametrize(("events", "missed"), FIRST_LEADERS.values(), ids=FIRST_LEADERS)
def test_a_new_partition_gets_a_leader(events, missed):
    assert missed_s("first_leaders", *events) == missed


LAGGING = led(1, [1])
EXPANSIONS = {
    "never rejoins": (LAGGING, [12]),
    "rejoins after the back-off": ([*LAGGING, state(12, 1, [1, 2])], []),
    "clients add the fetch delay": ([*LAGGING, WORKLOAD], [14]),
    "no leader": (led(-1, [1]), []),
    "unknown broker": (led(1, [1], [1, 9]), []),
    "dead follower": ([*LAGGING, dies(8, 2)], []),
    "cannot fetch": ([*LAGGING, *cut(2, "data", connections="outbound")], [32]),
    "others cannot fetch from it": ([*LAGGING, *cut(2, "data", connections="inbound")], [12]),
    "leader cannot ask the controller": ([*LAGGING, *cut(1, "control", connections="outbound")], [32]),
    "follower cannot get its role": ([*LAGGING, *cut(2, "control", connections="inbound")], [32]),
    "old replica on the follower": ([*orphan_on(2), *LAGGING], []),
    "old replica on the leader": ([*orphan_on(1), *LAGGING], []),
    "old replica elsewhere": ([*orphan_on(9), *LAGGING], [12]),
}


@pytest.mark.parametrize(("events", "missed"), EXPANSIONS.values(), ids=EXPANSIONS)
def test_a_follower_rejoins_the_isr(events, missed):
    assert missed_s("isr_expansions", *events) == missed


@pytest.mark.parametrize(("written_to", "missed"), [("t", [32]), (None, [32]), ("other", [12])])
def test_a_full_disk_excuses_a_follower_only_if_it_may_have_records_to_copy(written_to, missed):
    full_disk = fault(8, 30, Halt(), node=2)
    write = {"t_us": 9 * S, "topic": written_to}
    assert missed_s("isr_expansions", *LAGGING, *full_disk, operations=[write]) == missed


@pytest.mark.parametrize(
    ("reassignment", "signs"), [({}, ()), ({"adding": [2]}, ("awaited-replica",)), ({"removing": [2]}, ())]
)
def test_a_missed_expansion_names_both_nodes_and_a_reassignment_that_waits_for_it(reassignment, signs):
    (violation,) = violations("isr_expansions", *led(1, [1], **reassignment))
    assert violation.nodes == (2, 1)
    assert violation.signs == signs


def directory_fails(node, partition="t-0"):
    return of_node(node, 20, "broker.log-dir-offline", partitions=[partition])


IN_SYNC = led(1, [1, 2])
FAILED_FOLLOWER = [*IN_SYNC, directory_fails(2)]
LOG_DIRS = {
    "stays in the ISR": (FAILED_FOLLOWER, [21]),
    "leaves the ISR": ([*FAILED_FOLLOWER, state(21, 1, [1])], []),
    "keeps leading alone": ([*led(1, [1]), directory_fails(1)], [21]),
    "last member without a leader": ([*led(-1, [1]), directory_fails(1)], []),
    "out of sync already": ([*led(1, [0, 1], [0, 1, 2]), directory_fails(2)], []),
    "another partition": ([*IN_SYNC, directory_fails(2, "t-1")], []),
    "still being added": ([*led(1, [1, 2], adding=[2]), directory_fails(2)], []),
    "no longer assigned": ([*led(1, [1, 2], [1]), directory_fails(2)], []),
    "restarts": ([*FAILED_FOLLOWER, *restarts(20.5, 2)], []),
    "another node restarts": ([*FAILED_FOLLOWER, *restarts(20.5, 1)], [21]),
    "cannot notify": ([*FAILED_FOLLOWER, *cut(2, "zookeeper")], [31]),
    "cannot be queried": ([*FAILED_FOLLOWER, *cut(2, "control", connections="inbound")], [31]),
}


@pytest.mark.parametrize(("events", "missed"), LOG_DIRS.values(), ids=LOG_DIRS)
def test_a_replica_in_a_failed_directory_is_removed(events, missed):
    assert missed_s("failed_log_dirs", *events) == missed


def shutdown(node=1, *, done=True, tries=1, remaining=()):
    """The node shuts down from 20 s to 22 s."""
    return [
        of_node(node, 20, "node.stopping", node=node),
        of_node(node, 22, "broker.controlled-shutdown", done=done, tries=tries, remaining=remaining, why="timeout"),
    ]


def call(action, *targets, **options):
    """A call of the test in the microsecond in which the shutdown begins."""
    names = list(map(str, targets))
    return at(20, "test.action", action=action, arguments=", ".join(names), targets=names, options=options)


FAILS = shutdown(done=False)
STOPPED_BY_A_FAULT = [*FAILS, *fault(20, 30, Exit(graceful=True), name="stop")]
KEEPS_LEADING = [*IN_SYNC, *shutdown()]
SHUTDOWNS = {
    "succeeds": (shutdown(), []),
    "fails": (FAILS, [20]),
    "fails on the controller": (shutdown(0, done=False), [20]),
    "fails, and the node restarts": ([*FAILS, *restarts(30, 1)], [20]),
    "never tried": (shutdown(done=False, tries=0), []),
    "only a sole replica remains": ([*led(1, [1]), *shutdown(done=False, remaining=["t-0"])], []),
    "healthy for one bound before": ([*FAILS, *cut(1, "control", to_s=19)], [20]),
    "healthy for less": ([*FAILS, *cut(1, "control", to_s=19.1)], []),
    "the fault that stops it": (STOPPED_BY_A_FAULT, [20]),
    "a fault of unknown effect": ([*STOPPED_BY_A_FAULT, *fault(20, 30, node=2, effects=None)], []),
    "another fault as it begins": ([*STOPPED_BY_A_FAULT, *cut(0, "control", from_s=20)], []),
    "that fault on a third node": ([*STOPPED_BY_A_FAULT, *cut(2, "control", from_s=20)], [20]),
    "that fault towards a third node": ([*STOPPED_BY_A_FAULT, *cut(1, "control", from_s=20, peer=2)], [20]),
    "that fault on the data links": ([*STOPPED_BY_A_FAULT, *cut(0, "data", from_s=20)], [20]),
    "that fault on the client links": ([*STOPPED_BY_A_FAULT, *cut(1, "client", from_s=20)], [20]),
    "its link to ZooKeeper is cut": ([*STOPPED_BY_A_FAULT, *cut(1, "zookeeper", from_s=21)], []),
    "a third node's link to ZooKeeper": ([*STOPPED_BY_A_FAULT, *cut(2, "zookeeper", from_s=21)], [20]),
    "ZooKeeper is down": ([*STOPPED_BY_A_FAULT, *fault(21, 30, ZooKeeperDown(), node=None)], []),
    "a harmless fault on the controller": ([*STOPPED_BY_A_FAULT, *fault(20, 30, node=0)], [20]),
    "a fault on a workload": ([*STOPPED_BY_A_FAULT, *fault(20, 30, node=None, target="workload:own")], [20]),
    "a pause before it ends": ([*FAILS, *paused(1, from_s=22)], []),
    "that pause on a third node": ([*FAILS, *paused(2, from_s=22)], [20]),
    "a later pause": ([*FAILS, *paused(0, from_s=22.1)], [20]),
    "the test heals nothing": ([*FAILS, call("net.heal"), call("stop", 1)], [20]),
    "the test slows other nodes": ([*FAILS, call("net.slow", 0, 2, ms="1"), call("stop", 1)], [20]),
    "the test holds a node": ([*FAILS, call("hold_replication", 2), call("stop", 1)], [20]),
    "the test cuts it from the controller": ([*FAILS, call("net.cut", 1, 0), call("stop", 1)], []),
    "its request is held": ([*FAILS, of_node(0, 21, "hold.reached", point="node.request:ControlledShutdown")], []),
    "a third node's events are held": ([*FAILS, of_node(2, 21, "hold.reached", point="controller.event")], [20]),
    "controller exits meanwhile": ([*FAILS, at(21, "process.exited", node=0, status=1)], []),
    "failover meanwhile": ([*shutdown(0, done=False), *failover(21)], []),
    "elected meanwhile": ([*FAILS, *failover(21, node=1)], []),
    "failover as it ends": ([*FAILS, *failover(22)], [20]),
    "earlier failover": ([*FAILS, *failover(15)], [20]),
    "keeps leading": (KEEPS_LEADING, [20]),
    "stays in the ISR": ([*IN_SYNC, *shutdown(2)], [20]),
    "hands over": ([*KEEPS_LEADING, state(21, 2, [2])], []),
    "out of sync": ([*led(2, [2]), *shutdown()], []),
    "successor dies": ([*KEEPS_LEADING, dies(21, 2)], []),
    "successor has just joined": ([*LAGGING, state(19, 1, [1, 2]), *shutdown()], []),
    "successor is not assigned": ([*led(1, [1, 2], [1]), *shutdown()], []),
    "successor is no node": ([*led(1, [1, 9], [1, 9]), *shutdown()], []),
    "controller keeps leading": ([*led(0, [0, 1], [0, 1]), *shutdown(0)], [20]),
}


@pytest.mark.parametrize(("events", "missed"), SHUTDOWNS.values(), ids=SHUTDOWNS)
def test_an_undisturbed_shutdown_succeeds_and_hands_over(events, missed):
    assert missed_s("controlled_shutdowns", *events) == missed
