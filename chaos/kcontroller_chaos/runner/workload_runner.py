"""Runs the client workloads of a campaign, stops them, and performs the final reads."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.history.operations import CATCH_UP, EXITED
from kcontroller_chaos.runner.applications import Applications
from kcontroller_chaos.runner.consumer_limits import is_consumer, limit_after_kills_s
from kcontroller_chaos.runner.fault_runner import describe_exception
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.final_reads import FinalRead
from kcontroller_chaos.workloads.process import OperationRecorder, Process
from kcontroller_chaos.workloads.produce import Produce
from kcontroller_chaos.workloads.workload import Workload, recorded_keys
from pytest_kcontroller.cluster.capabilities import BROKERS, REPORTS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError, WorkloadError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import Record, WorkloadExited, WorkloadStarted, WorkloadStopping
from pytest_kcontroller.model.workload_target import targets_of_copy
from pytest_kcontroller.runtime.nursery import Nursery, wait_done
from pytest_kcontroller.runtime.plugin_guard import (
    CANCEL_GRACE_S,
    CallAborted,
    CancellationIgnoredError,
    await_guarded,
)
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.timeouts import within

if TYPE_CHECKING:
    from kcontroller_chaos.runner.expected_messages import ExpectedMessages

POLL_US = 100_000


@dataclass(slots=True)
class _Group:
    """Workloads that stop together."""

    stopping: asyncio.Event = field(default_factory=asyncio.Event)
    running: dict[str, list[asyncio.Task[None]]] = field(default_factory=dict)
    """The tasks of each workload."""
    commands: list[str] = field(default_factory=list)
    """Those of the workloads that run a user's client."""
    stop_s: float = 0.0

    def is_running(self) -> bool:
        return any(not task.done() for tasks in self.running.values() for task in tasks)


class WorkloadRunner:
    """The workloads of one run. Their tasks belong to `tasks`, so a workload that raises ends the run.

    With `applications`, the commands are under test, and their crashes need not end it.
    """

    def __init__(
        self,
        cluster: Cluster,
        clock: Clock,
        record: Record,
        recorder: OperationRecorder,
        tasks: Nursery,
        applications: Applications | None = None,
    ) -> None:
        self._applications = applications
        self._cluster = cluster
        self._clock = clock
        self._record = record
        self._tasks = tasks
        self._recorder = recorder
        self._first = _Group()
        self._last = _Group()
        """A user's consumers stop last."""
        self._consumers: dict[str, Command] = {}
        self._expected: ExpectedMessages | None = None
        self._ready: list[asyncio.Event] = []
        self._first_acks: list[tuple[asyncio.Event, int]] = []
        """For each client of a producer with `ready_s`: its first acknowledgement, and the time at which the wait ends."""
        self._ids: list[str] = []
        """The workloads that this runner started. In a test, several runners share the recorder."""
        self._final: list[tuple[WorkloadSpec, Process]] = []
        self._specs: dict[Copy, WorkloadSpec] = {}
        self.targets: dict[str, tuple[Command, list[Copy]]] = {}
        """The workload and the copies that each `workload:` target names."""

    def start(self, specs: Sequence[WorkloadSpec], seed: int) -> None:
        commands = {spec.id: spec.workload for spec in specs if isinstance(spec.workload, Command)}
        if any(command.expect for command in commands.values()):
            from kcontroller_chaos.runner.expected_messages import ExpectedMessages  # imports the tests' checker

            self._expected = ExpectedMessages(self._cluster, self._clock, self._recorder, commands)
        for spec in specs:
            self._record_start(spec)
            self._ids.append(spec.id)
            if isinstance(spec.workload, Command) and spec.workload.consumes:
                self._consumers[spec.id] = spec.workload
            group = self._group(spec)
            if isinstance(spec.workload, Command):
                group.commands.append(spec.id)
            group.stop_s = max(group.stop_s, spec.stop_s)

            running = group.running.setdefault(spec.id, [])
            for number in range(spec.processes):
                process = self._process(spec, seed, number)
                if isinstance(spec.workload, Command):
                    copy = self._add_copy(spec.workload, process)
                    self._specs[copy] = spec
                    work = self._run_copy(spec, spec.workload, process, copy)
                else:
                    work = _call(spec, "run", spec.workload.run, process)
                if isinstance(spec.workload, Produce) and spec.workload.ready_s:
                    until_us = self._clock.now_us() + round(scaled(spec.workload.ready_s) * 1e6)
                    self._first_acks.append((process._ready, until_us))
                running.append(self._tasks.start(work, name=f"workload {spec.id}/{number}"))
            if type(spec.workload).final_read is not Workload.final_read:
                self._final.append((spec, self._process(spec, seed, 0, final=True)))

    def _record_start(self, spec: WorkloadSpec) -> None:
        workload = spec.workload
        self._record(
            WorkloadStarted(
                workload=spec.id,
                name=workload.kind,
                arguments=recorded_keys(workload),
                request_timeout_s=workload.effective_request_timeout_s() if isinstance(workload, Produce) else None,
                session_timeout_ms=self._cluster.session_timeout_ms if self._cluster.has(BROKERS) else None,
            )
        )

    def _add_copy(self, command: Command, process: Process) -> Copy:
        copy = Copy(process._ready)
        if self._applications is not None:
            self._applications.add(process.workload, command, copy)
            copy.restarts_after = partial(self._restarts_after, self._applications, process, copy)
        if command.ready:
            self._ready.append(copy.ready)
        for target in targets_of_copy(process.workload, process.number):
            _, copies = self.targets.setdefault(target, (command, []))
            copies.append(copy)
        return copy

    def _restarts_after(
        self, applications: Applications, process: Process, copy: Copy, started_us: int, status: int
    ) -> bool:
        if not applications.excuse_exit(process.workload, process.number, started_us, status):
            return False
        copy.ready.clear()
        copy.ready_again_s = self.ready_again_s(copy)
        return True

    async def _run_copy(self, spec: WorkloadSpec, command: Command, process: Process, copy: Copy) -> None:
        try:
            await _call(spec, "run", partial(command.run_copy, copy=copy), process)
        except WorkloadError as error:
            if self._applications is None:
                raise
            await self._applications.handle_failure(error, process.number)
        else:
            if process.running:
                self._record(WorkloadExited(workload=spec.id, copy=process.number))
        finally:
            copy.finished = True

    async def wait_until_ready(self) -> None:
        """Waits for every client that has `ready`. One that does not get ready raises in its own task.

        A producer that is not served within its `ready_s` is no error: the run measures that as an outage.
        """
        for ready in self._ready:
            await ready.wait()
        for acknowledged, until_us in self._first_acks:
            with suppress(TimeoutError):
                async with within(max(0, until_us - self._clock.now_us()) / 1e6):
                    await acknowledged.wait()

    def ready_again_s(self, copy: Copy) -> float:
        """Returns the time for a copy to meet `ready` again, if a fault ends its process now."""
        return limit_after_kills_s(self._specs[copy], "ready_s", self._killed_members(planned=1))

    def _catch_up_s(self) -> dict[str, float]:
        kills = self._killed_members()
        return {spec.id: limit_after_kills_s(spec, "catch_up_s", kills) for spec in self._specs.values()}

    def _killed_members(self, planned: int = 0) -> int:
        """Counts over all consumers, because they may share a group. Built-in brokers have no groups."""
        if self._cluster.has(REPORTS):
            return 0
        return planned + sum(copy.restarts for copy, spec in self._specs.items() if is_consumer(spec))

    async def mark_healed(self) -> None:
        """Call it once the last fault has healed."""
        if self._expected is not None:
            await self._expected.find_empty_outputs()

    def _group(self, spec: WorkloadSpec) -> _Group:
        return self._last if is_consumer(spec) else self._first

    def _process(self, spec: WorkloadSpec, seed: int, number: int, *, final: bool = False) -> Process:
        return Process(
            cluster=self._cluster,
            clock=self._clock,
            rng=NamedRng(seed).stream(f"workload/{spec.id}/{'final' if final else number}"),
            workload=spec.id,
            number=number,
            partitions=spec.partitions,
            _recorder=self._recorder,
            _stopping=self._group(spec).stopping,
            _final=final,
        )

    async def stop(self) -> None:
        """Stops the workloads. A user's consumers first get time to process what the others had acknowledged."""
        await self._stop(self._first)
        if self._last.running:
            since_us = self._clock.now_us()
            catch_ups = [self._tasks.start(self._catch_up(name), name=f"catch-up {name}") for name in self._consumers]
            for task in catch_ups:
                await wait_done(task)
            if self._expected is not None:
                await self._expected.wait(since_us, self._last.is_running, self._catch_up_s())
            await self._stop(self._last)

    async def _stop(self, group: _Group) -> None:
        """Lets the operations in progress finish. Those that take too long are cancelled and recorded as `info`."""
        if not group.stopping.is_set():
            for name in group.commands:
                exited = [number for number, task in enumerate(group.running[name]) if task.done()]
                self._record(WorkloadStopping(workload=name, copies=len(group.running[name]), exited_copies=exited))
        group.stopping.set()

        running = [task for tasks in group.running.values() for task in tasks]
        with suppress(TimeoutError):
            async with within(scaled(group.stop_s)):
                for task in running:
                    await wait_done(task)
        for task in running:
            task.cancel()
        for task in running:
            await wait_done(task)
        self._recorder.abandon_open(group.running)

    async def _catch_up(self, name: str) -> None:
        consumer = self._consumers[name]
        recorder = self._recorder
        operation = recorder.invoke(name, 0, CATCH_UP, {})
        deadline_us = self._clock.now_us() + round(scaled(self._catch_up_s()[name]) * 1e6)
        missing = {topic: recorder.acknowledged[topic] for topic in consumer.consumes}
        while True:
            missing = {topic: values - recorder.processed[name, topic] for topic, values in missing.items()}
            if not any(missing.values()):
                return operation.ok()
            if all(task.done() for task in self._last.running[name]):
                return operation.fail(EXITED)
            if self._clock.now_us() >= deadline_us:
                return operation.fail("TIMED_OUT")
            await self._clock.sleep_us(POLL_US)

    async def read_back(self) -> None:
        """Performs the final reads of all partitions that were written, concurrently."""
        written = set(self._recorder.written)
        if topics := self._recorder.command_topics:  # a client need not print its partitions
            written.update(tp for tp in (await self._cluster.tree()).partitions if tp.topic in topics)
        reads = [
            FinalRead(self._cluster, self._clock, self._recorder, partition, number)
            for number, partition in enumerate(sorted(written))
        ]
        reading = [self._tasks.start(_read(read), name=f"final read {read.partition}") for read in reads]
        for task in reading:
            await wait_done(task)
        if self._expected is not None:
            await self._expected.store_logs()

    async def final_reads(self) -> EnvironmentFailure | None:
        """Calls `final_read` of each workload in turn. Returns the first failure, so that the run can still be completed."""
        try:
            for spec, process in self._final:
                await _call(spec, "final_read", spec.workload.final_read, process)
        except EnvironmentFailure as failure:
            return failure
        finally:
            self._recorder.abandon_open(self._ids)
        return None


async def _read(read: FinalRead) -> None:
    try:
        await read.run()
    except KControllerError as error:
        raise EnvironmentFailure(f"the final read of {read.partition} failed: {error}") from error


async def _call(spec: WorkloadSpec, name: str, method: Callable[[Process], Awaitable[None]], process: Process) -> None:
    """Calls a method of the workload. Raises WorkloadError, naming the plugin, for anything that it raises."""
    plugin = "" if isinstance(spec.workload, Command) else f" (plugin {spec.plugin})"
    failed = f"the workload {spec.id}{plugin} failed"
    try:
        await await_guarded(lambda: method(process), grace_s=scaled(CANCEL_GRACE_S))
    except CancellationIgnoredError as ignored:
        raise WorkloadError(f"{failed}: {name}() {ignored}", workload=spec.id) from None
    except KControllerError as error:
        raise WorkloadError(f"{failed}: {error}", workload=spec.id) from error
    except (Exception, SystemExit, CallAborted) as error:
        raise WorkloadError(f"{failed}: {describe_exception(name, error)}", workload=spec.id) from error
