"""A node exits only because of a fault. At the end, every running broker is registered and every user program is ready.

A node violates this if it exits by itself or does not register again after losing its session. Your own service must be
ready at the end; not being ready within `ready_s` of a restart is a violation, not an environment failure.

A node may halt when its last log directory fails, if it records `broker.log-dir-failed` before healing. Kafka's brokers
record nothing, so the fault itself checks that they did not halt earlier.
"""

from __future__ import annotations

from collections.abc import Sequence

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.health.tolerances import DEFAULT_SESSION_TIMEOUT_US
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict, ended_by_test, node_of
from kcontroller_chaos.effects import Exit, Halt
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import (
    BrokerLogDirFailed,
    FaultNotHealed,
    NodeReady,
    NodeRespawned,
    NodeStarted,
    NodeStopping,
    ProcessExited,
    ProgramEnded,
    RunEnded,
    SessionGranted,
    ZkTree,
)
from pytest_kcontroller.model.text import printable

SIGKILLED = -9
KILL = "kill"
"""The only fault that ends a process in old histories, which lack `ends_process` and `statuses`."""

HALT_STATUS = 1
"""The exit status of a broker that halts."""


class NodesStayUp(Invariant):
    name = "nodes-stay-up"
    kind = LIVENESS
    expected = "a node exits only because of a fault, and every running node is registered or ready at the end"
    any_program = True
    source = "this project: an unexplained exit makes every other verdict unreliable"

    def check(self, history: History) -> Verdict:
        tree, ready = history.tree, history.of(NodeReady)
        if tree is None and not ready and not history.of(RunEnded):
            return Verdict.unknown("the run did not finish: no zk.tree event")
        checks = max(len(history.statuses), len({event["node"] for event in ready}), 1)
        found: list[Verdict] = []
        for event in unplanned_exits(history):
            seen = f"node {event['node']} exited with status {event['status']}{_reason(history, event)}"
            where = f"{_files(history, event['node'])}, {event['t_us'] / 1e6:.3f} s into the run"
            witness = {"node": event["node"], "status": event["status"], "t_us": event["t_us"]}
            found.append(Verdict.violated(checks, seen=seen, where=where, witness=witness))
        last = {event["node"]: event for event in ready if _is_relevant(history, event)}
        if unready := [event for event in last.values() if event["why"]]:
            seen = "; ".join(_not_ready(history, event) for event in unready)
            where = ", ".join(_files(history, event["node"]) for event in unready)
            witness = {key: value for key, value in unready[0].items() if key != "exited"}
            found.append(Verdict.violated(checks, seen=seen, where=where, witness=witness))
        if tree is None:
            return first_of(found, checks)
        missing = [node for node in sorted(history.statuses) if node not in tree["brokers"]]
        if missing:
            seen = f"running but not registered: {', '.join(f'node {node}' for node in missing)}"
            witness = {"missing": missing, "brokers": tree["brokers"]}
            found.append(
                Violation(
                    checks=checks,
                    seen=seen,
                    where="/brokers/ids",
                    witness=witness,
                    nodes=tuple(missing),
                    aspect="unregistered",
                )
            )
        return first_of(found, checks)


def _files(history: History, node: int) -> str:
    """Names the files that may explain an exit. A built-in node has a history on every backend, but no log on `sim`."""
    log = f"logs/node-{node}*.log"
    return f"history/node-{node}*.jsonl and, except on sim, {log}" if _is_builtin(history, node) else log


def _is_builtin(history: History, node: int) -> bool:
    return any(started["node"] == node for started in history.of(NodeStarted))


def _is_relevant(history: History, ready: Event) -> bool:
    """Whether a readiness result counts: no test has ended the node since, and no active fault had ended it."""
    terminated = any(t_us > ready["t_us"] for t_us in ended_by_test(history, ready["node"]))
    return not terminated and not (ready["exited"] and _fault_active(history, ready))


def _fault_active(history: History, ready: Event) -> bool:
    """Whether a fault that may have ended this node is still active, as in the middle of a test."""
    failed = [event["fault"] for event in history.of(FaultNotHealed) if event["t_us"] <= ready["t_us"]]
    return any(
        ready["node"] in one.nodes and one.asked_us <= ready["t_us"] < one.end_us and one.fault not in failed
        for one in _terminating_faults(history)
    )


def _not_ready(history: History, event: Event) -> str:
    if event["exited"]:
        return f"node {event['node']} was restarted, then exited unexpectedly{_last_output(history, event)}"
    return f"node {event['node']} is running but did not become ready again: {event['why']}"


def _reason(history: History, exited: Event) -> str:
    """Returns a suffix with the reason for an exit: a built-in node's error, a logged error, or a program's output."""
    steps = history.of(NodeStarted, NodeStopping)
    before = [step for step in steps if step["node"] == exited["node"] and step["t_us"] <= exited["t_us"]]
    if before and (error := before[-1].get("error")):
        return f": {printable(error)}"
    if logged := exited.get("logged"):
        return f"; the last error in its log: {printable(logged)}"
    signalled = f" (killed by signal {-exited['status']})" if exited["status"] < 0 else ""
    return signalled + _last_output(history, exited)


def _last_output(history: History, event: Event) -> str:
    """Quotes the last output of the node's most recent process that exited before the event, if any was recorded."""
    ended = [e for e in history.of(ProgramEnded) if e["node"] == event["node"] and e["t_us"] <= event["t_us"]]
    lines = [printable(line) for line in ended[-1]["last"]] if ended else []
    return f"; its last output: {' | '.join(lines)}" if lines else ""


def unplanned_exits(history: History) -> list[Event]:
    """Returns the process exits before the end of the run that no fault or test explains."""
    snapshots = [int(event["t_us"]) for event in history.of(ZkTree, NodeReady)]
    ended_us = min((int(event["t_us"]) for event in history.of(RunEnded)), default=max(snapshots, default=None))
    faults = _terminating_faults(history)

    def planned(event: Event) -> bool:
        return (
            _ended_by_test(history, event)
            or _respawned(history, event)
            or any(_explains(history, period, event) for period in faults)
        )

    exits = history.of(ProcessExited)
    return [event for event in exits if (ended_us is None or event["t_us"] < ended_us) and not planned(event)]


def _explains(history: History, period: FaultPeriod, exited: Event) -> bool:
    """Whether this fault explains the exit.

    A disk fault explains only a halt while it is active. A built-in broker must also have recorded the loss of its last
    log directory.
    """
    request = period.request
    if (
        exited["node"] not in period.nodes
        or _order(exited) < _order(request)
        or exited["status"] not in (_statuses(request) or [exited["status"]])
    ):
        return False
    if not period.has(Halt):
        return _in_reach(history, period, exited)
    if exited["status"] != HALT_STATUS or not _is_builtin(history, exited["node"]):
        return bool(exited["t_us"] <= period.end_us)
    began_us = _previous_exit_us(history, exited)
    return any(
        began_us < failed["t_us"] <= exited["t_us"] and period.asked_us <= failed["t_us"] <= period.end_us
        for failed in history.of(BrokerLogDirFailed)
        if node_of(failed) == exited["node"]
    )


def _in_reach(history: History, period: FaultPeriod, exited: Event) -> bool:
    """A request to stop explains one exit. Another fault explains any while it lasts, and the first one soon after."""
    first = not any(
        other["node"] == exited["node"] and _order(period.request) < _order(other) < _order(exited)
        for other in history.of(ProcessExited)
    )
    if not period.fired and exited["t_us"] > period.end_us:
        return False
    if any(effect.graceful for effect in period.effects_of(Exit)):
        return first
    timeouts_us = [one["timeout_ms"] * 1000 for one in history.of(SessionGranted) if one["node"] == exited["node"]]
    soon = period.reaches(exited["t_us"], max(timeouts_us, default=DEFAULT_SESSION_TIMEOUT_US))
    return bool(exited["t_us"] <= period.end_us) or (first and soon)


def _order(event: Event) -> tuple[int, int]:
    """Orders the engine's events. On `sim`, an exit and the request to stop the next process can have the same time."""
    return event["t_us"], event["seq"]


def _terminating_faults(history: History) -> list[FaultPeriod]:
    """Returns the faults that may end a process."""
    return [one for one in attempts(history) if one.fault and one.request.get("ends_process", one.kind == KILL)]


def _respawned(history: History, exited: Event) -> bool:
    """Whether the harness restarted the process because `[system]` configures that."""
    return any(
        respawn["node"] == exited["node"] and respawn["t_us"] >= exited["t_us"] for respawn in history.of(NodeRespawned)
    )


def _ended_by_test(history: History, exited: Event) -> bool:
    """Whether a test killed or stopped this process."""
    began_us = _previous_exit_us(history, exited)
    return any(began_us <= t_us <= int(exited["t_us"]) for t_us in ended_by_test(history, exited["node"]))


def _previous_exit_us(history: History, exited: Event) -> int:
    """Returns the time at which the node's previous process exited, or -1."""
    exits = history.of(ProcessExited)
    before = [int(e["t_us"]) for e in exits if e["node"] == exited["node"] and e["t_us"] < exited["t_us"]]
    return max(before, default=-1)


def _statuses(request: Event) -> Sequence[int]:
    """Returns the exit statuses that this fault can cause. An empty result allows any status."""
    statuses: Sequence[int] = request.get("statuses", (SIGKILLED,) if request["fault_kind"] == KILL else ())
    return statuses
