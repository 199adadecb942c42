"""Runs the client workloads of a campaign, stops them, and performs the final reads."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.history.operations import OperationLog
from kcontroller_chaos.runner.fault_runner import describe_exception
from kcontroller_chaos.workloads.final_reads import FinalRead
from kcontroller_chaos.workloads.process import OperationRecorder, Process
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

    def __init__(self, cluster: Cluster, clock: Clock, record: Record, log: OperationLog, tasks: Nursery) -> None:
        self._cluster, self._clock, self._record, self._tasks = cluster, clock, record, tasks
        self._recorder = OperationRecorder(log, clock)
        self._stopping = asyncio.Event()
        self._running: list[asyncio.Task[None]] = []
        self._stop_s = 0.0

    def start(self, specs: Sequence[WorkloadSpec], seed: int) -> None:
        for spec in specs:
            self._record(WorkloadStarted(workload=spec.id, name=spec.does.kind, arguments=spec.parameters))
            self._stop_s = max(self._stop_s, spec.stop_s)
            for number in range(spec.processes):
                process = Process(
                    cluster=self._cluster,
                    clock=self._clock,
                    rng=NamedRng(seed).stream(f"workload/{spec.id}/{number}"),
                    workload=spec.id,
                    number=number,
                    partitions=spec.partitions,
                    _recorder=self._recorder,
                    _stopping=self._stopping,
                )
                self._running.append(self._tasks.start(_run(spec, process), name=f"workload {spec.id}/{number}"))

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
        self._recorder.abandon_open()

    async def read_back(self) -> None:
        """Performs the final reads of all partitions that were written, concurrently."""
        reads = [
            FinalRead(self._cluster, self._clock, self._recorder, partition, number)
            for number, partition in enumerate(sorted(self._recorder.written))
        ]
        for task in [self._tasks.start(_read(read), name=f"final read {read.partition}") for read in reads]:
            await wait_done(task)


async def _read(read: FinalRead) -> None:
    try:
        await read.run()
    except KControllerError as error:
        raise EnvironmentFailure(f"the final read of {read.partition} failed: {error}") from error


async def _run(spec: WorkloadSpec, process: Process) -> None:
    """Runs one process. Raises EnvironmentFailure, naming the plugin, for anything that the workload raises."""
    failed = f"the workload {spec.id} (plugin {spec.plugin}) failed"
    try:
        await await_guarded(lambda: spec.does.run(process), grace_s=scaled(CANCEL_GRACE_S))
    except CancellationIgnoredError as ignored:
        raise EnvironmentFailure(f"{failed}: run() {ignored}") from None
    except KControllerError as error:
        raise EnvironmentFailure(f"{failed}: {error}") from error
    except (Exception, SystemExit, CallAborted) as error:
        raise EnvironmentFailure(f"{failed}: {describe_exception('run', error)}") from error
