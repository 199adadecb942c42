# Generated from wire/schemas by `make generated`. Do not edit.
"""BeginQuorumEpochResponse (API key 53)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import plain_string, read_plain_array, read_plain_string, write_plain_array

_h = Struct(">h")
_ihii = Struct(">ihii")


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochPartitionResult(Entry):
    """A struct of the BeginQuorumEpoch API."""

    partition_index: int
    error_code: int
    leader_id: int
    leader_epoch: int


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochTopicResult(Entry):
    """A struct of the BeginQuorumEpoch API."""

    topic_name: str
    partitions: list[BeginQuorumEpochPartitionResult]


@dataclass(slots=True, kw_only=True, repr=False)
class BeginQuorumEpochResponse(Response):
    """The leader that the follower knows for each partition, or an error."""

    API_KEY = 53
    error_code: int
    topics: list[BeginQuorumEpochTopicResult]


def _encode_begin_quorum_epoch_partition_result_v0(m: BeginQuorumEpochPartitionResult, write: Write) -> None:
    write(_ihii.pack(m.partition_index, m.error_code, m.leader_id, m.leader_epoch))


def _decode_begin_quorum_epoch_partition_result_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochPartitionResult, int]:
    m = object.__new__(BeginQuorumEpochPartitionResult)
    m.encoded = None
    m.partition_index, m.error_code, m.leader_id, m.leader_epoch = _ihii.unpack_from(data, at)
    at += 14
    return m, at


def _encode_begin_quorum_epoch_topic_result_v0(m: BeginQuorumEpochTopicResult, write: Write) -> None:
    write(plain_string(m.topic_name))
    write_plain_array(m.partitions, _encode_begin_quorum_epoch_partition_result_v0, write)


def _decode_begin_quorum_epoch_topic_result_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochTopicResult, int]:
    m = object.__new__(BeginQuorumEpochTopicResult)
    m.encoded = None
    m.topic_name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_begin_quorum_epoch_partition_result_v0, data, at)
    return m, at


def _encode_begin_quorum_epoch_response_v0(m: BeginQuorumEpochResponse, write: Write) -> None:
    write(_h.pack(m.error_code))
    write_plain_array(m.topics, _encode_begin_quorum_epoch_topic_result_v0, write)


def _decode_begin_quorum_epoch_response_v0(data: bytes, at: int) -> tuple[BeginQuorumEpochResponse, int]:
    m = object.__new__(BeginQuorumEpochResponse)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    m.topics, at = read_plain_array(_decode_begin_quorum_epoch_topic_result_v0, data, at)
    return m, at


BeginQuorumEpochPartitionResult.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_partition_result_v0, _decode_begin_quorum_epoch_partition_result_v0),
}
BeginQuorumEpochPartitionResult.NEWEST_VERSION = 0
BeginQuorumEpochTopicResult.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_topic_result_v0, _decode_begin_quorum_epoch_topic_result_v0),
}
BeginQuorumEpochTopicResult.NEWEST_VERSION = 0
BeginQuorumEpochResponse.LAYOUTS = {
    0: Layout(_encode_begin_quorum_epoch_response_v0, _decode_begin_quorum_epoch_response_v0),
}
