# Generated from wire/schemas by `make generated`. Do not edit.
"""EndTxnRequest (API key 26)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.end_txn_response import EndTxnResponse
from pytest_kcontroller.wire.primitives import plain_string, read_plain_string, read_string, skip_tagged_fields, string

_qht = Struct(">qh?")
_qhtB = Struct(">qh?B")


@dataclass(slots=True, kw_only=True, repr=False)
class EndTxnRequest(Request[EndTxnResponse]):
    """Producer to its coordinator: commit or abort the transaction."""

    API_KEY = 26
    transactional_id: str
    producer_id: int
    producer_epoch: int
    committed: bool


def _encode_end_txn_request_v0(m: EndTxnRequest, write: Write) -> None:
    write(plain_string(m.transactional_id))
    write(_qht.pack(m.producer_id, m.producer_epoch, m.committed))


def _decode_end_txn_request_v0(data: bytes, at: int) -> tuple[EndTxnRequest, int]:
    m = object.__new__(EndTxnRequest)
    m.transactional_id, at = read_plain_string(data, at)
    m.producer_id, m.producer_epoch, m.committed = _qht.unpack_from(data, at)
    at += 11
    return m, at


def _encode_end_txn_request_v3(m: EndTxnRequest, write: Write) -> None:
    write(string(m.transactional_id))
    write(_qhtB.pack(m.producer_id, m.producer_epoch, m.committed, 0))


def _decode_end_txn_request_v3(data: bytes, at: int) -> tuple[EndTxnRequest, int]:
    m = object.__new__(EndTxnRequest)
    m.transactional_id, at = read_string(data, at)
    m.producer_id, m.producer_epoch, m.committed, tags = _qhtB.unpack_from(data, at)
    at = at + 12 if tags == 0 else skip_tagged_fields(data, at + 11)
    return m, at


EndTxnRequest.LAYOUTS = {
    0: Layout(_encode_end_txn_request_v0, _decode_end_txn_request_v0),
    1: Layout(_encode_end_txn_request_v0, _decode_end_txn_request_v0),
    2: Layout(_encode_end_txn_request_v0, _decode_end_txn_request_v0),
    3: Layout(_encode_end_txn_request_v3, _decode_end_txn_request_v3),
    4: Layout(_encode_end_txn_request_v3, _decode_end_txn_request_v3),
    5: Layout(_encode_end_txn_request_v3, _decode_end_txn_request_v3),
}
