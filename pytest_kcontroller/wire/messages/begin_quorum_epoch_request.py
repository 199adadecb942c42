# Generated from wire/schemas by `make generated`. Do not edit.
"""BeginQuorumEpochRequest (API key 53)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.begin_quorum_epoch_response import BeginQuorumEpochResponse
from pytest_kcontroller.wire.primitives import (
    NULL_STRING,
    plain_string,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    write_plain_array,
)

_iii = Struct(">iii")


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochPartition(Entry):
    """A struct of the BeginQuorumEpoch API."""

    partition_index: int
    leader_id: int
    leader_epoch: int


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochTopic(Entry):
    """A struct of the BeginQuorumEpoch API."""

    topic_name: str
    partitions: list[BeginQuorumEpochPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochRequest(Request[BeginQuorumEpochResponse]):
    """Leader to follower: start fetching these partitions."""

    API_KEY = 53
    cluster_id: str | None = None
    topics: list[BeginQuorumEpochTopic]


def _encode_begin_quorum_epoch_partition_v0(m: BeginQuorumEpochPartition, write: Write) -> None:
    write(_iii.pack(m.partition_index, m.leader_id, m.leader_epoch))


def _decode_begin_quorum_epoch_partition_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochPartition, int]:
    m = object.__new__(BeginQuorumEpochPartition)
    m.encoded = None
    m.partition_index, m.leader_id, m.leader_epoch = _iii.unpack_from(data, at)
    at += 12
    return m, at


def _encode_begin_quorum_epoch_topic_v0(m: BeginQuorumEpochTopic, write: Write) -> None:
    write(plain_string(m.topic_name))
    write_plain_array(m.partitions, _encode_begin_quorum_epoch_partition_v0, write)


def _decode_begin_quorum_epoch_topic_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochTopic, int]:
    m = object.__new__(BeginQuorumEpochTopic)
    m.encoded = None
    m.topic_name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_begin_quorum_epoch_partition_v0, data, at)
    return m, at


def _encode_begin_quorum_epoch_request_v0(m: BeginQuorumEpochRequest, write: Write) -> None:
    if m.cluster_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.cluster_id))
    write_plain_array(m.topics, _encode_begin_quorum_epoch_topic_v0, write)


def _decode_begin_quorum_epoch_request_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochRequest, int]:
    m = object.__new__(BeginQuorumEpochRequest)
    m.cluster_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.topics, at = read_plain_array(_decode_begin_quorum_epoch_topic_v0, data, at)
    return m, at


BeginQuorumEpochPartition.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_partition_v0, _decode_begin_quorum_epoch_partition_v0),
}
BeginQuorumEpochPartition.NEWEST_VERSION = 0
BeginQuorumEpochTopic.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_topic_v0, _decode_begin_quorum_epoch_topic_v0),
}
BeginQuorumEpochTopic.NEWEST_VERSION = 0
BeginQuorumEpochRequest.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_request_v0, _decode_begin_quorum_epoch_request_v0),
}
