# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetFetchRequest (API key 9)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.offset_fetch_response import OffsetFetchResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_LENGTH,
    Numbers,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    required,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_tB = Struct(">?B")
_u = Struct(">16s")
_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequestTopic(Entry):
    """A struct of the OffsetFetch API."""

    name: str = ""
    partition_indexes: tuple[int, ...] = ()


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequestTopics(Entry):
    """A struct of the OffsetFetch API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partition_indexes: tuple[int, ...] = ()


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequestGroup(Entry):
    """A struct of the OffsetFetch API."""

    group_id: str = ""
    member_id: str | None = None
    member_epoch: int = -1
    topics: list[OffsetFetchRequestTopics] | None = field(default_factory=list)


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchRequest(Request[OffsetFetchResponse]):
    """Client to a group's coordinator: read the committed offsets. Built-in nodes do not serve it."""

    API_KEY = 9
    group_id: str = ""
    topics: list[OffsetFetchRequestTopic] | None = field(default_factory=list)
    groups: list[OffsetFetchRequestGroup] = field(default_factory=list)
    require_stable: bool = False


def _encode_offset_fetch_request_topic_v0(m: OffsetFetchRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write(_int32s.plain_encode(m.partition_indexes))


def _decode_offset_fetch_request_topic_v0(data: bytes, at: int) -> tuple[OffsetFetchRequestTopic, int]:
    m = object.__new__(OffsetFetchRequestTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partition_indexes, at = _int32s.plain_read(data, at)
    return m, at


def _encode_offset_fetch_request_v0(m: OffsetFetchRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write_plain_array(required(m.topics), _encode_offset_fetch_request_topic_v0, write)


def _decode_offset_fetch_request_v0(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.groups = []
    m.require_stable = False
    m.group_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_array(_decode_offset_fetch_request_topic_v0, data, at)
    return m, at


def _encode_offset_fetch_request_v2(m: OffsetFetchRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    if m.topics is None:
        write(NULL_LENGTH)
    else:
        write_plain_array(m.topics, _encode_offset_fetch_request_topic_v0, write)


def _decode_offset_fetch_request_v2(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.groups = []
    m.require_stable = False
    m.group_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_nullable(
        NULL_LENGTH,
        lambda data, at: read_plain_array(_decode_offset_fetch_request_topic_v0, data, at),
        data,
        at,
    )
    return m, at


def _encode_offset_fetch_request_topic_v6(m: OffsetFetchRequestTopic, write: Write) -> None:
    write(string(m.name))
    write(_int32s.encode(m.partition_indexes))
    write(NO_TAGS)


def _decode_offset_fetch_request_topic_v6(data: bytes, at: int) -> tuple[OffsetFetchRequestTopic, int]:
    m = object.__new__(OffsetFetchRequestTopic)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partition_indexes, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_v6(m: OffsetFetchRequest, write: Write) -> None:
    write(string(m.group_id))
    if m.topics is None:
        write(NULL)
    else:
        write_older_array(m.topics, _encode_offset_fetch_request_topic_v6, write)
    write(NO_TAGS)


def _decode_offset_fetch_request_v6(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.groups = []
    m.require_stable = False
    m.group_id, at = read_string(data, at)
    m.topics, at = read_nullable(lambda data, at: read_array(_decode_offset_fetch_request_topic_v6, data, at), data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_v7(m: OffsetFetchRequest, write: Write) -> None:
    write(string(m.group_id))
    if m.topics is None:
        write(NULL)
    else:
        write_older_array(m.topics, _encode_offset_fetch_request_topic_v6, write)
    write(_tB.pack(m.require_stable, 0))


def _decode_offset_fetch_request_v7(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.groups = []
    m.group_id, at = read_string(data, at)
    m.topics, at = read_nullable(lambda data, at: read_array(_decode_offset_fetch_request_topic_v6, data, at), data, at)
    m.require_stable, tags = _tB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


def _encode_offset_fetch_request_topics_v8(m: OffsetFetchRequestTopics, write: Write) -> None:
    write(string(m.name))
    write(_int32s.encode(m.partition_indexes))
    write(NO_TAGS)


def _decode_offset_fetch_request_topics_v8(data: bytes, at: int) -> tuple[OffsetFetchRequestTopics, int]:
    m = object.__new__(OffsetFetchRequestTopics)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partition_indexes, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_group_v8(m: OffsetFetchRequestGroup, write: Write) -> None:
    write(string(m.group_id))
    if m.topics is None:
        write(NULL)
    else:
        write_older_array(m.topics, _encode_offset_fetch_request_topics_v8, write)
    write(NO_TAGS)


def _decode_offset_fetch_request_group_v8(data: bytes, at: int) -> tuple[OffsetFetchRequestGroup, int]:
    m = object.__new__(OffsetFetchRequestGroup)
    m.encoded = None
    m.member_id = None
    m.member_epoch = -1
    m.group_id, at = read_string(data, at)
    m.topics, at = read_nullable(
        lambda data, at: read_array(_decode_offset_fetch_request_topics_v8, data, at),
        data,
        at,
    )
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_v8(m: OffsetFetchRequest, write: Write) -> None:
    write_older_array(m.groups, _encode_offset_fetch_request_group_v8, write)
    write(_tB.pack(m.require_stable, 0))


def _decode_offset_fetch_request_v8(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.group_id = ""
    m.topics = []
    m.groups, at = read_array(_decode_offset_fetch_request_group_v8, data, at)
    m.require_stable, tags = _tB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


def _encode_offset_fetch_request_group_v9(m: OffsetFetchRequestGroup, write: Write) -> None:
    write(string(m.group_id))
    if m.member_id is None:
        write(NULL)
    else:
        write(string(m.member_id))
    write(_i.pack(m.member_epoch))
    if m.topics is None:
        write(NULL)
    else:
        write_older_array(m.topics, _encode_offset_fetch_request_topics_v8, write)
    write(NO_TAGS)


def _decode_offset_fetch_request_group_v9(data: bytes, at: int) -> tuple[OffsetFetchRequestGroup, int]:
    m = object.__new__(OffsetFetchRequestGroup)
    m.encoded = None
    m.group_id, at = read_string(data, at)
    m.member_id, at = read_nullable(read_string, data, at)
    (m.member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_nullable(
        lambda data, at: read_array(_decode_offset_fetch_request_topics_v8, data, at),
        data,
        at,
    )
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_v9(m: OffsetFetchRequest, write: Write) -> None:
    write_older_array(m.groups, _encode_offset_fetch_request_group_v9, write)
    write(_tB.pack(m.require_stable, 0))


def _decode_offset_fetch_request_v9(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.group_id = ""
    m.topics = []
    m.groups, at = read_array(_decode_offset_fetch_request_group_v9, data, at)
    m.require_stable, tags = _tB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


def _encode_offset_fetch_request_topics_v10(m: OffsetFetchRequestTopics, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write(_int32s.encode(m.partition_indexes))
    write(NO_TAGS)


def _decode_offset_fetch_request_topics_v10(data: bytes, at: int) -> tuple[OffsetFetchRequestTopics, int]:
    m = object.__new__(OffsetFetchRequestTopics)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partition_indexes, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_group_v10(m: OffsetFetchRequestGroup, write: Write) -> None:
    write(string(m.group_id))
    if m.member_id is None:
        write(NULL)
    else:
        write(string(m.member_id))
    write(_i.pack(m.member_epoch))
    if m.topics is None:
        write(NULL)
    else:
        write_older_array(m.topics, _encode_offset_fetch_request_topics_v10, write)
    write(NO_TAGS)


def _decode_offset_fetch_request_group_v10(data: bytes, at: int) -> tuple[OffsetFetchRequestGroup, int]:
    m = object.__new__(OffsetFetchRequestGroup)
    m.encoded = None
    m.group_id, at = read_string(data, at)
    m.member_id, at = read_nullable(read_string, data, at)
    (m.member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_nullable(
        lambda data, at: read_array(_decode_offset_fetch_request_topics_v10, data, at),
        data,
        at,
    )
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_request_v10(m: OffsetFetchRequest, write: Write) -> None:
    write_older_array(m.groups, _encode_offset_fetch_request_group_v10, write)
    write(_tB.pack(m.require_stable, 0))


def _decode_offset_fetch_request_v10(data: bytes, at: int) -> tuple[OffsetFetchRequest, int]:
    m = object.__new__(OffsetFetchRequest)
    m.group_id = ""
    m.topics = []
    m.groups, at = read_array(_decode_offset_fetch_request_group_v10, data, at)
    m.require_stable, tags = _tB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


OffsetFetchRequestTopic.LAYOUTS = {
    0: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    1: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    2: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    3: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    4: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    5: Layout(_encode_offset_fetch_request_topic_v0, _decode_offset_fetch_request_topic_v0),
    6: Layout(_encode_offset_fetch_request_topic_v6, _decode_offset_fetch_request_topic_v6),
    7: Layout(_encode_offset_fetch_request_topic_v6, _decode_offset_fetch_request_topic_v6),
}
OffsetFetchRequestTopic.NEWEST_VERSION = 3
OffsetFetchRequestTopics.LAYOUTS = {
    8: Layout(_encode_offset_fetch_request_topics_v8, _decode_offset_fetch_request_topics_v8),
    9: Layout(_encode_offset_fetch_request_topics_v8, _decode_offset_fetch_request_topics_v8),
    10: Layout(_encode_offset_fetch_request_topics_v10, _decode_offset_fetch_request_topics_v10),
}
OffsetFetchRequestGroup.LAYOUTS = {
    8: Layout(_encode_offset_fetch_request_group_v8, _decode_offset_fetch_request_group_v8),
    9: Layout(_encode_offset_fetch_request_group_v9, _decode_offset_fetch_request_group_v9),
    10: Layout(_encode_offset_fetch_request_group_v10, _decode_offset_fetch_request_group_v10),
}
OffsetFetchRequest.LAYOUTS = {
    0: Layout(_encode_offset_fetch_request_v0, _decode_offset_fetch_request_v0),
    1: Layout(_encode_offset_fetch_request_v0, _decode_offset_fetch_request_v0),
    2: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
    3: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
    4: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
    5: Layout(_encode_offset_fetch_request_v2, _decode_offset_fetch_request_v2),
    6: Layout(_encode_offset_fetch_request_v6, _decode_offset_fetch_request_v6),
    7: Layout(_encode_offset_fetch_request_v7, _decode_offset_fetch_request_v7),
    8: Layout(_encode_offset_fetch_request_v8, _decode_offset_fetch_request_v8),
    9: Layout(_encode_offset_fetch_request_v9, _decode_offset_fetch_request_v9),
    10: Layout(_encode_offset_fetch_request_v10, _decode_offset_fetch_request_v10),
}
