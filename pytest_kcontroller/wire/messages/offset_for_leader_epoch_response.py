# Generated from wire/schemas by `make generated`. Do not edit.
"""OffsetForLeaderEpochResponse (API key 23)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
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

_hiiq = Struct(">hiiq")
_hiiqB = Struct(">hiiqB")
_i = Struct(">i")


@dataclass(slots=True, kw_only=True, repr=False)
class EpochEndOffset(Entry):
    """A struct of the OffsetForLeaderEpoch API."""

    error_code: int
    partition: int
    leader_epoch: int = -1
    end_offset: int = -1


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetForLeaderTopicResult(Entry):
    """A struct of the OffsetForLeaderEpoch API."""

    topic: str
    partitions: list[EpochEndOffset]


@dataclass(slots=True, kw_only=True, repr=False)
class OffsetForLeaderEpochResponse(Response):
    """The end offset of each partition's epoch, or an error."""

    API_KEY = 23
    throttle_time_ms: int = 0
    topics: list[OffsetForLeaderTopicResult]


def _encode_epoch_end_offset_v2(m: EpochEndOffset, write: Write) -> None:
    write(_hiiq.pack(m.error_code, m.partition, m.leader_epoch, m.end_offset))


def _decode_epoch_end_offset_v2(data: bytes, at: int) -> tuple[EpochEndOffset, int]:
    m = object.__new__(EpochEndOffset)
    m.encoded = None
    m.error_code, m.partition, m.leader_epoch, m.end_offset = _hiiq.unpack_from(data, at)
    at += 18
    return m, at


def _encode_offset_for_leader_topic_result_v2(m: OffsetForLeaderTopicResult, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_epoch_end_offset_v2, write)


def _decode_offset_for_leader_topic_result_v2(data: bytes, at: int) -> tuple[OffsetForLeaderTopicResult, int]:
    m = object.__new__(OffsetForLeaderTopicResult)
    m.encoded = None
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_epoch_end_offset_v2, data, at)
    return m, at


def _encode_offset_for_leader_epoch_response_v2(m: OffsetForLeaderEpochResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_offset_for_leader_topic_result_v2, write)


def _decode_offset_for_leader_epoch_response_v2(data: bytes, at: int) -> tuple[OffsetForLeaderEpochResponse, int]:
    m = object.__new__(OffsetForLeaderEpochResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_offset_for_leader_topic_result_v2, data, at)
    return m, at


def _encode_epoch_end_offset_v4(m: EpochEndOffset, write: Write) -> None:
    write(_hiiqB.pack(m.error_code, m.partition, m.leader_epoch, m.end_offset, 0))


def _decode_epoch_end_offset_v4(data: bytes, at: int) -> tuple[EpochEndOffset, int]:
    m = object.__new__(EpochEndOffset)
    m.encoded = None
    m.error_code, m.partition, m.leader_epoch, m.end_offset, tags = _hiiqB.unpack_from(data, at)
    at = at + 19 if tags == 0 else skip_tagged_fields(data, at + 18)
    return m, at


def _encode_offset_for_leader_topic_result_v4(m: OffsetForLeaderTopicResult, write: Write) -> None:
    write(string(m.topic))
    write_array(m.partitions, _encode_epoch_end_offset_v4, write)
    write(NO_TAGS)


def _decode_offset_for_leader_topic_result_v4(data: bytes, at: int) -> tuple[OffsetForLeaderTopicResult, int]:
    m = object.__new__(OffsetForLeaderTopicResult)
    m.encoded = None
    m.topic, at = read_string(data, at)
    m.partitions, at = read_array(_decode_epoch_end_offset_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_offset_for_leader_epoch_response_v4(m: OffsetForLeaderEpochResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_array(m.topics, _encode_offset_for_leader_topic_result_v4, write)
    write(NO_TAGS)


def _decode_offset_for_leader_epoch_response_v4(data: bytes, at: int) -> tuple[OffsetForLeaderEpochResponse, int]:
    m = object.__new__(OffsetForLeaderEpochResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_offset_for_leader_topic_result_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


EpochEndOffset.LAYOUTS = {
    2: Layout(_encode_epoch_end_offset_v2, _decode_epoch_end_offset_v2),
    3: Layout(_encode_epoch_end_offset_v2, _decode_epoch_end_offset_v2),
    4: Layout(_encode_epoch_end_offset_v4, _decode_epoch_end_offset_v4),
}
EpochEndOffset.NEWEST_VERSION = 4
OffsetForLeaderTopicResult.LAYOUTS = {
    2: Layout(_encode_offset_for_leader_topic_result_v2, _decode_offset_for_leader_topic_result_v2),
    3: Layout(_encode_offset_for_leader_topic_result_v2, _decode_offset_for_leader_topic_result_v2),
    4: Layout(_encode_offset_for_leader_topic_result_v4, _decode_offset_for_leader_topic_result_v4),
}
OffsetForLeaderTopicResult.NEWEST_VERSION = 4
OffsetForLeaderEpochResponse.LAYOUTS = {
    2: Layout(_encode_offset_for_leader_epoch_response_v2, _decode_offset_for_leader_epoch_response_v2),
    3: Layout(_encode_offset_for_leader_epoch_response_v2, _decode_offset_for_leader_epoch_response_v2),
    4: Layout(_encode_offset_for_leader_epoch_response_v4, _decode_offset_for_leader_epoch_response_v4),
}
