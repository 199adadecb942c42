"""`Run` is a cluster together with the history that it records. Every backend implements it.

Campaigns, hunts and replays execute a run through `BackendModule.execute`. Fixtures drive a `Run` themselves.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

from kcontroller_chaos.feed import EventSource, Feed, Tail
from kcontroller_chaos.history.lines import KnownLines
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.rundir import RunDirectory
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import BROKERS, REPORTS
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.nodes.logs import last_error
from pytest_kcontroller.errors import EnvironmentFailure, TimeLimitError, WaitTimeoutError, WorkloadError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import (
    PROCESS_EXITED,
    HistoryEvent,
    HostNote,
    NodeMetadata,
    NodeReady,
    ProcessExited,
    ProgramPrinted,
    Record,
    RunFailed,
)
from pytest_kcontroller.model.history.event import Writer
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.real import RunStart

if TYPE_CHECKING:
    from pytest_kcontroller.cluster.hosts.infra_pool import InfraPool

ENGINE = "engine"
"""The writer name of the events that the harness records."""

MAX_READS = 5
SETTLE_S = 2.0
"""The final state is read at most MAX_READS times. Before each read, the cluster gets SETTLE_S to converge."""


class Run(ABC):
    """A cluster and its history. `directory` receives `history/` and, on real backends, `logs/` and `zookeeper/`.

    Event times count from `start`.
    """

    def __init__(self, settings: ClusterSettings, directory: Path, start: RunStart, clock: Clock) -> None:
        self.settings = settings
        self.directory = directory
        self.start = start
        self.clock = clock
        self.expected_exits: set[int] = set()
        """Nodes that a test stops itself. Their exits are not recorded, unless they run a user's program."""
        self.on_exit: Callable[[int, int], object] = lambda node, status: None
        """Called with the node id and exit status on every exit."""

    @property
    @abstractmethod
    def cluster(self) -> Cluster:
        """The running cluster, available after `open`."""

    @abstractmethod
    async def open(self) -> None:
        """Starts the cluster. Raises StartError, and leaves nothing running in that case."""

    @abstractmethod
    def record(self, event: HistoryEvent, /) -> None:
        """Appends a harness event to the history. Call it only from the cluster's event loop."""

    def tail(self) -> EventSource:
        """Returns a new reader of the history without ZooKeeper's transactions."""
        return Tail(self.directory / "history", skip=(Writer.ZOOKEEPER.value, Writer.KRAFT.value))

    @abstractmethod
    def transactions(self) -> EventSource:
        """Returns a new reader of ZooKeeper's transactions. Poll it only from the cluster's event loop."""

    @abstractmethod
    def feed(self) -> Feed:
        """Returns a live feed of the history."""

    @abstractmethod
    def history(self) -> History:
        """Returns the history so far, including ZooKeeper's transactions."""

    @abstractmethod
    async def stop(self) -> None:
        """Stops the cluster. Idempotent."""

    @abstractmethod
    def close(self) -> None:
        """Completes the history in `directory`. Call it after `stop`. Idempotent."""

    def notes(self) -> list[str]:
        """Returns the notes on files that the nodes could not see so far."""
        return []

    def describe_mounts(self) -> str | None:
        """Lists the files that nodes with a plugin see, or returns None if they see this machine's."""
        return None

    @property
    def fatal_failure(self) -> EnvironmentFailure | None:
        """The infrastructure failure that makes the cluster unusable, if any."""
        return None

    @property
    def failure_reported(self) -> bool:
        """True once `fatal_failure` was raised to a caller."""
        return False

    def exited(self, node: int, status: int) -> None:
        """Records the exit of a node. A program's exit is always recorded, because it ends that program's claims."""
        if node not in self.expected_exits or self.settings.program is not None:
            failed = status > 0 and self.settings.program is None
            logged = last_error(self.directory / "logs", node) if failed else ""
            self.record(ProcessExited(node=node, status=status, logged=logged))
        self.expected_exits.discard(node)  # a fault's healing may start the node's next process
        self.on_exit(node, status)


class RealRun(Run):
    """A run with real sockets in real time."""

    @property
    @abstractmethod
    def zookeeper(self) -> str:
        """ZooKeeper's direct connect string, which link faults do not affect."""


class BackendModule(Protocol):
    """The functions that the module of every backend implements."""

    def check(self, zookeeper_image: str | None, release: str | None = None) -> None:
        """Checks the prerequisites on this machine. Raises UsageError or EnvironmentFailure.

        `release` is `ClusterSettings.kafka_release`. A backend that runs no Kafka brokers ignores it.
        """
        ...

    def versions(self, zookeeper_image: str | None, release: str | None = None) -> dict[str, str]:
        """Returns the versions of third-party components, for run.json."""
        ...

    def start_of(self, now: RunStart) -> RunStart:
        """Returns the origin of the timestamps of a run that begins `now`."""
        ...

    def new_run(self, settings: ClusterSettings, directory: Path, pool: InfraPool | None = None) -> RealRun:
        """Returns an unopened run for a fixture. Real backends only: a simulated fixture uses `sim.SimRun`."""
        ...

    async def execute(
        self,
        settings: ClusterSettings,
        directory: RunDirectory,
        work: Callable[[Run], Coroutine[Any, Any, None]],
        limit_s: float,
    ) -> KnownLines | None:
        """Opens a run, calls `work` with a real-time limit of `limit_s`, and stops the run.

        The history is always written to `directory`. Raises EnvironmentFailure after recording `run.failed`.
        Returns the lines that are still in memory, if any, so that the evaluation needs no second copy of them.
        """
        ...


def run_timeout_error(limit_s: float, status: str) -> EnvironmentFailure:
    """Returns the error for a run that timed out. `status` describes what the run was doing."""
    hint = "the limit is the campaign's duration_s plus overtime_s"
    return TimeLimitError(f"the run did not end within {limit_s:g} s: {status}", limit="overtime_s", hint=hint)


def failure_event(error: Exception) -> RunFailed:
    """Returns the event for the error that ended a run."""
    workload = error.workload if isinstance(error, WorkloadError) else ""
    cause = error.__cause__ if workload else error
    limit = cause.limit if isinstance(cause, TimeLimitError) else ""
    return RunFailed(error=str(error), of_workload=isinstance(error, WorkloadError), workload=workload, limit=limit)


async def perform(run: Run, work: Callable[[Run], Coroutine[Any, Any, None]]) -> None:
    """Opens the run, calls `work`, and always stops the run. Records an EnvironmentFailure before re-raising it."""
    try:
        await run.open()
        try:
            await work(run)
        finally:
            for note in run.notes():
                run.record(HostNote(why=note))
            await run.stop()
        if (failure := run.fatal_failure) is not None:  # detected during shutdown
            raise failure
    except EnvironmentFailure as error:
        run.record(failure_event(error))
        raise


async def record_state(cluster: Cluster, record: Record) -> None:
    """Records the final state for the invariants: the znodes and node reports, or each program's readiness.

    The reads are not atomic, and a controller may act on its own timer (auto.leader.rebalance.enable). So they are
    repeated until the znodes are the same before and after the reports.
    """
    if not cluster.has(BROKERS):
        for node in cluster.running:
            record(NodeReady(node=node, why=await cluster.not_ready_reason(node) or "", exited=False))
        for node in cluster.crashed:
            record(NodeReady(node=node, why=PROCESS_EXITED, exited=True))
        await cluster.drain_output()  # so that the invariants see everything printed so far
        for node in cluster.nodes:
            if summary := cluster.non_json_stdout(node):
                record(ProgramPrinted(node=node, otherwise=summary))
        return
    reports: list[HistoryEvent] = []
    after = await cluster.tree()
    for _ in range(MAX_READS):
        before = after
        with suppress(WaitTimeoutError):  # record the unconverged state
            await cluster.wait_until_converged(timeout_s=scaled(SETTLE_S))
        reports = await _reports(cluster)
        after = await cluster.tree()
        if after == before:
            break
    for event in (*reports, after.event()):
        record(event)


async def _reports(cluster: Cluster) -> list[HistoryEvent]:
    """Reads the status of each built-in node, and the metadata of each broker that is built-in or has `controllers`."""
    events: list[HistoryEvent] = []
    for node in cluster.all_running:
        if cluster.has(REPORTS, node):
            reports = cluster.capability(REPORTS, node)
            if (status := await reports.status(node)) is not None:
                events.append(status.event())
            metadata = None if node in cluster.controllers else await reports.metadata(node)
        else:
            metadata = await cluster.broker_metadata(node)
        if metadata is not None:
            events.append(NodeMetadata(node=node, metadata=metadata))
    return events
