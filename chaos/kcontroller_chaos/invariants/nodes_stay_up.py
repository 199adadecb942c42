"""A node exits only because of a fault. At the end, every running broker is registered and every user program is ready.

A node violates this if it exits by itself or does not register again after losing its session. Your own service must be
ready at the end; not being ready within `ready_s` of a restart is a violation, not an environment failure.

A node may halt when its last log directory fails, if it records `broker.log-dir-failed` before healing. Kafka's brokers
record nothing, so the fault itself checks that they did not halt earlier.
"""

from dataclasses import replace

from kcontroller_chaos.analysis.health.exits import exit_cause, is_builtin, terminating_faults
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.judge import MET, VIOLATED, WAIVED, Ruling, count
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict, ended_by_test
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import NodeReadyLine, ProcessExitedLine, ZkTreeLine
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import (
    FaultNotHealed,
    NodeReady,
    NodeStarted,
    NodeStopping,
    ProcessExited,
    ProgramEnded,
    RunEnded,
    ZkTree,
)
from pytest_kcontroller.utils.text import printable


class NodesStayUp(Invariant):
    name = "nodes-stay-up"
    kind = LIVENESS
    expected = "a node exits only because of a fault, and every running node is registered or ready at the end"
    any_program = True
    source = "this project: an unexplained exit makes every other verdict unreliable"

    def check(self, history: History) -> Verdict:
        tree = history.tree
        ready = history.of(NodeReady)
        if tree is None and not ready and not history.of(RunEnded):
            return Verdict.unknown("the run did not finish: its final state is missing")

        responding = sorted({*history.statuses, *history.metadata} if history.controllers else history.statuses)
        checks = max(len(responding), len({event["node"] for event in ready}), 1)
        found: list[Verdict] = []
        rulings: list[Ruling] = []
        for exited in _exits(history):
            if cause := exit_cause(history, exited):
                rulings.append(Ruling(WAIVED, cause))
            else:
                rulings.append(Ruling(VIOLATED))
                found.append(_unexplained_exit(history, exited, checks))

        last_ready = {event["node"]: event for event in ready if _is_relevant(history, event)}
        unready = [event for event in last_ready.values() if event["why"]]
        if unready:
            found.append(_unready_nodes(history, unready, checks))
        down = {event["node"] for event in unready}

        if tree:
            missing = [node for node in responding if node not in tree["brokers"]]
            if missing:
                found.append(_unregistered_nodes(tree, missing, checks))
            down.update(missing)

        rulings += [Ruling(VIOLATED)] * len(down)
        rulings += [Ruling(MET)] * (checks - len(down))
        return replace(first_of(found, checks), obligations=count(rulings))


def _unexplained_exit(history: History, exited: ProcessExitedLine, checks: int) -> Verdict:
    seen = f"node {exited['node']} exited with status {exited['status']}{_reason(history, exited)}"
    where = f"{_files(history, exited['node'])}, {exited['t_us'] / 1e6:.3f} s into the run"
    witness = {"node": exited["node"], "status": exited["status"], "t_us": exited["t_us"]}
    return Verdict.violated(checks, seen=seen, where=where, witness=witness)


def _unready_nodes(history: History, unready: list[NodeReadyLine], checks: int) -> Verdict:
    seen = "; ".join(_not_ready(history, event) for event in unready)
    where = ", ".join(_files(history, event["node"]) for event in unready)
    witness = {key: value for key, value in unready[0].items() if key != "exited"}
    return Verdict.violated(checks, seen=seen, where=where, witness=witness)


def _unregistered_nodes(tree: ZkTreeLine, missing: list[int], checks: int) -> Violation:
    names = ", ".join(f"node {node}" for node in missing)
    return Violation(
        checks=checks,
        seen=f"running but not registered: {names}",
        where="/brokers/ids",
        witness={"missing": missing, "brokers": tree["brokers"]},
        nodes=tuple(missing),
        aspect="unregistered",
    )


def _files(history: History, node: int) -> str:
    """Names the files that may explain an exit. A built-in node has a history on every backend, but no log on `sim`."""
    log = f"logs/node-{node}*.log"
    return f"history/node-{node}*.jsonl and, except on sim, {log}" if is_builtin(history, node) else log


def _is_relevant(history: History, ready: NodeReadyLine) -> bool:
    """Whether a readiness result counts: no test has ended the node since, and no active fault had ended it."""
    terminated = any(t_us > ready["t_us"] for t_us in ended_by_test(history, ready["node"]))
    return not terminated and not (ready["exited"] and _fault_active(history, ready))


def _fault_active(history: History, ready: NodeReadyLine) -> bool:
    """Whether a fault that may have ended this node is still active, as in the middle of a test."""
    failed = [event["fault"] for event in history.of(FaultNotHealed) if event["t_us"] <= ready["t_us"]]
    return any(
        ready["node"] in attempt.nodes
        and attempt.asked_us <= ready["t_us"] < attempt.end_us
        and attempt.fault not in failed
        for attempt in terminating_faults(history)
    )


def _not_ready(history: History, event: NodeReadyLine) -> str:
    if event["exited"]:
        return f"node {event['node']} was restarted, then exited unexpectedly{_last_output(history, event)}"
    return f"node {event['node']} is running but did not become ready again: {event['why']}"


def _reason(history: History, exited: ProcessExitedLine) -> str:
    """Returns a suffix with the reason for an exit: a built-in node's error, a logged error, or a program's output."""
    steps = history.of(NodeStarted, NodeStopping)
    before = [step for step in steps if step["node"] == exited["node"] and step["t_us"] <= exited["t_us"]]
    error = before[-1].get("error") if before else None
    if error:
        return f": {printable(error)}"
    if logged := exited.get("logged"):
        return f"; the last error in its log: {printable(logged)}"
    signalled = f" (killed by signal {-exited['status']})" if exited["status"] < 0 else ""
    return signalled + _last_output(history, exited)


def _last_output(history: History, event: NodeReadyLine | ProcessExitedLine) -> str:
    """Quotes the last output of the node's most recent process that exited before the event, if any was recorded."""
    ended = [end for end in history.of(ProgramEnded) if end["node"] == event["node"] and end["t_us"] <= event["t_us"]]
    lines = [printable(line) for line in ended[-1]["last"]] if ended else []
    return f"; its last output: {' | '.join(lines)}" if lines else ""


def _exits(history: History) -> list[ProcessExitedLine]:
    """Returns the process exits before the end of the run."""
    snapshots = [int(event["t_us"]) for event in history.of(ZkTree, NodeReady)]
    last_snapshot_us = max(snapshots, default=FOREVER)
    ended_us = min((int(event["t_us"]) for event in history.of(RunEnded)), default=last_snapshot_us)
    return [event for event in history.of(ProcessExited) if event["t_us"] < ended_us]
