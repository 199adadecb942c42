# Generated from wire/schemas by `make generated`. Do not edit.
"""ConsumerGroupHeartbeatResponse (API key 68)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    Numbers,
    read_array,
    read_nullable,
    read_nullable_struct,
    read_string,
    skip_tagged_fields,
    string,
    write_nullable_struct,
    write_older_array,
)

_ih = Struct(">ih")
_ii = Struct(">ii")
_u = Struct(">16s")
_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class AssignedTopicPartitions(Entry):
    """A struct of the ConsumerGroupHeartbeat API."""

    topic_id: bytes
    partitions: tuple[int, ...]


@dataclass(slots=True, kw_only=True, repr=False)
class Assignment(Entry):
    """A struct of the ConsumerGroupHeartbeat API."""

    topic_partitions: list[AssignedTopicPartitions]


@dataclass(slots=True, kw_only=True, repr=False)
class ConsumerGroupHeartbeatResponse(Response):
    """The member's epoch, and its assignment if that has changed, or an error."""

    API_KEY = 68
    throttle_time_ms: int
    error_code: int
    error_message: str | None = None
    member_id: str | None = None
    member_epoch: int
    heartbeat_interval_ms: int
    assignment: Assignment | None = None


def _encode_assigned_topic_partitions_v0(m: AssignedTopicPartitions, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write(_int32s.encode(m.partitions))
    write(NO_TAGS)


def _decode_assigned_topic_partitions_v0(data: bytes, at: int) -> tuple[AssignedTopicPartitions, int]:
    m = object.__new__(AssignedTopicPartitions)
    m.encoded = None
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_assignment_v0(m: Assignment, write: Write) -> None:
    write_older_array(m.topic_partitions, _encode_assigned_topic_partitions_v0, write)
    write(NO_TAGS)


def _decode_assignment_v0(data: bytes, at: int) -> tuple[Assignment, int]:
    m = object.__new__(Assignment)
    m.encoded = None
    m.topic_partitions, at = read_array(_decode_assigned_topic_partitions_v0, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_consumer_group_heartbeat_response_v0(m: ConsumerGroupHeartbeatResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    if m.error_message is None:
        write(NULL)
    else:
        write(string(m.error_message))
    if m.member_id is None:
        write(NULL)
    else:
        write(string(m.member_id))
    write(_ii.pack(m.member_epoch, m.heartbeat_interval_ms))
    write_nullable_struct(m.assignment, _encode_assignment_v0, write)
    write(NO_TAGS)


def _decode_consumer_group_heartbeat_response_v0(data: bytes, at: int) -> tuple[ConsumerGroupHeartbeatResponse, int]:
    m = object.__new__(ConsumerGroupHeartbeatResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.error_message, at = read_nullable(read_string, data, at)
    m.member_id, at = read_nullable(read_string, data, at)
    m.member_epoch, m.heartbeat_interval_ms = _ii.unpack_from(data, at)
    at += 8
    m.assignment, at = read_nullable_struct(_decode_assignment_v0, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


AssignedTopicPartitions.LAYOUTS = {
    0: Layout(_encode_assigned_topic_partitions_v0, _decode_assigned_topic_partitions_v0),
    1: Layout(_encode_assigned_topic_partitions_v0, _decode_assigned_topic_partitions_v0),
}
Assignment.LAYOUTS = {
    0: Layout(_encode_assignment_v0, _decode_assignment_v0),
    1: Layout(_encode_assignment_v0, _decode_assignment_v0),
}
ConsumerGroupHeartbeatResponse.LAYOUTS = {
    0: Layout(_encode_consumer_group_heartbeat_response_v0, _decode_consumer_group_heartbeat_response_v0),
    1: Layout(_encode_consumer_group_heartbeat_response_v0, _decode_consumer_group_heartbeat_response_v0),
}
