# Generated from wire/schemas by `make generated`. Do not edit.
"""HeartbeatRequest (API key 12)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.heartbeat_response import HeartbeatResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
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


@dataclass(slots=True, kw_only=True, repr=False)
class HeartbeatRequest(Request[HeartbeatResponse]):
    """Consumer to its coordinator: keep the session in a classic group alive."""

    API_KEY = 12
    group_id: str
    generation_id: int
    member_id: str
    group_instance_id: str | None = None


def _encode_heartbeat_request_v0(m: HeartbeatRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id))
    write(plain_string(m.member_id))


def _decode_heartbeat_request_v0(data: bytes, at: int) -> tuple[HeartbeatRequest, int]:
    m = object.__new__(HeartbeatRequest)
    m.group_instance_id = None
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    return m, at


def _encode_heartbeat_request_v3(m: HeartbeatRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id))
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))


def _decode_heartbeat_request_v3(data: bytes, at: int) -> tuple[HeartbeatRequest, int]:
    m = object.__new__(HeartbeatRequest)
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_heartbeat_request_v4(m: HeartbeatRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_i.pack(m.generation_id))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(NO_TAGS)


def _decode_heartbeat_request_v4(data: bytes, at: int) -> tuple[HeartbeatRequest, int]:
    m = object.__new__(HeartbeatRequest)
    m.group_id, at = read_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


HeartbeatRequest.LAYOUTS = {
    0: Layout(_encode_heartbeat_request_v0, _decode_heartbeat_request_v0),
    1: Layout(_encode_heartbeat_request_v0, _decode_heartbeat_request_v0),
    2: Layout(_encode_heartbeat_request_v0, _decode_heartbeat_request_v0),
    3: Layout(_encode_heartbeat_request_v3, _decode_heartbeat_request_v3),
    4: Layout(_encode_heartbeat_request_v4, _decode_heartbeat_request_v4),
}
