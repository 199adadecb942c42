# Generated from wire/schemas by `make generated`. Do not edit.
"""SyncGroupResponse (API key 14)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    octets,
    plain_octets,
    read_nullable,
    read_octets,
    read_plain_octets,
    read_string,
    skip_tagged_fields,
    string,
)

_h = Struct(">h")
_ih = Struct(">ih")


@dataclass(slots=True, kw_only=True, repr=False)
class SyncGroupResponse(Response):
    """The member's assignment, or an error."""

    API_KEY = 14
    throttle_time_ms: int = 0
    error_code: int
    protocol_type: str | None = None
    protocol_name: str | None = None
    assignment: bytes


def _encode_sync_group_response_v0(m: SyncGroupResponse, write: Write) -> None:
    write(_h.pack(m.error_code))
    write(plain_octets(m.assignment))


def _decode_sync_group_response_v0(data: bytes, at: int) -> tuple[SyncGroupResponse, int]:
    m = object.__new__(SyncGroupResponse)
    m.throttle_time_ms = 0
    m.protocol_type = None
    m.protocol_name = None
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    m.assignment, at = read_plain_octets(data, at)
    return m, at


def _encode_sync_group_response_v1(m: SyncGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write(plain_octets(m.assignment))


def _decode_sync_group_response_v1(data: bytes, at: int) -> tuple[SyncGroupResponse, int]:
    m = object.__new__(SyncGroupResponse)
    m.protocol_type = None
    m.protocol_name = None
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.assignment, at = read_plain_octets(data, at)
    return m, at


def _encode_sync_group_response_v4(m: SyncGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write(octets(m.assignment))
    write(NO_TAGS)


def _decode_sync_group_response_v4(data: bytes, at: int) -> tuple[SyncGroupResponse, int]:
    m = object.__new__(SyncGroupResponse)
    m.protocol_type = None
    m.protocol_name = None
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.assignment, at = read_octets(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_sync_group_response_v5(m: SyncGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    if m.protocol_type is None:
        write(NULL)
    else:
        write(string(m.protocol_type))
    if m.protocol_name is None:
        write(NULL)
    else:
        write(string(m.protocol_name))
    write(octets(m.assignment))
    write(NO_TAGS)


def _decode_sync_group_response_v5(data: bytes, at: int) -> tuple[SyncGroupResponse, int]:
    m = object.__new__(SyncGroupResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.protocol_type, at = read_nullable(read_string, data, at)
    m.protocol_name, at = read_nullable(read_string, data, at)
    m.assignment, at = read_octets(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


SyncGroupResponse.LAYOUTS = {
    0: Layout(_encode_sync_group_response_v0, _decode_sync_group_response_v0),
    1: Layout(_encode_sync_group_response_v1, _decode_sync_group_response_v1),
    2: Layout(_encode_sync_group_response_v1, _decode_sync_group_response_v1),
    3: Layout(_encode_sync_group_response_v1, _decode_sync_group_response_v1),
    4: Layout(_encode_sync_group_response_v4, _decode_sync_group_response_v4),
    5: Layout(_encode_sync_group_response_v5, _decode_sync_group_response_v5),
}
