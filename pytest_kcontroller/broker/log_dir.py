"""A broker's log directories: replica placement and directory failure (KIP-112).

An idle partition, which has never had a record, is only an entry in its directory's checkpoint file. An active one also
has a Log, whose high watermark is in that entry. The checkpoint is written periodically. With several directories, it
is also written whenever a partition is created or deleted, so that a broker that starts with a failed directory knows
what the others contain.

As in Kafka, a broker whose directories have all failed halts without notifying the controller. Sources (3.9):
kafka.server.ReplicaManager (checkpointHighWatermarks, handleLogDirFailure), OffsetCheckpointFile, kafka.log.LogManager
(createAndValidateLogDirs, getOrCreateLog, nextLogDirs, handleLogDirFailure).
"""

import asyncio
import contextlib
import errno
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import NoReturn

from pytest_kcontroller.broker.log import FlushLimits, Log, LogError
from pytest_kcontroller.broker.log.layout import METADATA, SEGMENT, decode_metadata, encode_metadata, partition_of
from pytest_kcontroller.broker.log.segment import DISK_FULL, Segment, storage_error
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import BrokerLogDirFailed, BrokerLogDirOffline, Record
from pytest_kcontroller.runtime.ports import Clock, Disk
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.wire.errors import ErrorCode

CHECKPOINT = "replication-offset-checkpoint"
VERSION = 0


class LogDirFailedError(EnvironmentFailure):
    """The last log directory failed. The broker halts at once and leaves its session to expire (Kafka: Exit.halt)."""

    exit_status = 1


def log_dir_names(count: int) -> tuple[str, ...]:
    """Returns the log directories' paths, relative to the broker's directory. A single one is that directory itself."""
    return ("",) if count == 1 else tuple(f"log-dir-{number}" for number in range(count))


def parse_checkpoint(data: bytes) -> list[TopicPartition]:
    """Returns the partitions in a checkpoint file."""
    return list(_high_watermarks(data))


def _high_watermarks(data: bytes) -> dict[TopicPartition, int]:
    """Parses a checkpoint file. Skips the damaged lines of a torn file."""
    rows = (line.split(" ") for line in data.decode("utf-8", "replace").split("\n")[2:])
    named = ((row[0], int_or_none(row[1]), int_or_none(row[2])) for row in rows if len(row) == 3)
    return {TopicPartition(topic, number): offset or 0 for topic, number, offset in named if number is not None}


class LogDir:
    """One log directory, with the interface of ports.Files. The first I/O error fails it, and all its logs are lost."""

    def __init__(
        self,
        name: str,
        disk: Disk,
        fail: Callable[[LogDir, str, OSError], None],
        flush_limits: Callable[[TopicPartition], FlushLimits],
    ) -> None:
        """`fail` is called with the directory, the file and the first error."""
        self.name = name
        self.partitions: dict[TopicPartition, str] = {}
        """Partition -> its cached checkpoint line, in creation order. Every change rewrites the whole file."""
        self.logs: dict[TopicPartition, Log] = {}
        self.failed = False
        self._disk = disk
        self._fail = fail
        self._flush_limits = flush_limits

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

    def load(self, *, idle_too: bool) -> None:
        """Recovers the logs. With `idle_too`, also adds the checkpoint's other partitions."""
        checkpointed = self._read_checkpoint() if idle_too else {}
        for tp in checkpointed:
            self.add(tp)
        if (stored := self._stored_partitions()) and not idle_too:
            checkpointed = self._read_checkpoint()
        with contextlib.suppress(LogError):  # the directory has failed
            for tp in stored:
                if (metadata := self.read(f"{tp}/{METADATA}")) is not None:
                    segment = self._segment(tp)
                    topic_id = decode_metadata(metadata, self._path(f"{tp}/{METADATA}"))
                    segment.recover()
                    self._add_log(tp, topic_id, segment).high_watermark = checkpointed.get(tp, 0)
        if any(log.high_watermark < checkpointed.get(tp, 0) for tp, log in self.logs.items()):
            self.save()  # after another restart, the old value would cover the records that replace the lost ones

    def _read_checkpoint(self) -> dict[TopicPartition, int]:
        return _high_watermarks(self.read(CHECKPOINT) or b"")

    def _stored_partitions(self) -> list[TopicPartition]:
        try:
            names = () if self.failed else self._disk.list(self.name)
        except OSError as error:
            self._fail(self, self.name or ".", error)
            return []
        return [tp for tp in map(partition_of, names) if tp is not None]

    def add(self, tp: TopicPartition, high_watermark: int = 0) -> None:
        self.partitions[tp] = f"{tp.topic} {tp.partition} {high_watermark}\n"

    def save(self) -> None:
        for tp, log in self.logs.items():
            self.add(tp, log.high_watermark)
        lines = self.partitions.values()
        self.write(CHECKPOINT, f"{VERSION}\n{len(lines)}\n{''.join(lines)}".encode())

    def create_log(self, tp: TopicPartition, topic_id: str | None) -> Log:
        """Raises LogError. A full disk does not fail the directory."""
        path = self._path(f"{tp}/{METADATA}")
        try:
            self._disk.delete(self._path(str(tp)))  # a segment without metadata belongs to an unknown topic
            self._disk.write(path, encode_metadata(topic_id))
        except OSError as error:
            if error.errno not in DISK_FULL:
                self._fail(self, path, error)
            raise storage_error(path, error) from None
        return self._add_log(tp, topic_id, self._segment(tp))

    def _segment(self, tp: TopicPartition) -> Segment:
        return Segment(self._disk, self._path(f"{tp}/{SEGMENT}"), lambda file, error: self._fail(self, file, error))

    def _add_log(self, tp: TopicPartition, topic_id: str | None, segment: Segment) -> Log:
        self.add(tp)
        log = self.logs[tp] = Log(tp, topic_id, segment, lambda: self._flush_limits(tp), self.save)
        return log

    def delete_log(self, tp: TopicPartition) -> None:
        """Deletes a log's files. Call `save` afterwards, or a new log of that name may inherit the high watermark."""
        self.logs.pop(tp).close()
        self.add(tp)
        for path in (self._path(f"{tp}/{SEGMENT}"), self._path(str(tp))):
            try:
                if not self.failed:
                    self._disk.delete(path)
            except OSError as error:
                self._fail(self, path, error)


class LogDirs:
    """All log directories of a broker. Reads and writes raise LogDirFailedError once the last one has failed."""

    def __init__(self, disk: Disk, record: Record, count: int = 1) -> None:
        self._record = record
        self.flush_limits: Callable[[TopicPartition], FlushLimits] = lambda _: FlushLimits()
        """Called at each append, for the topic's current `flush.messages` and `flush.ms`."""
        self._all = tuple(LogDir(name, disk, self._fail, self._flush_limits) for name in log_dir_names(count))
        self._logs: dict[TopicPartition, Log] = {}
        self.several = count > 1
        self.on_offline: Callable[[Iterable[TopicPartition]], list[TopicPartition]] = lambda _: []
        """Called with the partitions of a failed directory, unless it was the last. Returns those that were hosted."""
        self._notify_due = asyncio.Event()
        self._unreported = False
        self._all_failed = asyncio.Event()
        self._halted: LogDirFailedError | None = None

    @property
    def live(self) -> list[LogDir]:
        return [log_dir for log_dir in self._all if not log_dir.failed]

    @property
    def halted(self) -> bool:
        """Whether the last directory has failed. The broker has no logs then, but its partitions are not idle."""
        return self._halted is not None

    @property
    def logs(self) -> Mapping[TopicPartition, Log]:
        """The logs of the active partitions in live directories."""
        return self._logs

    def _flush_limits(self, tp: TopicPartition) -> FlushLimits:
        return self.flush_limits(tp)

    def load(self) -> None:
        """Loads the checkpoints and recovers the logs at broker start. Raises UsageError for an unknown log format.

        A failure here needs no notification: the controller sends a newly registered broker all its replicas anyway.
        """
        for log_dir in self._all:
            log_dir.load(idle_too=self.several)
            self._logs.update(log_dir.logs)
        self._unreported = False

    def find_log(self, tp: TopicPartition, topic_id: str | None) -> Log | None:
        """Returns the partition's log, if it has one. Deletes the log of an earlier topic with the same name.

        A partition that was created again while its directory had failed may have two logs. The newer one is kept.
        """
        if (log := self._logs.get(tp)) is None or (log.topic_id == topic_id and not self.several):
            return log
        found = [(log_dir, log_dir.logs[tp]) for log_dir in self._all if tp in log_dir.logs]
        matching = [(log_dir, log) for log_dir, log in found if topic_id is None or log.topic_id in (None, topic_id)]
        home, kept = max(matching, key=lambda pair: _recency(pair[1]), default=(found[0][0], None))
        if kept is None:
            del self._logs[tp]
        else:
            self._logs[tp] = kept
        for log_dir in self._all:
            if tp in log_dir.partitions and (log_dir is not home or kept is None):
                if tp in log_dir.logs:
                    log_dir.delete_log(tp)
                if log_dir is not home:
                    log_dir.partitions.pop(tp, None)
                log_dir.save()
        if kept is not None and kept.topic_id is None and topic_id is not None:
            kept.topic_id = topic_id
            home.write(f"{tp}/{METADATA}", encode_metadata(topic_id))
        return self._logs.get(tp)

    def open_log(self, tp: TopicPartition, topic_id: str | None) -> Log:
        """Returns the log of a partition that `create` has placed, and creates it if needed. Raises LogError."""
        self._raise_if_halted()
        if (log := self.find_log(tp, topic_id)) is None:
            if (home := self._dir_of(tp)) is None:
                raise LogError(ErrorCode.KAFKA_STORAGE_ERROR, f"{tp} is in no live log directory")
            log = self._logs[tp] = home.create_log(tp, topic_id)
        return log

    def close(self) -> None:
        """Flushes the logs and checkpoints their high watermarks, at a clean shutdown."""
        for log_dir in self.live:
            with contextlib.suppress(LogError, LogDirFailedError):  # the failure is in the history
                for log in log_dir.logs.values():
                    log.flush()
                    log.close()
                if log_dir.logs:
                    log_dir.save()

    def create(self, requested: Mapping[TopicPartition, bool]) -> list[TopicPartition]:
        """Creates missing logs in the least loaded live directory. `requested` maps each partition to its isNew flag.

        Returns the partitions left without a log: one that is not new may be in a failed directory, so it is not
        recreated.
        """
        self._raise_if_halted()
        while missing := self._missing(requested):
            for tp in missing:
                min(self.live, key=lambda log_dir: len(log_dir.partitions)).add(tp)
            self._save_dirs_of(missing)
        return [tp for tp in requested if self._dir_of(tp) is None]

    def _missing(self, requested: Mapping[TopicPartition, bool]) -> list[TopicPartition]:
        none_failed = len(self.live) == len(self._all)
        return [tp for tp, is_new in requested.items() if self._dir_of(tp) is None and (is_new or none_failed)]

    def delete(self, tps: Iterable[TopicPartition]) -> None:
        """Deletes the logs of these partitions, if they exist."""
        self._raise_if_halted()
        changed: dict[str, LogDir] = {}
        had_logs = False
        for tp in tps:
            if self._logs.pop(tp, None) is not None:
                for log_dir in self._all:
                    if tp in log_dir.logs:
                        log_dir.delete_log(tp)
                        log_dir.partitions.pop(tp, None)
                        changed[log_dir.name] = log_dir
                        had_logs = True
            if (found := self._dir_of(tp)) is not None:
                del found.partitions[tp]
                changed[found.name] = found
        if had_logs or self.several:
            for log_dir in changed.values():
                log_dir.save()

    def _dir_of(self, tp: TopicPartition) -> LogDir | None:
        return next((log_dir for log_dir in self._all if tp in log_dir.partitions), None)

    def _save_dirs_of(self, tps: Iterable[TopicPartition]) -> None:
        found = (self._dir_of(tp) for tp in tps)
        if self.several:
            for log_dir in {log_dir.name: log_dir for log_dir in found if log_dir is not None}.values():
                log_dir.save()

    async def checkpoint_periodically(self, clock: Clock, every_us: int) -> NoReturn:
        """Writes checkpoints until cancelled or all directories fail. Kafka starts at the first LeaderAndIsr."""
        while True:
            await clock.sleep_us(every_us)
            for log_dir in self.live:
                log_dir.save()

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
        why = error.strerror or str(error)
        code = errno.errorcode.get(error.errno or 0, "")
        log_dir.failed = self._unreported = True
        lost, log_dir.partitions = log_dir.partitions, {}
        for tp, log in log_dir.logs.items():
            log.close()
            if self._logs.get(tp) is log:
                del self._logs[tp]
        log_dir.logs = {}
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


def _recency(log: Log) -> tuple[int, int]:
    return -1 if log.latest_epoch is None else log.latest_epoch, log.end_offset
