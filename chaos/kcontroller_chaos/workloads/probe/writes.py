"""Random batches: plain and idempotent ones, retries of earlier ones, and ones that a leader must reject."""

from collections import deque
from dataclasses import dataclass, field
from itertools import count

from kcontroller_chaos.history.operations import FAIL, INFO, OK
from kcontroller_chaos.workloads._records import up_to
from kcontroller_chaos.workloads.probe.view import View
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import NO_PRODUCER_ID, build_batch, with_max_timestamp

SEQUENCES = 2**31
MAX_PRODUCER_EPOCH = 2**15 - 1
RETRIED = 7
"""How many batches are kept for retries. A leader recognises the last five."""

# The shares of idempotent batches.
RETRY = 0.3
RETRY_IF_UNKNOWN = 0.7
NEW_EPOCH = 0.06
SEQUENCE_GAP = 0.04

# The shares of all batches.
CORRUPT = 0.03
WITH_APPEND_TIME = 0.02
WITHOUT_MAX_TIMESTAMP = 0.1
KEYLESS = 0.15
LARGE = 0.15

LARGE_SIZES = (299, 300, 301, 301, 1000, 5000, 5001)
"""Batch sizes around the values of `max.message.bytes` that `set_config` generates."""
HEADERS = (*[()] * 4, ((b"trace", b"1"), (b"empty", b"")), ((b"null", None),))
SKEWS_MS = (*[0] * 12, -1, -500, 500, -59_000, 59_000, -61_000, 61_000)
_SEQUENCE_ERRORS = (ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER.name, ErrorCode.UNKNOWN_PRODUCER_ID.name)


@dataclass(slots=True, eq=False)
class Batch:
    """`outcome` is None before the first attempt has completed. `sequence` is None unless the batch is idempotent."""

    partition: TopicPartition
    values: list[str]
    data: bytes
    sequence: tuple[int, int] | None
    """The producer epoch, and the sequence number after the batch."""
    outcome: str | None = None


@dataclass(slots=True)
class _Producer:
    """The idempotent producer of one partition."""

    next: int
    epoch: int = 0
    sent: deque[Batch] = field(default_factory=lambda: deque(maxlen=RETRIED))
    """The batches that may have been appended. No later batch has their sequence numbers."""

    def begin_epoch(self) -> None:
        if self.epoch < MAX_PRODUCER_EPOCH:
            self.epoch += 1
            self.next = 0


class Batches:
    """The batches of one process. Its producer id is random and far above those that brokers assign."""

    def __init__(self, on: Process, view: View) -> None:
        self._on = on
        self._view = view
        self._draw = on.rng
        self._numbers = count()
        self._producer_id = on.rng.randrange(2**40, 2**62)
        self._producers: dict[TopicPartition, _Producer] = {}

    def plain(self, tp: TopicPartition) -> Batch:
        values = self._values()
        return Batch(tp, values, self._build(tp, values, NO_PRODUCER_ID, -1, -1), None)

    def idempotent(self, tp: TopicPartition) -> Batch:
        """Returns a new batch, or an earlier one again. Some producers start just before the numbers wrap around."""
        draw = self._draw
        if (producer := self._producers.get(tp)) is None:
            producer = self._producers[tp] = _Producer(draw.choice((0, 0, SEQUENCES - draw.randint(1, 4))))
        if producer.sent and producer.sent[-1].outcome == INFO and draw.random() < RETRY_IF_UNKNOWN:
            return producer.sent[-1]
        if producer.sent and draw.random() < RETRY:
            return producer.sent[-up_to(draw, len(producer.sent))]
        if draw.random() < NEW_EPOCH:
            producer.begin_epoch()
        values = self._values()
        first = (producer.next + (draw.random() < SEQUENCE_GAP)) % SEQUENCES
        producer.next = (first + len(values)) % SEQUENCES
        data = self._build(tp, values, self._producer_id, producer.epoch, first)
        return Batch(tp, values, data, (producer.epoch, producer.next))

    def complete(self, batch: Batch, outcome: str, error: str | None) -> None:
        """Notes the outcome of an attempt."""
        is_first = batch.outcome is None
        batch.outcome = OK if batch.outcome == OK else outcome
        if batch.sequence is None or not is_first:
            return
        producer = self._producers[batch.partition]
        if outcome != FAIL:
            producer.sent.append(batch)
        elif error in _SEQUENCE_ERRORS:
            producer.begin_epoch()
        elif batch.sequence == (producer.epoch, producer.next):
            producer.next = (producer.next - len(batch.values)) % SEQUENCES

    def _values(self) -> list[str]:
        return [f"{self._on.workload}/{self._on.number}/{next(self._numbers)}" for _ in range(up_to(self._draw, 4))]

    def _build(self, tp: TopicPartition, values: list[str], producer_id: int, epoch: int, sequence: int) -> bytes:
        """Timestamps are not in order. Keys are unique, so that compaction keeps every record."""
        draw = self._draw
        data = [value.encode() for value in values]
        timestamp_ms = max(0, self._on.clock.wall_ms() + draw.choice(SKEWS_MS))
        delays_ms = [0, *(draw.choice((0, 1, 7, 2000)) for _ in values[1:])]
        self._view.partitions[tp].timestamps.append(timestamp_ms + draw.choice(delays_ms))
        last_key = None if draw.random() < KEYLESS else data[-1]
        headers = draw.choice(HEADERS)

        def build(padding: int) -> bytes:
            return build_batch(
                data,
                keys=[*data[:-1], last_key and last_key + b" " * padding],
                timestamp_ms=timestamp_ms,
                delays_ms=delays_ms,
                headers=headers,
                producer_id=producer_id,
                producer_epoch=epoch,
                base_sequence=sequence,
            )

        batch = build(0)
        if draw.random() < LARGE:
            size = draw.choice(LARGE_SIZES)
            padding = max(0, size - len(batch))
            batch = build(max(0, padding + size - len(build(padding))))  # the padding lengthens two varints
        if draw.random() < WITHOUT_MAX_TIMESTAMP:
            batch = with_max_timestamp(batch, -1, log_append_time=False)
        if draw.random() < WITH_APPEND_TIME:
            batch = with_max_timestamp(batch, timestamp_ms, log_append_time=True)
        return batch[:-2] + bytes([batch[-2] ^ 1]) + batch[-1:] if draw.random() < CORRUPT else batch
