"""Validates the records of a produced batch, and sets the batch's timestamp. Source (3.9): LogValidator, DefaultRecord."""

from dataclasses import dataclass

from pytest_kcontroller.model.kafka_config import MAX_LONG
from pytest_kcontroller.wire.compression import CannotDecompressError, CorruptDataError, decompress
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import HEADER_SIZE, BatchHeader, InvalidBatchError, with_max_timestamp

NO_TIMESTAMP = -1
_VARLONG_BITS = 70


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordRules:
    """What a topic's config requires of its records."""

    needs_key: bool = False
    log_append_time: bool = False
    before_max_ms: int = MAX_LONG
    after_max_ms: int = MAX_LONG


class InvalidRecordsError(InvalidBatchError):
    """Some records break the topic's rules. `problems` maps their indexes in the batch to descriptions."""

    def __init__(self, problems: dict[int, str], error: ErrorCode) -> None:
        self.problems = dict(sorted(problems.items()))
        first = min(problems)
        super().__init__(f"{len(problems)} of the records are invalid; record {first}: {problems[first]}", error)


def validate_records(batch: bytes, header: BatchHeader, rules: RecordRules, now_ms: int) -> bytes:
    """Returns the batch to append. `header` comes from `validate_produced`. Raises InvalidBatchError.

    The records of a batch that cannot be decompressed here are not checked.
    """
    if header.has_log_append_time:
        raise InvalidBatchError("a producer must not set the timestamp type LogAppendTime", ErrorCode.INVALID_TIMESTAMP)
    try:
        timestamps, keyless = _scan(header, decompress(header.compression, batch[HEADER_SIZE:]))
    except CannotDecompressError:
        newest = header.max_timestamp
    except (CorruptDataError, IndexError) as error:
        raise InvalidBatchError(f"the batch has malformed records: {error}", ErrorCode.INVALID_RECORD) from None
    else:
        _check_rules(rules, timestamps, keyless, now_ms)
        newest = max(max(timestamps), NO_TIMESTAMP)
    if rules.log_append_time:
        return with_max_timestamp(batch, now_ms, log_append_time=True)
    return batch if newest == header.max_timestamp else with_max_timestamp(batch, newest, log_append_time=False)


def _check_rules(rules: RecordRules, timestamps: list[int], keyless: list[int], now_ms: int) -> None:
    problems = dict.fromkeys(keyless if rules.needs_key else (), "a compacted topic needs a key")
    error = ErrorCode.INVALID_RECORD
    first = now_ms - rules.before_max_ms
    last = now_ms + rules.after_max_ms
    if not rules.log_append_time and not first <= min(timestamps) <= max(timestamps) <= last:
        for index, timestamp in enumerate(timestamps):
            if timestamp != NO_TIMESTAMP and not first <= timestamp <= last and index not in problems:
                problems[index] = f"the timestamp {timestamp} is not from {first} to {last}"
                error = ErrorCode.INVALID_TIMESTAMP
    if problems:
        raise InvalidRecordsError(problems, error)


def _scan(header: BatchHeader, data: bytes) -> tuple[list[int], list[int]]:
    """Returns the records' timestamps, and the indexes of those without a key. Raises IndexError if they are malformed.

    This loop runs for every produced record, so it copies nothing and reads one-byte varints inline. The varints stay in
    zigzag form: an odd number is negative, which as a length means null.
    """
    timestamps: list[int] = []
    keyless: list[int] = []
    at = 0
    base = header.base_timestamp
    for index in range(header.record_count):
        size, at = (n, at + 1) if (n := data[at]) < 0x80 else _read_varint(data, at)
        end = at + (size >> 1)
        n, at = (n, at + 2) if (n := data[at + 1]) < 0x80 else _read_varint(data, at + 1)  # after the attributes
        timestamps.append(base + (~(n >> 1) if n & 1 else n >> 1))
        delta, at = (n, at + 1) if (n := data[at]) < 0x80 else _read_varint(data, at)
        n, at = (n, at + 1) if (n := data[at]) < 0x80 else _read_varint(data, at)  # the key
        if n & 1:
            keyless.append(index)
        else:
            at += n >> 1
        n, at = (n, at + 1) if (n := data[at]) < 0x80 else _read_varint(data, at)  # the value
        if not n & 1:
            at += n >> 1
        at = _skip_headers(data, at) if data[at] else at + 1
        if at != end or size & 1:
            raise IndexError(f"the fields of record {index} do not match its length")
        if delta != index << 1:  # Kafka accepts this without compression, and then serves wrong offsets
            what = "the offset deltas of a batch must count up from 0"
            raise InvalidBatchError(what, ErrorCode.INVALID_RECORD, unsupported=header.compression == "none")
    if at != len(data):
        raise IndexError(f"{header.record_count} records take {at} bytes, not {len(data)}")
    if max(timestamps) > MAX_LONG:
        raise IndexError("a timestamp exceeds 64 bits")
    return timestamps, keyless


def _skip_headers(data: bytes, at: int) -> int:
    count, at = _read_varint(data, at)
    if count & 1:
        raise IndexError("a record has a negative number of headers")
    for _ in range(count >> 1):
        n, at = _read_varint(data, at)
        if n & 1:
            raise IndexError("a header has no key")
        n, at = _read_varint(data, at + (n >> 1))
        at += 0 if n & 1 else n >> 1
    return at


def _read_varint(data: bytes, at: int) -> tuple[int, int]:
    if (first := data[at]) < 0x80:
        return first, at + 1
    if (second := data[at + 1]) < 0x80:
        return first - 0x80 + (second << 7), at + 2
    value = 0
    for shift in range(0, _VARLONG_BITS, 7):
        value |= (data[at] & 0x7F) << shift
        at += 1
        if data[at - 1] < 0x80:
            return value, at
    raise IndexError("a varint is longer than 10 bytes")
