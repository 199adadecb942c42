"""Runs the client workloads of a campaign, stops them, and performs the final reads."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.runner.fault_runner import describe_exception
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.final_reads import FinalRead
from kcontroller_chaos.workloads.process import OperationRecorder, Process
from kcontroller_chaos.workloads.workload import Workload, recorded_keys
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import EnvironmentFailure, KControllerError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import Record, WorkloadStarted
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


class WorkloadRunner:
    """The workloads of one run. Their tasks belong to `tasks`, so a workload that raises ends the run."""

    def __init__(
        self, cluster: Cluster, clock: Clock, record: Record, recorder: OperationRecorder, tasks: Nursery
    ) -> None:
        self._cluster, self._clock, self._record, self._tasks = cluster, clock, record, tasks
        self._recorder = recorder
        self._stopping = asyncio.Event()
        self._running: list[asyncio.Task[None]] = []
        self._ids: list[str] = []
        """The workloads that this runner started. In a test, several runners share the recorder."""
        self._stop_s = 0.0
        self._final: list[tuple[WorkloadSpec, Process]] = []

    def start(self, specs: Sequence[WorkloadSpec], seed: int) -> None:
        for spec in specs:
            self._record(WorkloadStarted(workload=spec.id, name=spec.does.kind, arguments=recorded_keys(spec.does)))
            self._ids.append(spec.id)
            self._stop_s = max(self._stop_s, spec.stop_s)
            for number in range(spec.processes):
                work = _call(spec, "run", spec.does.run, self._process(spec, seed, number))
                self._running.append(self._tasks.start(work, name=f"workload {spec.id}/{number}"))
            if type(spec.does).final_read is not Workload.final_read:
                self._final.append((spec, self._process(spec, seed, 0, final=True)))

    def _process(self, spec: WorkloadSpec, seed: int, number: int, *, final: bool = False) -> Process:
        return Process(
            cluster=self._cluster,
            clock=self._clock,
            rng=NamedRng(seed).stream(f"workload/{spec.id}/{'final' if final else number}"),
            workload=spec.id,
            number=number,
            partitions=spec.partitions,
            _recorder=self._recorder,
            _stopping=self._stopping,
            _final=final,
        )

    async def stop(self) -> None:
        """Lets the operations in progress finish. Those that take too long are cancelled and recorded as `info`."""
        self._stopping.set()
        with suppress(TimeoutError):
            async with within(scaled(self._stop_s)):
                for task in self._running:
                    await wait_done(task)
        for task in self._running:
            task.cancel()
        for task in self._running:
            await wait_done(task)
        self._recorder.abandon_open(self._ids)

    async def read_back(self) -> None:
        """Performs the final reads of all partitions that were written, concurrently."""
        reads = [
            FinalRead(self._cluster, self._clock, self._recorder, partition, number)
            for number, partition in enumerate(sorted(self._recorder.written))
        ]
        for task in [self._tasks.start(_read(read), name=f"final read {read.partition}") for read in reads]:
            await wait_done(task)

    async def final_reads(self) -> EnvironmentFailure | None:
        """Calls `final_read` of each workload in turn. Returns the first failure, so that the run can still be completed."""
        try:
            for spec, process in self._final:
                await _call(spec, "final_read", spec.does.final_read, process)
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
    """Calls a method of the workload. Raises EnvironmentFailure, naming the plugin, for anything that it raises."""
    plugin = "" if isinstance(spec.does, Command) else f" (plugin {spec.plugin})"
    failed = f"the workload {spec.id}{plugin} failed"
    try:
        await await_guarded(lambda: method(process), grace_s=scaled(CANCEL_GRACE_S))
    except CancellationIgnoredError as ignored:
        raise EnvironmentFailure(f"{failed}: {name}() {ignored}") from None
    except KControllerError as error:
        raise EnvironmentFailure(f"{failed}: {error}") from error
    except (Exception, SystemExit, CallAborted) as error:
        raise EnvironmentFailure(f"{failed}: {describe_exception(name, error)}") from error
