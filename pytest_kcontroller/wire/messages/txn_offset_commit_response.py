# Generated from wire/schemas by `make generated`. Do not edit.
"""TxnOffsetCommitResponse (API key 28)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    plain_string,
    read_array,
    read_plain_array,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_ih = Struct(">ih")
_ihB = Struct(">ihB")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitResponsePartition(Entry):
    """A struct of the TxnOffsetCommit API."""

    partition_index: int
    error_code: int


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitResponseTopic(Entry):
    """A struct of the TxnOffsetCommit API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[TxnOffsetCommitResponsePartition]


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitResponse(Response):
    """Whether each partition's offset was stored."""

    API_KEY = 28
    throttle_time_ms: int
    topics: list[TxnOffsetCommitResponseTopic]


def _encode_txn_offset_commit_response_partition_v0(m: TxnOffsetCommitResponsePartition, write: Write) -> None:
    write(_ih.pack(m.partition_index, m.error_code))


def _decode_txn_offset_commit_response_partition_v0(
    data: bytes,
    at: int,
) -> tuple[TxnOffsetCommitResponsePartition, int]:
    m = object.__new__(TxnOffsetCommitResponsePartition)
    m.encoded = None
    m.partition_index, m.error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_txn_offset_commit_response_topic_v0(m: TxnOffsetCommitResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_txn_offset_commit_response_partition_v0, write)


def _decode_txn_offset_commit_response_topic_v0(data: bytes, at: int) -> tuple[TxnOffsetCommitResponseTopic, int]:
    m = object.__new__(TxnOffsetCommitResponseTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_txn_offset_commit_response_partition_v0, data, at)
    return m, at


def _encode_txn_offset_commit_response_v0(m: TxnOffsetCommitResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_txn_offset_commit_response_topic_v0, write)


def _decode_txn_offset_commit_response_v0(data: bytes, at: int) -> tuple[TxnOffsetCommitResponse, int]:
    m = object.__new__(TxnOffsetCommitResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_txn_offset_commit_response_topic_v0, data, at)
    return m, at


def _encode_txn_offset_commit_response_partition_v3(m: TxnOffsetCommitResponsePartition, write: Write) -> None:
    write(_ihB.pack(m.partition_index, m.error_code, 0))


def _decode_txn_offset_commit_response_partition_v3(
    data: bytes,
    at: int,
) -> tuple[TxnOffsetCommitResponsePartition, int]:
    m = object.__new__(TxnOffsetCommitResponsePartition)
    m.encoded = None
    m.partition_index, m.error_code, tags = _ihB.unpack_from(data, at)
    at = at + 7 if tags == 0 else skip_tagged_fields(data, at + 6)
    return m, at


def _encode_txn_offset_commit_response_topic_v3(m: TxnOffsetCommitResponseTopic, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_txn_offset_commit_response_partition_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_response_topic_v3(data: bytes, at: int) -> tuple[TxnOffsetCommitResponseTopic, int]:
    m = object.__new__(TxnOffsetCommitResponseTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_txn_offset_commit_response_partition_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_response_v3(m: TxnOffsetCommitResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.topics, _encode_txn_offset_commit_response_topic_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_response_v3(data: bytes, at: int) -> tuple[TxnOffsetCommitResponse, int]:
    m = object.__new__(TxnOffsetCommitResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_txn_offset_commit_response_topic_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_response_topic_v6(m: TxnOffsetCommitResponseTopic, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_txn_offset_commit_response_partition_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_response_topic_v6(data: bytes, at: int) -> tuple[TxnOffsetCommitResponseTopic, int]:
    m = object.__new__(TxnOffsetCommitResponseTopic)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_txn_offset_commit_response_partition_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_response_v6(m: TxnOffsetCommitResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.topics, _encode_txn_offset_commit_response_topic_v6, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_response_v6(data: bytes, at: int) -> tuple[TxnOffsetCommitResponse, int]:
    m = object.__new__(TxnOffsetCommitResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_txn_offset_commit_response_topic_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


TxnOffsetCommitResponsePartition.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_response_partition_v0, _decode_txn_offset_commit_response_partition_v0),
    1: Layout(_encode_txn_offset_commit_response_partition_v0, _decode_txn_offset_commit_response_partition_v0),
    2: Layout(_encode_txn_offset_commit_response_partition_v0, _decode_txn_offset_commit_response_partition_v0),
    3: Layout(_encode_txn_offset_commit_response_partition_v3, _decode_txn_offset_commit_response_partition_v3),
    4: Layout(_encode_txn_offset_commit_response_partition_v3, _decode_txn_offset_commit_response_partition_v3),
    5: Layout(_encode_txn_offset_commit_response_partition_v3, _decode_txn_offset_commit_response_partition_v3),
    6: Layout(_encode_txn_offset_commit_response_partition_v3, _decode_txn_offset_commit_response_partition_v3),
}
TxnOffsetCommitResponseTopic.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_response_topic_v0, _decode_txn_offset_commit_response_topic_v0),
    1: Layout(_encode_txn_offset_commit_response_topic_v0, _decode_txn_offset_commit_response_topic_v0),
    2: Layout(_encode_txn_offset_commit_response_topic_v0, _decode_txn_offset_commit_response_topic_v0),
    3: Layout(_encode_txn_offset_commit_response_topic_v3, _decode_txn_offset_commit_response_topic_v3),
    4: Layout(_encode_txn_offset_commit_response_topic_v3, _decode_txn_offset_commit_response_topic_v3),
    5: Layout(_encode_txn_offset_commit_response_topic_v3, _decode_txn_offset_commit_response_topic_v3),
    6: Layout(_encode_txn_offset_commit_response_topic_v6, _decode_txn_offset_commit_response_topic_v6),
}
TxnOffsetCommitResponse.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_response_v0, _decode_txn_offset_commit_response_v0),
    1: Layout(_encode_txn_offset_commit_response_v0, _decode_txn_offset_commit_response_v0),
    2: Layout(_encode_txn_offset_commit_response_v0, _decode_txn_offset_commit_response_v0),
    3: Layout(_encode_txn_offset_commit_response_v3, _decode_txn_offset_commit_response_v3),
    4: Layout(_encode_txn_offset_commit_response_v3, _decode_txn_offset_commit_response_v3),
    5: Layout(_encode_txn_offset_commit_response_v3, _decode_txn_offset_commit_response_v3),
    6: Layout(_encode_txn_offset_commit_response_v6, _decode_txn_offset_commit_response_v6),
}
