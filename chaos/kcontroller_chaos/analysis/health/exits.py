"""Finds the fault or test action that explains the exit of a node's process."""

from collections.abc import Sequence

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.tolerances import DEFAULT_SESSION_TIMEOUT_US
from kcontroller_chaos.checking import TERMINATING_ACTIONS, node_of
from kcontroller_chaos.effects import Exit, Halt
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.typed import FaultAskedLine, Line, ProcessExitedLine, TestActionLine
from pytest_kcontroller.model.history import (
    BrokerLogDirFailed,
    NodeRespawned,
    NodeStarted,
    ProcessExited,
    SessionGranted,
    TestAction,
)

SIGKILLED = -9
KILL = "kill"
"""The only fault that ends a process in old histories, which lack `ends_process` and `statuses`."""

HALT_STATUS = 1
"""The exit status of a broker that halts."""


def exit_cause(history: History, exited: ProcessExitedLine) -> str:
    """Names what explains this `process.exited` event, or returns an empty string."""
    if _ended_by_test(history, exited):
        return "the test"
    for period in terminating_faults(history):
        if _explains(history, period, exited):
            return period.name
    return "`respawn`" if _respawned(history, exited) else ""


def is_builtin(history: History, node: int) -> bool:
    return any(started["node"] == node for started in history.of(NodeStarted))


def _explains(history: History, period: FaultPeriod, exited: ProcessExitedLine) -> bool:
    """Whether this fault explains the exit.

    A disk fault explains only a halt while it is active. A built-in broker must also have recorded the loss of its last
    log directory.
    """
    if exited["node"] not in period.nodes or _order(exited) < _order(period.request):
        return False
    statuses = _statuses(period.request)
    if statuses and exited["status"] not in statuses:
        return False

    if not period.has(Halt):
        return _in_reach(history, period, exited)
    if exited["status"] != HALT_STATUS or not is_builtin(history, exited["node"]):
        return bool(exited["t_us"] <= period.end_us)

    began_us = _previous_exit_us(history, exited)
    failures_us = (event["t_us"] for event in history.of(BrokerLogDirFailed) if node_of(event) == exited["node"])
    return any(began_us < t_us <= exited["t_us"] and period.asked_us <= t_us <= period.end_us for t_us in failures_us)


def _in_reach(history: History, period: FaultPeriod, exited: ProcessExitedLine) -> bool:
    """Whether the exit is close enough to the fault to be explained by it.

    A request to stop explains one exit. Another fault explains any while it lasts, and the first one soon after.
    """
    is_active = exited["t_us"] <= period.end_us
    if not period.fired and not is_active:
        return False

    exits = (event for event in history.of(ProcessExited) if event["node"] == exited["node"])
    is_first = not any(_order(period.request) < _order(other) < _order(exited) for other in exits)
    if any(effect.graceful for effect in period.effects_of(Exit)):
        # No time limit: a plugin's fault may heal without waiting for a slow shutdown.
        return is_first and (is_active or not _restarted_between(history, period.request, exited))
    if is_active:
        return True

    grants = (grant for grant in history.of(SessionGranted) if grant["node"] == exited["node"])
    timeout_us = max((grant["timeout_ms"] * 1000 for grant in grants), default=DEFAULT_SESSION_TIMEOUT_US)
    return is_first and period.reaches(exited["t_us"], timeout_us)


def _order(event: Line | Event) -> tuple[int, int]:
    """Orders the engine's events. On `sim`, an exit and the request to stop the next process can have the same time."""
    return event["t_us"], event["seq"]


def terminating_faults(history: History) -> list[FaultPeriod]:
    """Returns the faults that may end a process."""
    faults = (period for period in attempts(history) if period.fault)
    return [fault for fault in faults if fault.request.get("ends_process", fault.kind == KILL)]


def _respawned(history: History, exited: ProcessExitedLine) -> bool:
    """Whether the harness restarted the process because `[system]` configures that."""
    return any(
        respawn["node"] == exited["node"] and respawn["t_us"] >= exited["t_us"] for respawn in history.of(NodeRespawned)
    )


def _ended_by_test(history: History, exited: ProcessExitedLine) -> bool:
    """Whether a test killed or stopped this process."""
    began_us = _previous_exit_us(history, exited)
    for request in _test_actions(history, exited["node"], TERMINATING_ACTIONS):
        if not began_us <= request["t_us"] <= exited["t_us"]:
            continue
        if not _restarted_between(history, request, exited) and not _healed_between(history, request, exited):
            return True
    return False


def _healed_between(history: History, request: TestActionLine, exited: ProcessExitedLine) -> bool:
    """Whether the healing of a fault restarted the broker between these events."""
    between = range(request["t_us"] + 1, exited["t_us"] + 1)
    healed = any(exited["node"] in fault.nodes and fault.end_us in between for fault in terminating_faults(history))
    return healed and any(t_us in between for t_us in _registrations_us(history, exited["node"]))


def _restarted_between(history: History, request: Event, exited: ProcessExitedLine) -> bool:
    """Whether a test restarted the node between these events. The exit of a broker that a test ends is not recorded.

    A broker must also have registered again. If it exits before that, the test gets a StartError, which it may expect.
    """
    registrations_us = _registrations_us(history, exited["node"])
    is_broker = bool(registrations_us)
    for restart in _test_actions(history, exited["node"], ["restart"]):
        if not _order(request) < _order(restart) < _order(exited):
            continue
        if not is_broker or any(restart["t_us"] < t_us <= exited["t_us"] for t_us in registrations_us):
            return True
    return False


def _test_actions(history: History, node: int, names: Sequence[str]) -> list[TestActionLine]:
    return [call for call in history.of(TestAction) if call["action"] in names and call["targets"] == [str(node)]]


def _registrations_us(history: History, node: int) -> list[int]:
    times_us = []
    for txn in history.txns:
        for op in txn.get("ops", ()):
            if op["type"].startswith("create") and op["path"] == f"/brokers/ids/{node}":
                times_us.append(txn["t_us"])
    return times_us


def _previous_exit_us(history: History, exited: ProcessExitedLine) -> int:
    """Returns the time at which the node's previous process exited, or -1."""
    exits_us = (int(event["t_us"]) for event in history.of(ProcessExited) if event["node"] == exited["node"])
    return max((t_us for t_us in exits_us if t_us < exited["t_us"]), default=-1)


def _statuses(request: FaultAskedLine | Event) -> Sequence[int]:
    """Returns the exit statuses that this fault can cause. An empty result allows any status."""
    statuses: Sequence[int] = request.get("statuses", (SIGKILLED,) if request["fault_kind"] == KILL else ())
    return statuses
