"""Finds the fault or test action that explains the exit of a node's process."""

from __future__ import annotations

from collections.abc import Sequence

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.tolerances import DEFAULT_SESSION_TIMEOUT_US
from kcontroller_chaos.checking import ended_by_test, node_of
from kcontroller_chaos.effects import Exit, Halt
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    BrokerLogDirFailed,
    NodeRespawned,
    NodeStarted,
    ProcessExited,
    SessionGranted,
)

SIGKILLED = -9
KILL = "kill"
"""The only fault that ends a process in old histories, which lack `ends_process` and `statuses`."""

HALT_STATUS = 1
"""The exit status of a broker that halts."""


def exit_cause(history: History, exited: Event) -> str:
    """Names what explains this `process.exited` event, or returns an empty string."""
    if _ended_by_test(history, exited):
        return "the test"
    faults = (period.name for period in terminating_faults(history) if _explains(history, period, exited))
    return next(faults, "`respawn`" if _respawned(history, exited) else "")


def is_builtin(history: History, node: int) -> bool:
    return any(started["node"] == node for started in history.of(NodeStarted))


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
    if exited["status"] != HALT_STATUS or not is_builtin(history, exited["node"]):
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


def terminating_faults(history: History) -> list[FaultPeriod]:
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
