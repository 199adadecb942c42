"""Decides whether a time limit aborted the run before a killed consumer can have rejoined its group.

A killed member does not leave its group, so Kafka gives its partitions to nobody until its session has expired. After a
kill at 10 s, that is at 55 s. If the next process is killed at 20 s, while it waits to join, its own session may begin
only at 55 s, and block the group until 100 s. A new coordinator starts each session again.
"""

from __future__ import annotations

from collections.abc import Sequence

from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults, workload_faults
from kcontroller_chaos.analysis.tolerances import GROUP_REBALANCE_US, GROUP_SESSION_S
from kcontroller_chaos.history.operations import CLIENT_CONSUME, OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import FaultNotHealed, NodeStarted, RunFailed, WorkloadStopping
from pytest_kcontroller.model.workload_target import targets_of_copy

GROUP_WAIT = f"Kafka waits for a killed member's `session.timeout.ms` ({GROUP_SESSION_S} s by default)"
_SESSION_US = GROUP_SESSION_S * 1_000_000


def longest_block_s(kills: int) -> int:
    """Returns how long a group can stay blocked after its last kill, given the number of kills."""
    return GROUP_SESSION_S * min(kills, 2)


def aborted_while_rejoining(history: History) -> str:
    """Explains that `ready_s` or `overtime_s` ended the run too early for a consumer. Empty if neither did."""
    failures = history.of(RunFailed)
    if len(failures) != 1:
        return ""
    failure = failures[0]
    limit = failure["limit"]
    aborted_us = failure["t_us"]  # after the nodes have stopped
    if limit == "ready_s":
        aborted_us = max((event["t_us"] for event in history.of(FaultNotHealed)), default=aborted_us)
    stopped = {event["workload"] for event in history.of(WorkloadStopping)}
    for name in applications(history):
        kill = _blocking_kill(history, name, aborted_us)
        if kill is None or name in stopped:
            continue
        if limit == "overtime_s" or (limit == "ready_s" and failure["workload"] == name):
            return _explain(limit, name, kill)
    return ""


def has_groups(history: History) -> bool:
    """Whether the run's brokers have consumer groups. Built-in brokers have none."""
    return bool(history.controllers) or not history.of(NodeStarted)


def kills_of(history: History, name: str) -> list[FaultPeriod]:
    """Returns the faults that ended a process of this workload, in order. Empty if it is no consumer."""
    application = applications(history)[name]
    if not application.input_topics:
        return []
    targets = {target for copy in range(application.copies) for target in targets_of_copy(name, copy)}
    kills = [fault for fault in workload_faults(history) if fault.target in targets and _is_kill(fault)]
    return sorted(kills, key=exited_us)


def _blocking_kill(history: History, name: str, t_us: int) -> FaultPeriod | None:
    """Returns the consumer's last kill, if its group may still have been blocked at this time."""
    kills = kills_of(history, name)
    if not kills or not has_groups(history) or t_us >= _expiry_us(history, kills) + GROUP_REBALANCE_US:
        return None
    copies = applications(history)[name].copies
    return None if _has_rejoined_early(history, name, copies, kills[-1]) else kills[-1]


def _is_kill(fault: FaultPeriod) -> bool:
    """Whether the fault ended a process.

    A `graceful_stop` counts too, because a process can exit with status 0 without leaving its group.
    """
    return bool((fault.evidence or {}).get("statuses"))


def exited_us(kill: FaultPeriod) -> int:
    return int((kill.evidence or {})["exited_us"])


def _expiry_us(history: History, kills: Sequence[FaultPeriod]) -> int:
    """Returns the latest time at which the sessions of the killed members end."""
    expiry_us = 0
    for killed_us in map(exited_us, kills):
        joined_us = min(expiry_us, killed_us + _SESSION_US)
        expiry_us = max(killed_us, joined_us) + _SESSION_US
    for fault in applied_faults(history):
        may_move_coordinator = any(map(fault.stops, fault.nodes))
        if may_move_coordinator and fault.asked_us < expiry_us:
            expiry_us = max(expiry_us, fault.to_us + _SESSION_US)
    return expiry_us


def _has_rejoined_early(history: History, name: str, copies: int, kill: FaultPeriod) -> bool:
    """Whether a restarted copy processed a record without waiting for the session, as a static member does."""
    for step in history.operations():
        if (step["workload"], step["f"], step["type"]) != (name, CLIENT_CONSUME, OK):
            continue
        was_killed = kill.target in targets_of_copy(name, step["process"] % copies)
        if was_killed and _is_from_next_process(kill, step["t_us"]) and _is_early(kill, step["t_us"]):
            return True
    return False


def _is_from_next_process(kill: FaultPeriod, t_us: int) -> bool:
    """Whether a line at `t_us` is certainly from the restarted process.

    The last lines of the killed process may be read after its exit, but before the healing ends.
    """
    return t_us > kill.end_us


def _is_early(kill: FaultPeriod, t_us: int) -> bool:
    return t_us < exited_us(kill) + _SESSION_US - GROUP_REBALANCE_US


def _explain(key: str, name: str, kill: FaultPeriod) -> str:
    return (
        f"`{key}` ended while the consumer {name} may still have been rejoining its group after {kill.name}: "
        f"{GROUP_WAIT}; remove or increase `{key}`"
    )
