"""The `log_dir_failure` fault, which fails one of a broker's log directories.

Evidence: the exit status and the expired session, or a znode under `/log_dir_event_notification`.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._halting import HALT_STATUS, HaltingFault, find_halt
from kcontroller_chaos.feed import Event, writer_is
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.injection import Evidence, Injection, KeyProblem, Placement
from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.cluster.capabilities import DISKS, REPORTS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import MAX_LOG_DIRS
from pytest_kcontroller.model.history import (
    BrokerLogDirOffline,
    FaultAsked,
    FaultHealed,
    FaultNotApplied,
    FaultNotHealed,
    FaultNotObserved,
    FaultObserved,
    FaultSkipped,
)
from pytest_kcontroller.zookeeper.znodes import LOG_DIR_EVENT

AUTO = -1
_OBSERVED_OR_ENDED = tuple(
    step.kind for step in (FaultObserved, FaultNotObserved, FaultNotApplied, FaultSkipped, FaultHealed, FaultNotHealed)
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LogDirFailure(HaltingFault):
    """Fails one of the node's log directories; the broker notices on its next read or write there. It continues without
    those replicas, or halts if that was its last directory. Healing restores the directory and restarts the broker.
    """

    kind = "log_dir_failure"
    example = """\
[[faults]]
kind = "log_dir_failure"
target = "leader-of:orders-0"
at_s = 2
"""
    directory: int = parameter(
        AUTO,
        "index of the log directory, from 0; -1 picks the one that holds the target partition (leader-of:TOPIC-N), or "
        "else the first that holds a replica",
        least=AUTO,
        most=MAX_LOG_DIRS - 1,
    )

    def declared_effects(self) -> Sequence[effects.Effect]:
        return effects.LogDirOffline(), effects.Halt()

    def check_placement(self, at: Placement) -> KeyProblem | None:
        if self.directory >= at.log_dirs:
            what = f"the cluster's nodes have log_dirs = {at.log_dirs}, numbered from 0"
            return "directory", what, "increase `log_dirs`, or choose another directory"
        return HaltingFault.check_placement(self, at)

    async def inject(self, on: Injection) -> None:
        """Fails a log directory. Stores in `on.kept` its name and whether it was the last live one."""
        disks = on.cluster.capability(DISKS, on.node)
        count = on.cluster.log_dirs
        if self.directory >= count:
            raise EnvironmentFailure(f"node {on.node} has no such log directory: it has {count}, numbered from 0")
        if not on.cluster.has(REPORTS) and (other := _unobserved(on)) is not None:
            raise EnvironmentFailure(
                f"node {on.node} has not yet reported the log directory failure from {other}, and its reports do not "
                "name the directory",
                hint=f'wait for that report: when = "observed:{other}"',
            )
        live = disks.log_dirs_of(on.node)
        name = self._select_directory(on, live)
        disks.fail_log_dir(on.node, name)
        on.kept += [name, list(live) == [name]]

    def _select_directory(self, on: Injection, live: Mapping[str, Collection[str]]) -> str:
        names = log_dir_names(on.cluster.log_dirs)
        if self.directory != AUTO:
            return names[self.directory]
        holding_target = [name for name, partitions in live.items() if on.target.partition(":")[2] in partitions]
        if not (
            candidates := holding_target or [name for name, partitions in live.items() if partitions] or list(live)
        ):
            raise EnvironmentFailure(f"all log directories of node {on.node} have failed already")
        return candidates[0]

    async def observe(self, on: Injection) -> Evidence:
        """Waits for the node's I/O error event and its notification in ZooKeeper; for the last directory, for a halt."""
        if on.cluster.log_dirs == 1 or on.kept[1:] == [True]:
            return await HaltingFault.observe(self, on)
        evidence: dict[str, Any] = {}
        if on.cluster.has(REPORTS):
            failure = await on.feed.wait(lambda event: _is_failure_event(event, on), since=on.since)
            evidence = {key: failure[key] for key in ("directory", "partitions", "code", "file")}
        notification = await on.feed.wait(lambda event: _is_notification(event, on), since=on.since)
        return {
            **evidence,
            "zxid": notification["zxid"],
            "session": notification["session"],
            "t_us": notification["t_us"],
        }

    async def verify_active(self, on: Injection) -> None:
        if on.cluster.log_dirs > 1 and on.kept and on.kept[0] in on.cluster.capability(DISKS).log_dirs_of(on.node):
            raise EnvironmentFailure(f"the failed log directory {on.kept[0]} of node {on.node} is usable again")
        if on.cluster.log_dirs == 1 or on.kept[1:] == [True]:
            await HaltingFault.verify_active(self, on)
        elif not on.cluster.has(REPORTS):
            _verify_not_halted(on)

    def repair_disk(self, on: Injection) -> None:
        if on.kept:
            on.cluster.capability(DISKS).repair_log_dir(on.node, on.kept[0])

    async def heal(self, on: Injection) -> None:
        """Restarts the broker, because a running broker never uses a failed directory again."""
        if on.cluster.log_dirs > 1 and on.kept and on.node in on.cluster.running:
            try:
                status = await on.cluster.stop_node(on.node)
            finally:
                self.repair_disk(on)
            if status in on.cluster.stop_statuses:  # otherwise something else killed it in the meantime
                await on.cluster.restart(on.node)
                return
        if on.cluster.log_dirs == 1 or on.kept[1:] == [True]:
            await HaltingFault.heal(self, on)
        else:
            self.repair_disk(on)

    def allowed_exit_statuses(self, cluster: Cluster) -> tuple[int, ...] | None:
        """Allows a halt and, with several directories, the clean stop that `heal` performs."""
        return (HALT_STATUS,) if cluster.log_dirs == 1 else (HALT_STATUS, *cluster.stop_statuses)

    @property
    def parameters(self) -> dict[str, Any]:
        return {} if self.directory == AUTO else {"directory": self.directory}


def _unobserved(on: Injection) -> str | None:
    """Returns the id of another log_dir_failure on this node that has not been observed yet."""
    on.feed.poll()
    waiting: dict[str, None] = {}
    for event in on.feed.events:
        if event["kind"] == FaultAsked.kind and event["fault_kind"] == LogDirFailure.kind and on.node in event["nodes"]:
            waiting[event["fault"]] = None
        elif event["kind"] in _OBSERVED_OR_ENDED:
            waiting.pop(event["fault"], None)
    return next((fault for fault in waiting if fault != on.fault), None)


def _verify_not_halted(on: Injection) -> None:
    """Raises EnvironmentFailure if the node halted with a live directory. For built-in nodes, `nodes-stay-up` checks
    this.
    """
    live = on.cluster.capability(DISKS).log_dirs_of(on.node)
    if find_halt(on) is not None and on.node not in on.cluster.running and live:
        raise EnvironmentFailure(f"node {on.node} has halted despite healthy log directories: {', '.join(live)}")


def _is_failure_event(event: Event, on: Injection) -> bool:
    """Matches the node's event for the failed directory, or for any directory if nothing was injected."""
    return bool(
        event["kind"] == BrokerLogDirOffline.kind
        and writer_is(event["writer"], on.node)
        and event["directory"] in (on.kept[:1] or [event["directory"]])
    )


def _is_notification(event: Event, on: Injection) -> bool:
    """Matches a log directory notification from any of the node's sessions, as the original one may have ended."""
    return bool(
        event["kind"] == ZkTxn.kind
        and event["session"] in [hex(session.session_id) for session in on.cluster.sessions(on.node)]
        and any(op.get("path", "").startswith(LOG_DIR_EVENT) for op in event.get("ops") or ())
    )
