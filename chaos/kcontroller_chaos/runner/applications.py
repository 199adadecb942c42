"""Treats a campaign's Kafka clients as the system under test: records their crashes, and waits for their producers."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.records.commands import missing_feature
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US
from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants.applications_stay_up import ApplicationsStayUp
from kcontroller_chaos.runner.producers import Producers
from kcontroller_chaos.workloads.command.client import ClientExitError
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.topic_logs import LEADER_S, is_unwritten
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import WorkloadError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import (
    FaultAsked,
    NodeRefusedRequest,
    Record,
    RequestDisturbed,
    WorkloadCrashed,
    WorkloadRestarted,
)
from pytest_kcontroller.model.request_faults import FATAL
from pytest_kcontroller.runtime.ports import Clock

EXIT_S = 60.0
"""How long after a fatal error a program may exit, before KC_TIMEOUT_SCALE. Frameworks take half of it to shut down."""


def producer_wait_s(specs: Iterable[WorkloadSpec]) -> float:
    """Returns the longest time that `wait_for_producers` takes, before KC_TIMEOUT_SCALE."""
    commands = [spec.workload for spec in specs if isinstance(spec.workload, Command)]
    limits_s = [command.catch_up_s for command in commands if not command.catches_up]
    return AFTER_HEALING_US / 1e6 + max(limits_s) if limits_s else 0


class _Application(NamedTuple):
    command: Command
    copies: list[Copy]


class Applications:
    """The `command` workloads of a run on brokers.

    The replay of an older run lacks the `invariants` that read these events. A crash then ends the run, so it cannot hold.
    """

    def __init__(self, cluster: Cluster, feed: Feed, clock: Clock, record: Record, invariants: Collection[str]) -> None:
        self._cluster = cluster
        self._feed = feed
        self._clock = clock
        self._record = record
        self._invariants = invariants
        self._applications: dict[str, _Application] = {}
        self._used_excuses: set[int] = set()
        """The `seq` of each hit request after which a process has exited."""
        self.has_fault_begun = False
        self.producers = Producers(cluster, feed, clock, record, invariants)

    def add(self, workload: str, command: Command, copy: Copy) -> None:
        """Adds the workload's next copy."""
        self._applications.setdefault(workload, _Application(command, [])).copies.append(copy)
        self.producers.add(workload, command, copy)

    def excuse_exit(self, workload: str, copy: int, started_us: int, status: int) -> bool:
        """Records a restart if the process may have met an error after which a program may exit.

        The relay cannot tell which process sent a request, so each such error excuses the first exit that follows it.
        """
        command = self._applications[workload].command
        has_endless_input = command.consumes or any(entry.get("source") for entry in command.expect)
        if status == 0 and not has_endless_input:  # it has finished, and would repeat its work
            return False
        self._feed.poll()
        since_us = max(started_us, self._clock.now_us() - scaled(EXIT_S) * 1e6)
        asked = self._feed.of(FaultAsked.kind)
        fatal = {event["fault"] for event in asked if event["parameters"].get("error") in FATAL}
        for hit in self._feed.of(RequestDisturbed.kind):
            if hit["fault"] in fatal and hit["t_us"] >= since_us and hit["seq"] not in self._used_excuses:
                self._used_excuses.add(hit["seq"])
                self._record(WorkloadRestarted(workload=workload, copy=copy, status=status, fault=hit["fault"]))
                return True
        return False

    async def handle_failure(self, error: WorkloadError, copy: int) -> None:
        """Records a crash that a fault can have caused. Raises WorkloadError for any other failure."""
        application = self._applications[error.workload]
        cause = error.__cause__
        if isinstance(cause, ClientExitError) and self._is_under_test(application):
            log, lines = cause.launch.last_output()
            self._record(
                WorkloadCrashed(
                    workload=error.workload, copy=copy, status=cause.status, output=lines, log=f"logs/{log.name}"
                )
            )
            return

        self._feed.poll()
        why = missing_feature(build_history(self._feed.of(NodeRefusedRequest.kind)))
        if why and not await self._has_worked(application):
            what = f"the workload {error.workload} did no work, and {why}\n{error}"
            raise WorkloadError(what, workload=error.workload) from cause
        raise error

    def _is_under_test(self, application: _Application) -> bool:
        if not self.has_fault_begun or ApplicationsStayUp.name not in self._invariants:
            return False
        has_met_ready = bool(application.command.ready)  # the faults have waited for it
        return has_met_ready or any(copy.activity.succeeded for copy in application.copies)

    async def _has_worked(self, application: _Application) -> bool:
        """A client with `expect` need not print steps."""
        if any(copy.activity.has_worked for copy in application.copies):
            return True
        for entry in application.command.expect:
            if not await is_unwritten(self._cluster, entry["topic"], scaled(LEADER_S)):
                return True
        return False

    async def wait_for_producers(self, healed_us: int) -> None:
        if self.has_fault_begun:
            await self.producers.wait_at_end(healed_us)
