"""Which fault explains the exit before a respawn (docs/4-internals/figures.md, Respawns). The session timeout is 1 s."""

import pytest

from kcontroller_chaos.effects import Pause, ZooKeeperDown, ZooKeeperIsolation
from kcontroller_chaos.evaluation.respawns import respawn_notes, respawns
from tests.tools.histories.cluster_verdicts import granted
from tests.tools.histories.events import S, at, exits, history, observed_fault

ALONE = {"command": ["serve", "{zk}"]}
PEERS = {"command": ["serve", "{peers}"]}
PEER_PAUSED = observed_fault(11, 30, Pause(), node=2, name="peer")
ISOLATION = observed_fault(10, 30, ZooKeeperIsolation(), node=None, evidence={"servers": [1]})


def uses(server):
    return at(0, "session.moved", node=1, session="0x1", server=server)


CAUSES = {
    "no fault": (PEERS, [], None),
    "active fault": (ALONE, observed_fault(10, 30, Pause()), "f"),
    "healed two timeouts before": (ALONE, observed_fault(10, 18, Pause()), "f"),
    "healed earlier": (ALONE, observed_fault(10, 17.9, Pause()), None),
    "later fault": (ALONE, observed_fault(20.5, 30, Pause()), None),
    "fault without effects": (PEERS, observed_fault(10, 30), None),
    "undeclared effects": (ALONE, observed_fault(10, 30, node=2, effects=None), "f"),
    "ZooKeeper down": (ALONE, observed_fault(10, 30, ZooKeeperDown(), node=None), "f"),
    "own server isolated": (ALONE, [uses(1), *ISOLATION], "f"),
    "another server isolated": (ALONE, [uses(2), *ISOLATION], None),
    "server of a peer isolated": (PEERS, [uses(2), *ISOLATION], "f"),
    "another node, without ports": (ALONE, PEER_PAUSED, None),
    "another node, with peers": (PEERS, PEER_PAUSED, "peer"),
    "another node, with a port": ({"env": {"PORT": "{port}"}}, PEER_PAUSED, "peer"),
    "another node, with templates": ({"templates": ["server.cfg"]}, PEER_PAUSED, "peer"),
    "own fault before a later one": (PEERS, [*observed_fault(10, 30, Pause()), *PEER_PAUSED], "f"),
    "latest own fault": (ALONE, [*observed_fault(10, 30, Pause()), *observed_fault(11, 30, Pause(), name="g")], "g"),
}


@pytest.mark.parametrize(("system", "events", "cause"), CAUSES.values(), ids=CAUSES)
def test_a_fault_explains_only_an_exit_that_it_can_have_caused(system, events, cause):
    run = history(granted(1), *events, exits(20, 1, 7), at(21, "node.respawned", node=1))
    assert respawns(run, system) == [{"node": 1, "status": 7, "exited_us": 20 * S, "fault": cause}]


def test_an_entry_needs_the_exit_and_the_respawn_of_one_node():
    assert respawns(history(exits(20, 1), at(21, "node.respawned", node=2)), ALONE) == []


def respawn(t_s, cause=None, status=1, node=1):
    return {"node": node, "status": status, "exited_us": t_s * S, "fault": cause}


NOTES = {
    "explained": ([respawn(1, "f")], "once (exit status 1); explained by f"),
    "several causes": (
        [respawn(1, "f"), respawn(2, "f"), respawn(3, "g", 2)],
        "3 times (2 times with status 1, once with status 2); explained by f, g",
    ),
    "one unexplained": (
        [respawn(1, "f"), respawn(2)],
        "2 times (exit status 1); no fault explains the exit at 2.000 s",
    ),
    "two unexplained": (
        [respawn(1), respawn(2)],
        "2 times (exit status 1); no fault explains 2 of the exits, the first at 1.000 s",
    ),
}


@pytest.mark.parametrize(("entries", "expected"), NOTES.values(), ids=NOTES)
def test_each_node_has_a_note_on_its_own_exits(entries, expected):
    first, second = respawn_notes([respawn(0, node=2), *entries])
    assert first == f"node 1 exited by itself and was restarted {expected}"
    assert second.startswith("node 2 ")
