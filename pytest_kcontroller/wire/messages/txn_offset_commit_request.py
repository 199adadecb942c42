# Generated from wire/schemas by `make generated`. Do not edit.
"""TxnOffsetCommitRequest (API key 28)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.txn_offset_commit_response import TxnOffsetCommitResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_iq = Struct(">iq")
_iqi = Struct(">iqi")
_qh = Struct(">qh")
_qhi = Struct(">qhi")
_u = Struct(">16s")


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitRequestPartition(Entry):
    """A struct of the TxnOffsetCommit API."""

    partition_index: int
    committed_offset: int
    committed_leader_epoch: int = -1
    committed_metadata: str | None


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitRequestTopic(Entry):
    """A struct of the TxnOffsetCommit API."""

    name: str = ""
    topic_id: bytes = bytes(16)
    partitions: list[TxnOffsetCommitRequestPartition]


@dataclass(slots=True, kw_only=True, repr=False)
class TxnOffsetCommitRequest(Request[TxnOffsetCommitResponse]):
    """Producer to a group's coordinator: store offsets that count once the transaction commits."""

    API_KEY = 28
    transactional_id: str
    group_id: str
    producer_id: int
    producer_epoch: int
    generation_id_or_member_epoch: int = -1
    member_id: str = ""
    group_instance_id: str | None = None
    topics: list[TxnOffsetCommitRequestTopic]


def _encode_txn_offset_commit_request_partition_v0(m: TxnOffsetCommitRequestPartition, write: Write) -> None:
    write(_iq.pack(m.partition_index, m.committed_offset))
    if m.committed_metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.committed_metadata))


def _decode_txn_offset_commit_request_partition_v0(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestPartition, int]:
    m = object.__new__(TxnOffsetCommitRequestPartition)
    m.encoded = None
    m.committed_leader_epoch = -1
    m.partition_index, m.committed_offset = _iq.unpack_from(data, at)
    at += 12
    m.committed_metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_txn_offset_commit_request_topic_v0(m: TxnOffsetCommitRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_txn_offset_commit_request_partition_v0, write)


def _decode_txn_offset_commit_request_topic_v0(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestTopic, int]:
    m = object.__new__(TxnOffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_txn_offset_commit_request_partition_v0, data, at)
    return m, at


def _encode_txn_offset_commit_request_v0(m: TxnOffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.transactional_id))
    write(plain_string(m.group_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write_plain_array(m.topics, _encode_txn_offset_commit_request_topic_v0, write)


def _decode_txn_offset_commit_request_v0(data: bytes, at: int) -> tuple[TxnOffsetCommitRequest, int]:
    m = object.__new__(TxnOffsetCommitRequest)
    m.generation_id_or_member_epoch = -1
    m.member_id = ""
    m.group_instance_id = None
    m.transactional_id, at = read_plain_string(data, at)
    m.group_id, at = read_plain_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.topics, at = read_plain_array(_decode_txn_offset_commit_request_topic_v0, data, at)
    return m, at


def _encode_txn_offset_commit_request_partition_v2(m: TxnOffsetCommitRequestPartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.committed_metadata is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.committed_metadata))


def _decode_txn_offset_commit_request_partition_v2(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestPartition, int]:
    m = object.__new__(TxnOffsetCommitRequestPartition)
    m.encoded = None
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.committed_metadata, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_txn_offset_commit_request_topic_v2(m: TxnOffsetCommitRequestTopic, write: Write) -> None:
    write(plain_string(m.name))
    write_plain_array(m.partitions, _encode_txn_offset_commit_request_partition_v2, write)


def _decode_txn_offset_commit_request_topic_v2(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestTopic, int]:
    m = object.__new__(TxnOffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_plain_string(data, at)
    m.partitions, at = read_plain_array(_decode_txn_offset_commit_request_partition_v2, data, at)
    return m, at


def _encode_txn_offset_commit_request_v2(m: TxnOffsetCommitRequest, write: Write) -> None:
    write(plain_string(m.transactional_id))
    write(plain_string(m.group_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write_plain_array(m.topics, _encode_txn_offset_commit_request_topic_v2, write)


def _decode_txn_offset_commit_request_v2(data: bytes, at: int) -> tuple[TxnOffsetCommitRequest, int]:
    m = object.__new__(TxnOffsetCommitRequest)
    m.generation_id_or_member_epoch = -1
    m.member_id = ""
    m.group_instance_id = None
    m.transactional_id, at = read_plain_string(data, at)
    m.group_id, at = read_plain_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.topics, at = read_plain_array(_decode_txn_offset_commit_request_topic_v2, data, at)
    return m, at


def _encode_txn_offset_commit_request_partition_v3(m: TxnOffsetCommitRequestPartition, write: Write) -> None:
    write(_iqi.pack(m.partition_index, m.committed_offset, m.committed_leader_epoch))
    if m.committed_metadata is None:
        write(NULL)
    else:
        write(string(m.committed_metadata))
    write(NO_TAGS)


def _decode_txn_offset_commit_request_partition_v3(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestPartition, int]:
    m = object.__new__(TxnOffsetCommitRequestPartition)
    m.encoded = None
    m.partition_index, m.committed_offset, m.committed_leader_epoch = _iqi.unpack_from(data, at)
    at += 16
    m.committed_metadata, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_request_topic_v3(m: TxnOffsetCommitRequestTopic, write: Write) -> None:
    write(string(m.name))
    write_older_array(m.partitions, _encode_txn_offset_commit_request_partition_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_request_topic_v3(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestTopic, int]:
    m = object.__new__(TxnOffsetCommitRequestTopic)
    m.encoded = None
    m.topic_id = bytes(16)
    m.name, at = read_string(data, at)
    m.partitions, at = read_array(_decode_txn_offset_commit_request_partition_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_request_v3(m: TxnOffsetCommitRequest, write: Write) -> None:
    write(string(m.transactional_id))
    write(string(m.group_id))
    write(_qhi.pack(m.producer_id, m.producer_epoch, m.generation_id_or_member_epoch))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write_older_array(m.topics, _encode_txn_offset_commit_request_topic_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_request_v3(data: bytes, at: int) -> tuple[TxnOffsetCommitRequest, int]:
    m = object.__new__(TxnOffsetCommitRequest)
    m.transactional_id, at = read_string(data, at)
    m.group_id, at = read_string(data, at)
    m.producer_id, m.producer_epoch, m.generation_id_or_member_epoch = _qhi.unpack_from(data, at)
    at += 14
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.topics, at = read_array(_decode_txn_offset_commit_request_topic_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_request_topic_v6(m: TxnOffsetCommitRequestTopic, write: Write) -> None:
    write(_u.pack(m.topic_id))
    write_older_array(m.partitions, _encode_txn_offset_commit_request_partition_v3, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_request_topic_v6(data: bytes, at: int) -> tuple[TxnOffsetCommitRequestTopic, int]:
    m = object.__new__(TxnOffsetCommitRequestTopic)
    m.encoded = None
    m.name = ""
    (m.topic_id,) = _u.unpack_from(data, at)
    at += 16
    m.partitions, at = read_array(_decode_txn_offset_commit_request_partition_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_txn_offset_commit_request_v6(m: TxnOffsetCommitRequest, write: Write) -> None:
    write(string(m.transactional_id))
    write(string(m.group_id))
    write(_qhi.pack(m.producer_id, m.producer_epoch, m.generation_id_or_member_epoch))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write_older_array(m.topics, _encode_txn_offset_commit_request_topic_v6, write)
    write(NO_TAGS)


def _decode_txn_offset_commit_request_v6(data: bytes, at: int) -> tuple[TxnOffsetCommitRequest, int]:
    m = object.__new__(TxnOffsetCommitRequest)
    m.transactional_id, at = read_string(data, at)
    m.group_id, at = read_string(data, at)
    m.producer_id, m.producer_epoch, m.generation_id_or_member_epoch = _qhi.unpack_from(data, at)
    at += 14
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.topics, at = read_array(_decode_txn_offset_commit_request_topic_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


TxnOffsetCommitRequestPartition.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_request_partition_v0, _decode_txn_offset_commit_request_partition_v0),
    1: Layout(_encode_txn_offset_commit_request_partition_v0, _decode_txn_offset_commit_request_partition_v0),
    2: Layout(_encode_txn_offset_commit_request_partition_v2, _decode_txn_offset_commit_request_partition_v2),
    3: Layout(_encode_txn_offset_commit_request_partition_v3, _decode_txn_offset_commit_request_partition_v3),
    4: Layout(_encode_txn_offset_commit_request_partition_v3, _decode_txn_offset_commit_request_partition_v3),
    5: Layout(_encode_txn_offset_commit_request_partition_v3, _decode_txn_offset_commit_request_partition_v3),
    6: Layout(_encode_txn_offset_commit_request_partition_v3, _decode_txn_offset_commit_request_partition_v3),
}
TxnOffsetCommitRequestTopic.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_request_topic_v0, _decode_txn_offset_commit_request_topic_v0),
    1: Layout(_encode_txn_offset_commit_request_topic_v0, _decode_txn_offset_commit_request_topic_v0),
    2: Layout(_encode_txn_offset_commit_request_topic_v2, _decode_txn_offset_commit_request_topic_v2),
    3: Layout(_encode_txn_offset_commit_request_topic_v3, _decode_txn_offset_commit_request_topic_v3),
    4: Layout(_encode_txn_offset_commit_request_topic_v3, _decode_txn_offset_commit_request_topic_v3),
    5: Layout(_encode_txn_offset_commit_request_topic_v3, _decode_txn_offset_commit_request_topic_v3),
    6: Layout(_encode_txn_offset_commit_request_topic_v6, _decode_txn_offset_commit_request_topic_v6),
}
TxnOffsetCommitRequest.LAYOUTS = {
    0: Layout(_encode_txn_offset_commit_request_v0, _decode_txn_offset_commit_request_v0),
    1: Layout(_encode_txn_offset_commit_request_v0, _decode_txn_offset_commit_request_v0),
    2: Layout(_encode_txn_offset_commit_request_v2, _decode_txn_offset_commit_request_v2),
    3: Layout(_encode_txn_offset_commit_request_v3, _decode_txn_offset_commit_request_v3),
    4: Layout(_encode_txn_offset_commit_request_v3, _decode_txn_offset_commit_request_v3),
    5: Layout(_encode_txn_offset_commit_request_v3, _decode_txn_offset_commit_request_v3),
    6: Layout(_encode_txn_offset_commit_request_v6, _decode_txn_offset_commit_request_v6),
}
