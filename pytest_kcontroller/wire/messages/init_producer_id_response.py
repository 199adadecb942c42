# Generated from wire/schemas by `make generated`. Do not edit.
"""InitProducerIdResponse (API key 22)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Response, Write
from pytest_kcontroller.wire.primitives import skip_tagged_fields

_ihqh = Struct(">ihqh")
_ihqhB = Struct(">ihqhB")
_ihqhqhB = Struct(">ihqhqhB")


@dataclass(slots=True, kw_only=True, repr=False)
class InitProducerIdResponse(Response):
    """The producer id and epoch, or an error."""

    API_KEY = 22
    throttle_time_ms: int = 0
    error_code: int
    producer_id: int = -1
    producer_epoch: int
    ongoing_txn_producer_id: int = -1
    ongoing_txn_producer_epoch: int = -1


def _encode_init_producer_id_response_v0(m: InitProducerIdResponse, write: Write) -> None:
    write(_ihqh.pack(m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch))


def _decode_init_producer_id_response_v0(data: bytes, at: int) -> tuple[InitProducerIdResponse, int]:
    m = object.__new__(InitProducerIdResponse)
    m.ongoing_txn_producer_id = -1
    m.ongoing_txn_producer_epoch = -1
    m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch = _ihqh.unpack_from(data, at)
    at += 16
    return m, at


def _encode_init_producer_id_response_v2(m: InitProducerIdResponse, write: Write) -> None:
    write(_ihqhB.pack(m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch, 0))


def _decode_init_producer_id_response_v2(data: bytes, at: int) -> tuple[InitProducerIdResponse, int]:
    m = object.__new__(InitProducerIdResponse)
    m.ongoing_txn_producer_id = -1
    m.ongoing_txn_producer_epoch = -1
    m.throttle_time_ms, m.error_code, m.producer_id, m.producer_epoch, tags = _ihqhB.unpack_from(data, at)
    at = at + 17 if tags == 0 else skip_tagged_fields(data, at + 16)
    return m, at


def _encode_init_producer_id_response_v6(m: InitProducerIdResponse, write: Write) -> None:
    write(
        _ihqhqhB.pack(
            m.throttle_time_ms,
            m.error_code,
            m.producer_id,
            m.producer_epoch,
            m.ongoing_txn_producer_id,
            m.ongoing_txn_producer_epoch,
            0,
        )
    )


def _decode_init_producer_id_response_v6(data: bytes, at: int) -> tuple[InitProducerIdResponse, int]:
    m = object.__new__(InitProducerIdResponse)
    (
        m.throttle_time_ms,
        m.error_code,
        m.producer_id,
        m.producer_epoch,
        m.ongoing_txn_producer_id,
        m.ongoing_txn_producer_epoch,
        tags,
    ) = _ihqhqhB.unpack_from(data, at)
    at = at + 27 if tags == 0 else skip_tagged_fields(data, at + 26)
    return m, at


InitProducerIdResponse.LAYOUTS = {
    0: Layout(_encode_init_producer_id_response_v0, _decode_init_producer_id_response_v0),
    1: Layout(_encode_init_producer_id_response_v0, _decode_init_producer_id_response_v0),
    2: Layout(_encode_init_producer_id_response_v2, _decode_init_producer_id_response_v2),
    3: Layout(_encode_init_producer_id_response_v2, _decode_init_producer_id_response_v2),
    4: Layout(_encode_init_producer_id_response_v2, _decode_init_producer_id_response_v2),
    5: Layout(_encode_init_producer_id_response_v2, _decode_init_producer_id_response_v2),
    6: Layout(_encode_init_producer_id_response_v6, _decode_init_producer_id_response_v6),
}
