"""Record batches, with kafka-python's implementation as an independent check."""

from contextlib import suppress

import google_crc32c
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.records import (
    HEADER_SIZE,
    InvalidBatchError,
    Record,
    build_batch,
    decode_records,
    decode_with_headers,
    read_header,
    split_batches,
    validate_produced,
    with_offset_and_epoch,
)
from tests.tools.kafka_python import DefaultRecordBatch, DefaultRecordBatchBuilder

BATCH = build_batch([b"one", b"two"])
VALUES = [b"v" * 300, None, b"", *(b"%d" % n for n in range(100))]
KEYS = [None, b"k", b"", *[None] * 100]


def changed(at: int, new: bytes) -> bytes:
    """Returns BATCH with other bytes at offset `at`, and a correct checksum."""
    batch = BATCH[:at] + new + BATCH[at + len(new) :]
    return batch[:17] + google_crc32c.value(batch[21:]).to_bytes(4, "big") + batch[21:]


def test_kafka_python_reads_a_built_batch() -> None:
    built = build_batch(VALUES, keys=KEYS, timestamp_ms=5, producer_id=9, producer_epoch=2, base_sequence=40)
    other = DefaultRecordBatch(with_offset_and_epoch(built, 1000, 7))
    assert other.validate_crc()
    assert (other.leader_epoch, other.producer_id, other.producer_epoch, other.base_sequence) == (7, 9, 2, 40)
    expected = [(1000 + n, 5, key, value) for n, (key, value) in enumerate(zip(KEYS, VALUES, strict=True))]
    assert [(each.offset, each.timestamp, each.key, each.value) for each in other] == expected


@pytest.mark.parametrize(("codec", "name"), [(0, "none"), (1, "gzip")])
def test_decodes_a_batch_of_kafka_python(codec: int, name: str) -> None:
    builder = DefaultRecordBatchBuilder(2, codec, False, 9, 2, 2**31 - 1, 1 << 20)
    for n, (key, value) in enumerate(zip(KEYS, VALUES, strict=True)):
        builder.append(n, 10**12 - n * 10**9, key, value, [("header", b"skipped")])
    batch = bytes(builder.build())
    header = validate_produced(batch)
    assert (header.compression, header.size, header.last_sequence) == (name, len(batch), len(VALUES) - 2)
    assert decode_records(with_offset_and_epoch(batch, 50, 3)) == [
        Record(50 + n, 3, 10**12 - n * 10**9, KEYS[n], VALUES[n]) for n in range(len(VALUES))
    ]


def test_headers_match_those_of_kafka_python():
    headers = [(("id", b"1"), ("id", b""), ("größe", None)), ()]
    built = build_batch([b"a", b"b"], record_headers=headers)
    assert [tuple(record.headers) for record in DefaultRecordBatch(built)] == headers
    assert [decoded for _, decoded in decode_with_headers(built)] == headers


def test_split_ignores_an_incomplete_last_batch() -> None:
    second = with_offset_and_epoch(BATCH, 2, 0)
    for length in range(len(BATCH)):
        found = [(header.next_offset, batch) for header, batch in split_batches(BATCH + second + BATCH[:length])]
        assert found == [(2, BATCH), (4, second)]


@pytest.mark.parametrize(
    ("records", "error", "message"),
    [
        (None, ErrorCode.INVALID_RECORD, "no batch"),
        (BATCH[:30], ErrorCode.CORRUPT_MESSAGE, "only 30 remain"),
        (BATCH[:-1], ErrorCode.CORRUPT_MESSAGE, "of its"),
        (BATCH[:-1] + b"x", ErrorCode.CORRUPT_MESSAGE, "checksum"),
        (BATCH + BATCH, ErrorCode.INVALID_RECORD, "one batch per partition"),
        (changed(8, b"\xff" * 4), ErrorCode.CORRUPT_MESSAGE, "length -1"),
        (changed(16, b"\1")[:30], ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT, "format v1"),
        (changed(16, b"\3"), ErrorCode.CORRUPT_MESSAGE, "format 3"),
        (changed(22, b"\7"), ErrorCode.INVALID_RECORD, "compression type 7"),
        (changed(22, b"\x10"), ErrorCode.INVALID_RECORD, "transactional"),
        (changed(26, b"\5"), ErrorCode.INVALID_RECORD, "2 records for 6 offsets"),
        (build_batch([b""], producer_id=1), ErrorCode.INVALID_RECORD, "negative sequence"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_rejects_invalid_batches(records: bytes | None, error: ErrorCode, message: str) -> None:
    with pytest.raises(InvalidBatchError, match=message) as raised:
        validate_produced(records)
    assert raised.value.error == error


def test_control_batch_has_no_records() -> None:
    assert decode_records(changed(22, b"\x30")) == []


@settings(max_examples=100, deadline=None)
@given(st.integers(HEADER_SIZE, len(BATCH) - 1), st.binary(min_size=1, max_size=12))
def test_malformed_records_raise_only_invalid_batch(at: int, new: bytes) -> None:
    batch = changed(at, new[: len(BATCH) - at])
    with suppress(InvalidBatchError):
        assert len(decode_records(batch)) == read_header(batch).record_count
