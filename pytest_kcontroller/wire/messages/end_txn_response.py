# Generated from wire/schemas by `make generated`. Do not edit.
"""EndTxnResponse (API key 26)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Response, Write
from pytest_kcontroller.wire.primitives import skip_tagged_fields

_ih = Struct(">ih")
_ihB = Struct(">ihB")
_ihqhB = Struct(">ihqhB")


@dataclass(slots=True, kw_only=True, repr=False)
class EndTxnResponse(Response):
    """The producer id and epoch for the next transaction, or an error."""

    API_KEY = 26
    throttle_time_ms: int
    error_code: int
    producer_id: int = -1
    producer_epoch: int = -1


def _encode_end_txn_response_v0(m: EndTxnResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))


def _decode_end_txn_response_v0(data: bytes, at: int) -> tuple[EndTxnResponse, int]:
    m = object.__new__(EndTxnResponse)
    m.producer_id = -1
    m.producer_epoch = -1
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_end_txn_response_v3(m: EndTxnResponse, write: Write) -> None:
    write(_ihB.pack(m.throttle_time_ms, m.error_code, 0))


def _decode_end_txn_response_v3(data: bytes, at: int) -> tuple[EndTxnResponse, int]:
    m = object.__new__(EndTxnResponse)
    m.producer_id = -1
    m.producer_epoch = -1
    m.throttle_time_ms, m.error_code, tags = _ihB.unpack_from(data, at)
    at = at + 7 if tags == 0 else skip_tagged_fields(data, at + 6)
    return m, at


def _encode_end_txn_response_v5(m: EndTxnResponse, write: Write) -> None:
    write(_ihqhB.pack(m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch, 0))


def _decode_end_txn_response_v5(data: bytes, at: int) -> tuple[EndTxnResponse, int]:
    m = object.__new__(EndTxnResponse)
    m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch, tags = _ihqhB.unpack_from(data, at)
    at = at + 17 if tags == 0 else skip_tagged_fields(data, at + 16)
    return m, at


EndTxnResponse.LAYOUTS = {
    0: Layout(_encode_end_txn_response_v0, _decode_end_txn_response_v0),
    1: Layout(_encode_end_txn_response_v0, _decode_end_txn_response_v0),
    2: Layout(_encode_end_txn_response_v0, _decode_end_txn_response_v0),
    3: Layout(_encode_end_txn_response_v3, _decode_end_txn_response_v3),
    4: Layout(_encode_end_txn_response_v3, _decode_end_txn_response_v3),
    5: Layout(_encode_end_txn_response_v5, _decode_end_txn_response_v5),
}
