# Generated from wire/schemas by `make generated`. Do not edit.
"""ListOffsetsResponse (API key 2)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    Numbers,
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
_ih = Struct(">ih")
_ihqq = Struct(">ihqq")
_ihqqi = Struct(">ihqqi")
_ihqqiB = Struct(">ihqqiB")
_int64s = Numbers("q")


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsPartitionResponse(Entry):
    """A struct of the ListOffsets API."""

    partition_index: int
    error_code: int
    old_style_offsets: tuple[int, ...] = ()
    timestamp: int = -1
    offset: int = -1
    leader_epoch: int = -1


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsTopicResponse(Entry):
    """A struct of the ListOffsets API."""

    name: str
    partitions: list[ListOffsetsPartitionResponse]


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsResponse(Response):
    """The offset of each partition, or an error."""

    API_KEY = 2
    throttle_time_ms: int = 0
    topics: list[ListOffsetsTopicResponse]


def _encode_list_offsets_partition_response_v0(m: ListOffsetsPartitionResponse, write: Write) -> None:
    write(_ih.pack(m.partition_index, m.error_code))
    write(_int64s.plain_encode(m.old_style_offsets))


def _decode_list_offsets_partition_response_v0(data: bytes, at: int) -> tuple[ListOffsetsPartitionResponse, int]:
    m = object.__new__(ListOffsetsPartitionResponse)
    m.encoded = None
    m.timestamp = -1
    m.offset = -1
    m.leader_epoch = -1
    m.partition_index, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.old_style_offsets, at = _int64s.plain_read(data, at)
    return m, at


def _encode_list_offsets_topic_response_v0(m: ListOffsetsTopicResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_response_v0, write)


def _decode_list_offsets_topic_response_v0(data: bytes, at: int) -> tuple[ListOffsetsTopicResponse, int]:
    m = object.__new__(ListOffsetsTopicResponse)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_response_v0, data, at)
    return m, at


def _encode_list_offsets_response_v0(m: ListOffsetsResponse, write: Write) -> None:
    write_plain_array(m.topics, _encode_list_offsets_topic_response_v0, write)


def _decode_list_offsets_response_v0(data: bytes, at: int) -> tuple[ListOffsetsResponse, int]:
    m = object.__new__(ListOffsetsResponse)
    m.throttle_time_ms = 0
    m.topics, at = read_plain_array(_decode_list_offsets_topic_response_v0, data, at)
    return m, at


def _encode_list_offsets_partition_response_v1(m: ListOffsetsPartitionResponse, write: Write) -> None:
    write(_ihqq.pack(m.partition_index, m.error_code, m.timestamp, m.offset))


def _decode_list_offsets_partition_response_v1(data: bytes, at: int) -> tuple[ListOffsetsPartitionResponse, int]:
    m = object.__new__(ListOffsetsPartitionResponse)
    m.encoded = None
    m.old_style_offsets = ()
    m.leader_epoch = -1
    m.partition_index, m.error_code, m.timestamp, m.offset = _ihqq.unpack_from(data, at)
    at += 22
    return m, at


def _encode_list_offsets_topic_response_v1(m: ListOffsetsTopicResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_response_v1, write)


def _decode_list_offsets_topic_response_v1(data: bytes, at: int) -> tuple[ListOffsetsTopicResponse, int]:
    m = object.__new__(ListOffsetsTopicResponse)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_response_v1, data, at)
    return m, at


def _encode_list_offsets_response_v1(m: ListOffsetsResponse, write: Write) -> None:
    write_plain_array(m.topics, _encode_list_offsets_topic_response_v1, write)


def _decode_list_offsets_response_v1(data: bytes, at: int) -> tuple[ListOffsetsResponse, int]:
    m = object.__new__(ListOffsetsResponse)
    m.throttle_time_ms = 0
    m.topics, at = read_plain_array(_decode_list_offsets_topic_response_v1, data, at)
    return m, at


def _encode_list_offsets_response_v2(m: ListOffsetsResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_list_offsets_topic_response_v1, write)


def _decode_list_offsets_response_v2(data: bytes, at: int) -> tuple[ListOffsetsResponse, int]:
    m = object.__new__(ListOffsetsResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_list_offsets_topic_response_v1, data, at)
    return m, at


def _encode_list_offsets_partition_response_v4(m: ListOffsetsPartitionResponse, write: Write) -> None:
    write(_ihqqi.pack(m.partition_index, m.error_code, m.timestamp, m.offset, m.leader_epoch))


def _decode_list_offsets_partition_response_v4(data: bytes, at: int) -> tuple[ListOffsetsPartitionResponse, int]:
    m = object.__new__(ListOffsetsPartitionResponse)
    m.encoded = None
    m.old_style_offsets = ()
    m.partition_index, m.error_code, m.timestamp, m.offset, m.leader_epoch = _ihqqi.unpack_from(data, at)
    at += 26
    return m, at


def _encode_list_offsets_topic_response_v4(m: ListOffsetsTopicResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_response_v4, write)


def _decode_list_offsets_topic_response_v4(data: bytes, at: int) -> tuple[ListOffsetsTopicResponse, int]:
    m = object.__new__(ListOffsetsTopicResponse)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_response_v4, data, at)
    return m, at


def _encode_list_offsets_response_v4(m: ListOffsetsResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_plain_array(m.topics, _encode_list_offsets_topic_response_v4, write)


def _decode_list_offsets_response_v4(data: bytes, at: int) -> tuple[ListOffsetsResponse, int]:
    m = object.__new__(ListOffsetsResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_list_offsets_topic_response_v4, data, at)
    return m, at


def _encode_list_offsets_partition_response_v6(m: ListOffsetsPartitionResponse, write: Write) -> None:
    write(_ihqqiB.pack(m.partition_index, m.error_code, m.timestamp, m.offset, m.leader_epoch, 0))


def _decode_list_offsets_partition_response_v6(data: bytes, at: int) -> tuple[ListOffsetsPartitionResponse, int]:
    m = object.__new__(ListOffsetsPartitionResponse)
    m.encoded = None
    m.old_style_offsets = ()
    m.partition_index, m.error_code, m.timestamp, m.offset, m.leader_epoch, tags = _ihqqiB.unpack_from(data, at)
    at = at + 27 if tags == 0 else skip_tagged_fields(data, at + 26)
    return m, at


def _encode_list_offsets_topic_response_v6(m: ListOffsetsTopicResponse, write: Write) -> None:
    write(string(m.name))
    write_array(m.partitions, _encode_list_offsets_partition_response_v6, write)
    write(NO_TAGS)


def _decode_list_offsets_topic_response_v6(data: bytes, at: int) -> tuple[ListOffsetsTopicResponse, int]:
    m = object.__new__(ListOffsetsTopicResponse)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_list_offsets_partition_response_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_offsets_response_v6(m: ListOffsetsResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_array(m.topics, _encode_list_offsets_topic_response_v6, write)
    write(NO_TAGS)


def _decode_list_offsets_response_v6(data: bytes, at: int) -> tuple[ListOffsetsResponse, int]:
    m = object.__new__(ListOffsetsResponse)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_array(_decode_list_offsets_topic_response_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


ListOffsetsPartitionResponse.LAYOUTS = {
    0: Layout(_encode_list_offsets_partition_response_v0, _decode_list_offsets_partition_response_v0),
    1: Layout(_encode_list_offsets_partition_response_v1, _decode_list_offsets_partition_response_v1),
    2: Layout(_encode_list_offsets_partition_response_v1, _decode_list_offsets_partition_response_v1),
    3: Layout(_encode_list_offsets_partition_response_v1, _decode_list_offsets_partition_response_v1),
    4: Layout(_encode_list_offsets_partition_response_v4, _decode_list_offsets_partition_response_v4),
    5: Layout(_encode_list_offsets_partition_response_v4, _decode_list_offsets_partition_response_v4),
    6: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
    7: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
    8: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
    9: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
    10: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
    11: Layout(_encode_list_offsets_partition_response_v6, _decode_list_offsets_partition_response_v6),
}
ListOffsetsPartitionResponse.NEWEST_VERSION = 7
ListOffsetsTopicResponse.LAYOUTS = {
    0: Layout(_encode_list_offsets_topic_response_v0, _decode_list_offsets_topic_response_v0),
    1: Layout(_encode_list_offsets_topic_response_v1, _decode_list_offsets_topic_response_v1),
    2: Layout(_encode_list_offsets_topic_response_v1, _decode_list_offsets_topic_response_v1),
    3: Layout(_encode_list_offsets_topic_response_v1, _decode_list_offsets_topic_response_v1),
    4: Layout(_encode_list_offsets_topic_response_v4, _decode_list_offsets_topic_response_v4),
    5: Layout(_encode_list_offsets_topic_response_v4, _decode_list_offsets_topic_response_v4),
    6: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
    7: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
    8: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
    9: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
    10: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
    11: Layout(_encode_list_offsets_topic_response_v6, _decode_list_offsets_topic_response_v6),
}
ListOffsetsTopicResponse.NEWEST_VERSION = 7
ListOffsetsResponse.LAYOUTS = {
    0: Layout(_encode_list_offsets_response_v0, _decode_list_offsets_response_v0),
    1: Layout(_encode_list_offsets_response_v1, _decode_list_offsets_response_v1),
    2: Layout(_encode_list_offsets_response_v2, _decode_list_offsets_response_v2),
    3: Layout(_encode_list_offsets_response_v2, _decode_list_offsets_response_v2),
    4: Layout(_encode_list_offsets_response_v4, _decode_list_offsets_response_v4),
    5: Layout(_encode_list_offsets_response_v4, _decode_list_offsets_response_v4),
    6: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
    7: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
    8: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
    9: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
    10: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
    11: Layout(_encode_list_offsets_response_v6, _decode_list_offsets_response_v6),
}
