# Generated from wire/schemas by `make generated`. Do not edit.
"""AddOffsetsToTxnRequest (API key 25)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.add_offsets_to_txn_response import AddOffsetsToTxnResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    plain_string,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
)

_qh = Struct(">qh")


@dataclass(slots=True, kw_only=True, repr=False)
class AddOffsetsToTxnRequest(Request[AddOffsetsToTxnResponse]):
    """Producer to its coordinator: add a group's offsets to the transaction."""

    API_KEY = 25
    transactional_id: str
    producer_id: int
    producer_epoch: int
    group_id: str


def _encode_add_offsets_to_txn_request_v0(m: AddOffsetsToTxnRequest, write: Write) -> None:
    write(plain_string(m.transactional_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write(plain_string(m.group_id))


def _decode_add_offsets_to_txn_request_v0(data: bytes, at: int) -> tuple[AddOffsetsToTxnRequest, int]:
    m = object.__new__(AddOffsetsToTxnRequest)
    m.transactional_id, at = read_plain_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.group_id, at = read_plain_string(data, at)
    return m, at


def _encode_add_offsets_to_txn_request_v3(m: AddOffsetsToTxnRequest, write: Write) -> None:
    write(string(m.transactional_id))
    write(_qh.pack(m.producer_id, m.producer_epoch))
    write(string(m.group_id))
    write(NO_TAGS)


def _decode_add_offsets_to_txn_request_v3(data: bytes, at: int) -> tuple[AddOffsetsToTxnRequest, int]:
    m = object.__new__(AddOffsetsToTxnRequest)
    m.transactional_id, at = read_string(data, at)
    m.producer_id, m.producer_epoch = _qh.unpack_from(data, at)
    at += 10
    m.group_id, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


AddOffsetsToTxnRequest.LAYOUTS = {
    0: Layout(_encode_add_offsets_to_txn_request_v0, _decode_add_offsets_to_txn_request_v0),
    1: Layout(_encode_add_offsets_to_txn_request_v0, _decode_add_offsets_to_txn_request_v0),
    2: Layout(_encode_add_offsets_to_txn_request_v0, _decode_add_offsets_to_txn_request_v0),
    3: Layout(_encode_add_offsets_to_txn_request_v3, _decode_add_offsets_to_txn_request_v3),
    4: Layout(_encode_add_offsets_to_txn_request_v3, _decode_add_offsets_to_txn_request_v3),
}
