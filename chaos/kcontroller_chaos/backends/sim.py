"""The `sim` backend: the same engine, faults and nodes in virtual time, determined by one seed."""

import asyncio
import json
import logging
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from kcontroller_chaos.analysis.health.timing import record_timing
from kcontroller_chaos.audit.session import Audit
from kcontroller_chaos.backends.livelock import LivelockGuard
from kcontroller_chaos.backends.run import ENGINE, Run, failure_event, perform, run_timeout_error
from kcontroller_chaos.catalogue.loading import MUTANTS
from kcontroller_chaos.evaluation.fault_lengths import SIMULATED
from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.lines import KnownLines, as_line
from kcontroller_chaos.history.operations import FILE_NAME, OperationsFile
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.history.transactions import ZOOKEEPER, ZkTxn, txn_event
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, writing
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.history import (
    BrokerBecomeFollower,
    BrokerBecomeLeader,
    BrokerMetadata,
    HistoryEvent,
    LeaderAnswered,
    MutantCounts,
    NodeMetadata,
    encoded,
    line_of,
)
from pytest_kcontroller.model.plugin_defaults import defaults_of
from pytest_kcontroller.plugin.manager import Plugins, load_plugins
from pytest_kcontroller.runtime.plugin_guard import (
    CallAborted,
    ThreadedCall,
    run_in_thread,
    run_uninterrupted,
    threadsafe_setter,
    wait_slices,
)
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.runtime.scheduler import InterruptedRunError, Scheduler, SimHandle, SimLoop
from pytest_kcontroller.runtime.simulated import WALL_START_MS
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.seams import Mutant, installed
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.zookeeper.txn import Txn

_log = logging.getLogger(__name__)

START = RunStart(WALL_START_MS * 1_000_000, 0)
"""The fixed start of every simulated run, so that its history does not depend on when it runs."""

_ONLY_JSON_TYPES = frozenset(
    event_class.kind
    for event_class in (ZkTxn, BrokerMetadata, BrokerBecomeLeader, BrokerBecomeFollower, LeaderAnswered, NodeMetadata)
)
"""The kinds that JSON would not change. They make up most of a history."""


class EventCursor:
    """Returns the new entries of a growing list of events on each poll, as `Tail` does for files."""

    def __init__(self, events: Callable[[], Sequence[Event]]) -> None:
        self._events = events
        self._offset = 0

    def poll(self) -> list[Event]:
        new = list(self._events()[self._offset :])
        self._offset += len(new)
        return new


class TxnLines:
    """ZooKeeper's transactions as history lines. Each is converted once, for all feeds and for the history."""

    def __init__(self, txns: Sequence[tuple[int, Txn]]) -> None:
        self._txns = txns
        self._lines: list[Event] = []

    def __call__(self) -> Sequence[Event]:
        for t_us, txn in self._txns[len(self._lines) :]:
            self._lines.append(txn_event(txn, len(self._lines), t_us))
        return self._lines


class SimRun(Run):
    """A run in a simulation (`World`) that the caller creates, drives and closes.

    `loop` is the simulated process of the harness. Pass `plugins` if those of the settings are already loaded.
    """

    def __init__(
        self, world: World, loop: SimLoop, settings: ClusterSettings, directory: Path, plugins: Plugins | None = None
    ) -> None:
        settings = replace(settings, timed_invariants=settings.timed_invariants is not False)
        super().__init__(settings, directory, START, world.clock)
        self._world = world
        self._loop = loop
        self._plugins = plugins
        self._seq = 0
        self.txn_lines = TxnLines(world.zookeeper.txns)
        self._cluster: SimCluster | None = None
        self._read_events: list[Event] = []
        """The events that `history` has converted so far."""

    @property
    def cluster(self) -> SimCluster:
        if self._cluster is None:
            raise EnvironmentFailure("the cluster of this run was not started")
        return self._cluster

    async def open(self) -> None:
        self._cluster = await SimCluster.start(
            self._world, self.settings, self.directory, on_exit=self.exited, loop=self._loop, plugins=self._plugins
        )
        self._cluster.record_plugins(self.record)
        record_timing(self.settings, self.record, simulated=True)

    def record(self, event: HistoryEvent, /) -> None:
        if self._world.scheduler.unwinding:
            return
        self._world.events.append(line_of(event, ENGINE, self._seq, self.clock.now_us()))
        self._seq += 1

    def tail(self) -> EventCursor:
        return EventCursor(lambda: self._world.events)

    def transactions(self) -> EventCursor:
        return EventCursor(self.txn_lines)

    def feed(self) -> Feed:
        return Feed(self.tail(), self.transactions())

    @property
    def events(self) -> list[Event]:
        """All events, followed by ZooKeeper's transactions."""
        return [*self._world.events, *self.txn_lines()]

    @property
    def event_count(self) -> int:
        return len(self._world.events)

    def history(self) -> History:
        known = len(self._read_events)
        # The JSON round trip turns tuples into lists, as reading a file does.
        self._read_events[known:] = [as_line(json.loads(encoded(event))) for event in self._world.events[known:]]
        events = [*self._read_events, *self.txn_lines()]
        return build_history(events, operations=OperationsFile(self.directory / FILE_NAME))

    async def stop(self) -> None:
        if self._cluster is not None:
            await self._cluster.stop()

    def close(self) -> None:
        """Writes the in-memory history to disk. Ctrl-C does not interrupt it."""
        history = self.directory / "history"
        history.mkdir(parents=True, exist_ok=True)
        run_uninterrupted(lambda: write_history(history, self.events))


@dataclass(frozen=True, slots=True)
class RunStats:
    """The simulated duration of a run and the number of callbacks that it executed."""

    end_us: int
    callbacks: int


class Simulation:
    """A simulated run with its own scheduler, network and ZooKeeper. `execute` runs it, in any thread.

    `history` is available afterwards, even after an error. Error messages refer the user to `directory`.
    `until` is asked every few callbacks. Once it is true, the run stops as if it were killed.
    """

    def __init__(
        self,
        settings: ClusterSettings,
        directory: Path,
        work: Callable[[Run], Coroutine[Any, Any, None]],
        *,
        mutant: Mutant | None,
        compat_mutants: Sequence[Mutant] = (),
        plugins: Plugins | None = None,
        until: Callable[[Simulation], bool] | None = None,
    ) -> None:
        self.scheduler = Scheduler()
        self._until = until
        self._ended_early = False
        self._settings = settings
        self._directory = directory
        self._work = work
        self._mutant = mutant
        self._compat_mutants = compat_mutants
        self._plugins = plugins
        self._run: SimRun | None = None
        self._audit: Audit | None = None
        self._guard: LivelockGuard | None = None
        self._counts: Callable[[], dict[str, int]] = dict

    def execute(self) -> RunStats:
        """Runs the simulation. Raises EnvironmentFailure as a real cluster does, and on a livelock."""
        with (
            self.scheduler as scheduler,
            unscaled(),
            installed(self._mutant, self._compat_mutants) as self._counts,
            defaults_of(self._settings.plugin_defaults),
        ):
            world = World(scheduler, self._settings.seed)
            loop = scheduler.process(ENGINE)
            self._run = SimRun(world, loop, self._settings, self._directory, self._plugins)
            self._audit = Audit(world, self._run.settings, self._run.txn_lines)
            guard = self._guard = LivelockGuard(world, loop, self._settings)
            self._audit.on_exchange = guard.detector.exchanged
            self._audit.on_connection = guard.detector.connected
            try:
                with guard.watching():
                    if self._until is not None:
                        self._end_when(self._until)
                    scheduler.run_until_complete(loop.create_task(perform(self._run, self._work), name=ENGINE))
            except InterruptedRunError, CallAborted:
                if guard.failure is not None:
                    self._run.record(failure_event(guard.failure))
                    raise guard.failure from None
                if not self._ended_early:
                    raise
            finally:
                self._audit.finish()
            return RunStats(scheduler.now_us, scheduler.ran)

    def _end_when(self, is_reached: Callable[[Simulation], bool]) -> None:
        """Joins the scheduler's sampler, because a timer would change the count of callbacks."""
        sampler = self.scheduler.sampler
        assert sampler is not None

        def sample(handle: SimHandle) -> None:
            sampler(handle)
            if is_reached(self):
                self._ended_early = True
                self.scheduler.interrupt()

        self.scheduler.sampler = sample

    @property
    def event_count(self) -> int:
        """The number of events so far, without ZooKeeper's transactions."""
        return 0 if self._run is None else self._run.event_count

    def history_so_far(self) -> list[Event]:
        """Returns the history of the running simulation, with the auditors' findings. It records nothing."""
        assert self._run is not None and self._audit is not None
        audited = [line_of(result, ENGINE, self.event_count, self.scheduler.now_us) for result in self._audit.results()]
        return [*self._run.events, *audited]

    def history(self, timeout: EnvironmentFailure | None = None) -> list[Event]:
        """Returns the history of the simulation. `timeout` is the error to record if the run was aborted."""
        if self._run is None:
            return []
        if self._audit is not None:
            for result in self._audit.results():
                self._run.record(result)
        if self._guard is not None:
            self._run.record(self._guard.result(timed_out=timeout is not None))
        if self._mutant is not None:
            self._run.record(MutantCounts(mutant=self._mutant.name, counts=self._counts()))
        if timeout is not None:
            self._run.record(failure_event(timeout))
        return self._run.events

    def abort_on_timeout(self, running: ThreadedCall[RunStats], limit_s: float) -> EnvironmentFailure:
        """Aborts `running`, the thread that executes `execute`, and returns an error that shows where it was."""
        location = f"it was at {running.location}, {self.scheduler.now_us / 1e6:g} s after its start"
        self.abort(running)
        return run_timeout_error(limit_s, location)

    def abort(self, running: ThreadedCall[RunStats]) -> None:
        if not running.stop(self.scheduler.interrupt):
            _log.error("%s does not return; abandoning its thread", running.location)


def simulate_within(limit_s: float, simulation: Simulation) -> tuple[RunStats | None, list[Event]]:
    """Runs the simulation for at most `limit_s` of real time. Returns its statistics (None on failure) and its history."""
    running = ThreadedCall(simulation.execute)
    running.start()
    try:
        in_time = any(map(running.wait, wait_slices(limit_s)))
    except BaseException:
        simulation.abort(running)
        raise
    if not in_time:
        return None, simulation.history(simulation.abort_on_timeout(running, limit_s))
    try:
        return running.result(), simulation.history()
    except EnvironmentFailure:  # recorded in the history
        return None, simulation.history()


def mutant_of(settings: ClusterSettings) -> Mutant | None:
    """Loads the mutant, which is installed in this process because all nodes run here. Raises UsageError."""
    return None if settings.mutant is None else load_plugins((*settings.plugins, MUTANTS)).mutant(settings.mutant)


def compat_mutants_of(settings: ClusterSettings) -> tuple[Mutant, ...]:
    """Loads the mutants that implement `kafka_compat`."""
    names = settings.kafka_compat
    return load_plugins((*settings.plugins, MUTANTS)).compat_mutants(names) if names else ()


def as_stored(events: Sequence[Event]) -> list[Event]:
    """Returns the events as they would be read from files: with lists for tuples, and with string keys."""
    others = [event for event in events if event["kind"] not in _ONLY_JSON_TYPES]
    converted = iter(json.loads(json.dumps(others, check_circular=False)))
    return [event if event["kind"] in _ONLY_JSON_TYPES else next(converted) for event in events]


def write_history(directory: Path, events: Sequence[Event]) -> None:
    """Writes the events to `directory`/<writer>.jsonl, as the processes of a real run do."""
    for writer, written in _by_writer(events).items():
        path = directory / f"{writer}.jsonl"
        with writing(path), path.open("w", encoding="utf-8", newline="\n") as file:
            file.writelines(map(encoded, written))


def _store(directory: Path, events: Sequence[Event]) -> KnownLines:
    """Writes the history, and returns the events that reading it would only copy."""
    write_history(directory, events)
    return {
        writer: [event if event["kind"] in _ONLY_JSON_TYPES else None for event in written]
        for writer, written in _by_writer(events).items()
    }


def _by_writer(events: Sequence[Event]) -> dict[str, list[Event]]:
    files: dict[str, list[Event]] = {}
    for event in events:
        files.setdefault(str(event["writer"]), []).append(event)
    files.setdefault(ZOOKEEPER, [])
    return files


# --- BackendModule


def check(zookeeper_image: str | None, release: str | None = None) -> None:
    if zookeeper_image is not None:
        raise NotOnThisBackend(
            "the simulator cannot run ZooKeeper in a container", hint="omit --zookeeper, or use another backend"
        )


def versions(zookeeper_image: str | None, release: str | None = None) -> dict[str, str]:
    return {"zookeeper": SIMULATED}


def start_of(now: RunStart) -> RunStart:
    return START


async def execute(
    settings: ClusterSettings,
    directory: RunDirectory,
    work: Callable[[Run], Coroutine[Any, Any, None]],
    limit_s: float,
) -> KnownLines:
    """Simulates a run in a thread, since the simulator has its own event loops. Writes the history even if cancelled."""
    simulation = Simulation(
        settings, directory.path, work, mutant=mutant_of(settings), compat_mutants=compat_mutants_of(settings)
    )
    timeout: EnvironmentFailure | None = None
    try:
        timeout = await _run_threaded(simulation, limit_s)
    finally:
        events = simulation.history(timeout)  # here, because a thread that is still ending would keep the simulation
        known = await run_in_thread(lambda: _store(directory.history, events))
    if timeout is not None:
        raise timeout
    return known


async def _run_threaded(simulation: Simulation, limit_s: float) -> EnvironmentFailure | None:
    """Returns an error if the simulation timed out. A cancellation aborts it, even if plugin code is blocking it."""
    ended = asyncio.Event()
    running = ThreadedCall(simulation.execute, on_done=threadsafe_setter(ended))
    running.start()
    try:
        for slice_s in wait_slices(limit_s):
            with suppress(TimeoutError):
                async with within(slice_s):
                    await ended.wait()
                break
    except BaseException:
        simulation.abort(running)
        raise
    if not ended.is_set():
        return simulation.abort_on_timeout(running, limit_s)
    running.result()
    return None
