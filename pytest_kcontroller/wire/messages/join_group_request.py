# Generated from wire/schemas by `make generated`. Do not edit.
"""JoinGroupRequest (API key 11)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.join_group_response import JoinGroupResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    octets,
    plain_octets,
    plain_string,
    read_array,
    read_nullable,
    read_octets,
    read_plain_array,
    read_plain_nullable,
    read_plain_octets,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_i = Struct(">i")
_ii = Struct(">ii")


@dataclass(slots=True, kw_only=True, repr=False)
class JoinGroupRequestProtocol(Entry):
    """A struct of the JoinGroup API."""

    name: str
    metadata: bytes


@dataclass(slots=True, kw_only=True, repr=False)
class JoinGroupRequest(Request[JoinGroupResponse]):
    """Consumer to its coordinator: enter the next generation of a classic group."""

    API_KEY = 11
    group_id: str
    session_timeout_ms: int
    rebalance_timeout_ms: int = -1
    member_id: str
    group_instance_id: str | None = None
    protocol_type: str
    protocols: list[JoinGroupRequestProtocol]
    reason: str | None = None


def _encode_join_group_request_protocol_v0(m: JoinGroupRequestProtocol, write: Write) -> None:
    write(plain_string(m.name))
    write(plain_octets(m.metadata))


def _decode_join_group_request_protocol_v0(data: bytes, at: int) -> tuple[JoinGroupRequestProtocol, int]:
    m = object.__new__(JoinGroupRequestProtocol)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.metadata, at = read_plain_octets(data, at)
    return m, at


def _encode_join_group_request_v0(m: JoinGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.session_timeout_ms))
    write(plain_string(m.member_id))
    write(plain_string(m.protocol_type))
    write_plain_array(m.protocols, _encode_join_group_request_protocol_v0, write)


def _decode_join_group_request_v0(data: bytes, at: int) -> tuple[JoinGroupRequest, int]:
    m = object.__new__(JoinGroupRequest)
    m.rebalance_timeout_ms = -1
    m.group_instance_id = None
    m.reason = None
    m.group_id, at = read_plain_string(data, at)
    (m.session_timeout_ms,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.protocol_type, at = read_plain_string(data, at)
    m.protocols, at = read_plain_array(_decode_join_group_request_protocol_v0, data, at)
    return m, at


def _encode_join_group_request_v1(m: JoinGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_ii.pack(m.session_timeout_ms, m.rebalance_timeout_ms))
    write(plain_string(m.member_id))
    write(plain_string(m.protocol_type))
    write_plain_array(m.protocols, _encode_join_group_request_protocol_v0, write)


def _decode_join_group_request_v1(data: bytes, at: int) -> tuple[JoinGroupRequest, int]:
    m = object.__new__(JoinGroupRequest)
    m.group_instance_id = None
    m.reason = None
    m.group_id, at = read_plain_string(data, at)
    m.session_timeout_ms, m.rebalance_timeout_ms = _ii.unpack_from(data, at)
    at += 8
    m.member_id, at = read_plain_string(data, at)
    m.protocol_type, at = read_plain_string(data, at)
    m.protocols, at = read_plain_array(_decode_join_group_request_protocol_v0, data, at)
    return m, at


def _encode_join_group_request_v5(m: JoinGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_ii.pack(m.session_timeout_ms, m.rebalance_timeout_ms))
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))
    write(plain_string(m.protocol_type))
    write_plain_array(m.protocols, _encode_join_group_request_protocol_v0, write)


def _decode_join_group_request_v5(data: bytes, at: int) -> tuple[JoinGroupRequest, int]:
    m = object.__new__(JoinGroupRequest)
    m.reason = None
    m.group_id, at = read_plain_string(data, at)
    m.session_timeout_ms, m.rebalance_timeout_ms = _ii.unpack_from(data, at)
    at += 8
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.protocol_type, at = read_plain_string(data, at)
    m.protocols, at = read_plain_array(_decode_join_group_request_protocol_v0, data, at)
    return m, at


def _encode_join_group_request_protocol_v6(m: JoinGroupRequestProtocol, write: Write) -> None:
    write(string(m.name))
    write(octets(m.metadata))
    write(NO_TAGS)


def _decode_join_group_request_protocol_v6(data: bytes, at: int) -> tuple[JoinGroupRequestProtocol, int]:
    m = object.__new__(JoinGroupRequestProtocol)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.metadata, at = read_octets(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_join_group_request_v6(m: JoinGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_ii.pack(m.session_timeout_ms, m.rebalance_timeout_ms))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(string(m.protocol_type))
    write_older_array(m.protocols, _encode_join_group_request_protocol_v6, write)
    write(NO_TAGS)


def _decode_join_group_request_v6(data: bytes, at: int) -> tuple[JoinGroupRequest, int]:
    m = object.__new__(JoinGroupRequest)
    m.reason = None
    m.group_id, at = read_string(data, at)
    m.session_timeout_ms, m.rebalance_timeout_ms = _ii.unpack_from(data, at)
    at += 8
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.protocol_type, at = read_string(data, at)
    m.protocols, at = read_array(_decode_join_group_request_protocol_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_join_group_request_v8(m: JoinGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_ii.pack(m.session_timeout_ms, m.rebalance_timeout_ms))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(string(m.protocol_type))
    write_older_array(m.protocols, _encode_join_group_request_protocol_v6, write)
    if m.reason is None:
        write(NULL)
    else:
        write(string(m.reason))
    write(NO_TAGS)


def _decode_join_group_request_v8(data: bytes, at: int) -> tuple[JoinGroupRequest, int]:
    m = object.__new__(JoinGroupRequest)
    m.group_id, at = read_string(data, at)
    m.session_timeout_ms, m.rebalance_timeout_ms = _ii.unpack_from(data, at)
    at += 8
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.protocol_type, at = read_string(data, at)
    m.protocols, at = read_array(_decode_join_group_request_protocol_v6, data, at)
    m.reason, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


JoinGroupRequestProtocol.LAYOUTS = {
    0: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    1: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    2: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    3: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    4: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    5: Layout(_encode_join_group_request_protocol_v0, _decode_join_group_request_protocol_v0),
    6: Layout(_encode_join_group_request_protocol_v6, _decode_join_group_request_protocol_v6),
    7: Layout(_encode_join_group_request_protocol_v6, _decode_join_group_request_protocol_v6),
    8: Layout(_encode_join_group_request_protocol_v6, _decode_join_group_request_protocol_v6),
    9: Layout(_encode_join_group_request_protocol_v6, _decode_join_group_request_protocol_v6),
}
JoinGroupRequest.LAYOUTS = {
    0: Layout(_encode_join_group_request_v0, _decode_join_group_request_v0),
    1: Layout(_encode_join_group_request_v1, _decode_join_group_request_v1),
    2: Layout(_encode_join_group_request_v1, _decode_join_group_request_v1),
    3: Layout(_encode_join_group_request_v1, _decode_join_group_request_v1),
    4: Layout(_encode_join_group_request_v1, _decode_join_group_request_v1),
    5: Layout(_encode_join_group_request_v5, _decode_join_group_request_v5),
    6: Layout(_encode_join_group_request_v6, _decode_join_group_request_v6),
    7: Layout(_encode_join_group_request_v6, _decode_join_group_request_v6),
    8: Layout(_encode_join_group_request_v8, _decode_join_group_request_v8),
    9: Layout(_encode_join_group_request_v8, _decode_join_group_request_v8),
}
