"""What explains that node 1 exits at 20 s, and what does not. No fault explains an internal error."""

import pytest

from kcontroller_chaos.effects import Exit, LinkCut, Pause, ZooKeeperDown
from kcontroller_chaos.evaluation.respawns import respawns
from kcontroller_chaos.invariants import named
from tests.tools.histories.events import action, at, exits, fault, history
from tests.tools.histories.exits import BUILT_IN, RESTART, disk_fault, kill, last_log_dir_fails, registers

ENDED = at(60, "run.ended")


def stop(from_s, to_s, **fields):
    return fault(from_s, to_s, Exit(graceful=True), ends_process=True, **fields)


def session(node, timeout_s):
    return at(0, "session.granted", node=node, session=f"0x{node}", timeout_ms=timeout_s * 1000)


EXITS = {
    "no fault": ([], "violated"),
    "kill": (kill(19, 21), "held"),
    "kill of another node": (kill(19, 21, node=2), "violated"),
    "kill without a target": (kill(19, 21, node=None), "violated"),
    "later kill": (kill(20.1, 21), "violated"),
    "kill with this status": (kill(19, 21, statuses=[1]), "held"),
    "kill with another status": (kill(19, 21, statuses=[-9]), "violated"),
    "kill that was skipped before": (kill(18, 19, end="skipped"), "violated"),
    "kill that was skipped afterwards": (kill(19, 21, end="skipped"), "held"),
    "two default timeouts after a kill": (kill(13, 14), "held"),
    "second exit during a kill": ([*kill(17, 21), exits(18)], "held"),
    "second exit soon after a kill": ([*kill(17, 19), exits(18)], "violated"),
    "longer after a kill": (kill(13, 13.9), "violated"),
    "two long timeouts after a kill": ([session(1, 5), *kill(9, 10)], "held"),
    "long timeout of another node": ([session(2, 5), *kill(9, 10)], "violated"),
    "stop": (stop(19, 21), "held"),
    "slow shutdown after a healed stop": (stop(1, 2), "held"),
    "stop of a process that the test replaced": ([*stop(1, 2), *RESTART], "violated"),
    "stop of another node": (stop(19, 21, node=2), "violated"),
    "stop, and another node exits first": ([*stop(18, 21), *kill(18, 21, node=2), exits(19, node=2)], "held"),
    "pause": (fault(19, 21, Pause()), "violated"),
    "cut": (fault(19, 21, LinkCut(link="zookeeper")), "violated"),
    "fault with undeclared effects": (fault(19, 21, effects=None), "violated"),
    "disk fault": (disk_fault(19, 21), "held"),
    "disk fault of another node": (disk_fault(19, 21, node=2), "violated"),
    "healed disk fault": (disk_fault(18, 19.9), "violated"),
    "halt": ([BUILT_IN, *disk_fault(17, 19), last_log_dir_fails(18)], "held"),
    "directory of another node": ([BUILT_IN, *disk_fault(17, 21), last_log_dir_fails(18, node=2)], "violated"),
    "directory fails before the fault": ([BUILT_IN, *disk_fault(17, 21), last_log_dir_fails(16)], "violated"),
    "directory fails after the fault": ([BUILT_IN, *disk_fault(17, 18), last_log_dir_fails(19)], "violated"),
    "directory fails after the exit": ([BUILT_IN, *disk_fault(17, 22), last_log_dir_fails(21)], "violated"),
    "directory of an earlier process": ([BUILT_IN, *disk_fault(17, 21), last_log_dir_fails(18), exits(19)], "violated"),
    "test kills": ([action(19, "kill", "1")], "held"),
    "test stops": ([action(19, "stop", "1")], "held"),
    "test pauses": ([action(19, "pause", "1")], "violated"),
    "test kills another node": ([action(19, "kill", "2")], "violated"),
    "test kills later": ([action(21, "kill", "1")], "violated"),
    "test kills an earlier process": ([action(10, "kill", "1"), exits(11), action(12, "restart", "1")], "violated"),
    "test restarts a program": (RESTART, "violated"),
    "test restarts a broker": ([registers(1), *RESTART, registers(11)], "violated"),
    "restarted broker fails to start": ([registers(1), *RESTART, registers(11, node=2), registers(21)], "held"),
    "a healing restarts the broker": ([action(5, "kill", "1"), *kill(4, 10), registers(9)], "violated"),
    "it heals another node": ([action(5, "kill", "1"), *kill(4, 10, node=2), registers(9)], "held"),
    "it heals before the test kills": ([*kill(4, 10), registers(9), action(11, "kill", "1")], "held"),
    "test kills the restarted process": ([*RESTART, action(10, "kill", "1")], "held"),
    "test restarts another node": ([action(18, "kill", "1"), action(19, "restart", "2")], "held"),
    "test restarts it afterwards": ([action(19, "kill", "1"), action(21, "restart", "1")], "held"),
    "test kills two nodes": ([action(17, "kill", "1"), action(18, "kill", "2"), exits(19, node=2)], "held"),
    "respawn": ([at(21, "node.respawned", node=1)], "held"),
    "respawn of another node": ([at(21, "node.respawned", node=2)], "violated"),
    "earlier respawn": ([at(19, "node.respawned", node=1)], "violated"),
}


@pytest.mark.parametrize(("events", "verdict"), EXITS.values(), ids=EXITS)
def test_an_exit_needs_a_cause_on_that_node_at_that_time(events, verdict):
    assert named("nodes-stay-up").check(history(*events, exits(20), ENDED)).verdict == verdict


NOT_READY = {
    "down during a kill": (kill(19, 21), True, "held"),
    "running during a kill": (kill(19, 21), False, "violated"),
    "kill of another node": (kill(19, 21, node=2), True, "violated"),
    "healed kill": (kill(18, 19), True, "violated"),
    "later kill": (kill(21, 22), True, "violated"),
    "failed restart": (kill(18, 19, end="not-healed"), True, "violated"),
    "pause": (fault(19, 21, Pause()), True, "violated"),
    "test stops it afterwards": ([action(21, "stop", "1")], False, "held"),
    "test stopped it before": ([action(18, "stop", "1"), action(19, "restart", "1")], False, "violated"),
    "test stops another node": ([action(21, "stop", "2")], False, "violated"),
}


@pytest.mark.parametrize(("events", "exited", "verdict"), NOT_READY.values(), ids=NOT_READY)
def test_only_a_node_that_is_meant_to_be_down_need_not_be_ready(events, exited, verdict):
    not_ready = at(20, "node.ready", node=1, why="its port is closed", exited=exited)
    assert named("nodes-stay-up").check(history(*events, not_ready, ENDED)).verdict == verdict


RESPAWNS = {
    "pause": (fault(19, 21, Pause()), "serve", "f"),
    "pause of another node": (fault(19, 21, Pause(), node=2), "serve", None),
    "pause of a peer": (fault(19, 21, Pause(), node=2), "serve {port}", "f"),
    "two timeouts after a pause": (fault(17, 18, Pause()), "serve", "f"),
    "longer after a pause": (fault(17, 17.9, Pause()), "serve", None),
    "later pause": (fault(20.1, 21, Pause()), "serve", None),
    "skipped pause": (fault(19, 21, Pause(), end="skipped"), "serve", None),
    "fault without effects": (fault(19, 21), "serve", None),
    "ZooKeeper down": (fault(19, 21, ZooKeeperDown(), node=None), "serve", "f"),
}


@pytest.mark.parametrize(("events", "command", "cause"), RESPAWNS.values(), ids=RESPAWNS)
def test_a_respawn_is_explained_only_by_a_fault_that_reaches_the_node(events, command, cause):
    run = history(session(1, 1), *events, exits(20), at(21, "node.respawned", node=1), ENDED)
    (respawn,) = respawns(run, {"command": command})
    assert respawn["fault"] == cause


@pytest.mark.parametrize("events", [kill(19, 21), stop(19, 21), fault(19, 21, effects=None)])
def test_no_fault_excuses_an_internal_error(events):
    error = at(20, "node.internal-error", writer="node-1", code="task", doing="a task", error="KeyError", raised_at="f")
    invariant = named("no-internal-errors")
    assert invariant.check(history(BUILT_IN, *events, ENDED)).verdict == "held"
    assert invariant.check(history(BUILT_IN, *events, error, ENDED)).verdict == "violated"
