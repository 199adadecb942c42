"""Treats a campaign's Kafka clients as the system under test: records their crashes, and waits for their work."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, NamedTuple

from kcontroller_chaos.analysis.clients.records.commands import missing_feature
from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.invariants.applications.applications_stay_up import ApplicationsStayUp
from kcontroller_chaos.runner.applications.producers import Producers
from kcontroller_chaos.workloads.command.client import ClientExitError
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.placeholders import named_ports
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.process import OperationRecorder
from pytest_kcontroller.cluster.capabilities import CLIENT_RELAY
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import WorkloadError
from pytest_kcontroller.infra.progress import report_progress
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import (
    FaultAsked,
    NodeRefusedRequest,
    Record,
    RequestDisturbed,
    TrafficRequests,
    WorkloadCrashed,
    WorkloadRestarted,
)
from pytest_kcontroller.model.request_faults import FATAL
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.utils.wording import abridge

if TYPE_CHECKING:
    from kcontroller_chaos.runner.applications.consumers import ConsumerWaits
    from kcontroller_chaos.runner.applications.watch import Watch

EXIT_S = 60.0
"""How long after a fatal error a program may exit, before KC_TIMEOUT_SCALE. Frameworks take half of it to shut down."""
REPORT_US = 25_000_000

_ADDRESSES = ("bootstrap", "nodes", "security", "zk")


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
        self._watch: Watch | None = None
        self._consumers: ConsumerWaits | None = None
        self.has_fault_begun = False
        self._producers = Producers(cluster, feed, clock, record, invariants)

    def add(self, workload: str, command: Command, copy: Copy) -> None:
        """Adds the workload's next copy."""
        self._applications.setdefault(workload, _Application(command, [])).copies.append(copy)
        self._producers.add(workload, command, copy)

    def follow(
        self, specs: Sequence[WorkloadSpec], recorder: OperationRecorder, tasks: Nursery, deadline_us: int
    ) -> None:
        """Call it once the workloads have been started. No wait for a consumer lasts beyond `deadline_us`."""
        if not any(command.consumes or command.expect for command, _ in self._applications.values()):
            return
        # Most campaigns do not need the checkers that these import.
        from kcontroller_chaos.runner.applications.consumers import ConsumerWaits
        from kcontroller_chaos.runner.applications.watch import Watch

        self._watch = Watch(self._cluster, self._feed, self._clock, recorder, specs)
        self._watch.start(tasks)
        self._consumers = ConsumerWaits(self._watch, self._feed, self._clock, recorder, specs, deadline_us)

    def rejoin_s(self, workload: str) -> float:
        """Returns how long a consumer may wait for its group if a fault ends its process now."""
        consumer = None if self._watch is None else self._watch.consumers.all.get(workload)
        return 0 if consumer is None else consumer.rejoin_us / 1e6

    def is_helper(self, workload: str) -> bool:
        """Whether the command only serves others, as a database does: it has no address, and reports no record."""
        command, copies = self._applications[workload]
        is_client = any(map(command.uses, _ADDRESSES)) or named_ports(command.placeholders)
        is_driver = any(copy.activity.is_producer for copy in copies)
        return not (is_client or is_driver or command.consumes or command.expect)

    def excuse_exit(self, workload: str, copy: int, started_us: int, status: int) -> bool:
        """Records a restart if the process may have met an error after which a program may exit.

        The relay cannot tell which process sent a request, so each such error excuses the first exit that follows it.
        """
        if (
            status == 0 and not self._applications[workload].command.input_topics
        ):  # it has finished, and would repeat its work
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
        """Records the crash of an application that is under test. Raises WorkloadError for any other failure."""
        cause = error.__cause__
        if isinstance(cause, ClientExitError) and await self._is_under_test(error.workload):
            log, lines = cause.launch.last_output()
            self._record(
                WorkloadCrashed(
                    workload=error.workload, copy=copy, status=cause.status, output=lines, log=f"logs/{log.name}"
                )
            )
            return

        self._feed.poll()
        why = missing_feature(build_history(self._feed.of(NodeRefusedRequest.kind)))
        if why and not self._has_worked(error.workload):
            what = f"the workload {error.workload} did no work, and {why}\n{error}"
            raise WorkloadError(what, workload=error.workload) from cause
        raise error

    async def _is_under_test(self, workload: str) -> bool:
        if ApplicationsStayUp.name not in self._invariants:
            return False
        command, copies = self._applications[workload]
        has_met_ready = bool(command.ready)  # the faults have waited for it
        if self.has_fault_begun and (has_met_ready or any(copy.activity.succeeded for copy in copies)):
            return True
        if self._watch is not None and not self._has_worked(workload):  # the run may not have seen its output yet
            application = self._watch.commands[workload]
            await self._watch.wait_for_read([*sorted(application.input_topics), *application.outputs])
        return self._has_worked(workload)

    def _has_worked(self, workload: str) -> bool:
        if any(copy.activity.has_worked for copy in self._applications[workload].copies):
            return True
        if self._watch is None:
            return False
        consumer = self._watch.consumers.all.get(workload)
        return self._watch.has_output(workload) or (consumer is not None and consumer.first_us is not None)

    def _is_running(self, workload: str) -> bool:
        return not all(copy.finished for copy in self._applications[workload].copies)

    async def wait_for_start(self) -> None:
        async with Nursery() as tasks:
            if self._applications and self._cluster.has(CLIENT_RELAY):
                tasks.start(self._report_waits(), name="report waits")
            await self._producers.wait_for_start()
            if self._consumers is not None:
                await self._consumers.wait_for_start(self._is_running)

    async def _report_waits(self) -> None:
        """These waits can take minutes, so it says what is missing."""
        reported = ""
        while True:
            await self._clock.sleep_us(REPORT_US)
            awaited = self._awaited()
            report_progress(f"the application has not begun to work; waiting for {awaited}")
            if awaited != reported:
                self._report_logs()
            reported = awaited

    def _awaited(self) -> str:
        if not self._feed.of(TrafficRequests.kind):
            return "it to connect to Kafka; check that it takes its address from {bootstrap}"
        if self._watch is None or not self._watch.consumers.all:
            return "its first output"
        if unread := self._watch.unread_inputs:
            return f"it to read {abridge(unread)}"
        return "its first output; check that it accepts the input's value"

    def _report_logs(self) -> None:
        for workload, (_, copies) in self._applications.items():
            if copies[0].client is None or self.is_helper(workload) or self._has_worked(workload):
                continue
            log, lines = copies[0].client.launch.last_output()
            if lines:
                report_progress("\n    ".join([f"the last lines of {log}:", *lines]))

    async def wait_before_restart(self, workload: str) -> None:
        """For a `produce` workload, it waits for all consumers."""
        await self._producers.wait_before_restart(workload)
        if self._consumers is not None and self._watch is not None:
            for name in self._watch.consumers.all:
                if name == workload or workload not in self._applications:
                    await self._consumers.wait_before_restart(name)

    async def wait_after_faults(self, healed_us: int) -> None:
        """Lets the input and the producers go on."""
        if self.has_fault_begun:
            await self._producers.wait_at_end(healed_us)
        if self._consumers is not None:
            await self._consumers.wait_for_input(healed_us)

    async def wait_for_consumers(self) -> None:
        if self._consumers is not None:
            await self._consumers.wait_at_end(self._is_running)

    async def store_sinks(self) -> None:
        if self._watch is not None:
            await self._watch.store_sinks()

    async def store_topics(self) -> None:
        if self._watch is not None:
            await self._watch.store_topics()
