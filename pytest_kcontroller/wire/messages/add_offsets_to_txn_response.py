# Generated from wire/schemas by `make generated`. Do not edit.
"""AddOffsetsToTxnResponse (API key 25)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Response, Write
from pytest_kcontroller.wire.primitives import skip_tagged_fields

_ih = Struct(">ih")
_ihB = Struct(">ihB")


@dataclass(slots=True, kw_only=True, repr=False)
class AddOffsetsToTxnResponse(Response):
    """Whether the group was added."""

    API_KEY = 25
    throttle_time_ms: int
    error_code: int


def _encode_add_offsets_to_txn_response_v0(m: AddOffsetsToTxnResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))


def _decode_add_offsets_to_txn_response_v0(data: bytes, at: int) -> tuple[AddOffsetsToTxnResponse, int]:
    m = object.__new__(AddOffsetsToTxnResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_add_offsets_to_txn_response_v3(m: AddOffsetsToTxnResponse, write: Write) -> None:
    write(_ihB.pack(m.throttle_time_ms, m.error_code, 0))


def _decode_add_offsets_to_txn_response_v3(data: bytes, at: int) -> tuple[AddOffsetsToTxnResponse, int]:
    m = object.__new__(AddOffsetsToTxnResponse)
    m.throttle_time_ms, m.error_code, tags = _ihB.unpack_from(data, at)
    at = at + 7 if tags == 0 else skip_tagged_fields(data, at + 6)
    return m, at


AddOffsetsToTxnResponse.LAYOUTS = {
    0: Layout(_encode_add_offsets_to_txn_response_v0, _decode_add_offsets_to_txn_response_v0),
    1: Layout(_encode_add_offsets_to_txn_response_v0, _decode_add_offsets_to_txn_response_v0),
    2: Layout(_encode_add_offsets_to_txn_response_v0, _decode_add_offsets_to_txn_response_v0),
    3: Layout(_encode_add_offsets_to_txn_response_v3, _decode_add_offsets_to_txn_response_v3),
    4: Layout(_encode_add_offsets_to_txn_response_v3, _decode_add_offsets_to_txn_response_v3),
}
