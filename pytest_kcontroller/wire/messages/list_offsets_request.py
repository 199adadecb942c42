# Generated from wire/schemas by `make generated`. Do not edit.
"""ListOffsetsRequest (API key 2)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.list_offsets_response import ListOffsetsResponse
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
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_iB = Struct(">iB")
_ib = Struct(">ib")
_iiq = Struct(">iiq")
_iiqB = Struct(">iiqB")
_iq = Struct(">iq")
_iqi = Struct(">iqi")


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsPartition(Entry):
    """A struct of the ListOffsets API."""

    partition_index: int
    current_leader_epoch: int = -1
    timestamp: int
    max_num_offsets: int = 1


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsTopic(Entry):
    """A struct of the ListOffsets API."""

    name: str
    partitions: list[ListOffsetsPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class ListOffsetsRequest(Request[ListOffsetsResponse]):
    """Client to leader: find the first offset, the last offset, or the offset of a timestamp."""

    API_KEY = 2
    replica_id: int
    isolation_level: int = 0
    topics: list[ListOffsetsTopic]
    timeout_ms: int = 0


def _encode_list_offsets_partition_v0(m: ListOffsetsPartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.timestamp, m.max_num_offsets))


def _decode_list_offsets_partition_v0(data: bytes, at: int) -> tuple[ListOffsetsPartition, int]:
    m = object.__new__(ListOffsetsPartition)
    m.encoded = None
    m.current_leader_epoch = -1
    m.partition_index, m.timestamp, m.max_num_offsets = _iqi.unpack_from(data, at)
    at += 16
    return m, at


def _encode_list_offsets_topic_v0(m: ListOffsetsTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_v0, write)


def _decode_list_offsets_topic_v0(data: bytes, at: int) -> tuple[ListOffsetsTopic, int]:
    m = object.__new__(ListOffsetsTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_v0, data, at)
    return m, at


def _encode_list_offsets_request_v0(m: ListOffsetsRequest, write: Write) -> None:
    write(_i.pack(m.replica_id))
    write_plain_array(m.topics, _encode_list_offsets_topic_v0, write)


def _decode_list_offsets_request_v0(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.isolation_level = 0
    m.timeout_ms = 0
    (m.replica_id,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_list_offsets_topic_v0, data, at)
    return m, at


def _encode_list_offsets_partition_v1(m: ListOffsetsPartition, write: Write) -> None:
    write(_iq.pack(m.partition_index, m.timestamp))


def _decode_list_offsets_partition_v1(data: bytes, at: int) -> tuple[ListOffsetsPartition, int]:
    m = object.__new__(ListOffsetsPartition)
    m.encoded = None
    m.current_leader_epoch = -1
    m.max_num_offsets = 1
    m.partition_index, m.timestamp = _iq.unpack_from(data, at)
    at += 12
    return m, at


def _encode_list_offsets_topic_v1(m: ListOffsetsTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_v1, write)


def _decode_list_offsets_topic_v1(data: bytes, at: int) -> tuple[ListOffsetsTopic, int]:
    m = object.__new__(ListOffsetsTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_v1, data, at)
    return m, at


def _encode_list_offsets_request_v1(m: ListOffsetsRequest, write: Write) -> None:
    write(_i.pack(m.replica_id))
    write_plain_array(m.topics, _encode_list_offsets_topic_v1, write)


def _decode_list_offsets_request_v1(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.isolation_level = 0
    m.timeout_ms = 0
    (m.replica_id,) = _i.unpack_from(data, at)
    at += 4
    m.topics, at = read_plain_array(_decode_list_offsets_topic_v1, data, at)
    return m, at


def _encode_list_offsets_request_v2(m: ListOffsetsRequest, write: Write) -> None:
    write(_ib.pack(m.replica_id, m.isolation_level))
    write_plain_array(m.topics, _encode_list_offsets_topic_v1, write)


def _decode_list_offsets_request_v2(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.timeout_ms = 0
    m.replica_id, m.isolation_level = _ib.unpack_from(data, at)
    at += 5
    m.topics, at = read_plain_array(_decode_list_offsets_topic_v1, data, at)
    return m, at


def _encode_list_offsets_partition_v4(m: ListOffsetsPartition, write: Write) -> None:
    write(_iiq.pack(m.partition_index, m.current_leader_epoch, m.timestamp))


def _decode_list_offsets_partition_v4(data: bytes, at: int) -> tuple[ListOffsetsPartition, int]:
    m = object.__new__(ListOffsetsPartition)
    m.encoded = None
    m.max_num_offsets = 1
    m.partition_index, m.current_leader_epoch, m.timestamp = _iiq.unpack_from(data, at)
    at += 16
    return m, at


def _encode_list_offsets_topic_v4(m: ListOffsetsTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_list_offsets_partition_v4, write)


def _decode_list_offsets_topic_v4(data: bytes, at: int) -> tuple[ListOffsetsTopic, int]:
    m = object.__new__(ListOffsetsTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_list_offsets_partition_v4, data, at)
    return m, at


def _encode_list_offsets_request_v4(m: ListOffsetsRequest, write: Write) -> None:
    write(_ib.pack(m.replica_id, m.isolation_level))
    write_plain_array(m.topics, _encode_list_offsets_topic_v4, write)


def _decode_list_offsets_request_v4(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.timeout_ms = 0
    m.replica_id, m.isolation_level = _ib.unpack_from(data, at)
    at += 5
    m.topics, at = read_plain_array(_decode_list_offsets_topic_v4, data, at)
    return m, at


def _encode_list_offsets_partition_v6(m: ListOffsetsPartition, write: Write) -> None:
    write(_iiqB.pack(m.partition_index, m.current_leader_epoch, m.timestamp, 0))


def _decode_list_offsets_partition_v6(data: bytes, at: int) -> tuple[ListOffsetsPartition, int]:
    m = object.__new__(ListOffsetsPartition)
    m.encoded = None
    m.max_num_offsets = 1
    m.partition_index, m.current_leader_epoch, m.timestamp, tags = _iiqB.unpack_from(data, at)
    at = at + 17 if tags == 0 else skip_tagged_fields(data, at + 16)
    return m, at


def _encode_list_offsets_topic_v6(m: ListOffsetsTopic, write: Write) -> None:
    write(string(m.name))
    write_array(m.partitions, _encode_list_offsets_partition_v6, write)
    write(NO_TAGS)


def _decode_list_offsets_topic_v6(data: bytes, at: int) -> tuple[ListOffsetsTopic, int]:
    m = object.__new__(ListOffsetsTopic)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_list_offsets_partition_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_offsets_request_v6(m: ListOffsetsRequest, write: Write) -> None:
    write(_ib.pack(m.replica_id, m.isolation_level))
    write_array(m.topics, _encode_list_offsets_topic_v6, write)
    write(NO_TAGS)


def _decode_list_offsets_request_v6(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.timeout_ms = 0
    m.replica_id, m.isolation_level = _ib.unpack_from(data, at)
    at += 5
    m.topics, at = read_array(_decode_list_offsets_topic_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_offsets_topic_v10(m: ListOffsetsTopic, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_list_offsets_partition_v6, write)
    write(NO_TAGS)


def _decode_list_offsets_topic_v10(data: bytes, at: int) -> tuple[ListOffsetsTopic, int]:
    m = object.__new__(ListOffsetsTopic)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_list_offsets_partition_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_offsets_request_v10(m: ListOffsetsRequest, write: Write) -> None:
    write(_ib.pack(m.replica_id, m.isolation_level))
    write_older_array(m.topics, _encode_list_offsets_topic_v10, write)
    write(_iB.pack(m.timeout_ms, 0))


def _decode_list_offsets_request_v10(data: bytes, at: int) -> tuple[ListOffsetsRequest, int]:
    m = object.__new__(ListOffsetsRequest)
    m.replica_id, m.isolation_level = _ib.unpack_from(data, at)
    at += 5
    m.topics, at = read_array(_decode_list_offsets_topic_v10, data, at)
    m.timeout_ms, tags = _iB.unpack_from(data, at)
    at = at + 5 if tags == 0 else skip_tagged_fields(data, at + 4)
    return m, at


ListOffsetsPartition.LAYOUTS = {
    0: Layout(_encode_list_offsets_partition_v0, _decode_list_offsets_partition_v0),
    1: Layout(_encode_list_offsets_partition_v1, _decode_list_offsets_partition_v1),
    2: Layout(_encode_list_offsets_partition_v1, _decode_list_offsets_partition_v1),
    3: Layout(_encode_list_offsets_partition_v1, _decode_list_offsets_partition_v1),
    4: Layout(_encode_list_offsets_partition_v4, _decode_list_offsets_partition_v4),
    5: Layout(_encode_list_offsets_partition_v4, _decode_list_offsets_partition_v4),
    6: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
    7: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
    8: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
    9: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
    10: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
    11: Layout(_encode_list_offsets_partition_v6, _decode_list_offsets_partition_v6),
}
ListOffsetsPartition.NEWEST_VERSION = 7
ListOffsetsTopic.LAYOUTS = {
    0: Layout(_encode_list_offsets_topic_v0, _decode_list_offsets_topic_v0),
    1: Layout(_encode_list_offsets_topic_v1, _decode_list_offsets_topic_v1),
    2: Layout(_encode_list_offsets_topic_v1, _decode_list_offsets_topic_v1),
    3: Layout(_encode_list_offsets_topic_v1, _decode_list_offsets_topic_v1),
    4: Layout(_encode_list_offsets_topic_v4, _decode_list_offsets_topic_v4),
    5: Layout(_encode_list_offsets_topic_v4, _decode_list_offsets_topic_v4),
    6: Layout(_encode_list_offsets_topic_v6, _decode_list_offsets_topic_v6),
    7: Layout(_encode_list_offsets_topic_v6, _decode_list_offsets_topic_v6),
    8: Layout(_encode_list_offsets_topic_v6, _decode_list_offsets_topic_v6),
    9: Layout(_encode_list_offsets_topic_v6, _decode_list_offsets_topic_v6),
    10: Layout(_encode_list_offsets_topic_v10, _decode_list_offsets_topic_v10),
    11: Layout(_encode_list_offsets_topic_v10, _decode_list_offsets_topic_v10),
}
ListOffsetsTopic.NEWEST_VERSION = 7
ListOffsetsRequest.LAYOUTS = {
    0: Layout(_encode_list_offsets_request_v0, _decode_list_offsets_request_v0),
    1: Layout(_encode_list_offsets_request_v1, _decode_list_offsets_request_v1),
    2: Layout(_encode_list_offsets_request_v2, _decode_list_offsets_request_v2),
    3: Layout(_encode_list_offsets_request_v2, _decode_list_offsets_request_v2),
    4: Layout(_encode_list_offsets_request_v4, _decode_list_offsets_request_v4),
    5: Layout(_encode_list_offsets_request_v4, _decode_list_offsets_request_v4),
    6: Layout(_encode_list_offsets_request_v6, _decode_list_offsets_request_v6),
    7: Layout(_encode_list_offsets_request_v6, _decode_list_offsets_request_v6),
    8: Layout(_encode_list_offsets_request_v6, _decode_list_offsets_request_v6),
    9: Layout(_encode_list_offsets_request_v6, _decode_list_offsets_request_v6),
    10: Layout(_encode_list_offsets_request_v10, _decode_list_offsets_request_v10),
    11: Layout(_encode_list_offsets_request_v10, _decode_list_offsets_request_v10),
}
