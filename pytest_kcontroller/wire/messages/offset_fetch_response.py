# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetFetchResponse (API key 9)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_h = Struct(">h")
_hB = Struct(">hB")
_i = Struct(">i")
_iq = Struct(">iq")
_iqi = Struct(">iqi")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponsePartition(Entry):
    """A struct of the OffsetFetch API."""

    partition_index: int = 0
    committed_offset: int = 0
    committed_leader_epoch: int = -1
    metadata: str | None = ""
    error_code: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponseTopic(Entry):
    """A struct of the OffsetFetch API."""

    name: str = ""
    partitions: list[OffsetFetchResponsePartition] = field(default_factory=list)


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponsePartitions(Entry):
    """A struct of the OffsetFetch API."""

    partition_index: int = 0
    committed_offset: int = 0
    committed_leader_epoch: int = -1
    metadata: str | None = ""
    error_code: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponseTopics(Entry):
    """A struct of the OffsetFetch API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[OffsetFetchResponsePartitions] = field(default_factory=list)


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponseGroup(Entry):
    """A struct of the OffsetFetch API."""

    group_id: str = ""
    topics: list[OffsetFetchResponseTopics] = field(default_factory=list)
    error_code: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetFetchResponse(Response):
    """The offsets that a group has committed, or an error."""

    API_KEY = 9
    throttle_time_ms: int = 0
    topics: list[OffsetFetchResponseTopic] = field(default_factory=list)
    error_code: int = 0
    groups: list[OffsetFetchResponseGroup] = field(default_factory=list)


def _encode_offset_fetch_response_partition_v0(m: OffsetFetchResponsePartition, write: Write) -> None:
    write(_iq.pack(m.partition_index, m.committed_offset))
    if m.metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.metadata))
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_partition_v0(data: bytes, at: int) -> tuple[OffsetFetchResponsePartition, int]:
    m = object.__new__(OffsetFetchResponsePartition)
    m.encoded = None
    m.committed_leader_epoch = -1
    m.partition_index, m.committed_offset = _iq.unpack_from(data, at)
    at += 12
    m.metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_topic_v0(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_fetch_response_partition_v0, write)


def _decode_offset_fetch_response_topic_v0(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_fetch_response_partition_v0, data, at)
    return m, at


def _encode_offset_fetch_response_v0(m: OffsetFetchResponse, write: Write) -> None:
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v0, write)


def _decode_offset_fetch_response_v0(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.throttle_time_ms = 0
    m.error_code = 0
    m.groups = []
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v0, data, at)
    return m, at


def _encode_offset_fetch_response_v2(m: OffsetFetchResponse, write: Write) -> None:
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v0, write)
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_v2(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.throttle_time_ms = 0
    m.groups = []
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v0, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_topic_v3(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_fetch_response_partition_v0, write)


def _decode_offset_fetch_response_topic_v3(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_fetch_response_partition_v0, data, at)
    return m, at


def _encode_offset_fetch_response_v3(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v3, write)
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_v3(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.groups = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v3, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_partition_v5(m: OffsetFetchResponsePartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.metadata))
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_partition_v5(data: bytes, at: int) -> tuple[OffsetFetchResponsePartition, int]:
    m = object.__new__(OffsetFetchResponsePartition)
    m.encoded = None
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_topic_v5(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_fetch_response_partition_v5, write)


def _decode_offset_fetch_response_topic_v5(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_fetch_response_partition_v5, data, at)
    return m, at


def _encode_offset_fetch_response_v5(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_offset_fetch_response_topic_v5, write)
    write(_h.pack(m.error_code))


def _decode_offset_fetch_response_v5(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.groups = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_offset_fetch_response_topic_v5, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_offset_fetch_response_partition_v6(m: OffsetFetchResponsePartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.metadata is None:
        write(NULL)
    else:
        write(string(m.metadata))
    write(_hB.pack(m.error_code, 0))


def _decode_offset_fetch_response_partition_v6(data: bytes, at: int) -> tuple[OffsetFetchResponsePartition, int]:
    m = object.__new__(OffsetFetchResponsePartition)
    m.encoded = None
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.metadata, at = read_nullable(read_string, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_offset_fetch_response_topic_v6(m: OffsetFetchResponseTopic, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_offset_fetch_response_partition_v6, write)
    write(NO_TAGS)


def _decode_offset_fetch_response_topic_v6(data: bytes, at: int) -> tuple[OffsetFetchResponseTopic, int]:
    m = object.__new__(OffsetFetchResponseTopic)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_offset_fetch_response_partition_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_response_v6(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.topics, _encode_offset_fetch_response_topic_v6, write)
    write(_hB.pack(m.error_code, 0))


def _decode_offset_fetch_response_v6(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.groups = []
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_offset_fetch_response_topic_v6, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_offset_fetch_response_partitions_v8(m: OffsetFetchResponsePartitions, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.metadata is None:
        write(NULL)
    else:
        write(string(m.metadata))
    write(_hB.pack(m.error_code, 0))


def _decode_offset_fetch_response_partitions_v8(data: bytes, at: int) -> tuple[OffsetFetchResponsePartitions, int]:
    m = object.__new__(OffsetFetchResponsePartitions)
    m.encoded = None
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.metadata, at = read_nullable(read_string, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_offset_fetch_response_topics_v8(m: OffsetFetchResponseTopics, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_offset_fetch_response_partitions_v8, write)
    write(NO_TAGS)


def _decode_offset_fetch_response_topics_v8(data: bytes, at: int) -> tuple[OffsetFetchResponseTopics, int]:
    m = object.__new__(OffsetFetchResponseTopics)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_offset_fetch_response_partitions_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_response_group_v8(m: OffsetFetchResponseGroup, write: Write) -> None:
    write(string(m.group_id))
    write_older_array(m.topics, _encode_offset_fetch_response_topics_v8, write)
    write(_hB.pack(m.error_code, 0))


def _decode_offset_fetch_response_group_v8(data: bytes, at: int) -> tuple[OffsetFetchResponseGroup, int]:
    m = object.__new__(OffsetFetchResponseGroup)
    m.encoded = None
    m.group_id, at = read_string(data, at)
    m.topics, at = read_array(_decode_offset_fetch_response_topics_v8, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_offset_fetch_response_v8(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.groups, _encode_offset_fetch_response_group_v8, write)
    write(NO_TAGS)


def _decode_offset_fetch_response_v8(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.topics = []
    m.error_code = 0
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.groups, at = read_array(_decode_offset_fetch_response_group_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_response_topics_v10(m: OffsetFetchResponseTopics, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_offset_fetch_response_partitions_v8, write)
    write(NO_TAGS)


def _decode_offset_fetch_response_topics_v10(data: bytes, at: int) -> tuple[OffsetFetchResponseTopics, int]:
    m = object.__new__(OffsetFetchResponseTopics)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_offset_fetch_response_partitions_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_fetch_response_group_v10(m: OffsetFetchResponseGroup, write: Write) -> None:
    write(string(m.group_id))
    write_older_array(m.topics, _encode_offset_fetch_response_topics_v10, write)
    write(_hB.pack(m.error_code, 0))


def _decode_offset_fetch_response_group_v10(data: bytes, at: int) -> tuple[OffsetFetchResponseGroup, int]:
    m = object.__new__(OffsetFetchResponseGroup)
    m.encoded = None
    m.group_id, at = read_string(data, at)
    m.topics, at = read_array(_decode_offset_fetch_response_topics_v10, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_offset_fetch_response_v10(m: OffsetFetchResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.groups, _encode_offset_fetch_response_group_v10, write)
    write(NO_TAGS)


def _decode_offset_fetch_response_v10(data: bytes, at: int) -> tuple[OffsetFetchResponse, int]:
    m = object.__new__(OffsetFetchResponse)
    m.topics = []
    m.error_code = 0
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.groups, at = read_array(_decode_offset_fetch_response_group_v10, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


OffsetFetchResponsePartition.LAYOUTS = {
    0: Layout(_encode_offset_fetch_response_partition_v0, _decode_offset_fetch_response_partition_v0),
    1: Layout(_encode_offset_fetch_response_partition_v0, _decode_offset_fetch_response_partition_v0),
    2: Layout(_encode_offset_fetch_response_partition_v0, _decode_offset_fetch_response_partition_v0),
    3: Layout(_encode_offset_fetch_response_partition_v0, _decode_offset_fetch_response_partition_v0),
    4: Layout(_encode_offset_fetch_response_partition_v0, _decode_offset_fetch_response_partition_v0),
    5: Layout(_encode_offset_fetch_response_partition_v5, _decode_offset_fetch_response_partition_v5),
    6: Layout(_encode_offset_fetch_response_partition_v6, _decode_offset_fetch_response_partition_v6),
    7: Layout(_encode_offset_fetch_response_partition_v6, _decode_offset_fetch_response_partition_v6),
}
OffsetFetchResponsePartition.NEWEST_VERSION = 3
OffsetFetchResponseTopic.LAYOUTS = {
    0: Layout(_encode_offset_fetch_response_topic_v0, _decode_offset_fetch_response_topic_v0),
    1: Layout(_encode_offset_fetch_response_topic_v0, _decode_offset_fetch_response_topic_v0),
    2: Layout(_encode_offset_fetch_response_topic_v0, _decode_offset_fetch_response_topic_v0),
    3: Layout(_encode_offset_fetch_response_topic_v3, _decode_offset_fetch_response_topic_v3),
    4: Layout(_encode_offset_fetch_response_topic_v3, _decode_offset_fetch_response_topic_v3),
    5: Layout(_encode_offset_fetch_response_topic_v5, _decode_offset_fetch_response_topic_v5),
    6: Layout(_encode_offset_fetch_response_topic_v6, _decode_offset_fetch_response_topic_v6),
    7: Layout(_encode_offset_fetch_response_topic_v6, _decode_offset_fetch_response_topic_v6),
}
OffsetFetchResponseTopic.NEWEST_VERSION = 3
OffsetFetchResponsePartitions.LAYOUTS = {
    8: Layout(_encode_offset_fetch_response_partitions_v8, _decode_offset_fetch_response_partitions_v8),
    9: Layout(_encode_offset_fetch_response_partitions_v8, _decode_offset_fetch_response_partitions_v8),
    10: Layout(_encode_offset_fetch_response_partitions_v8, _decode_offset_fetch_response_partitions_v8),
}
OffsetFetchResponseTopics.LAYOUTS = {
    8: Layout(_encode_offset_fetch_response_topics_v8, _decode_offset_fetch_response_topics_v8),
    9: Layout(_encode_offset_fetch_response_topics_v8, _decode_offset_fetch_response_topics_v8),
    10: Layout(_encode_offset_fetch_response_topics_v10, _decode_offset_fetch_response_topics_v10),
}
OffsetFetchResponseGroup.LAYOUTS = {
    8: Layout(_encode_offset_fetch_response_group_v8, _decode_offset_fetch_response_group_v8),
    9: Layout(_encode_offset_fetch_response_group_v8, _decode_offset_fetch_response_group_v8),
    10: Layout(_encode_offset_fetch_response_group_v10, _decode_offset_fetch_response_group_v10),
}
OffsetFetchResponse.LAYOUTS = {
    0: Layout(_encode_offset_fetch_response_v0, _decode_offset_fetch_response_v0),
    1: Layout(_encode_offset_fetch_response_v0, _decode_offset_fetch_response_v0),
    2: Layout(_encode_offset_fetch_response_v2, _decode_offset_fetch_response_v2),
    3: Layout(_encode_offset_fetch_response_v3, _decode_offset_fetch_response_v3),
    4: Layout(_encode_offset_fetch_response_v3, _decode_offset_fetch_response_v3),
    5: Layout(_encode_offset_fetch_response_v5, _decode_offset_fetch_response_v5),
    6: Layout(_encode_offset_fetch_response_v6, _decode_offset_fetch_response_v6),
    7: Layout(_encode_offset_fetch_response_v6, _decode_offset_fetch_response_v6),
    8: Layout(_encode_offset_fetch_response_v8, _decode_offset_fetch_response_v8),
    9: Layout(_encode_offset_fetch_response_v8, _decode_offset_fetch_response_v8),
    10: Layout(_encode_offset_fetch_response_v10, _decode_offset_fetch_response_v10),
}
