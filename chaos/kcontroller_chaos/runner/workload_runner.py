"""Runs the client workloads of a campaign, stops them, and performs the final reads."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Container, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.runner.applications.waits import Applications
from kcontroller_chaos.runner.fault_runner import describe_exception
from kcontroller_chaos.runner.order import POLL_US
from kcontroller_chaos.workloads.command.client import ClientExitError
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.final_reads import FinalRead
from kcontroller_chaos.workloads.process import OperationRecorder, Process
from kcontroller_chaos.workloads.produce import Produce
from kcontroller_chaos.workloads.workload import Workload, recorded_keys
from pytest_kcontroller.cluster.capabilities import BROKERS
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

_SHIFT_PER_MS = 7919
"""A database may outlive a run. Its rows would pass for the next run's outputs, if that had the same values of `{n}`."""


@dataclass(slots=True)
class _Running:
    """A workload that has been started."""

    spec: WorkloadSpec
    stopping: asyncio.Event = field(default_factory=asyncio.Event)
    tasks: list[asyncio.Task[None]] = field(default_factory=list)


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
        self._running: dict[str, _Running] = {}
        """The workloads that this runner started. In a test, several runners share the recorder."""
        self._is_stopping = False
        self._ready: list[asyncio.Event] = []
        self._first_acks: list[tuple[asyncio.Event, int]] = []
        """For each client of a producer with `ready_s`: its first acknowledgement, and the time at which the wait ends."""
        self._final: list[tuple[WorkloadSpec, Process]] = []
        self._specs: dict[Copy, WorkloadSpec] = {}
        self.targets: dict[str, tuple[Command, list[Copy]]] = {}
        """The workload and the copies that each `workload:` target names."""
        self.producers = defaultdict[str, list[Process]](list)
        """The clients of each `produce` workload."""

    def start(self, specs: Sequence[WorkloadSpec], seed: int, held_back: Container[str | None] = ()) -> None:
        """The copies whose targets are in `held_back` wait for their `scale_out`."""
        commands = [spec.workload for spec in specs if isinstance(spec.workload, Command)]
        if any("command" in entry for command in commands for entry in command.expect):
            self._recorder.number_shift = self._clock.wall_ms() * _SHIFT_PER_MS
        for spec in specs:
            self._record_start(spec)
            running = self._running[spec.id] = _Running(spec)
            for number in range(spec.processes):
                process = self._process(spec, seed, number)
                if isinstance(spec.workload, Command):
                    copy = self._add_copy(spec.workload, process, held_back)
                    self._specs[copy] = spec
                    work = self._run_copy(spec, spec.workload, process, copy)
                else:
                    work = _call(spec, "run", spec.workload.run, process)
                if isinstance(spec.workload, Produce):
                    self.producers[spec.id].append(process)
                if isinstance(spec.workload, Produce) and spec.workload.ready_s:
                    until_us = self._clock.now_us() + round(scaled(spec.workload.ready_s) * 1e6)
                    self._first_acks.append((process._ready, until_us))
                running.tasks.append(self._tasks.start(work, name=f"workload {spec.id}/{number}"))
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

    def _add_copy(self, command: Command, process: Process, held_back: Container[str | None]) -> Copy:
        _, own_target = targets_of_copy(process.workload, process.number)
        copy = Copy(process._ready, record=self._record, is_held_back=own_target in held_back)
        if self._applications is not None:
            self._applications.add(process.workload, command, copy)
            copy.restarts_after = partial(self._restarts_after, self._applications, process, copy)
        if command.ready and not copy.is_held_back:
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
            while copy.is_held_back and process.running:
                await self._clock.sleep_us(POLL_US)
            if not copy.is_held_back:
                await _call(spec, "run", partial(command.run_copy, copy=copy), process)
        except WorkloadError as error:
            if self._applications is None:
                raise
            has_lost_its_server = self._is_stopping and isinstance(error.__cause__, ClientExitError)
            if not (has_lost_its_server and self._applications.is_helper(spec.id)):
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
        spec = self._specs[copy]
        assert isinstance(spec.workload, Command)
        return spec.workload.ready_s + (0 if self._applications is None else self._applications.rejoin_s(spec.id))

    def _process(self, spec: WorkloadSpec, seed: int, number: int, *, final: bool = False) -> Process:
        return Process(
            cluster=self._cluster,
            clock=self._clock,
            rng=NamedRng(seed).stream(f"workload/{spec.id}/{'final' if final else number}"),
            workload=spec.id,
            number=number,
            partitions=spec.partitions,
            _recorder=self._recorder,
            _stopping=self._running[spec.id].stopping,
            _final=final,
        )

    async def stop(self) -> None:
        """Stops the input, then the consumers once they have caught up, and last what only serves those."""
        self._is_stopping = True
        applications = self._applications
        if applications is None:
            await self._stop(list(self._running))
            return
        commands = {spec.id: spec.workload for spec in self._specs.values()}
        helpers = [name for name in commands if applications.is_helper(name)]
        consumers = [name for name, command in commands.items() if isinstance(command, Command) and command.catches_up]
        await self._stop([name for name in self._running if name not in (*consumers, *helpers)])
        await applications.wait_for_consumers()
        await self._stop(consumers)
        await applications.store_sinks()
        await self._stop(helpers)

    async def _stop(self, names: Sequence[str]) -> None:
        """Lets the operations in progress finish. Those that take too long are cancelled and recorded as `info`."""
        group = [self._running[name] for name in names]
        for workload in group:
            if isinstance(workload.spec.workload, Command) and not workload.stopping.is_set():
                exited = [number for number, task in enumerate(workload.tasks) if task.done()]
                self._record(
                    WorkloadStopping(workload=workload.spec.id, copies=len(workload.tasks), exited_copies=exited)
                )
            workload.stopping.set()

        running = [task for workload in group for task in workload.tasks]
        stop_s = max((workload.spec.stop_s for workload in group), default=0)
        with suppress(TimeoutError):
            async with within(scaled(stop_s)):
                for task in running:
                    await wait_done(task)
        for task in running:
            task.cancel()
        for task in running:
            await wait_done(task)
        self._recorder.abandon_open(names)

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
        if self._applications is not None:
            await self._applications.store_topics()

    async def final_reads(self) -> EnvironmentFailure | None:
        """Calls `final_read` of each workload in turn. Returns the first failure, so that the run can still be completed."""
        try:
            for spec, process in self._final:
                await _call(spec, "final_read", spec.workload.final_read, process)
        except EnvironmentFailure as failure:
            return failure
        finally:
            self._recorder.abandon_open(self._running)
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
