# Generated from wire/schemas by `make generated`. Do not edit.
"""InitProducerIdRequest (API key 22)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.init_producer_id_response import InitProducerIdResponse
from pytest_kcontroller.wire.primitives import (
    NULL,
    NULL_STRING,
    plain_string,
    read_nullable,
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
)

_i = Struct(">i")
_iB = Struct(">iB")
_iqhB = Struct(">iqhB")
_iqhttB = Struct(">iqh??B")


@dataclass(slots=True, kw_only=True, repr=False)
class InitProducerIdRequest(Request[InitProducerIdResponse]):
    """Producer to broker: get a producer id and epoch."""

    API_KEY = 22
    transactional_id: str | None
    transaction_timeout_ms: int
    producer_id: int = -1
    producer_epoch: int = -1
    enable2_pc: bool = False
    keep_prepared_txn: bool = False


def _encode_init_producer_id_request_v0(m: InitProducerIdRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.transactional_id))
    write(_i.pack(m.transaction_timeout_ms))


def _decode_init_producer_id_request_v0(data: bytes, at: int) -> tuple[InitProducerIdRequest, int]:
    m = object.__new__(InitProducerIdRequest)
    m.producer_id = -1
    m.producer_epoch = -1
    m.enable2_pc = False
    m.keep_prepared_txn = False
    m.transactional_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.transaction_timeout_ms,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_init_producer_id_request_v2(m: InitProducerIdRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL)
    else:
        write(string(m.transactional_id))
    write(_iB.pack(m.transaction_timeout_ms, 0))


def _decode_init_producer_id_request_v2(data: bytes, at: int) -> tuple[InitProducerIdRequest, int]:
    m = object.__new__(InitProducerIdRequest)
    m.producer_id = -1
    m.producer_epoch = -1
    m.enable2_pc = False
    m.keep_prepared_txn = False
    m.transactional_id, at = read_nullable(read_string, data, at)
    m.transaction_timeout_ms, tags = _iB.unpack_from(data, at)
    at = at + 5 if tags == 0 else skip_tagged_fields(data, at + 4)
    return m, at


def _encode_init_producer_id_request_v3(m: InitProducerIdRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL)
    else:
        write(string(m.transactional_id))
    write(_iqhB.pack(m.transaction_timeout_ms, m.producer_id, m.producer_epoch, 0))


def _decode_init_producer_id_request_v3(data: bytes, at: int) -> tuple[InitProducerIdRequest, int]:
    m = object.__new__(InitProducerIdRequest)
    m.enable2_pc = False
    m.keep_prepared_txn = False
    m.transactional_id, at = read_nullable(read_string, data, at)
    m.transaction_timeout_ms, m.producer_id, m.producer_epoch, tags = _iqhB.unpack_from(data, at)
    at = at + 15 if tags == 0 else skip_tagged_fields(data, at + 14)
    return m, at


def _encode_init_producer_id_request_v6(m: InitProducerIdRequest, write: Write) -> None:
    if m.transactional_id is None:
        write(NULL)
    else:
        write(string(m.transactional_id))
    write(_iqhttB.pack(m.transaction_timeout_ms, m.producer_id, m.producer_epoch, m.enable2_pc, m.keep_prepared_txn, 0))


def _decode_init_producer_id_request_v6(data: bytes, at: int) -> tuple[InitProducerIdRequest, int]:
    m = object.__new__(InitProducerIdRequest)
    m.transactional_id, at = read_nullable(read_string, data, at)
    (
        m.transaction_timeout_ms,
        m.producer_id,
        m.producer_epoch,
        m.enable2_pc,
        m.keep_prepared_txn,
        tags,
    ) = _iqhttB.unpack_from(data, at)
    at = at + 17 if tags == 0 else skip_tagged_fields(data, at + 16)
    return m, at


InitProducerIdRequest.LAYOUTS = {
    0: Layout(_encode_init_producer_id_request_v0, _decode_init_producer_id_request_v0),
    1: Layout(_encode_init_producer_id_request_v0, _decode_init_producer_id_request_v0),
    2: Layout(_encode_init_producer_id_request_v2, _decode_init_producer_id_request_v2),
    3: Layout(_encode_init_producer_id_request_v3, _decode_init_producer_id_request_v3),
    4: Layout(_encode_init_producer_id_request_v3, _decode_init_producer_id_request_v3),
    5: Layout(_encode_init_producer_id_request_v3, _decode_init_producer_id_request_v3),
    6: Layout(_encode_init_producer_id_request_v6, _decode_init_producer_id_request_v6),
}
