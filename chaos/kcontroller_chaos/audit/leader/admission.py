"""Which batches a leader must reject. Sources (3.9): LogValidator, ProducerAppendInfo, ProducerStateEntry."""

from kcontroller_chaos.audit.configs import Config
from kcontroller_chaos.audit.leader.partition import Led
from pytest_kcontroller.model.kafka_config import MAX_LONG
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import BatchHeader, InvalidBatchError, Record, decode_records

ACKS_ALL = -1
RETAINED_BATCHES = 5
"""The number of a producer's latest batches whose retries are recognized."""
_SEQUENCES = 2**31
_MALFORMED = frozenset(
    {
        *(ErrorCode.CORRUPT_MESSAGE, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP),
        *(ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE),
    }
)


def fingerprint(header: BatchHeader) -> tuple[int, ...]:
    """Returns the fields that a leader does not change. The first four identify an idempotent producer's batch."""
    identity = header.producer_id, header.producer_epoch, header.base_sequence, header.last_offset_delta
    return *identity, header.length, header.base_timestamp


def _latest(led: Led, producer: int) -> list[BatchHeader]:
    """Returns the producer's last batches in its latest epoch, without a batch that is being checked."""
    if led.producers is None:
        led.producers = {}
        for stored in led.batches:
            if stored.next_offset <= led.end:
                note_producer(led, stored)
    return led.producers.get(producer, [])


def note_producer(led: Led, stored: BatchHeader) -> None:
    if stored.producer_id >= 0 and led.producers is not None:
        same = [
            batch
            for batch in led.producers.get(stored.producer_id, ())
            if batch.producer_epoch == stored.producer_epoch
        ]
        led.producers[stored.producer_id] = [*same, stored][-RETAINED_BATCHES:]


def original_of(led: Led, header: BatchHeader) -> BatchHeader | None:
    """Returns the batch in the log that `header` repeats."""
    if header.producer_id < 0:
        return None
    identity = fingerprint(header)[:4]
    return next((batch for batch in _latest(led, header.producer_id) if fingerprint(batch)[:4] == identity), None)


def rejections(
    led: Led, config: Config, records: bytes, header: BatchHeader | None, acks: int, wall_ms: int | None
) -> tuple[set[int], set[int]]:
    """Returns the errors that the batch certainly deserves, and those that it may. `wall_ms` is None if unknown."""
    certain: set[int] = set()
    possible: set[int] = set()
    if acks == ACKS_ALL and len(led.isr) < min(config.min_isr, len(led.replicas)):
        certain.add(ErrorCode.NOT_ENOUGH_REPLICAS)
    if len(records) > config.max_bytes:
        certain.add(ErrorCode.MESSAGE_TOO_LARGE)
    if header is None or header.has_log_append_time:
        return certain | _MALFORMED, possible
    if header.producer_id >= 0 and (latest := _latest(led, header.producer_id)) and not original_of(led, header):
        last = latest[-1]
        expected = (last.last_sequence + 1) % _SEQUENCES if header.producer_epoch == last.producer_epoch else 0
        if header.producer_epoch < last.producer_epoch:
            certain.add(ErrorCode.INVALID_PRODUCER_EPOCH)
        elif header.base_sequence != expected:
            certain.add(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    is_limited = not config.log_append_time and min(config.before_max_ms, config.after_max_ms) < MAX_LONG
    if header.compression != "none" or (decoded := _decoded(records)) is None:
        return certain, possible | _MALFORMED
    if config.needs_key and any(record.key is None for record in decoded):
        certain.add(ErrorCode.INVALID_RECORD)
    if is_limited and wall_ms is None:
        possible.add(ErrorCode.INVALID_TIMESTAMP)
    elif is_limited and wall_ms is not None:
        ages = [wall_ms - record.timestamp_ms for record in decoded if record.timestamp_ms != -1]
        if not all(-config.after_max_ms <= age <= config.before_max_ms for age in ages):
            certain.add(ErrorCode.INVALID_TIMESTAMP)
    return certain, possible


def wrong_timestamp(
    config: Config, records: bytes, header: BatchHeader | None, stored: BatchHeader, wall_ms: int | None
) -> str:
    """Describes what is wrong with the timestamp or the content of an appended batch, if anything."""
    if stored.has_log_append_time != config.log_append_time:
        return "its timestamp type is not the topic's"
    if config.log_append_time:
        return "" if wall_ms in (None, stored.max_timestamp) else "its timestamp is not the time of the append"
    if header is None or header.max_timestamp == stored.max_timestamp or (decoded := _decoded(records)) is None:
        return ""
    is_newest = stored.max_timestamp == max(-1, *(record.timestamp_ms for record in decoded))
    return "" if is_newest else "its largest timestamp is not that of its newest record"


def _decoded(records: bytes) -> list[Record] | None:
    try:
        return decode_records(records)
    except InvalidBatchError:
        return None
