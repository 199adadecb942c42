"""Record batches in message format v2 (KIP-98, org.apache.kafka.common.record.DefaultRecordBatch).

A broker stores and serves a batch in its producer's compression, and indexes only its 61-byte header. The checksum does
not cover the base offset or the leader epoch, so the leader sets both without computing it again.
"""

import struct
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

import google_crc32c

from pytest_kcontroller.wire.compression import CannotDecompressError, CorruptDataError, decompress
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.primitives import varint

MAGIC = 2
NO_PRODUCER_ID = -1
LOG_OVERHEAD = 12
"""The size of the base offset and the length, which the length does not count."""

_HEADER = struct.Struct(">qiibIhiqqqhii")
HEADER_SIZE = _HEADER.size
_START = struct.Struct(">qii")
"""The base offset, the length and the leader epoch."""
_CHECKED_HEADER = struct.Struct(">hiqqqhii")
_CHECKED_AT = HEADER_SIZE - _CHECKED_HEADER.size
_MAGIC_AND_CRC = struct.Struct(">bI")
_MAGIC_AT = _START.size

_CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
_CODEC_MASK = 0x07
_LOG_APPEND_TIME = 0x08
_TRANSACTIONAL = 0x10
_CONTROL = 0x20
_SEQUENCES = 2**31
_VARLONG_BITS = 70

Headers = tuple[tuple[str, bytes | None], ...]
"""The names and values of a record's headers, in order. A name can occur more than once."""


class InvalidBatchError(ValueError):
    """The bytes are not an acceptable record batch. `error` is the code for the response.

    `unsupported` is true if Kafka may accept the batch.
    """

    def __init__(
        self, message: str, error: ErrorCode = ErrorCode.CORRUPT_MESSAGE, *, unsupported: bool = False
    ) -> None:
        super().__init__(message)
        self.error = error
        self.unsupported = unsupported


class BatchHeader(NamedTuple):
    """The header of a batch, with the fields in wire order. Timestamps are in milliseconds."""

    base_offset: int
    length: int
    leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    record_count: int

    @property
    def size(self) -> int:
        """The size of the whole batch in bytes."""
        return LOG_OVERHEAD + self.length

    @property
    def next_offset(self) -> int:
        return self.base_offset + self.last_offset_delta + 1

    @property
    def last_sequence(self) -> int:
        """The sequence number of the last record, or -1 without a producer id. Sequence numbers wrap around to 0."""
        return -1 if self.base_sequence < 0 else (self.base_sequence + self.last_offset_delta) % _SEQUENCES

    @property
    def has_log_append_time(self) -> bool:
        """Whether the broker's time, in `max_timestamp`, replaces the timestamps of all records."""
        return bool(self.attributes & _LOG_APPEND_TIME)

    @property
    def is_transactional(self) -> bool:
        return bool(self.attributes & _TRANSACTIONAL)

    @property
    def is_control(self) -> bool:
        """Whether the batch marks the end of a transaction."""
        return bool(self.attributes & _CONTROL)

    @property
    def compression(self) -> str:
        codec = self.attributes & _CODEC_MASK
        return _CODECS[codec] if codec < len(_CODECS) else "unknown"


class Record(NamedTuple):
    """A decoded record, without its headers. `leader_epoch` is that of its batch."""

    offset: int
    leader_epoch: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None


def read_header(data: bytes, at: int = 0) -> BatchHeader:
    """Reads the header at offset `at`; the records need not follow. Raises InvalidBatchError."""
    return _header(bytes(data[at : at + HEADER_SIZE]))


@lru_cache(maxsize=1024)
def _header(data: bytes) -> BatchHeader:
    """Cached, because a simulation reads each batch again in every replica, reader and auditor."""
    if len(data) > _MAGIC_AT and (magic := data[_MAGIC_AT]) != MAGIC:
        if magic > MAGIC:
            raise InvalidBatchError(f"unknown message format {magic}")
        raise InvalidBatchError(
            f"message format v{magic} is not supported: use v2 (Kafka 0.11 or later)",
            ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
            unsupported=True,
        )
    if len(data) < HEADER_SIZE:
        raise InvalidBatchError(f"a batch header has {HEADER_SIZE} bytes, but only {len(data)} remain")
    header = BatchHeader._make(_HEADER.unpack(data))
    if header.size < HEADER_SIZE:
        raise InvalidBatchError(f"the batch length {header.length} is less than its header")
    return header


def split_batches(data: bytes) -> Iterator[tuple[BatchHeader, bytes]]:
    """Yields each complete batch with its header, without checking checksums. Raises InvalidBatchError.

    An incomplete batch at the end is ignored: Kafka cuts a Fetch response at its size limit.
    """
    at = 0
    while len(data) - at >= HEADER_SIZE:
        header = read_header(data, at)
        end = at + header.size
        if end > len(data):
            return
        yield header, data[at:end]
        at = end


def validate_batch(batch: bytes) -> BatchHeader:
    """Returns the header if `batch` is exactly one batch with a correct checksum. Raises InvalidBatchError."""
    header = read_header(batch)
    if header.size > len(batch):
        raise InvalidBatchError(f"the batch has {len(batch)} of its {header.size} bytes")
    if header.size < len(batch):
        raise InvalidBatchError("more bytes follow the batch: send one batch per partition", ErrorCode.INVALID_RECORD)
    if (crc := google_crc32c.value(batch[_CHECKED_AT:])) != header.crc:
        raise InvalidBatchError(f"the batch's checksum is {crc:#010x}, but its header has {header.crc:#010x}")
    return header


def validate_produced(records: bytes | None) -> BatchHeader:
    """Validates one partition's records in a Produce request, and returns their header. Raises InvalidBatchError.

    These are the header checks of Kafka's ProduceRequest and LogValidator. broker.log.validator checks the records.
    """
    if not records:
        raise InvalidBatchError("the request has no batch for the partition", ErrorCode.INVALID_RECORD)
    header = validate_batch(records)
    if header.is_transactional and not header.is_control:
        raise InvalidBatchError("transactional batches are not supported", ErrorCode.INVALID_RECORD, unsupported=True)
    if header.compression == "unknown":
        problem = f"unknown compression type {header.attributes & _CODEC_MASK}"
    elif header.base_offset != 0:
        problem = f"the batch's base offset is {header.base_offset}, not 0"
    elif header.record_count < 1 or header.record_count != header.last_offset_delta + 1:
        problem = f"the batch has {header.record_count} records for {header.last_offset_delta + 1} offsets"
    elif header.is_control:
        problem = "a producer must not send a control batch"
    elif header.producer_id > NO_PRODUCER_ID and header.base_sequence < 0:
        problem = f"producer {header.producer_id} sent the negative sequence number {header.base_sequence}"
    else:
        return header
    raise InvalidBatchError(problem, ErrorCode.INVALID_RECORD)


def with_offset_and_epoch(batch: bytes, base_offset: int, leader_epoch: int) -> bytes:
    """Returns a copy of one batch with this base offset and leader epoch."""
    start = _START.pack(base_offset, len(batch) - LOG_OVERHEAD, leader_epoch)
    return b"".join((start, memoryview(batch)[_START.size :]))


def with_max_timestamp(batch: bytes, timestamp_ms: int, *, log_append_time: bool) -> bytes:
    """Returns a copy of a producer's batch with this largest timestamp, and the checksum for it."""
    header = read_header(batch)
    attributes = header.attributes | (_LOG_APPEND_TIME if log_append_time else 0)
    changed = _HEADER.pack(*header._replace(attributes=attributes, max_timestamp=timestamp_ms))
    checked = changed[_CHECKED_AT:] + batch[HEADER_SIZE:]
    return b"".join((batch[:_MAGIC_AT], _MAGIC_AND_CRC.pack(MAGIC, google_crc32c.value(checked)), checked))


def build_batch(
    values: Sequence[bytes | None],
    *,
    keys: Sequence[bytes | None] | None = None,
    timestamp_ms: int = 0,
    delays_ms: Sequence[int] = (),
    headers: Sequence[tuple[bytes, bytes | None]] = (),
    record_headers: Sequence[Headers] = (),
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = -1,
    base_sequence: int = -1,
    base_offset: int = 0,
    leader_epoch: int = -1,
    transactional: bool = False,
) -> bytes:
    """Returns an uncompressed batch with one record per value. Raises ValueError if there is no value.

    `delays_ms` has the non-negative distance of each record's timestamp from `timestamp_ms`; the default is 0. Every
    record gets the `headers`, unless `record_headers` has those of each record.
    """
    if not (count := len(values)):
        raise ValueError("a batch needs at least one record")
    newest_ms = timestamp_ms + max(delays_ms, default=0)
    attributes = _TRANSACTIONAL if transactional else 0
    producer = (producer_id, producer_epoch, base_sequence)
    parts = [_CHECKED_HEADER.pack(attributes, count - 1, timestamp_ms, newest_ms, *producer, count)]
    tail = _encode_headers(headers)
    for delta, (key, value) in enumerate(zip([None] * count if keys is None else keys, values, strict=True)):
        if record_headers:
            tail = _encode_headers([(name.encode(), data) for name, data in record_headers[delta]])
        delay = varint(delays_ms[delta] << 1) if delays_ms else b"\0"
        record = b"".join((b"\0", delay, varint(delta << 1), _sized(key), _sized(value), tail))  # 0: the attributes
        parts.append(_sized(record))
    checked = b"".join(parts)
    start = _START.pack(base_offset, _CHECKED_AT + len(checked) - LOG_OVERHEAD, leader_epoch)
    return b"".join((start, _MAGIC_AND_CRC.pack(MAGIC, google_crc32c.value(checked)), checked))


def _encode_headers(headers: Sequence[tuple[bytes, bytes | None]]) -> bytes:
    return varint(len(headers) << 1) + b"".join(_sized(name) + _sized(value) for name, value in headers)


def _sized(value: bytes | None) -> bytes:
    """Prefixes a value with its length as a zigzag varint. Null has the length -1."""
    return b"\x01" if value is None else varint(len(value) << 1) + value


def decode_records(batch: bytes) -> list[Record]:
    """Like `decode_with_headers`, but returns only the records."""
    return [record for record, _ in decode_with_headers(batch)]


def decode_with_headers(batch: bytes) -> list[tuple[Record, Headers]]:
    """Returns each record of one batch with its headers; a control batch has none. Raises InvalidBatchError.

    The error is UNSUPPORTED_COMPRESSION_TYPE if the batch may be valid, but cannot be decompressed here.
    """
    header = validate_batch(batch)
    if header.is_control:
        return []
    try:
        return list(_records(header, decompress(header.compression, batch[HEADER_SIZE:])))
    except CannotDecompressError as error:
        raise InvalidBatchError(str(error), ErrorCode.UNSUPPORTED_COMPRESSION_TYPE) from None
    except (IndexError, CorruptDataError) as error:
        raise InvalidBatchError(f"malformed records in the batch at offset {header.base_offset}: {error}") from error


def _records(header: BatchHeader, data: bytes) -> Iterator[tuple[Record, Headers]]:
    at = 0
    for _ in range(header.record_count):
        record, at = _read_sized(data, at)
        if record is None:
            raise IndexError("a record has a negative length")
        timestamp_delta, inner = _read_zigzag(record, 1)
        offset_delta, inner = _read_zigzag(record, inner)
        key, inner = _read_sized(record, inner)
        value, inner = _read_sized(record, inner)
        timestamp = header.max_timestamp if header.has_log_append_time else header.base_timestamp + timestamp_delta
        decoded = Record(header.base_offset + offset_delta, header.leader_epoch, timestamp, key, value)
        yield decoded, _read_headers(record, inner)


def _read_headers(record: bytes, at: int) -> Headers:
    count, at = _read_zigzag(record, at)
    headers = []
    for _ in range(count):
        name, at = _read_sized(record, at)
        if name is None:
            raise IndexError("a header has no name")
        value, at = _read_sized(record, at)
        headers.append((name.decode(errors="replace"), value))
    return tuple(headers)


def _read_sized(data: bytes, at: int) -> tuple[bytes | None, int]:
    length, at = _read_zigzag(data, at)
    if length < 0:
        return None, at
    if length > len(data) - at:
        raise IndexError(f"expected {length} bytes, but {len(data) - at} remain")
    return data[at : at + length], at + length


def _read_zigzag(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while (octet := data[at]) & 0x80:
        value |= (octet & 0x7F) << shift
        at += 1
        shift += 7
        if shift >= _VARLONG_BITS:
            raise IndexError("a varint is longer than 10 bytes")
    value |= octet << shift
    return (value >> 1) ^ -(value & 1), at + 1
