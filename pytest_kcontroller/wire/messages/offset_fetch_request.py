# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetFetchRequest (API key 9)."""

from __future__ import annotations

from dataclasses import dataclass

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.offset_fetch_response import OffsetFetchResponse
from pytest_kcontroller.wire.primitives import (
    NULL_LENGTH,
    Numbers,
    plain_string,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    write_plain_array,
)

_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequestTopic(Entry):
    """A struct of the OffsetFetch API."""

    name: str
    partition_indexes: tuple[int, ...]


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequest(Request[OffsetFetchResponse]):
    """Client to a group's coordinator: read the committed offsets. Built-in nodes do not serve it."""

    API_KEY = 9
    group_id: str
    topics: list[OffsetFetchRequestTopic] | None


def _encode_offset_fetch_request_topic_v2(m: OffsetFetchRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write(_int32s.plain_encode(m.partition_indexes))


def _decode_offset_fetch_request_topic_v2(data: bytes, at: int) -> tuple[OffsetFetchRequestTopic, int]:
    m = object.__new__(OffsetFetchRequestTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partition_indexes, at = _int32s.plain_read(data, at)
    return m, at


def _encode_offset_fetch_request_v2(m: OffsetFetchRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    if m.topics is None:
        write(NULL_LENGTH)
    else:
        write_plain_array(m.topics, _encode_offset_fetch_request_topic_v2, write)


def _decode_offset_fetch_request_v2(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.group_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_nullable(
        NULL_LENGTH,
        lambda data, at: read_plain_array(_decode_offset_fetch_request_topic_v2, data, at),
        data,
        at,
    )
    return m, at


OffsetFetchRequestTopic.LAYOUTS = {
    2: Layout(_encode_offset_fetch_request_topic_v2, _decode_offset_fetch_request_topic_v2),
    3: Layout(_encode_offset_fetch_request_topic_v2, _decode_offset_fetch_request_topic_v2),
}
OffsetFetchRequest.LAYOUTS = {
    2: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
    3: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
}
