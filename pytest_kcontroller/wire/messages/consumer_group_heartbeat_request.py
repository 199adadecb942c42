# Generated from wire/schemas by `make generated`. Do not edit.
"""ConsumerGroupHeartbeatRequest (API key 68)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.consumer_group_heartbeat_response import ConsumerGroupHeartbeatResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    Numbers,
    read_array,
    read_nullable,
    read_string,
    skip_tagged_fields,
    string,
    strings,
    write_older_array,
)

_i = Struct(">i")
_u = Struct(">16s")
_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class OwnedTopicPartitions(Entry):
    """A struct of the ConsumerGroupHeartbeat API."""

    topic_id: bytes
    partitions: tuple[int, ...]


@dataclass(slots=True, kw_only=True, repr=False)
class ConsumerGroupHeartbeatRequest(Request[ConsumerGroupHeartbeatResponse]):
    """Consumer to its coordinator: join, stay in or leave a group of the consumer protocol (KIP-848)."""

    API_KEY = 68
    group_id: str
    member_id: str
    member_epoch: int
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    subscribed_topic_names: list[str] | None = None
    subscribed_topic_regex: str | None = None
    server_assignor: str | None = None
    topic_partitions: list[OwnedTopicPartitions] | None = None


def _encode_owned_topic_partitions_v0(m: OwnedTopicPartitions, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write(_int32s.encode(m.partitions))
    write(NO_TAGS)


def _decode_owned_topic_partitions_v0(data: bytes, at: int) -> tuple[OwnedTopicPartitions, int]:
    m = object.__new__(OwnedTopicPartitions)
    m.encoded = None
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_consumer_group_heartbeat_request_v0(m: ConsumerGroupHeartbeatRequest, write: Write) -> None:
    write(string(m.group_id))
    write(string(m.member_id))
    write(_i.pack(m.member_epoch))
    if m.instance_id is None:
        write(NULL)
    else:
        write(string(m.instance_id))
    if m.rack_id is None:
        write(NULL)
    else:
        write(string(m.rack_id))
    write(_i.pack(m.rebalance_timeout_ms))
    if m.subscribed_topic_names is None:
        write(NULL)
    else:
        write(strings(m.subscribed_topic_names))
    if m.server_assignor is None:
        write(NULL)
    else:
        write(string(m.server_assignor))
    if m.topic_partitions is None:
        write(NULL)
    else:
        write_older_array(m.topic_partitions, _encode_owned_topic_partitions_v0, write)
    write(NO_TAGS)


def _decode_consumer_group_heartbeat_request_v0(data: bytes, at: int) -> tuple[ConsumerGroupHeartbeatRequest, int]:
    m = object.__new__(ConsumerGroupHeartbeatRequest)
    m.subscribed_topic_regex = None
    m.group_id, at = read_string(data, at)
    m.member_id, at = read_string(data, at)
    (m.member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.instance_id, at = read_nullable(read_string, data, at)
    m.rack_id, at = read_nullable(read_string, data, at)
    (m.rebalance_timeout_ms,) = _i.unpack_from(data, at)
    at += 4
    m.subscribed_topic_names, at = read_nullable(lambda data, at: read_array(read_string, data, at), data, at)
    m.server_assignor, at = read_nullable(read_string, data, at)
    m.topic_partitions, at = read_nullable(
        lambda data, at: read_array(_decode_owned_topic_partitions_v0, data, at),
        data,
        at,
    )
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_consumer_group_heartbeat_request_v1(m: ConsumerGroupHeartbeatRequest, write: Write) -> None:
    write(string(m.group_id))
    write(string(m.member_id))
    write(_i.pack(m.member_epoch))
    if m.instance_id is None:
        write(NULL)
    else:
        write(string(m.instance_id))
    if m.rack_id is None:
        write(NULL)
    else:
        write(string(m.rack_id))
    write(_i.pack(m.rebalance_timeout_ms))
    if m.subscribed_topic_names is None:
        write(NULL)
    else:
        write(strings(m.subscribed_topic_names))
    if m.subscribed_topic_regex is None:
        write(NULL)
    else:
        write(string(m.subscribed_topic_regex))
    if m.server_assignor is None:
        write(NULL)
    else:
        write(string(m.server_assignor))
    if m.topic_partitions is None:
        write(NULL)
    else:
        write_older_array(m.topic_partitions, _encode_owned_topic_partitions_v0, write)
    write(NO_TAGS)


def _decode_consumer_group_heartbeat_request_v1(data: bytes, at: int) -> tuple[ConsumerGroupHeartbeatRequest, int]:
    m = object.__new__(ConsumerGroupHeartbeatRequest)
    m.group_id, at = read_string(data, at)
    m.member_id, at = read_string(data, at)
    (m.member_epoch,) = _i.unpack_from(data, at)
    at += 4
    m.instance_id, at = read_nullable(read_string, data, at)
    m.rack_id, at = read_nullable(read_string, data, at)
    (m.rebalance_timeout_ms,) = _i.unpack_from(data, at)
    at += 4
    m.subscribed_topic_names, at = read_nullable(lambda data, at: read_array(read_string, data, at), data, at)
    m.subscribed_topic_regex, at = read_nullable(read_string, data, at)
    m.server_assignor, at = read_nullable(read_string, data, at)
    m.topic_partitions, at = read_nullable(
        lambda data, at: read_array(_decode_owned_topic_partitions_v0, data, at),
        data,
        at,
    )
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


OwnedTopicPartitions.LAYOUTS = {
    0: Layout(_encode_owned_topic_partitions_v0, _decode_owned_topic_partitions_v0),
    1: Layout(_encode_owned_topic_partitions_v0, _decode_owned_topic_partitions_v0),
}
ConsumerGroupHeartbeatRequest.LAYOUTS = {
    0: Layout(_encode_consumer_group_heartbeat_request_v0, _decode_consumer_group_heartbeat_request_v0),
    1: Layout(_encode_consumer_group_heartbeat_request_v1, _decode_consumer_group_heartbeat_request_v1),
}
