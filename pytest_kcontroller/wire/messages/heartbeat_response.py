# Generated from wire/schemas by `make generated`. Do not edit.
"""HeartbeatResponse (API key 12)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Response, Write
from pytest_kcontroller.wire.primitives import skip_tagged_fields

_h = Struct(">h")
_ih = Struct(">ih")
_ihB = Struct(">ihB")


@dataclass(slots=True, kw_only=True, repr=False)
class HeartbeatResponse(Response):
    """An error if the member must join again."""

    API_KEY = 12
    throttle_time_ms: int = 0
    error_code: int


def _encode_heartbeat_response_v0(m: HeartbeatResponse, write: Write) -> None:
    write(_h.pack(m.error_code))


def _decode_heartbeat_response_v0(data: bytes, at: int) -> tuple[HeartbeatResponse, int]:
    m = object.__new__(HeartbeatResponse)
    m.throttle_time_ms = 0
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_heartbeat_response_v1(m: HeartbeatResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))


def _decode_heartbeat_response_v1(data: bytes, at: int) -> tuple[HeartbeatResponse, int]:
    m = object.__new__(HeartbeatResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_heartbeat_response_v4(m: HeartbeatResponse, write: Write) -> None:
    write(_ihB.pack(m.throttle_time_ms, m.error_code, 0))


def _decode_heartbeat_response_v4(data: bytes, at: int) -> tuple[HeartbeatResponse, int]:
    m = object.__new__(HeartbeatResponse)
    m.throttle_time_ms, m.error_code, tags = _ihB.unpack_from(data, at)
    at = at + 7 if tags == 0 else skip_tagged_fields(data, at + 6)
    return m, at


HeartbeatResponse.LAYOUTS = {
    0: Layout(_encode_heartbeat_response_v0, _decode_heartbeat_response_v0),
    1: Layout(_encode_heartbeat_response_v1, _decode_heartbeat_response_v1),
    2: Layout(_encode_heartbeat_response_v1, _decode_heartbeat_response_v1),
    3: Layout(_encode_heartbeat_response_v1, _decode_heartbeat_response_v1),
    4: Layout(_encode_heartbeat_response_v4, _decode_heartbeat_response_v4),
}
