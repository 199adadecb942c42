# Generated from wire/schemas by `make generated`. Do not edit.
"""FetchRequest (API key 1)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.fetch_response import FetchResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    Numbers,
    plain_string,
    read_array,
    read_plain_array,
    read_plain_string,
    read_string,
    remembering,
    skip_tagged_fields,
    string,
    write_array,
    write_older_array,
    write_plain_array,
)

_iii = Struct(">iii")
_iiibii = Struct(">iiibii")
_iiii = Struct(">iiii")
_iiiib = Struct(">iiiib")
_iiiibii = Struct(">iiiibii")
_iiqiqiB = Struct(">iiqiqiB")
_iiqqi = Struct(">iiqqi")
_iqi = Struct(">iqi")
_iqqi = Struct(">iqqi")
_u = Struct(">16s")
_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class FetchPartition(Entry):
    """A struct of the Fetch API."""

    partition: int
    current_leader_epoch: int = -1
    fetch_offset: int
    last_fetched_epoch: int = -1
    log_start_offset: int = -1
    partition_max_bytes: int


@dataclass(slots=True, kw_only=True, repr=False)
class FetchTopic(Entry):
    """A struct of the Fetch API."""

    topic: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[FetchPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class ForgottenTopic(Entry):
    """A struct of the Fetch API."""

    topic: str = ""
    topic_id: bytes = bytes(16)
    partitions: tuple[int, ...] = ()


@dataclass(slots=True, kw_only=True, repr=False)
class FetchRequest(Request[FetchResponse]):
    """Consumer or follower to leader: read record batches."""

    API_KEY = 1
    replica_id: int = -1
    max_wait_ms: int
    min_bytes: int
    max_bytes: int = 2147483647
    isolation_level: int = 0
    session_id: int = 0
    session_epoch: int = -1
    topics: list[FetchTopic]
    forgotten_topics_data: list[ForgottenTopic] = field(default_factory=list)
    rack_id: str = ""


def _encode_fetch_partition_v0(m: FetchPartition, write: Write) -> None:
    write(_iqi.pack(m.partition, m.fetch_offset, m.partition_max_bytes))


def _decode_fetch_partition_v0(data: bytes, at: int) -> tuple[FetchPartition, int]:
    m = object.__new__(FetchPartition)
    m.encoded = None
    m.current_leader_epoch = -1
    m.last_fetched_epoch = -1
    m.log_start_offset = -1
    m.partition, m.fetch_offset, m.partition_max_bytes = _iqi.unpack_from(data, at)
    at += 16
    return m, at


def _encode_fetch_topic_v0(m: FetchTopic, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetch_partition_v0, write)


def _decode_fetch_topic_v0(data: bytes, at: int) -> tuple[FetchTopic, int]:
    m = object.__new__(FetchTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetch_partition_v0, data, at)
    return m, at


def _encode_fetch_request_v0(m: FetchRequest, write: Write) -> None:
    write(_iii.pack(m.replica_id, m.max_wait_ms, m.min_bytes))
    write_plain_array(m.topics, _encode_fetch_topic_v0, write)


def _decode_fetch_request_v0(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.max_bytes = 2147483647
    m.isolation_level = 0
    m.session_id = 0
    m.session_epoch = -1
    m.forgotten_topics_data = []
    m.rack_id = ""
    m.replica_id, m.max_wait_ms, m.min_bytes = _iii.unpack_from(data, at)
    at += 12
    m.topics, at = read_plain_array(_decode_fetch_topic_v0, data, at)
    return m, at


def _encode_fetch_request_v3(m: FetchRequest, write: Write) -> None:
    write(_iiii.pack(m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes))
    write_plain_array(m.topics, _encode_fetch_topic_v0, write)


def _decode_fetch_request_v3(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.isolation_level = 0
    m.session_id = 0
    m.session_epoch = -1
    m.forgotten_topics_data = []
    m.rack_id = ""
    m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes = _iiii.unpack_from(data, at)
    at += 16
    m.topics, at = read_plain_array(_decode_fetch_topic_v0, data, at)
    return m, at


def _encode_fetch_request_v4(m: FetchRequest, write: Write) -> None:
    write(_iiiib.pack(m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level))
    write_plain_array(m.topics, _encode_fetch_topic_v0, write)


def _decode_fetch_request_v4(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.session_id = 0
    m.session_epoch = -1
    m.forgotten_topics_data = []
    m.rack_id = ""
    m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level = _iiiib.unpack_from(data, at)
    at += 17
    m.topics, at = read_plain_array(_decode_fetch_topic_v0, data, at)
    return m, at


def _encode_fetch_partition_v5(m: FetchPartition, write: Write) -> None:
    write(_iqqi.pack(m.partition, m.fetch_offset, m.log_start_offset, m.partition_max_bytes))


def _decode_fetch_partition_v5(data: bytes, at: int) -> tuple[FetchPartition, int]:
    m = object.__new__(FetchPartition)
    m.encoded = None
    m.current_leader_epoch = -1
    m.last_fetched_epoch = -1
    m.partition, m.fetch_offset, m.log_start_offset, m.partition_max_bytes = _iqqi.unpack_from(data, at)
    at += 24
    return m, at


def _encode_fetch_topic_v5(m: FetchTopic, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetch_partition_v5, write)


def _decode_fetch_topic_v5(data: bytes, at: int) -> tuple[FetchTopic, int]:
    m = object.__new__(FetchTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetch_partition_v5, data, at)
    return m, at


def _encode_fetch_request_v5(m: FetchRequest, write: Write) -> None:
    write(_iiiib.pack(m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level))
    write_plain_array(m.topics, _encode_fetch_topic_v5, write)


def _decode_fetch_request_v5(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.session_id = 0
    m.session_epoch = -1
    m.forgotten_topics_data = []
    m.rack_id = ""
    m.replica_id, m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level = _iiiib.unpack_from(data, at)
    at += 17
    m.topics, at = read_plain_array(_decode_fetch_topic_v5, data, at)
    return m, at


def _encode_forgotten_topic_v7(m: ForgottenTopic, write: Write) -> None:
    write(plain_string(m.topic))
    write(_int32s.plain_encode(m.partitions))


def _decode_forgotten_topic_v7(data: bytes, at: int) -> tuple[ForgottenTopic, int]:
    m = object.__new__(ForgottenTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = _int32s.plain_read(data, at)
    return m, at


def _encode_fetch_request_v7(m: FetchRequest, write: Write) -> None:
    write(
        _iiiibii.pack(
            m.replica_id,
            m.max_wait_ms,
            m.min_bytes,
            m.max_bytes,
            m.isolation_level,
            m.session_id,
            m.session_epoch,
        )
    )
    write_plain_array(m.topics, _encode_fetch_topic_v5, write)
    write_plain_array(m.forgotten_topics_data, _encode_forgotten_topic_v7, write)


def _decode_fetch_request_v7(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.rack_id = ""
    (
        m.replica_id,
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiiibii.unpack_from(data, at)
    at += 25
    m.topics, at = read_plain_array(_decode_fetch_topic_v5, data, at)
    m.forgotten_topics_data, at = read_plain_array(_decode_forgotten_topic_v7, data, at)
    return m, at


def _encode_fetch_partition_v9(m: FetchPartition, write: Write) -> None:
    write(_iiqqi.pack(m.partition, m.current_leader_epoch, m.fetch_offset, m.log_start_offset, m.partition_max_bytes))


def _decode_fetch_partition_v9(data: bytes, at: int) -> tuple[FetchPartition, int]:
    m = object.__new__(FetchPartition)
    m.encoded = None
    m.last_fetched_epoch = -1
    (
        m.partition,
        m.current_leader_epoch,
        m.fetch_offset,
        m.log_start_offset,
        m.partition_max_bytes,
    ) = _iiqqi.unpack_from(data, at)
    at += 28
    return m, at


def _encode_fetch_topic_v9(m: FetchTopic, write: Write) -> None:
    write(plain_string(m.topic))
    write_plain_array(m.partitions, _encode_fetch_partition_v9, write)


def _decode_fetch_topic_v9(data: bytes, at: int) -> tuple[FetchTopic, int]:
    m = object.__new__(FetchTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_fetch_partition_v9, data, at)
    return m, at


def _encode_fetch_request_v9(m: FetchRequest, write: Write) -> None:
    write(
        _iiiibii.pack(
            m.replica_id,
            m.max_wait_ms,
            m.min_bytes,
            m.max_bytes,
            m.isolation_level,
            m.session_id,
            m.session_epoch,
        )
    )
    write_plain_array(m.topics, _encode_fetch_topic_v9, write)
    write_plain_array(m.forgotten_topics_data, _encode_forgotten_topic_v7, write)


def _decode_fetch_request_v9(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.rack_id = ""
    (
        m.replica_id,
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiiibii.unpack_from(data, at)
    at += 25
    m.topics, at = read_plain_array(_decode_fetch_topic_v9, data, at)
    m.forgotten_topics_data, at = read_plain_array(_decode_forgotten_topic_v7, data, at)
    return m, at


def _encode_fetch_request_v11(m: FetchRequest, write: Write) -> None:
    write(
        _iiiibii.pack(
            m.replica_id,
            m.max_wait_ms,
            m.min_bytes,
            m.max_bytes,
            m.isolation_level,
            m.session_id,
            m.session_epoch,
        )
    )
    write_plain_array(m.topics, _encode_fetch_topic_v9, write)
    write_plain_array(m.forgotten_topics_data, _encode_forgotten_topic_v7, write)
    write(plain_string(m.rack_id))


def _decode_fetch_request_v11(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    (
        m.replica_id,
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiiibii.unpack_from(data, at)
    at += 25
    m.topics, at = read_plain_array(_decode_fetch_topic_v9, data, at)
    m.forgotten_topics_data, at = read_plain_array(_decode_forgotten_topic_v7, data, at)
    m.rack_id, at = read_plain_string(data, at)
    return m, at


def _encode_fetch_partition_v12(m: FetchPartition, write: Write) -> None:
    write(
        _iiqiqiB.pack(
            m.partition,
            m.current_leader_epoch,
            m.fetch_offset,
            m.last_fetched_epoch,
            m.log_start_offset,
            m.partition_max_bytes,
            0,
        )
    )


@remembering(33)
def _decode_fetch_partition_v12(data: bytes, at: int) -> tuple[FetchPartition, int]:
    m = object.__new__(FetchPartition)
    m.encoded = None
    (
        m.partition,
        m.current_leader_epoch,
        m.fetch_offset,
        m.last_fetched_epoch,
        m.log_start_offset,
        m.partition_max_bytes,
        tags,
    ) = _iiqiqiB.unpack_from(data, at)
    at = at + 33 if tags == 0 else skip_tagged_fields(data, at + 32)
    return m, at


def _encode_fetch_topic_v12(m: FetchTopic, write: Write) -> None:
    write(string(m.topic))
    write_array(m.partitions, _encode_fetch_partition_v12, write)
    write(NO_TAGS)


def _decode_fetch_topic_v12(data: bytes, at: int) -> tuple[FetchTopic, int]:
    m = object.__new__(FetchTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_string(data, at)
    m.partitions, at = read_array(_decode_fetch_partition_v12, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_forgotten_topic_v12(m: ForgottenTopic, write: Write) -> None:
    write(string(m.topic))
    write(_int32s.encode(m.partitions))
    write(NO_TAGS)


def _decode_forgotten_topic_v12(data: bytes, at: int) -> tuple[ForgottenTopic, int]:
    m = object.__new__(ForgottenTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.topic, at = read_string(data, at)
    m.partitions, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_request_v12(m: FetchRequest, write: Write) -> None:
    write(
        _iiiibii.pack(
            m.replica_id,
            m.max_wait_ms,
            m.min_bytes,
            m.max_bytes,
            m.isolation_level,
            m.session_id,
            m.session_epoch,
        )
    )
    write_array(m.topics, _encode_fetch_topic_v12, write)
    write_array(m.forgotten_topics_data, _encode_forgotten_topic_v12, write)
    write(string(m.rack_id))
    write(NO_TAGS)


def _decode_fetch_request_v12(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    (
        m.replica_id,
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiiibii.unpack_from(data, at)
    at += 25
    m.topics, at = read_array(_decode_fetch_topic_v12, data, at)
    m.forgotten_topics_data, at = read_array(_decode_forgotten_topic_v12, data, at)
    m.rack_id, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_topic_v13(m: FetchTopic, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_fetch_partition_v12, write)
    write(NO_TAGS)


def _decode_fetch_topic_v13(data: bytes, at: int) -> tuple[FetchTopic, int]:
    m = object.__new__(FetchTopic)
    m.encoded = None
    m.topic = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_fetch_partition_v12, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_forgotten_topic_v13(m: ForgottenTopic, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write(_int32s.encode(m.partitions))
    write(NO_TAGS)


def _decode_forgotten_topic_v13(data: bytes, at: int) -> tuple[ForgottenTopic, int]:
    m = object.__new__(ForgottenTopic)
    m.encoded = None
    m.topic = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_request_v13(m: FetchRequest, write: Write) -> None:
    write(
        _iiiibii.pack(
            m.replica_id,
            m.max_wait_ms,
            m.min_bytes,
            m.max_bytes,
            m.isolation_level,
            m.session_id,
            m.session_epoch,
        )
    )
    write_older_array(m.topics, _encode_fetch_topic_v13, write)
    write_older_array(m.forgotten_topics_data, _encode_forgotten_topic_v13, write)
    write(string(m.rack_id))
    write(NO_TAGS)


def _decode_fetch_request_v13(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    (
        m.replica_id,
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiiibii.unpack_from(data, at)
    at += 25
    m.topics, at = read_array(_decode_fetch_topic_v13, data, at)
    m.forgotten_topics_data, at = read_array(_decode_forgotten_topic_v13, data, at)
    m.rack_id, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_fetch_request_v15(m: FetchRequest, write: Write) -> None:
    write(_iiibii.pack(m.max_wait_ms, m.min_bytes, m.max_bytes, m.isolation_level, m.session_id, m.session_epoch))
    write_older_array(m.topics, _encode_fetch_topic_v13, write)
    write_older_array(m.forgotten_topics_data, _encode_forgotten_topic_v13, write)
    write(string(m.rack_id))
    write(NO_TAGS)


def _decode_fetch_request_v15(data: bytes, at: int) -> tuple[FetchRequest, int]:
    m = object.__new__(FetchRequest)
    m.replica_id = -1
    (
        m.max_wait_ms,
        m.min_bytes,
        m.max_bytes,
        m.isolation_level,
        m.session_id,
        m.session_epoch,
    ) = _iiibii.unpack_from(data, at)
    at += 21
    m.topics, at = read_array(_decode_fetch_topic_v13, data, at)
    m.forgotten_topics_data, at = read_array(_decode_forgotten_topic_v13, data, at)
    m.rack_id, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


FetchPartition.LAYOUTS = {
    0: Layout(_encode_fetch_partition_v0, _decode_fetch_partition_v0),
    1: Layout(_encode_fetch_partition_v0, _decode_fetch_partition_v0),
    2: Layout(_encode_fetch_partition_v0, _decode_fetch_partition_v0),
    3: Layout(_encode_fetch_partition_v0, _decode_fetch_partition_v0),
    4: Layout(_encode_fetch_partition_v0, _decode_fetch_partition_v0),
    5: Layout(_encode_fetch_partition_v5, _decode_fetch_partition_v5),
    6: Layout(_encode_fetch_partition_v5, _decode_fetch_partition_v5),
    7: Layout(_encode_fetch_partition_v5, _decode_fetch_partition_v5),
    8: Layout(_encode_fetch_partition_v5, _decode_fetch_partition_v5),
    9: Layout(_encode_fetch_partition_v9, _decode_fetch_partition_v9),
    10: Layout(_encode_fetch_partition_v9, _decode_fetch_partition_v9),
    11: Layout(_encode_fetch_partition_v9, _decode_fetch_partition_v9),
    12: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    13: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    14: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    15: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    16: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    17: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
    18: Layout(_encode_fetch_partition_v12, _decode_fetch_partition_v12),
}
FetchPartition.NEWEST_VERSION = 12
FetchTopic.LAYOUTS = {
    0: Layout(_encode_fetch_topic_v0, _decode_fetch_topic_v0),
    1: Layout(_encode_fetch_topic_v0, _decode_fetch_topic_v0),
    2: Layout(_encode_fetch_topic_v0, _decode_fetch_topic_v0),
    3: Layout(_encode_fetch_topic_v0, _decode_fetch_topic_v0),
    4: Layout(_encode_fetch_topic_v0, _decode_fetch_topic_v0),
    5: Layout(_encode_fetch_topic_v5, _decode_fetch_topic_v5),
    6: Layout(_encode_fetch_topic_v5, _decode_fetch_topic_v5),
    7: Layout(_encode_fetch_topic_v5, _decode_fetch_topic_v5),
    8: Layout(_encode_fetch_topic_v5, _decode_fetch_topic_v5),
    9: Layout(_encode_fetch_topic_v9, _decode_fetch_topic_v9),
    10: Layout(_encode_fetch_topic_v9, _decode_fetch_topic_v9),
    11: Layout(_encode_fetch_topic_v9, _decode_fetch_topic_v9),
    12: Layout(_encode_fetch_topic_v12, _decode_fetch_topic_v12),
    13: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
    14: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
    15: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
    16: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
    17: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
    18: Layout(_encode_fetch_topic_v13, _decode_fetch_topic_v13),
}
FetchTopic.NEWEST_VERSION = 12
ForgottenTopic.LAYOUTS = {
    7: Layout(_encode_forgotten_topic_v7, _decode_forgotten_topic_v7),
    8: Layout(_encode_forgotten_topic_v7, _decode_forgotten_topic_v7),
    9: Layout(_encode_forgotten_topic_v7, _decode_forgotten_topic_v7),
    10: Layout(_encode_forgotten_topic_v7, _decode_forgotten_topic_v7),
    11: Layout(_encode_forgotten_topic_v7, _decode_forgotten_topic_v7),
    12: Layout(_encode_forgotten_topic_v12, _decode_forgotten_topic_v12),
    13: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
    14: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
    15: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
    16: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
    17: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
    18: Layout(_encode_forgotten_topic_v13, _decode_forgotten_topic_v13),
}
ForgottenTopic.NEWEST_VERSION = 12
FetchRequest.LAYOUTS = {
    0: Layout(_encode_fetch_request_v0, _decode_fetch_request_v0),
    1: Layout(_encode_fetch_request_v0, _decode_fetch_request_v0),
    2: Layout(_encode_fetch_request_v0, _decode_fetch_request_v0),
    3: Layout(_encode_fetch_request_v3, _decode_fetch_request_v3),
    4: Layout(_encode_fetch_request_v4, _decode_fetch_request_v4),
    5: Layout(_encode_fetch_request_v5, _decode_fetch_request_v5),
    6: Layout(_encode_fetch_request_v5, _decode_fetch_request_v5),
    7: Layout(_encode_fetch_request_v7, _decode_fetch_request_v7),
    8: Layout(_encode_fetch_request_v7, _decode_fetch_request_v7),
    9: Layout(_encode_fetch_request_v9, _decode_fetch_request_v9),
    10: Layout(_encode_fetch_request_v9, _decode_fetch_request_v9),
    11: Layout(_encode_fetch_request_v11, _decode_fetch_request_v11),
    12: Layout(_encode_fetch_request_v12, _decode_fetch_request_v12),
    13: Layout(_encode_fetch_request_v13, _decode_fetch_request_v13),
    14: Layout(_encode_fetch_request_v13, _decode_fetch_request_v13),
    15: Layout(_encode_fetch_request_v15, _decode_fetch_request_v15),
    16: Layout(_encode_fetch_request_v15, _decode_fetch_request_v15),
    17: Layout(_encode_fetch_request_v15, _decode_fetch_request_v15),
    18: Layout(_encode_fetch_request_v15, _decode_fetch_request_v15),
}
