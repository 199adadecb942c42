"""Runs a node as a process: sets up the runtime, plugins, mutant and signal handlers, and reports start-up errors."""

import asyncio
import contextlib
import gc
import json
import logging
import os
import signal
import sys
import time
import traceback
from collections.abc import Iterator, Sequence
from pathlib import Path

from pytest_kcontroller.errors import KControllerError, UsageError
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import HistoryEvent, MutantCounts, Record
from pytest_kcontroller.model.plugin_defaults import defaults_of
from pytest_kcontroller.node.control import ControlServer
from pytest_kcontroller.node.main import Node
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.runtime.holds import Holds
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.real import (
    DirectoryDisk,
    RealClock,
    RealRuntime,
    Recorder,
    RunStart,
    SocketTransport,
)
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.seams import Mutant, MutantDoesNotApplyError, counts, installed
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector

MUTANTS = "kcontroller_chaos.mutants"
"""The module with the built-in mutants. It is imported only if the settings name a mutant."""
COUNTS_EVERY_S = 0.1
INTERRUPTED = 130

GC_INTERVAL_S = 0.25
GC_FREEZE_OBJECTS = 10_000
GC_FREEZE_AFTER_S = 0.01
"""The duration of a garbage collection that counts as slow; see `collect_garbage`."""


def command(arguments: Sequence[str]) -> int:
    """Runs the node that a settings file describes; returns its exit status."""
    if len(arguments) != 1 or arguments[0].startswith("-"):
        print("usage: python -m pytest_kcontroller.node SETTINGS.json", file=sys.stderr)
        return UsageError.exit_status
    try:
        return run_node(NodeSettings.load(Path(arguments[0])))
    except KControllerError as error:
        print(f"node: {error}", file=sys.stderr)
        return error.exit_status
    except Exception as bug:  # noqa: BLE001 - last resort: log the traceback for a bug report
        traceback.print_exc()
        print(f"node: internal error: {bug!r}\n  -> please report it as a bug, with this log", file=sys.stderr)
        return KControllerError.exit_status


def rng_of(settings: NodeSettings) -> NamedRng:
    """Returns the random streams of one process. A restarted node has a new history file, and so repeats no topic id."""
    rng = NamedRng(settings.seed).child(f"node-{settings.node_id}")
    writer = Path(settings.history or "").stem
    return rng if writer in ("", f"node-{settings.node_id}") else rng.child(writer)


def run_node(settings: NodeSettings) -> int:
    """Runs a node until a signal stops it, closes its session and returns the exit status. Raises KControllerError.

    SIGTERM and SIGHUP cause a controlled shutdown and status 0. SIGINT skips the controlled shutdown and gives 130.
    """
    _log_to_stderr()
    if os.environ.get("KCONTROLLER_DEBUG") != "1":
        # kazoo logs every refused connection; the node's own messages and the history cover what matters.
        logging.getLogger("kazoo").addHandler(logging.NullHandler())
    plugins = load_plugins((*settings.plugins, *((MUTANTS,) if settings.mutant or settings.kafka_compat else ())))
    mutant = plugins.mutant(settings.mutant, where="setting `mutant`")
    compat_mutants = plugins.compat_mutants(settings.kafka_compat, where="setting `kafka_compat`")
    clock = RealClock(_run_start(settings))
    with (
        _recorder(settings, clock) as record,
        _installed(mutant, compat_mutants),
        defaults_of(settings.plugin_defaults),
    ):
        runtime = RealRuntime(
            clock=clock,
            rng=rng_of(settings),
            zookeeper=_connector(settings),
            transport=SocketTransport(),
            disk=DirectoryDisk(Path(settings.directory)),
            record=record,
            holds=Holds(record),
        )
        return asyncio.run(_run(Node(runtime, settings, plugins), runtime, settings, mutant))


def _log_to_stderr() -> None:
    """Sends this package's warnings and errors to stderr, which the parent process stores as the node's log."""
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    logging.getLogger("pytest_kcontroller").addHandler(handler)


async def _run(node: Node, runtime: RealRuntime, settings: NodeSettings, mutant: Mutant | None) -> int:
    task = asyncio.current_task()
    assert task is not None
    signals: list[int] = []

    def stop(number: int) -> None:
        """Stops the node on a signal. A second one aborts a controlled shutdown, but never the closing of the session."""
        signals.append(number)
        node.stop(task, controlled=number != signal.SIGINT)

    loop = asyncio.get_running_loop()
    hangup = () if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN else (signal.SIGHUP,)  # it is ignored under nohup
    for number in (signal.SIGTERM, signal.SIGINT, *hangup):
        loop.add_signal_handler(number, stop, number)
    try:
        async with contextlib.AsyncExitStack() as stack:
            if settings.control is not None:
                await stack.enter_async_context(ControlServer(Path(settings.control), node, runtime.holds))
            tasks = await stack.enter_async_context(Nursery())
            tasks.start(collect_garbage(), name="garbage")
            if mutant is not None:
                tasks.start(_watch_counts(mutant, runtime.record), name="mutant counts")
            await node.run_recorded(os.getpid(), ready=lambda address: _print_ready(settings.node_id, address))
    except asyncio.CancelledError:
        if not signals:
            raise
    finally:
        if mutant is not None:
            runtime.record(MutantCounts(mutant=mutant.name, counts=counts()))
    return INTERRUPTED if signals[0] == signal.SIGINT else 0


async def collect_garbage() -> None:
    """Replaces Python's automatic garbage collection with periodic collection between event loop iterations.

    A controller keeps several objects per partition and creates few cycles; even an ended term is not one. Scanning
    them all blocks the loop for hundreds of milliseconds. So after many allocations or a slow collection, all existing
    objects are frozen (gc.freeze) and never scanned again. The little garbage among them is leaked.
    """
    gc.disable()
    try:
        while True:
            await asyncio.sleep(GC_INTERVAL_S)
            start_s = time.thread_time()
            if not (many := _new_object_count() >= GC_FREEZE_OBJECTS):
                gc.collect()
            if many or time.thread_time() - start_s > GC_FREEZE_AFTER_S:
                gc.freeze()
    finally:
        gc.enable()


def _new_object_count() -> int:
    """Returns the number of objects allocated since the last collection.

    Python's own count subtracts freed objects, including old ones. It is a lower bound, so a high count needs no scan.
    """
    net = gc.get_count()[0]
    return net if net >= GC_FREEZE_OBJECTS else len(gc.get_objects(generation=0))


async def _watch_counts(mutant: Mutant, record: Record) -> None:
    """Records the mutant's counts whenever they change, because a killed node cannot record them on exit."""
    last: dict[str, int] = {}
    while True:
        if (now := counts()) != last:
            record(MutantCounts(mutant=mutant.name, counts=now))
            last = now
        await asyncio.sleep(COUNTS_EVERY_S)


def _print_ready(node: int, address: Address) -> None:
    print(json.dumps({"ready": True, "node": node, "address": str(address)}), flush=True)


def _run_start(settings: NodeSettings) -> RunStart:
    try:
        return RunStart.now() if settings.run_start is None else RunStart.decode(settings.run_start)
    except ValueError:
        raise UsageError(f"{settings.run_start!r} is not a valid run start time", where="setting `run_start`") from None


@contextlib.contextmanager
def _recorder(settings: NodeSettings, clock: RealClock) -> Iterator[Record]:
    """Opens the history recorder, whose source name is the file's stem. A restarted node gets a new file."""
    if settings.history is None:
        yield _discard
        return
    path = Path(settings.history)
    try:
        recorder = Recorder(path, path.stem, clock)
    except OSError as error:
        raise UsageError(f"cannot write the history: {error}", where="setting `history`") from None
    try:
        yield recorder
    finally:
        recorder.close()


def _discard(event: HistoryEvent, /) -> None: ...


@contextlib.contextmanager
def _installed(mutant: Mutant | None, compat_mutants: Sequence[Mutant]) -> Iterator[None]:
    try:
        with installed(mutant, compat_mutants):
            yield
    except MutantDoesNotApplyError as error:
        raise UsageError(str(error), where="setting `mutant`") from None


def _connector(settings: NodeSettings) -> KazooConnector:
    """Returns the ZooKeeper connector. A configured proxy replaces the host and port, but not the chroot."""
    servers, slash, chroot = settings.zookeeper.partition("/")
    if (link := settings.link("zookeeper", "zk")) is not None:
        servers = str(link)
    return KazooConnector(
        servers + slash + chroot,
        timeout_ms=settings.session_timeout_ms,
        create_chroot=True,
        close_grace_s=settings.close_grace_s,
        user=settings.zookeeper_user,
    )
