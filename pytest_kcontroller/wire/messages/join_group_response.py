# Generated from wire/schemas by `make generated`. Do not edit.
"""JoinGroupResponse (API key 11)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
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
    required,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_hi = Struct(">hi")
_ihi = Struct(">ihi")
_t = Struct(">?")


@dataclass(slots=True, kw_only=True, repr=False)
class JoinGroupResponseMember(Entry):
    """A struct of the JoinGroup API."""

    member_id: str
    group_instance_id: str | None = None
    metadata: bytes


@dataclass(slots=True, kw_only=True, repr=False)
class JoinGroupResponse(Response):
    """The generation and its leader, or an error. Only the leader is told the members."""

    API_KEY = 11
    throttle_time_ms: int = 0
    error_code: int
    generation_id: int = -1
    protocol_type: str | None = None
    protocol_name: str | None
    leader: str
    skip_assignment: bool = False
    member_id: str
    members: list[JoinGroupResponseMember]


def _encode_join_group_response_member_v0(m: JoinGroupResponseMember, write: Write) -> None:
    write(plain_string(m.member_id))
    write(plain_octets(m.metadata))


def _decode_join_group_response_member_v0(data: bytes, at: int) -> tuple[JoinGroupResponseMember, int]:
    m = object.__new__(JoinGroupResponseMember)
    m.encoded = None
    m.group_instance_id = None
    m.member_id, at = read_plain_string(data, at)
    m.metadata, at = read_plain_octets(data, at)
    return m, at


def _encode_join_group_response_v0(m: JoinGroupResponse, write: Write) -> None:
    write(_hi.pack(m.error_code, m.generation_id))
    write(plain_string(required(m.protocol_name)))
    write(plain_string(m.leader))
    write(plain_string(m.member_id))
    write_plain_array(m.members, _encode_join_group_response_member_v0, write)


def _decode_join_group_response_v0(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.throttle_time_ms = 0
    m.protocol_type = None
    m.skip_assignment = False
    m.error_code, m.generation_id = _hi.unpack_from(data, at)
    at += 6
    m.protocol_name, at = read_plain_string(data, at)
    m.leader, at = read_plain_string(data, at)
    m.member_id, at = read_plain_string(data, at)
    m.members, at = read_plain_array(_decode_join_group_response_member_v0, data, at)
    return m, at


def _encode_join_group_response_v2(m: JoinGroupResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.generation_id))
    write(plain_string(required(m.protocol_name)))
    write(plain_string(m.leader))
    write(plain_string(m.member_id))
    write_plain_array(m.members, _encode_join_group_response_member_v0, write)


def _decode_join_group_response_v2(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.protocol_type = None
    m.skip_assignment = False
    m.throttle_time_ms, m.error_code, m.generation_id = _ihi.unpack_from(data, at)
    at += 10
    m.protocol_name, at = read_plain_string(data, at)
    m.leader, at = read_plain_string(data, at)
    m.member_id, at = read_plain_string(data, at)
    m.members, at = read_plain_array(_decode_join_group_response_member_v0, data, at)
    return m, at


def _encode_join_group_response_member_v5(m: JoinGroupResponseMember, write: Write) -> None:
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))
    write(plain_octets(m.metadata))


def _decode_join_group_response_member_v5(data: bytes, at: int) -> tuple[JoinGroupResponseMember, int]:
    m = object.__new__(JoinGroupResponseMember)
    m.encoded = None
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.metadata, at = read_plain_octets(data, at)
    return m, at


def _encode_join_group_response_v5(m: JoinGroupResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.generation_id))
    write(plain_string(required(m.protocol_name)))
    write(plain_string(m.leader))
    write(plain_string(m.member_id))
    write_plain_array(m.members, _encode_join_group_response_member_v5, write)


def _decode_join_group_response_v5(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.protocol_type = None
    m.skip_assignment = False
    m.throttle_time_ms, m.error_code, m.generation_id = _ihi.unpack_from(data, at)
    at += 10
    m.protocol_name, at = read_plain_string(data, at)
    m.leader, at = read_plain_string(data, at)
    m.member_id, at = read_plain_string(data, at)
    m.members, at = read_plain_array(_decode_join_group_response_member_v5, data, at)
    return m, at


def _encode_join_group_response_member_v6(m: JoinGroupResponseMember, write: Write) -> None:
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(octets(m.metadata))
    write(NO_TAGS)


def _decode_join_group_response_member_v6(data: bytes, at: int) -> tuple[JoinGroupResponseMember, int]:
    m = object.__new__(JoinGroupResponseMember)
    m.encoded = None
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.metadata, at = read_octets(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_join_group_response_v6(m: JoinGroupResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.generation_id))
    write(string(required(m.protocol_name)))
    write(string(m.leader))
    write(string(m.member_id))
    write_older_array(m.members, _encode_join_group_response_member_v6, write)
    write(NO_TAGS)


def _decode_join_group_response_v6(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.protocol_type = None
    m.skip_assignment = False
    m.throttle_time_ms, m.error_code, m.generation_id = _ihi.unpack_from(data, at)
    at += 10
    m.protocol_name, at = read_string(data, at)
    m.leader, at = read_string(data, at)
    m.member_id, at = read_string(data, at)
    m.members, at = read_array(_decode_join_group_response_member_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_join_group_response_v7(m: JoinGroupResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.generation_id))
    if m.protocol_type is None:
        write(NULL)
    else:
        write(string(m.protocol_type))
    if m.protocol_name is None:
        write(NULL)
    else:
        write(string(m.protocol_name))
    write(string(m.leader))
    write(string(m.member_id))
    write_older_array(m.members, _encode_join_group_response_member_v6, write)
    write(NO_TAGS)


def _decode_join_group_response_v7(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.skip_assignment = False
    m.throttle_time_ms, m.error_code, m.generation_id = _ihi.unpack_from(data, at)
    at += 10
    m.protocol_type, at = read_nullable(read_string, data, at)
    m.protocol_name, at = read_nullable(read_string, data, at)
    m.leader, at = read_string(data, at)
    m.member_id, at = read_string(data, at)
    m.members, at = read_array(_decode_join_group_response_member_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_join_group_response_v9(m: JoinGroupResponse, write: Write) -> None:
    write(_ihi.pack(m.throttle_time_ms, m.error_code, m.generation_id))
    if m.protocol_type is None:
        write(NULL)
    else:
        write(string(m.protocol_type))
    if m.protocol_name is None:
        write(NULL)
    else:
        write(string(m.protocol_name))
    write(string(m.leader))
    write(_t.pack(m.skip_assignment))
    write(string(m.member_id))
    write_older_array(m.members, _encode_join_group_response_member_v6, write)
    write(NO_TAGS)


def _decode_join_group_response_v9(data: bytes, at: int) -> tuple[JoinGroupResponse, int]:
    m = object.__new__(JoinGroupResponse)
    m.throttle_time_ms, m.error_code, m.generation_id = _ihi.unpack_from(data, at)
    at += 10
    m.protocol_type, at = read_nullable(read_string, data, at)
    m.protocol_name, at = read_nullable(read_string, data, at)
    m.leader, at = read_string(data, at)
    (m.skip_assignment,) = _t.unpack_from(data, at)
    at += 1
    m.member_id, at = read_string(data, at)
    m.members, at = read_array(_decode_join_group_response_member_v6, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


JoinGroupResponseMember.LAYOUTS = {
    0: Layout(_encode_join_group_response_member_v0, _decode_join_group_response_member_v0),
    1: Layout(_encode_join_group_response_member_v0, _decode_join_group_response_member_v0),
    2: Layout(_encode_join_group_response_member_v0, _decode_join_group_response_member_v0),
    3: Layout(_encode_join_group_response_member_v0, _decode_join_group_response_member_v0),
    4: Layout(_encode_join_group_response_member_v0, _decode_join_group_response_member_v0),
    5: Layout(_encode_join_group_response_member_v5, _decode_join_group_response_member_v5),
    6: Layout(_encode_join_group_response_member_v6, _decode_join_group_response_member_v6),
    7: Layout(_encode_join_group_response_member_v6, _decode_join_group_response_member_v6),
    8: Layout(_encode_join_group_response_member_v6, _decode_join_group_response_member_v6),
    9: Layout(_encode_join_group_response_member_v6, _decode_join_group_response_member_v6),
}
JoinGroupResponse.LAYOUTS = {
    0: Layout(_encode_join_group_response_v0, _decode_join_group_response_v0),
    1: Layout(_encode_join_group_response_v0, _decode_join_group_response_v0),
    2: Layout(_encode_join_group_response_v2, _decode_join_group_response_v2),
    3: Layout(_encode_join_group_response_v2, _decode_join_group_response_v2),
    4: Layout(_encode_join_group_response_v2, _decode_join_group_response_v2),
    5: Layout(_encode_join_group_response_v5, _decode_join_group_response_v5),
    6: Layout(_encode_join_group_response_v6, _decode_join_group_response_v6),
    7: Layout(_encode_join_group_response_v7, _decode_join_group_response_v7),
    8: Layout(_encode_join_group_response_v7, _decode_join_group_response_v7),
    9: Layout(_encode_join_group_response_v9, _decode_join_group_response_v9),
}
