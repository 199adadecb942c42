# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetFetchResponse (API key 9)."""

from __future__ import annotations

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NULL_STRING,
    plain_string,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    write_plain_array,
)

_h = Struct(">h")
_i = Struct(">i")
_iq = Struct(">iq")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponsePartition(Entry):
    """A struct of the OffsetFetch API."""

    partition_index: int
    committed_offset: int
    metadata: str | None
    error_code: int


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponseTopic(Entry):
    """A struct of the OffsetFetch API."""

    name: str
    partitions: list[OffsetFetchResponsePartition]


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponse(Response):
    """The offsets that a group has committed, or an error."""

    API_KEY = 9
    throttle_time_ms: int = 0
    topics: list[OffsetFetchResponseTopic]
    error_code: int


def _encode_offset_fetch_response_partition_v2(m: OffsetFetchResponsePartition, write: Write) -> None:
    write(_iq.pack(m.partition_index, m.committed_offset))
    if m.metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.metadata))
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_partition_v2(data: bytes, at: int) -> tuple[OffsetFetchResponsePartition, int]:
    m = object.__new__(OffsetFetchResponsePartition)
    m.encoded = None
    m.partition_index, m.committed_offset = _iq.unpack_from(data, at)
    at += 12
    m.metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_topic_v2(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_fetch_response_partition_v2, write)


def _decode_offset_fetch_response_topic_v2(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_fetch_response_partition_v2, data, at)
    return m, at


def _encode_offset_fetch_response_v2(m: OffsetFetchResponse, write: Write) -> None:
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v2, write)
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_v2(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.throttle_time_ms = 0
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v2, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_topic_v3(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_fetch_response_partition_v2, write)


def _decode_offset_fetch_response_topic_v3(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_fetch_response_partition_v2, data, at)
    return m, at


def _encode_offset_fetch_response_v3(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v3, write)
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_v3(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v3, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


OffsetFetchResponsePartition.LAYOUTS = {
    2: Layout(_encode_offset_fetch_response_partition_v2, _decode_offset_fetch_response_partition_v2),
    3: Layout(_encode_offset_fetch_response_partition_v2, _decode_offset_fetch_response_partition_v2),
}
OffsetFetchResponseTopic.LAYOUTS = {
    2: Layout(_encode_offset_fetch_response_topic_v2, _decode_offset_fetch_response_topic_v2),
    3: Layout(_encode_offset_fetch_response_topic_v3, _decode_offset_fetch_response_topic_v3),
}
OffsetFetchResponse.LAYOUTS = {
    2: Layout(_encode_offset_fetch_response_v2, _decode_offset_fetch_response_v2),
    3: Layout(_encode_offset_fetch_response_v3, _decode_offset_fetch_response_v3),
}
