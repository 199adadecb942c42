# Generated from wire/schemas by `make generated`. Do not edit.
"""ProduceRequest (API key 0)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.produce_response import ProduceResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_LENGTH,
    NULL_STRING,
    plain_string,
    read_array,
    read_nullable,
    read_octets,
    read_plain_array,
    read_plain_nullable,
    read_plain_octets,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_array,
    write_older_array,
    write_plain_array,
    write_plain_records,
    write_records,
)

_hi = Struct(">hi")
_i = Struct(">i")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class PartitionProduceData(Entry):
    """A struct of the Produce API."""

    index: int
    records: bytes | None


@dataclass(slots=True, kw_only=True, repr=False)
class TopicProduceData(Entry):
    """A struct of the Produce API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partition_data: list[PartitionProduceData]


@dataclass(slots=True, kw_only=True, repr=False)
class ProduceRequest(Request[ProduceResponse]):
    """Producer to leader: append record batches."""

    API_KEY = 0
    transactional_id: str | None = None
    acks: int
    timeout_ms: int
    topic_data: list[TopicProduceData]


def _encode_partition_produce_data_v0(m: PartitionProduceData, write: Write) -> None:
    write(_i.pack(m.index))
    if m.records is None:
        write(NULL_LENGTH)
    else:
        write_plain_records(m.records, write)


def _decode_partition_produce_data_v0(data: bytes, at: int) -> tuple[PartitionProduceData, int]:
    m = object.__new__(PartitionProduceData)
    m.encoded = None
    (m.index,) = _i.unpack_from(data, at)
    at += 4
    m.records, at = read_plain_nullable(NULL_LENGTH, read_plain_octets, data, at)
    return m, at


def _encode_topic_produce_data_v0(m: TopicProduceData, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partition_data, _encode_partition_produce_data_v0, write)


def _decode_topic_produce_data_v0(data: bytes, at: int) -> tuple[TopicProduceData, int]:
    m = object.__new__(TopicProduceData)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partition_data, at = read_plain_array(_decode_partition_produce_data_v0, data, at)
    return m, at


def _encode_produce_request_v0(m: ProduceRequest, write: Write) -> None:
    write(_hi.pack(m.acks, m.timeout_ms))
    write_plain_array(m.topic_data, _encode_topic_produce_data_v0, write)


def _decode_produce_request_v0(data: bytes, at: int) -> tuple[ProduceRequest, int]:
    m = object.__new__(ProduceRequest)
    m.transactional_id = None
    m.acks, m.timeout_ms = _hi.unpack_from(data, at)
    at += 6
    m.topic_data, at = read_plain_array(_decode_topic_produce_data_v0, data, at)
    return m, at


def _encode_produce_request_v3(m: ProduceRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.transactional_id))
    write(_hi.pack(m.acks, m.timeout_ms))
    write_plain_array(m.topic_data, _encode_topic_produce_data_v0, write)


def _decode_produce_request_v3(data: bytes, at: int) -> tuple[ProduceRequest, int]:
    m = object.__new__(ProduceRequest)
    m.transactional_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.acks, m.timeout_ms = _hi.unpack_from(data, at)
    at += 6
    m.topic_data, at = read_plain_array(_decode_topic_produce_data_v0, data, at)
    return m, at


def _encode_partition_produce_data_v9(m: PartitionProduceData, write: Write) -> None:
    write(_i.pack(m.index))
    if m.records is None:
        write(NULL)
    else:
        write_records(m.records, write)
    write(NO_TAGS)


def _decode_partition_produce_data_v9(data: bytes, at: int) -> tuple[PartitionProduceData, int]:
    m = object.__new__(PartitionProduceData)
    m.encoded = None
    (m.index,) = _i.unpack_from(data, at)
    at += 4
    m.records, at = read_nullable(read_octets, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_topic_produce_data_v9(m: TopicProduceData, write: Write) -> None:
    write(string(m.name))
    write_array(m.partition_data, _encode_partition_produce_data_v9, write)
    write(NO_TAGS)


def _decode_topic_produce_data_v9(data: bytes, at: int) -> tuple[TopicProduceData, int]:
    m = object.__new__(TopicProduceData)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partition_data, at = read_array(_decode_partition_produce_data_v9, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_request_v9(m: ProduceRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL)
    else:
        write(string(m.transactional_id))
    write(_hi.pack(m.acks, m.timeout_ms))
    write_array(m.topic_data, _encode_topic_produce_data_v9, write)
    write(NO_TAGS)


def _decode_produce_request_v9(data: bytes, at: int) -> tuple[ProduceRequest, int]:
    m = object.__new__(ProduceRequest)
    m.transactional_id, at = read_nullable(read_string, data, at)
    m.acks, m.timeout_ms = _hi.unpack_from(data, at)
    at += 6
    m.topic_data, at = read_array(_decode_topic_produce_data_v9, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_topic_produce_data_v13(m: TopicProduceData, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partition_data, _encode_partition_produce_data_v9, write)
    write(NO_TAGS)


def _decode_topic_produce_data_v13(data: bytes, at: int) -> tuple[TopicProduceData, int]:
    m = object.__new__(TopicProduceData)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partition_data, at = read_array(_decode_partition_produce_data_v9, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_request_v13(m: ProduceRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL)
    else:
        write(string(m.transactional_id))
    write(_hi.pack(m.acks, m.timeout_ms))
    write_older_array(m.topic_data, _encode_topic_produce_data_v13, write)
    write(NO_TAGS)


def _decode_produce_request_v13(data: bytes, at: int) -> tuple[ProduceRequest, int]:
    m = object.__new__(ProduceRequest)
    m.transactional_id, at = read_nullable(read_string, data, at)
    m.acks, m.timeout_ms = _hi.unpack_from(data, at)
    at += 6
    m.topic_data, at = read_array(_decode_topic_produce_data_v13, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


PartitionProduceData.LAYOUTS = {
    0: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    1: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    2: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    3: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    4: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    5: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    6: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    7: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    8: Layout(_encode_partition_produce_data_v0, _decode_partition_produce_data_v0),
    9: Layout(_encode_partition_produce_data_v9, _decode_partition_produce_data_v9),
    10: Layout(_encode_partition_produce_data_v9, _decode_partition_produce_data_v9),
    11: Layout(_encode_partition_produce_data_v9, _decode_partition_produce_data_v9),
    12: Layout(_encode_partition_produce_data_v9, _decode_partition_produce_data_v9),
    13: Layout(_encode_partition_produce_data_v9, _decode_partition_produce_data_v9),
}
PartitionProduceData.NEWEST_VERSION = 9
TopicProduceData.LAYOUTS = {
    0: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    1: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    2: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    3: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    4: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    5: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    6: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    7: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    8: Layout(_encode_topic_produce_data_v0, _decode_topic_produce_data_v0),
    9: Layout(_encode_topic_produce_data_v9, _decode_topic_produce_data_v9),
    10: Layout(_encode_topic_produce_data_v9, _decode_topic_produce_data_v9),
    11: Layout(_encode_topic_produce_data_v9, _decode_topic_produce_data_v9),
    12: Layout(_encode_topic_produce_data_v9, _decode_topic_produce_data_v9),
    13: Layout(_encode_topic_produce_data_v13, _decode_topic_produce_data_v13),
}
TopicProduceData.NEWEST_VERSION = 9
ProduceRequest.LAYOUTS = {
    0: Layout(_encode_produce_request_v0, _decode_produce_request_v0),
    1: Layout(_encode_produce_request_v0, _decode_produce_request_v0),
    2: Layout(_encode_produce_request_v0, _decode_produce_request_v0),
    3: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    4: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    5: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    6: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    7: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    8: Layout(_encode_produce_request_v3, _decode_produce_request_v3),
    9: Layout(_encode_produce_request_v9, _decode_produce_request_v9),
    10: Layout(_encode_produce_request_v9, _decode_produce_request_v9),
    11: Layout(_encode_produce_request_v9, _decode_produce_request_v9),
    12: Layout(_encode_produce_request_v9, _decode_produce_request_v9),
    13: Layout(_encode_produce_request_v13, _decode_produce_request_v13),
}
