# Generated from wire/schemas by `make generated`. Do not edit.
"""ProduceResponse (API key 0)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    joined,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    read_tagged_fields,
    required,
    skip_tagged_fields,
    string,
    tagged_fields,
    write_array,
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_iB = Struct(">iB")
_ihq = Struct(">ihq")
_ihqq = Struct(">ihqq")
_ihqqq = Struct(">ihqqq")
_iiB = Struct(">iiB")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class BatchIndexAndErrorMessage(Entry):
    """A struct of the Produce API."""

    batch_index: int = 0
    batch_index_error_message: str | None = None


@dataclass(slots=True, kw_only=True, repr=False)
class ProduceCurrentLeader(Entry):
    """A struct of the Produce API."""

    leader_id: int = -1
    leader_epoch: int = -1


@dataclass(slots=True, kw_only=True, repr=False)
class PartitionProduceResponse(Entry):
    """A struct of the Produce API."""

    index: int
    error_code: int
    base_offset: int
    log_append_time_ms: int = -1
    log_start_offset: int = -1
    record_errors: list[BatchIndexAndErrorMessage] = field(default_factory=list)
    error_message: str | None = None
    current_leader: ProduceCurrentLeader | None = None


@dataclass(slots=True, kw_only=True, repr=False)
class TopicProduceResponse(Entry):
    """A struct of the Produce API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partition_responses: list[PartitionProduceResponse]


@dataclass(slots=True, kw_only=True, repr=False)
class ProduceNodeEndpoint(Entry):
    """A struct of the Produce API."""

    node_id: int = 0
    host: str = ""
    port: int = 0
    rack: str | None = None


@dataclass(slots=True, kw_only=True, repr=False)
class ProduceResponse(Response):
    """The offset of each partition's first appended record, or an error."""

    API_KEY = 0
    responses: list[TopicProduceResponse]
    throttle_time_ms: int = 0
    node_endpoints: list[ProduceNodeEndpoint] = field(default_factory=list)


def _encode_partition_produce_response_v0(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihq.pack(m.index, m.error_code, m.base_offset))


def _decode_partition_produce_response_v0(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.log_append_time_ms = -1
    m.log_start_offset = -1
    m.record_errors = []
    m.error_message = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset = _ihq.unpack_from(data, at)
    at += 14
    return m, at


def _encode_topic_produce_response_v0(m: TopicProduceResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partition_responses, _encode_partition_produce_response_v0, write)


def _decode_topic_produce_response_v0(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partition_responses, at = read_plain_array(_decode_partition_produce_response_v0, data, at)
    return m, at


def _encode_produce_response_v0(m: ProduceResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_topic_produce_response_v0, write)


def _decode_produce_response_v0(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.throttle_time_ms = 0
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_topic_produce_response_v0, data, at)
    return m, at


def _encode_produce_response_v1(m: ProduceResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_topic_produce_response_v0, write)
    write(_i.pack(m.throttle_time_ms))


def _decode_produce_response_v1(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_topic_produce_response_v0, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_partition_produce_response_v2(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihqq.pack(m.index, m.error_code, m.base_offset, m.log_append_time_ms))


def _decode_partition_produce_response_v2(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.log_start_offset = -1
    m.record_errors = []
    m.error_message = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset, m.log_append_time_ms = _ihqq.unpack_from(data, at)
    at += 22
    return m, at


def _encode_topic_produce_response_v2(m: TopicProduceResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partition_responses, _encode_partition_produce_response_v2, write)


def _decode_topic_produce_response_v2(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partition_responses, at = read_plain_array(_decode_partition_produce_response_v2, data, at)
    return m, at


def _encode_produce_response_v2(m: ProduceResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_topic_produce_response_v2, write)
    write(_i.pack(m.throttle_time_ms))


def _decode_produce_response_v2(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_topic_produce_response_v2, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_partition_produce_response_v5(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihqqq.pack(m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset))


def _decode_partition_produce_response_v5(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.record_errors = []
    m.error_message = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset = _ihqqq.unpack_from(data, at)
    at += 30
    return m, at


def _encode_topic_produce_response_v5(m: TopicProduceResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partition_responses, _encode_partition_produce_response_v5, write)


def _decode_topic_produce_response_v5(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partition_responses, at = read_plain_array(_decode_partition_produce_response_v5, data, at)
    return m, at


def _encode_produce_response_v5(m: ProduceResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_topic_produce_response_v5, write)
    write(_i.pack(m.throttle_time_ms))


def _decode_produce_response_v5(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_topic_produce_response_v5, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_batch_index_and_error_message_v8(m: BatchIndexAndErrorMessage, write: Write) -> None:
    write(_i.pack(m.batch_index))
    if m.batch_index_error_message is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.batch_index_error_message))


def _decode_batch_index_and_error_message_v8(data: bytes, at: int) -> tuple[BatchIndexAndErrorMessage, int]:
    m = object.__new__(BatchIndexAndErrorMessage)
    m.encoded = None
    (m.batch_index,) = _i.unpack_from(data, at)
    at += 4
    m.batch_index_error_message, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_partition_produce_response_v8(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihqqq.pack(m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset))
    write_plain_array(m.record_errors, _encode_batch_index_and_error_message_v8, write)
    if m.error_message is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.error_message))


def _decode_partition_produce_response_v8(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset = _ihqqq.unpack_from(data, at)
    at += 30
    m.record_errors, at = read_plain_array(_decode_batch_index_and_error_message_v8, data, at)
    m.error_message, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_topic_produce_response_v8(m: TopicProduceResponse, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partition_responses, _encode_partition_produce_response_v8, write)


def _decode_topic_produce_response_v8(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partition_responses, at = read_plain_array(_decode_partition_produce_response_v8, data, at)
    return m, at


def _encode_produce_response_v8(m: ProduceResponse, write: Write) -> None:
    write_plain_array(m.responses, _encode_topic_produce_response_v8, write)
    write(_i.pack(m.throttle_time_ms))


def _decode_produce_response_v8(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_plain_array(_decode_topic_produce_response_v8, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_batch_index_and_error_message_v9(m: BatchIndexAndErrorMessage, write: Write) -> None:
    write(_i.pack(m.batch_index))
    if m.batch_index_error_message is None:
        write(NULL)
    else:
        write(string(m.batch_index_error_message))
    write(NO_TAGS)


def _decode_batch_index_and_error_message_v9(data: bytes, at: int) -> tuple[BatchIndexAndErrorMessage, int]:
    m = object.__new__(BatchIndexAndErrorMessage)
    m.encoded = None
    (m.batch_index,) = _i.unpack_from(data, at)
    at += 4
    m.batch_index_error_message, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_partition_produce_response_v9(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihqqq.pack(m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset))
    write_array(m.record_errors, _encode_batch_index_and_error_message_v9, write)
    if m.error_message is None:
        write(NULL)
    else:
        write(string(m.error_message))
    write(NO_TAGS)


def _decode_partition_produce_response_v9(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset = _ihqqq.unpack_from(data, at)
    at += 30
    m.record_errors, at = read_array(_decode_batch_index_and_error_message_v9, data, at)
    m.error_message, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_topic_produce_response_v9(m: TopicProduceResponse, write: Write) -> None:
    write(string(m.name))
    write_array(m.partition_responses, _encode_partition_produce_response_v9, write)
    write(NO_TAGS)


def _decode_topic_produce_response_v9(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partition_responses, at = read_array(_decode_partition_produce_response_v9, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_response_v9(m: ProduceResponse, write: Write) -> None:
    write_array(m.responses, _encode_topic_produce_response_v9, write)
    write(_iB.pack(m.throttle_time_ms, 0))


def _decode_produce_response_v9(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_array(_decode_topic_produce_response_v9, data, at)
    m.throttle_time_ms, tags = _iB.unpack_from(data, at)
    at = at + 5 if tags == 0 else skip_tagged_fields(data, at + 4)
    return m, at


def _encode_produce_current_leader_v10(m: ProduceCurrentLeader, write: Write) -> None:
    write(_iiB.pack(m.leader_id, m.leader_epoch, 0))


def _decode_produce_current_leader_v10(data: bytes, at: int) -> tuple[ProduceCurrentLeader, int]:
    m = object.__new__(ProduceCurrentLeader)
    m.encoded = None
    m.leader_id, m.leader_epoch, tags = _iiB.unpack_from(data, at)
    at = at + 9 if tags == 0 else skip_tagged_fields(data, at + 8)
    return m, at


def _encode_partition_produce_response_v10(m: PartitionProduceResponse, write: Write) -> None:
    write(_ihqqq.pack(m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset))
    write_older_array(m.record_errors, _encode_batch_index_and_error_message_v9, write)
    if m.error_message is None:
        write(NULL)
    else:
        write(string(m.error_message))
    tagged: dict[int, bytes] = {}
    if m.current_leader is not None:
        tagged[0] = joined(lambda write: _encode_produce_current_leader_v10(required(m.current_leader), write))
    write(tagged_fields(tagged))


def _decode_partition_produce_response_v10(data: bytes, at: int) -> tuple[PartitionProduceResponse, int]:
    m = object.__new__(PartitionProduceResponse)
    m.encoded = None
    m.current_leader = None
    m.index, m.error_code, m.base_offset, m.log_append_time_ms, m.log_start_offset = _ihqqq.unpack_from(data, at)
    at += 30
    m.record_errors, at = read_array(_decode_batch_index_and_error_message_v9, data, at)
    m.error_message, at = read_nullable(read_string, data, at)
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.current_leader = _decode_produce_current_leader_v10(tagged[0], 0)[0]
    return m, at


def _encode_topic_produce_response_v10(m: TopicProduceResponse, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partition_responses, _encode_partition_produce_response_v10, write)
    write(NO_TAGS)


def _decode_topic_produce_response_v10(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partition_responses, at = read_array(_decode_partition_produce_response_v10, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_node_endpoint_v10(m: ProduceNodeEndpoint, write: Write) -> None:
    write(_i.pack(m.node_id))
    write(string(m.host))
    write(_i.pack(m.port))
    if m.rack is None:
        write(NULL)
    else:
        write(string(m.rack))
    write(NO_TAGS)


def _decode_produce_node_endpoint_v10(data: bytes, at: int) -> tuple[ProduceNodeEndpoint, int]:
    m = object.__new__(ProduceNodeEndpoint)
    m.encoded = None
    (m.node_id,) = _i.unpack_from(data, at)
    at += 4
    m.host, at = read_string(data, at)
    (m.port,) = _i.unpack_from(data, at)
    at += 4
    m.rack, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_response_v10(m: ProduceResponse, write: Write) -> None:
    write_older_array(m.responses, _encode_topic_produce_response_v10, write)
    write(_i.pack(m.throttle_time_ms))
    tagged: dict[int, bytes] = {}
    if m.node_endpoints:
        tagged[0] = joined(lambda write: write_older_array(m.node_endpoints, _encode_produce_node_endpoint_v10, write))
    write(tagged_fields(tagged))


def _decode_produce_response_v10(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_array(_decode_topic_produce_response_v10, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.node_endpoints = read_array(_decode_produce_node_endpoint_v10, tagged[0], 0)[0]
    return m, at


def _encode_topic_produce_response_v13(m: TopicProduceResponse, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partition_responses, _encode_partition_produce_response_v10, write)
    write(NO_TAGS)


def _decode_topic_produce_response_v13(data: bytes, at: int) -> tuple[TopicProduceResponse, int]:
    m = object.__new__(TopicProduceResponse)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partition_responses, at = read_array(_decode_partition_produce_response_v10, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_produce_response_v13(m: ProduceResponse, write: Write) -> None:
    write_older_array(m.responses, _encode_topic_produce_response_v13, write)
    write(_i.pack(m.throttle_time_ms))
    tagged: dict[int, bytes] = {}
    if m.node_endpoints:
        tagged[0] = joined(lambda write: write_older_array(m.node_endpoints, _encode_produce_node_endpoint_v10, write))
    write(tagged_fields(tagged))


def _decode_produce_response_v13(data: bytes, at: int) -> tuple[ProduceResponse, int]:
    m = object.__new__(ProduceResponse)
    m.node_endpoints = []
    m.responses, at = read_array(_decode_topic_produce_response_v13, data, at)
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    tagged, at = read_tagged_fields(data, at)
    if 0 in tagged:
        m.node_endpoints = read_array(_decode_produce_node_endpoint_v10, tagged[0], 0)[0]
    return m, at


BatchIndexAndErrorMessage.LAYOUTS = {
    8: Layout(_encode_batch_index_and_error_message_v8, _decode_batch_index_and_error_message_v8),
    9: Layout(_encode_batch_index_and_error_message_v9, _decode_batch_index_and_error_message_v9),
    10: Layout(_encode_batch_index_and_error_message_v9, _decode_batch_index_and_error_message_v9),
    11: Layout(_encode_batch_index_and_error_message_v9, _decode_batch_index_and_error_message_v9),
    12: Layout(_encode_batch_index_and_error_message_v9, _decode_batch_index_and_error_message_v9),
    13: Layout(_encode_batch_index_and_error_message_v9, _decode_batch_index_and_error_message_v9),
}
BatchIndexAndErrorMessage.NEWEST_VERSION = 9
ProduceCurrentLeader.LAYOUTS = {
    10: Layout(_encode_produce_current_leader_v10, _decode_produce_current_leader_v10),
    11: Layout(_encode_produce_current_leader_v10, _decode_produce_current_leader_v10),
    12: Layout(_encode_produce_current_leader_v10, _decode_produce_current_leader_v10),
    13: Layout(_encode_produce_current_leader_v10, _decode_produce_current_leader_v10),
}
PartitionProduceResponse.LAYOUTS = {
    0: Layout(_encode_partition_produce_response_v0, _decode_partition_produce_response_v0),
    1: Layout(_encode_partition_produce_response_v0, _decode_partition_produce_response_v0),
    2: Layout(_encode_partition_produce_response_v2, _decode_partition_produce_response_v2),
    3: Layout(_encode_partition_produce_response_v2, _decode_partition_produce_response_v2),
    4: Layout(_encode_partition_produce_response_v2, _decode_partition_produce_response_v2),
    5: Layout(_encode_partition_produce_response_v5, _decode_partition_produce_response_v5),
    6: Layout(_encode_partition_produce_response_v5, _decode_partition_produce_response_v5),
    7: Layout(_encode_partition_produce_response_v5, _decode_partition_produce_response_v5),
    8: Layout(_encode_partition_produce_response_v8, _decode_partition_produce_response_v8),
    9: Layout(_encode_partition_produce_response_v9, _decode_partition_produce_response_v9),
    10: Layout(_encode_partition_produce_response_v10, _decode_partition_produce_response_v10),
    11: Layout(_encode_partition_produce_response_v10, _decode_partition_produce_response_v10),
    12: Layout(_encode_partition_produce_response_v10, _decode_partition_produce_response_v10),
    13: Layout(_encode_partition_produce_response_v10, _decode_partition_produce_response_v10),
}
PartitionProduceResponse.NEWEST_VERSION = 9
TopicProduceResponse.LAYOUTS = {
    0: Layout(_encode_topic_produce_response_v0, _decode_topic_produce_response_v0),
    1: Layout(_encode_topic_produce_response_v0, _decode_topic_produce_response_v0),
    2: Layout(_encode_topic_produce_response_v2, _decode_topic_produce_response_v2),
    3: Layout(_encode_topic_produce_response_v2, _decode_topic_produce_response_v2),
    4: Layout(_encode_topic_produce_response_v2, _decode_topic_produce_response_v2),
    5: Layout(_encode_topic_produce_response_v5, _decode_topic_produce_response_v5),
    6: Layout(_encode_topic_produce_response_v5, _decode_topic_produce_response_v5),
    7: Layout(_encode_topic_produce_response_v5, _decode_topic_produce_response_v5),
    8: Layout(_encode_topic_produce_response_v8, _decode_topic_produce_response_v8),
    9: Layout(_encode_topic_produce_response_v9, _decode_topic_produce_response_v9),
    10: Layout(_encode_topic_produce_response_v10, _decode_topic_produce_response_v10),
    11: Layout(_encode_topic_produce_response_v10, _decode_topic_produce_response_v10),
    12: Layout(_encode_topic_produce_response_v10, _decode_topic_produce_response_v10),
    13: Layout(_encode_topic_produce_response_v13, _decode_topic_produce_response_v13),
}
TopicProduceResponse.NEWEST_VERSION = 9
ProduceNodeEndpoint.LAYOUTS = {
    10: Layout(_encode_produce_node_endpoint_v10, _decode_produce_node_endpoint_v10),
    11: Layout(_encode_produce_node_endpoint_v10, _decode_produce_node_endpoint_v10),
    12: Layout(_encode_produce_node_endpoint_v10, _decode_produce_node_endpoint_v10),
    13: Layout(_encode_produce_node_endpoint_v10, _decode_produce_node_endpoint_v10),
}
ProduceResponse.LAYOUTS = {
    0: Layout(_encode_produce_response_v0, _decode_produce_response_v0),
    1: Layout(_encode_produce_response_v1, _decode_produce_response_v1),
    2: Layout(_encode_produce_response_v2, _decode_produce_response_v2),
    3: Layout(_encode_produce_response_v2, _decode_produce_response_v2),
    4: Layout(_encode_produce_response_v2, _decode_produce_response_v2),
    5: Layout(_encode_produce_response_v5, _decode_produce_response_v5),
    6: Layout(_encode_produce_response_v5, _decode_produce_response_v5),
    7: Layout(_encode_produce_response_v5, _decode_produce_response_v5),
    8: Layout(_encode_produce_response_v8, _decode_produce_response_v8),
    9: Layout(_encode_produce_response_v9, _decode_produce_response_v9),
    10: Layout(_encode_produce_response_v10, _decode_produce_response_v10),
    11: Layout(_encode_produce_response_v10, _decode_produce_response_v10),
    12: Layout(_encode_produce_response_v10, _decode_produce_response_v10),
    13: Layout(_encode_produce_response_v13, _decode_produce_response_v13),
}
