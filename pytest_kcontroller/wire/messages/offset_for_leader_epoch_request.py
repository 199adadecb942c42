# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetForLeaderEpochRequest (API key 23)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.offset_for_leader_epoch_response import OffsetForLeaderEpochResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    plain_string,
    read_array,
    read_plain_array,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_array,
    write_plain_array,
)

_i = Struct(">i")
_iii = Struct(">iii")
_iiiB = Struct(">iiiB")


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetForLeaderPartition(Entry):
    """A struct of the OffsetForLeaderEpoch API."""

    partition: int
    current_leader_epoch: int = -1
    leader_epoch: int


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetForLeaderTopic(Entry):
    """A struct of the OffsetForLeaderEpoch API."""

    topic: str
    partitions: list[OffsetForLeaderPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetForLeaderEpochRequest(Request[OffsetForLeaderEpochResponse]):
    """Consumer or follower to leader: find where a leader epoch ends."""

    API_KEY = 23
    replica_id: int = -2
    topics: list[OffsetForLeaderTopic]


def _encode_offset_for_leader_partition_v2(m: OffsetForLeaderPartition, write: Write) -> None:
    write(_iii.pack(m.partition, m.current_leader_epoch, m.leader_epoch))


def _decode_offset_for_leader_partition_v2(data: bytes, at: int) -> tuple[OffsetForLeaderPartition, int]:
    m = object.__new__(OffsetForLeaderPartition)
    m.encoded = None
    m.partition, m.current_leader_epoch, m.leader_epoch = _iii.unpack_from(data, at)
    at += 12
    return m, at


def _encode_offset_for_leader_topic_v2(m: OffsetForLeaderTopic, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_offset_for_leader_partition_v2, write)


def _decode_offset_for_leader_topic_v2(data: bytes, at: int) -> tuple[OffsetForLeaderTopic, int]:
    m = object.__new__(OffsetForLeaderTopic)
    m.encoded = None
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_offset_for_leader_partition_v2, data, at)
    return m, at


def _encode_offset_for_leader_epoch_request_v2(m: OffsetForLeaderEpochRequest, write: Write) -> None:
    write_plain_array(m.topics, _encode_offset_for_leader_topic_v2, write)


def _decode_offset_for_leader_epoch_request_v2(data: bytes, at: int) -> tuple[OffsetForLeaderEpochRequest, int]:
    m = object.__new__(OffsetForLeaderEpochRequest)
    m.replica_id = -2
    m.topics, at = read_plain_array(_decode_offset_for_leader_topic_v2, data, at)
    return m, at


def _encode_offset_for_leader_epoch_request_v3(m: OffsetForLeaderEpochRequest, write: Write) -> None:
    write(_i.pack(m.replica_id))
    write_plain_array(m.topics, _encode_offset_for_leader_topic_v2, write)


def _decode_offset_for_leader_epoch_request_v3(data: bytes, at: int) -> tuple[OffsetForLeaderEpochRequest, int]:
    m = object.__new__(OffsetForLeaderEpochRequest)
    (m.replica_id,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_offset_for_leader_topic_v2, data, at)
    return m, at


def _encode_offset_for_leader_partition_v4(m: OffsetForLeaderPartition, write: Write) -> None:
    write(_iiiB.pack(m.partition, m.current_leader_epoch, m.leader_epoch, 0))


def _decode_offset_for_leader_partition_v4(data: bytes, at: int) -> tuple[OffsetForLeaderPartition, int]:
    m = object.__new__(OffsetForLeaderPartition)
    m.encoded = None
    m.partition, m.current_leader_epoch, m.leader_epoch, tags = _iiiB.unpack_from(data, at)
    at = at + 13 if tags == 0 else skip_tagged_fields(data, at + 12)
    return m, at


def _encode_offset_for_leader_topic_v4(m: OffsetForLeaderTopic, write: Write) -> None:
    write(string(m.topic))
    write_array(m.partitions, _encode_offset_for_leader_partition_v4, write)
    write(NO_TAGS)


def _decode_offset_for_leader_topic_v4(data: bytes, at: int) -> tuple[OffsetForLeaderTopic, int]:
    m = object.__new__(OffsetForLeaderTopic)
    m.encoded = None
    m.topic, at = read_string(data, at)
    m.partitions, at = read_array(_decode_offset_for_leader_partition_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_for_leader_epoch_request_v4(m: OffsetForLeaderEpochRequest, write: Write) -> None:
    write(_i.pack(m.replica_id))
    write_array(m.topics, _encode_offset_for_leader_topic_v4, write)
    write(NO_TAGS)


def _decode_offset_for_leader_epoch_request_v4(data: bytes, at: int) -> tuple[OffsetForLeaderEpochRequest, int]:
    m = object.__new__(OffsetForLeaderEpochRequest)
    (m.replica_id,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_offset_for_leader_topic_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


OffsetForLeaderPartition.LAYOUTS = {
    2: Layout(_encode_offset_for_leader_partition_v2, _decode_offset_for_leader_partition_v2),
    3: Layout(_encode_offset_for_leader_partition_v2, _decode_offset_for_leader_partition_v2),
    4: Layout(_encode_offset_for_leader_partition_v4, _decode_offset_for_leader_partition_v4),
}
OffsetForLeaderPartition.NEWEST_VERSION = 4
OffsetForLeaderTopic.LAYOUTS = {
    2: Layout(_encode_offset_for_leader_topic_v2, _decode_offset_for_leader_topic_v2),
    3: Layout(_encode_offset_for_leader_topic_v2, _decode_offset_for_leader_topic_v2),
    4: Layout(_encode_offset_for_leader_topic_v4, _decode_offset_for_leader_topic_v4),
}
OffsetForLeaderTopic.NEWEST_VERSION = 4
OffsetForLeaderEpochRequest.LAYOUTS = {
    2: Layout(_encode_offset_for_leader_epoch_request_v2, _decode_offset_for_leader_epoch_request_v2),
    3: Layout(_encode_offset_for_leader_epoch_request_v3, _decode_offset_for_leader_epoch_request_v3),
    4: Layout(_encode_offset_for_leader_epoch_request_v4, _decode_offset_for_leader_epoch_request_v4),
}
