# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetCommitRequest (API key 8)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.offset_commit_response import OffsetCommitResponse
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

_i = Struct(">i")
_iq = Struct(">iq")
_iqi = Struct(">iqi")
_iqq = Struct(">iqq")
_q = Struct(">q")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetCommitRequestPartition(Entry):
    """A struct of the OffsetCommit API."""

    partition_index: int
    committed_offset: int
    committed_leader_epoch: int = -1
    commit_timestamp: int = -1
    committed_metadata: str | None


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetCommitRequestTopic(Entry):
    """A struct of the OffsetCommit API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[OffsetCommitRequestPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetCommitRequest(Request[OffsetCommitResponse]):
    """Consumer to its coordinator: store the group's offsets."""

    API_KEY = 8
    group_id: str
    generation_id_or_member_epoch: int = -1
    member_id: str = ""
    group_instance_id: str | None = None
    retention_time_ms: int = -1
    topics: list[OffsetCommitRequestTopic]


def _encode_offset_commit_request_partition_v0(m: OffsetCommitRequestPartition, write: Write) -> None:
    write(_iq.pack(m.partition_index, m.committed_offset))
    if m.committed_metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.committed_metadata))


def _decode_offset_commit_request_partition_v0(data: bytes, at: int) -> tuple[OffsetCommitRequestPartition, int]:
    m = object.__new__(OffsetCommitRequestPartition)
    m.encoded = None
    m.committed_leader_epoch = -1
    m.commit_timestamp = -1
    m.partition_index, m.committed_offset = _iq.unpack_from(data, at)
    at += 12
    m.committed_metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_offset_commit_request_topic_v0(m: OffsetCommitRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_commit_request_partition_v0, write)


def _decode_offset_commit_request_topic_v0(data: bytes, at: int) -> tuple[OffsetCommitRequestTopic, int]:
    m = object.__new__(OffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_commit_request_partition_v0, data, at)
    return m, at


def _encode_offset_commit_request_v0(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v0, write)


def _decode_offset_commit_request_v0(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.generation_id_or_member_epoch = -1
    m.member_id = ""
    m.group_instance_id = None
    m.retention_time_ms = -1
    m.group_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v0, data, at)
    return m, at


def _encode_offset_commit_request_partition_v1(m: OffsetCommitRequestPartition, write: Write) -> None:
    write(_iqq.pack(m.partition_index, m.committed_offset, m.commit_timestamp))
    if m.committed_metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.committed_metadata))


def _decode_offset_commit_request_partition_v1(data: bytes, at: int) -> tuple[OffsetCommitRequestPartition, int]:
    m = object.__new__(OffsetCommitRequestPartition)
    m.encoded = None
    m.committed_leader_epoch = -1
    m.partition_index, m.committed_offset, m.commit_timestamp = _iqq.unpack_from(data, at)
    at += 20
    m.committed_metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_offset_commit_request_topic_v1(m: OffsetCommitRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_commit_request_partition_v1, write)


def _decode_offset_commit_request_topic_v1(data: bytes, at: int) -> tuple[OffsetCommitRequestTopic, int]:
    m = object.__new__(OffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_commit_request_partition_v1, data, at)
    return m, at


def _encode_offset_commit_request_v1(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(plain_string(m.member_id))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v1, write)


def _decode_offset_commit_request_v1(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.group_instance_id = None
    m.retention_time_ms = -1
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v1, data, at)
    return m, at


def _encode_offset_commit_request_v2(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(plain_string(m.member_id))
    write(_q.pack(m.retention_time_ms))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v0, write)


def _decode_offset_commit_request_v2(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.group_instance_id = None
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    (m.retention_time_ms,) = _q.unpack_from(data, at)
    at += 8
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v0, data, at)
    return m, at


def _encode_offset_commit_request_v5(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(plain_string(m.member_id))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v0, write)


def _decode_offset_commit_request_v5(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.group_instance_id = None
    m.retention_time_ms = -1
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v0, data, at)
    return m, at


def _encode_offset_commit_request_partition_v6(m: OffsetCommitRequestPartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.committed_metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.committed_metadata))


def _decode_offset_commit_request_partition_v6(data: bytes, at: int) -> tuple[OffsetCommitRequestPartition, int]:
    m = object.__new__(OffsetCommitRequestPartition)
    m.encoded = None
    m.commit_timestamp = -1
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.committed_metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_offset_commit_request_topic_v6(m: OffsetCommitRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_offset_commit_request_partition_v6, write)


def _decode_offset_commit_request_topic_v6(data: bytes, at: int) -> tuple[OffsetCommitRequestTopic, int]:
    m = object.__new__(OffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_commit_request_partition_v6, data, at)
    return m, at


def _encode_offset_commit_request_v6(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(plain_string(m.member_id))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v6, write)


def _decode_offset_commit_request_v6(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.group_instance_id = None
    m.retention_time_ms = -1
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v6, data, at)
    return m, at


def _encode_offset_commit_request_v7(m: OffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))
    write_plain_array(m.topics, _encode_offset_commit_request_topic_v6, write)


def _decode_offset_commit_request_v7(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.retention_time_ms = -1
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.topics, at = read_plain_array(_decode_offset_commit_request_topic_v6, data, at)
    return m, at


def _encode_offset_commit_request_partition_v8(m: OffsetCommitRequestPartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.committed_metadata is None:
        write(NULL)
    else:
        write(string(m.committed_metadata))
    write(NO_TAGS)


def _decode_offset_commit_request_partition_v8(data: bytes, at: int) -> tuple[OffsetCommitRequestPartition, int]:
    m = object.__new__(OffsetCommitRequestPartition)
    m.encoded = None
    m.commit_timestamp = -1
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.committed_metadata, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_commit_request_topic_v8(m: OffsetCommitRequestTopic, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_offset_commit_request_partition_v8, write)
    write(NO_TAGS)


def _decode_offset_commit_request_topic_v8(data: bytes, at: int) -> tuple[OffsetCommitRequestTopic, int]:
    m = object.__new__(OffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_offset_commit_request_partition_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_commit_request_v8(m: OffsetCommitRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write_older_array(m.topics, _encode_offset_commit_request_topic_v8, write)
    write(NO_TAGS)


def _decode_offset_commit_request_v8(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.retention_time_ms = -1
    m.group_id, at = read_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.topics, at = read_array(_decode_offset_commit_request_topic_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_commit_request_topic_v10(m: OffsetCommitRequestTopic, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_offset_commit_request_partition_v8, write)
    write(NO_TAGS)


def _decode_offset_commit_request_topic_v10(data: bytes, at: int) -> tuple[OffsetCommitRequestTopic, int]:
    m = object.__new__(OffsetCommitRequestTopic)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_offset_commit_request_partition_v8, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_commit_request_v10(m: OffsetCommitRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_i.pack(m.generation_id_or_member_epoch))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write_older_array(m.topics, _encode_offset_commit_request_topic_v10, write)
    write(NO_TAGS)


def _decode_offset_commit_request_v10(data: bytes, at: int) -> tuple[OffsetCommitRequest, int]:
    m = object.__new__(OffsetCommitRequest)
    m.retention_time_ms = -1
    m.group_id, at = read_string(data, at)
    (m.generation_id_or_member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.topics, at = read_array(_decode_offset_commit_request_topic_v10, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


OffsetCommitRequestPartition.LAYOUTS = {
    0: Layout(_encode_offset_commit_request_partition_v0, _decode_offset_commit_request_partition_v0),
    1: Layout(_encode_offset_commit_request_partition_v1, _decode_offset_commit_request_partition_v1),
    2: Layout(_encode_offset_commit_request_partition_v0, _decode_offset_commit_request_partition_v0),
    3: Layout(_encode_offset_commit_request_partition_v0, _decode_offset_commit_request_partition_v0),
    4: Layout(_encode_offset_commit_request_partition_v0, _decode_offset_commit_request_partition_v0),
    5: Layout(_encode_offset_commit_request_partition_v0, _decode_offset_commit_request_partition_v0),
    6: Layout(_encode_offset_commit_request_partition_v6, _decode_offset_commit_request_partition_v6),
    7: Layout(_encode_offset_commit_request_partition_v6, _decode_offset_commit_request_partition_v6),
    8: Layout(_encode_offset_commit_request_partition_v8, _decode_offset_commit_request_partition_v8),
    9: Layout(_encode_offset_commit_request_partition_v8, _decode_offset_commit_request_partition_v8),
    10: Layout(_encode_offset_commit_request_partition_v8, _decode_offset_commit_request_partition_v8),
}
OffsetCommitRequestTopic.LAYOUTS = {
    0: Layout(_encode_offset_commit_request_topic_v0, _decode_offset_commit_request_topic_v0),
    1: Layout(_encode_offset_commit_request_topic_v1, _decode_offset_commit_request_topic_v1),
    2: Layout(_encode_offset_commit_request_topic_v0, _decode_offset_commit_request_topic_v0),
    3: Layout(_encode_offset_commit_request_topic_v0, _decode_offset_commit_request_topic_v0),
    4: Layout(_encode_offset_commit_request_topic_v0, _decode_offset_commit_request_topic_v0),
    5: Layout(_encode_offset_commit_request_topic_v0, _decode_offset_commit_request_topic_v0),
    6: Layout(_encode_offset_commit_request_topic_v6, _decode_offset_commit_request_topic_v6),
    7: Layout(_encode_offset_commit_request_topic_v6, _decode_offset_commit_request_topic_v6),
    8: Layout(_encode_offset_commit_request_topic_v8, _decode_offset_commit_request_topic_v8),
    9: Layout(_encode_offset_commit_request_topic_v8, _decode_offset_commit_request_topic_v8),
    10: Layout(_encode_offset_commit_request_topic_v10, _decode_offset_commit_request_topic_v10),
}
OffsetCommitRequest.LAYOUTS = {
    0: Layout(_encode_offset_commit_request_v0, _decode_offset_commit_request_v0),
    1: Layout(_encode_offset_commit_request_v1, _decode_offset_commit_request_v1),
    2: Layout(_encode_offset_commit_request_v2, _decode_offset_commit_request_v2),
    3: Layout(_encode_offset_commit_request_v2, _decode_offset_commit_request_v2),
    4: Layout(_encode_offset_commit_request_v2, _decode_offset_commit_request_v2),
    5: Layout(_encode_offset_commit_request_v5, _decode_offset_commit_request_v5),
    6: Layout(_encode_offset_commit_request_v6, _decode_offset_commit_request_v6),
    7: Layout(_encode_offset_commit_request_v7, _decode_offset_commit_request_v7),
    8: Layout(_encode_offset_commit_request_v8, _decode_offset_commit_request_v8),
    9: Layout(_encode_offset_commit_request_v8, _decode_offset_commit_request_v8),
    10: Layout(_encode_offset_commit_request_v10, _decode_offset_commit_request_v10),
}
