"""The time that does not count as recovery. Node 0 is the controller, and node 1 the new leader."""

import pytest

from kcontroller_chaos.effects import LinkCut, LinkDelay, LinkUnreliable, Pause, Starvation, ZooKeeperDown
from kcontroller_chaos.evaluation.recovery_waits import Waits
from tests.tools.histories.events import S, exits, fault
from tests.tools.histories.health import cluster, on
from tests.tools.histories.service_events import create, expired, txn

DURING = [(10 * S, 20 * S)]
TO_THE_END = [(10 * S, 30 * S)]
RESIGNS = txn(6, "0xa0", "delete", {"type": "delete", "path": "/controller", "data": None})
MOVES = [RESIGNS, create(7, "0xa2", "/controller")]


def slow(node, link, to_s=20):
    return fault(8, to_s, LinkDelay(link=link, delay_ms=500), node=node, name="slow")


WAITS = {
    "paused controller": (on(0, Pause()), DURING, DURING),
    "paused leader": (on(1, Pause()), [], DURING),
    "paused third node": (on(2, Pause()), [], []),
    "paused former controller": ([*MOVES, *on(0, Pause())], [], []),
    "skipped pause": (on(0, Pause(), end="skipped"), [], []),
    "earlier pause": (fault(4, 5, Pause(), node=0), [], []),
    "later pause": (fault(30, 40, Pause(), node=0), [], []),
    "starved controller": (on(0, Starvation()), [], []),
    "undeclared effects": (fault(10, 20, node=0, effects=None), [], []),
    "controller without ZooKeeper": (on(0, LinkCut(link="zookeeper")), DURING, []),
    "leader without ZooKeeper": (on(1, LinkCut(link="zookeeper")), [], []),
    "ZooKeeper down": (on(None, ZooKeeperDown()), DURING, []),
    "one server down": (on(None, ZooKeeperDown(servers="follower")), [], []),
    "cut from the leader": (on(0, LinkCut(link="control", peer=1)), [], DURING),
    "cut from the third node": (on(0, LinkCut(link="control", peer=2)), [], []),
    "cut from the former controller": ([*MOVES, *on(0, LinkCut(link="control", peer=1))], [], []),
    "data cut": (on(0, LinkCut(link="data")), [], []),
    "unreliable link": (on(0, LinkUnreliable(link="control")), [], []),
    "latency": (slow(0, "control"), [], []),
    "dead controller": ([exits(10, node=0)], TO_THE_END, TO_THE_END),
    "dead leader": ([exits(10, node=1)], [], TO_THE_END),
    "dead third node": ([exits(10, node=2)], [], []),
    "exit of an earlier process": ([exits(0.1, node=0)], [], []),
    "unregistered leader": ([expired(10, "0xa1")], [], TO_THE_END),
    "one candidate for controller": ([RESIGNS, *on(0, Pause()), *on(2, Pause())], [], []),
    "no candidate for controller": ([RESIGNS, *on(None, ZooKeeperDown())], DURING, DURING),
    "write in transit": ([*on(0, Pause()), *slow(0, "zookeeper")], [(11 * S, 20 * S)], DURING),
    "request in transit": ([*on(0, Pause()), *slow(1, "control")], DURING, [(11 * S, 20 * S)]),
    "request to the third node in transit": ([*on(0, Pause()), *slow(2, "control")], DURING, DURING),
    "latency before the pause": ([*on(0, Pause()), *slow(1, "control", to_s=9)], DURING, DURING),
}


@pytest.mark.parametrize(("events", "for_controller", "for_leader"), WAITS.values(), ids=WAITS)
def test_a_recovery_waits_only_for_what_certainly_prevents_it(events, for_controller, for_leader):
    waits = Waits(cluster(*events))
    assert waits.for_controller(5 * S, 30 * S) == for_controller
    assert waits.for_leader(1, 5 * S, 30 * S) == for_leader
