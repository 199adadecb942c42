"""A broker's log directories: replica placement and directory failure (KIP-112).

There are no records, so a log is only an entry in its directory's checkpoint file. With one directory, the checkpoint
is written periodically and never read. With several, it is also written whenever a log is created or deleted, so that a
broker that starts with a failed directory knows what the others contain.

As in Kafka, a broker whose directories have all failed halts without notifying the controller. Sources (3.9):
kafka.server.ReplicaManager (checkpointHighWatermarks, handleLogDirFailure), OffsetCheckpointFile, kafka.log.LogManager
(createAndValidateLogDirs, getOrCreateLog, nextLogDirs, handleLogDirFailure).
"""

from __future__ import annotations

import asyncio
import errno
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import NoReturn

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import BrokerLogDirFailed, BrokerLogDirOffline, Record
from pytest_kcontroller.model.text import int_or_none
from pytest_kcontroller.runtime.ports import Clock, Disk

CHECKPOINT = "replication-offset-checkpoint"
VERSION = 0


class LogDirFailedError(EnvironmentFailure):
    """The last log directory failed. The broker halts at once and leaves its session to expire (Kafka: Exit.halt)."""

    exit_status = 1


def log_dir_names(count: int) -> tuple[str, ...]:
    """Returns the log directories' paths, relative to the broker's directory. A single one is that directory itself."""
    return ("",) if count == 1 else tuple(f"log-dir-{number}" for number in range(count))


def parse_checkpoint(data: bytes) -> list[TopicPartition]:
    """Returns the partitions in a checkpoint file. Skips the damaged lines of a torn file."""
    rows = (line.split(" ") for line in data.decode("utf-8", "replace").split("\n")[2:])
    named = ((row[0], int_or_none(row[1])) for row in rows if len(row) == 3)
    return [TopicPartition(topic, number) for topic, number in named if number is not None]


class LogDir:
    """One log directory, with the interface of ports.Disk. The first I/O error fails it, and all its logs are lost."""

    def __init__(self, name: str, disk: Disk, fail: Callable[[LogDir, str, OSError], None]) -> None:
        """`fail` is called with the directory, the file and the first error."""
        self.name = name
        self.partitions: dict[TopicPartition, str] = {}
        """Partition -> its cached checkpoint line, in creation order. Every change rewrites the whole file."""
        self.failed = False
        self._disk, self._fail = disk, fail

    def read(self, name: str) -> bytes | None:
        path = self._path(name)
        try:
            return None if self.failed else self._disk.read(path)
        except OSError as error:
            self._fail(self, path, error)
            return None

    def write(self, name: str, data: bytes) -> None:
        path = self._path(name)
        try:
            if not self.failed:
                self._disk.write(path, data)
        except OSError as error:
            self._fail(self, path, error)

    def _path(self, name: str) -> str:
        return f"{self.name}/{name}" if self.name else name

    def load(self) -> None:
        for tp in parse_checkpoint(self.read(CHECKPOINT) or b""):
            self.add(tp)

    def add(self, tp: TopicPartition) -> None:
        self.partitions[tp] = f"{tp.topic} {tp.partition} 0\n"

    def save(self) -> None:
        lines = self.partitions.values()
        self.write(CHECKPOINT, f"{VERSION}\n{len(lines)}\n{''.join(lines)}".encode())


class LogDirs:
    """All log directories of a broker. Reads and writes raise LogDirFailedError once the last one has failed."""

    def __init__(self, disk: Disk, record: Record, count: int = 1) -> None:
        self._record = record
        self._all = tuple(LogDir(name, disk, self._fail) for name in log_dir_names(count))
        self.several = count > 1
        self.on_offline: Callable[[Iterable[TopicPartition]], list[TopicPartition]] = lambda _: []
        """Called with the partitions of a failed directory, unless it was the last. Returns those that were hosted."""
        self._notify_due, self._unreported = asyncio.Event(), False
        self._all_failed = asyncio.Event()
        self._halted: LogDirFailedError | None = None

    @property
    def live(self) -> list[LogDir]:
        return [each for each in self._all if not each.failed]

    def load(self) -> None:
        """Loads the checkpoints at broker start.

        A failure here needs no notification: the controller sends a newly registered broker all its replicas anyway.
        """
        if self.several:
            for each in self._all:
                each.load()
            self._unreported = False

    def create(self, requested: Mapping[TopicPartition, bool]) -> list[TopicPartition]:
        """Creates missing logs in the least loaded live directory. `requested` maps each partition to its isNew flag.

        Returns the partitions left without a log: one that is not new may be in a failed directory, so it is not
        recreated.
        """
        self._raise_if_halted()
        while missing := self._missing(requested):
            for tp in missing:
                min(self.live, key=lambda each: len(each.partitions)).add(tp)
            self._save_dirs_of(missing)
        return [tp for tp in requested if self._dir_of(tp) is None]

    def _missing(self, requested: Mapping[TopicPartition, bool]) -> list[TopicPartition]:
        none_failed = len(self.live) == len(self._all)
        return [tp for tp, is_new in requested.items() if self._dir_of(tp) is None and (is_new or none_failed)]

    def delete(self, tps: Iterable[TopicPartition]) -> None:
        """Deletes the logs of these partitions, if they exist."""
        self._raise_if_halted()
        changed: dict[str, LogDir] = {}
        for tp in tps:
            if (found := self._dir_of(tp)) is not None:
                del found.partitions[tp]
                changed[found.name] = found
        self._save(changed.values())

    def _dir_of(self, tp: TopicPartition) -> LogDir | None:
        return next((each for each in self._all if tp in each.partitions), None)

    def _save_dirs_of(self, tps: Iterable[TopicPartition]) -> None:
        found = (self._dir_of(tp) for tp in tps)
        self._save({each.name: each for each in found if each is not None}.values())

    def _save(self, changed: Iterable[LogDir]) -> None:
        if self.several:
            for each in changed:
                each.save()

    async def checkpoint_periodically(self, clock: Clock, every_us: int) -> NoReturn:
        """Writes checkpoints until cancelled or all directories fail. Kafka starts at the first LeaderAndIsr."""
        while True:
            await clock.sleep_us(every_us)
            for each in self.live:
                each.save()

    async def until_all_failed(self) -> NoReturn:
        """Raises LogDirFailedError when the last directory has failed.

        The error may first occur in a request handler, where it only closes that connection and cannot stop the node.
        """
        while self._halted is None:
            await self._all_failed.wait()
        raise self._halted

    def _raise_if_halted(self) -> None:
        """Raises once the broker is halting, because requests are still served for a few more loop iterations."""
        if self._halted is not None:
            raise self._halted

    async def notify_failures(self, notify: Callable[[], Awaitable[bool]]) -> NoReturn:
        """Calls `notify` after directories fail. If it returns False, calls it again after `retry_notification`."""
        while True:
            await self._notify_due.wait()
            self._notify_due.clear()
            if self._unreported and self.live:
                self._unreported = False
                self._unreported = not await notify() or self._unreported

    def retry_notification(self) -> None:
        """Retries a failed notification. Call it when the node has a new session."""
        self._notify_due.set()

    def _fail(self, log_dir: LogDir, file: str, error: OSError) -> None:
        why, code = error.strerror or str(error), errno.errorcode.get(error.errno or 0, "")
        log_dir.failed = self._unreported = True
        lost, log_dir.partitions = log_dir.partitions, {}
        if not self.live:
            self._record(BrokerLogDirFailed(file=file, code=code, why=why))
            self._halted = LogDirFailedError(
                f"the last log directory has failed: {why}",
                where=str(error.filename or file),
                hint="repair the disk or free up space, then restart the node",
            )
            self._all_failed.set()
            raise self._halted from None
        self._notify_due.set()
        offline = [str(tp) for tp in self.on_offline(lost)]
        self._record(BrokerLogDirOffline(directory=log_dir.name, partitions=offline, file=file, code=code, why=why))
