# Generated from wire/schemas by `make generated`. Do not edit.
"""AddPartitionsToTxnRequest (API key 24)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.add_partitions_to_txn_response import AddPartitionsToTxnResponse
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
    write_older_array,
    write_plain_array,
)

_qh = Struct(">qh")
_int32s = Numbers("i")


@dataclass(slots=True, kw_only=True, repr=False)
class AddPartitionsToTxnTopic(Entry):
    """A struct of the AddPartitionsToTxn API."""

    name: str
    partitions: tuple[int, ...]


@dataclass(slots=True, kw_only=True, repr=False)
class AddPartitionsToTxnRequest(Request[AddPartitionsToTxnResponse]):
    """Producer to its coordinator: add partitions to the transaction. Only brokers send later versions."""

    API_KEY = 24
    transactional_id: str
    producer_id: int
    producer_epoch: int
    topics: list[AddPartitionsToTxnTopic]


def _encode_add_partitions_to_txn_topic_v0(m: AddPartitionsToTxnTopic, write: Write) -> None:
    write(plain_string(m.name))
    write(_int32s.plain_encode(m.partitions))


def _decode_add_partitions_to_txn_topic_v0(data: bytes, at: int) -> tuple[AddPartitionsToTxnTopic, int]:
    m = object.__new__(AddPartitionsToTxnTopic)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.partitions, at = _int32s.plain_read(data, at)
    return m, at


def _encode_add_partitions_to_txn_request_v0(m: AddPartitionsToTxnRequest, write: Write) -> None:
    write(plain_string(m.transactional_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write_plain_array(m.topics, _encode_add_partitions_to_txn_topic_v0, write)


def _decode_add_partitions_to_txn_request_v0(data: bytes, at: int) -> tuple[AddPartitionsToTxnRequest, int]:
    m = object.__new__(AddPartitionsToTxnRequest)
    m.transactional_id, at = read_plain_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.topics, at = read_plain_array(_decode_add_partitions_to_txn_topic_v0, data, at)
    return m, at


def _encode_add_partitions_to_txn_topic_v3(m: AddPartitionsToTxnTopic, write: Write) -> None:
    write(string(m.name))
    write(_int32s.encode(m.partitions))
    write(NO_TAGS)


def _decode_add_partitions_to_txn_topic_v3(data: bytes, at: int) -> tuple[AddPartitionsToTxnTopic, int]:
    m = object.__new__(AddPartitionsToTxnTopic)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.partitions, at = _int32s.read(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_add_partitions_to_txn_request_v3(m: AddPartitionsToTxnRequest, write: Write) -> None:
    write(string(m.transactional_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write_older_array(m.topics, _encode_add_partitions_to_txn_topic_v3, write)
    write(NO_TAGS)


def _decode_add_partitions_to_txn_request_v3(data: bytes, at: int) -> tuple[AddPartitionsToTxnRequest, int]:
    m = object.__new__(AddPartitionsToTxnRequest)
    m.transactional_id, at = read_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.topics, at = read_array(_decode_add_partitions_to_txn_topic_v3, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


AddPartitionsToTxnTopic.LAYOUTS = {
    0: Layout(_encode_add_partitions_to_txn_topic_v0, _decode_add_partitions_to_txn_topic_v0),
    1: Layout(_encode_add_partitions_to_txn_topic_v0, _decode_add_partitions_to_txn_topic_v0),
    2: Layout(_encode_add_partitions_to_txn_topic_v0, _decode_add_partitions_to_txn_topic_v0),
    3: Layout(_encode_add_partitions_to_txn_topic_v3, _decode_add_partitions_to_txn_topic_v3),
}
AddPartitionsToTxnRequest.LAYOUTS = {
    0: Layout(_encode_add_partitions_to_txn_request_v0, _decode_add_partitions_to_txn_request_v0),
    1: Layout(_encode_add_partitions_to_txn_request_v0, _decode_add_partitions_to_txn_request_v0),
    2: Layout(_encode_add_partitions_to_txn_request_v0, _decode_add_partitions_to_txn_request_v0),
    3: Layout(_encode_add_partitions_to_txn_request_v3, _decode_add_partitions_to_txn_request_v3),
}
