"""The log of one partition. Sources (3.9): kafka.log.UnifiedLog, LogLoader."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from pytest_kcontroller.broker.log.epochs import LeaderEpochCache
from pytest_kcontroller.broker.log.errors import LogError
from pytest_kcontroller.broker.log.producers import ProducerStates
from pytest_kcontroller.broker.log.segment import Segment, continues
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.kafka_config import MAX_LONG
from pytest_kcontroller.seams import seam
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import (
    BatchHeader,
    InvalidBatchError,
    Record,
    decode_records,
    read_header,
    split_batches,
    validate_batch,
    with_offset_and_epoch,
)

NEVER_MS = 10**12
"""About 30 years. A longer `flush.ms` gets no timer."""


@dataclass(frozen=True, slots=True)
class Appended:
    """Where a produced batch is in the log. For a duplicate, that is where the original is."""

    base_offset: int
    end_offset: int
    duplicate: bool = False
    log_append_time_ms: int = field(default=-1, compare=False)
    """-1 unless the batch has the timestamp type LogAppendTime."""


@dataclass(frozen=True, slots=True)
class FlushLimits:
    """The number of unflushed records, and the age of the oldest, at which a log is flushed."""

    messages: int = MAX_LONG
    ms: int = MAX_LONG


class Log:
    """Record batches from offset 0. Methods raise LogError, and a rejected append changes nothing."""

    def __init__(
        self,
        tp: TopicPartition,
        topic_id: str | None,
        segment: Segment,
        flush_limits: Callable[[], FlushLimits],
        checkpoint: Callable[[], None],
    ) -> None:
        """`segment` is new or recovered. `checkpoint` stores the high watermark after a truncation has lowered it."""
        self.tp = tp
        self.topic_id = topic_id
        self._segment = segment
        self._flush_limits = flush_limits
        self._checkpoint = checkpoint
        self._high_watermark = 0
        self._flushed_offset = 0
        """A recovered log counts as unflushed, because the previous process may have been killed."""
        self._flush_timer: asyncio.TimerHandle | None = None
        self._epochs = LeaderEpochCache()
        self._producers = ProducerStates()
        self._track(segment.batches)

    @property
    def end_offset(self) -> int:
        return self._segment.end_offset

    @property
    def size(self) -> int:
        return self._segment.size

    @property
    def high_watermark(self) -> int:
        return self._high_watermark

    @high_watermark.setter
    def high_watermark(self, offset: int) -> None:
        self._high_watermark = max(0, min(offset, self.end_offset))

    # --- leader epochs

    @property
    def latest_epoch(self) -> int | None:
        return self._epochs.latest

    def assign_epoch(self, epoch: int) -> None:
        """Starts a new leader's epoch at the end of the log."""
        self._epochs.assign(epoch, self.end_offset)

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """Returns the epoch and the end offset for an OffsetForLeaderEpoch response; (-1, -1) if they are undefined."""
        return self._epochs.end_offset_for(epoch, self.end_offset)

    def epoch_at(self, offset: int) -> int:
        return self._epochs.epoch_at(offset)

    # --- writing

    @seam("broker.append-as-leader")
    def append_as_leader(self, records: bytes, leader_epoch: int) -> Appended:
        """Assigns offsets to one batch that has passed `validate_produced`, and appends it unless it is a duplicate."""
        batch = with_offset_and_epoch(records, self.end_offset, leader_epoch)
        if read_header(records).size != len(records):
            raise LogError(ErrorCode.INVALID_RECORD, f"expected exactly one batch for {self.tp}")
        header = read_header(batch)
        if (original := self._producers.check(header)) is None:
            self._append(batch, [header])
        stored = original or header
        time_ms = stored.max_timestamp if stored.has_log_append_time else -1
        return Appended(stored.base_offset, stored.next_offset, original is not None, time_ms)

    def append_as_follower(self, records: bytes) -> None:
        """Appends the complete batches of a Fetch response unchanged."""
        try:
            headers = [validate_batch(batch) for _, batch in split_batches(records)]
        except InvalidBatchError as error:
            raise LogError(ErrorCode.CORRUPT_MESSAGE, f"invalid batch for {self.tp}: {error}") from None
        expected = self.end_offset
        for header in headers:
            if not continues(header, expected):
                what = f"the batch at offset {header.base_offset} does not continue {self.tp} at offset {expected}"
                raise LogError(ErrorCode.OFFSET_OUT_OF_RANGE, what)
            expected = header.next_offset
        if headers:
            self._append(records[: sum(header.size for header in headers)], headers)

    def _append(self, data: bytes, headers: Sequence[BatchHeader]) -> None:
        self._segment.append(data, headers)
        self._track(headers)
        limits = self._flush_limits()
        if self.end_offset - self._flushed_offset >= limits.messages or limits.ms == 0:
            self.flush()
        elif limits.ms < NEVER_MS:
            self._flush_within(limits.ms / 1000)

    def _track(self, headers: Sequence[BatchHeader]) -> None:
        for header in headers:
            self._epochs.assign(header.leader_epoch, header.base_offset)
            self._producers.add(header)

    def truncate_to(self, offset: int) -> None:
        """Removes the batch that holds `offset` and all later ones, and the epochs that are left without records."""
        if offset < self.end_offset:
            self._segment.truncate_to(offset)
            self._producers = ProducerStates(self._segment.batches)
            self._flushed_offset = min(self._flushed_offset, self.end_offset)
        self._epochs.truncate_to(self.end_offset)
        if self._high_watermark > self.end_offset:
            self._high_watermark = self.end_offset
            self._checkpoint()  # after a restart, the old value would cover the records that replace these

    def flush(self) -> None:
        self._cancel_flush_timer()
        if self._flushed_offset < self.end_offset:
            self._segment.flush()
            self._flushed_offset = self.end_offset

    def _flush_within(self, delay_s: float) -> None:
        loop = asyncio.get_running_loop()
        if self._flush_timer is None or self._flush_timer.when() > loop.time() + delay_s:
            self._cancel_flush_timer()
            self._flush_timer = loop.call_later(delay_s, self._flush_on_timer)

    def _flush_on_timer(self) -> None:
        with contextlib.suppress(LogError, EnvironmentFailure):  # the log directory has reported its failure
            self.flush()

    def _cancel_flush_timer(self) -> None:
        if self._flush_timer is not None:
            self._flush_timer.cancel()
            self._flush_timer = None

    def close(self) -> None:
        """Rejects all further I/O, without flushing."""
        self._cancel_flush_timer()
        self._segment.closed = True

    # --- reading

    def read(self, offset: int, max_bytes: int, until: int | None = None, *, min_one: bool = True) -> bytes:
        """Returns whole batches below offset `until`, starting with the one that holds `offset`.

        With `min_one`, the first batch may exceed `max_bytes`, so that a reader always makes progress (KIP-74).
        """
        if not 0 <= offset <= self.end_offset:
            what = f"offset {offset} is outside {self.tp}, which has the offsets from 0 up to {self.end_offset}"
            raise LogError(ErrorCode.OFFSET_OUT_OF_RANGE, what)
        return self._segment.read(offset, self.end_offset if until is None else until, max_bytes, min_one=min_one)

    def bytes_between(self, offset: int, until: int) -> int:
        """Returns the size of what `read` would return without a size limit."""
        return self._segment.bytes_between(offset, until)

    @property
    def max_timestamp(self) -> int:
        """The largest timestamp of any record, or -1. Raises LogError like `offset_for_timestamp`."""
        return max(map(self._max_timestamp_of, self._segment.batches), default=-1)

    def offset_for_timestamp(self, timestamp_ms: int, until: int | None = None) -> tuple[int, int, int] | None:
        """Returns the timestamp, offset and leader epoch of the first record below `until` that is not older.

        Raises LogError if that record may be in a batch that cannot be decoded.
        """
        for header in self._segment.batches:
            if until is not None and header.next_offset > until:
                break
            if self._max_timestamp_of(header) < timestamp_ms:
                continue
            if header.has_log_append_time:
                return header.max_timestamp, header.base_offset, header.leader_epoch
            for record in self._decode(header):
                if record.timestamp_ms >= timestamp_ms:
                    return record.timestamp_ms, record.offset, record.leader_epoch
        return None

    def _max_timestamp_of(self, header: BatchHeader) -> int:
        """Some producers leave the header's value unset. The leader sets it only in a batch that it can decompress."""
        if header.has_log_append_time or header.max_timestamp >= header.base_timestamp:
            return header.max_timestamp
        return max((record.timestamp_ms for record in self._decode(header)), default=-1)

    def _decode(self, header: BatchHeader) -> list[Record]:
        try:
            return decode_records(self.read(header.base_offset, 0))
        except InvalidBatchError as error:
            raise LogError(error.error, str(error)) from None
