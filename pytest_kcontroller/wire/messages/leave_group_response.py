# Generated from wire/schemas by `make generated`. Do not edit.
"""LeaveGroupResponse (API key 13)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
    write_plain_array,
)

_h = Struct(">h")
_hB = Struct(">hB")
_ih = Struct(">ih")


@dataclass(slots=True, kw_only=True, repr=False)
class MemberResponse(Entry):
    """A struct of the LeaveGroup API."""

    member_id: str = ""
    group_instance_id: str | None = ""
    error_code: int = 0


@dataclass(slots=True, kw_only=True, repr=False)
class LeaveGroupResponse(Response):
    """Whether each member was removed."""

    API_KEY = 13
    throttle_time_ms: int = 0
    error_code: int
    members: list[MemberResponse] = field(default_factory=list)


def _encode_leave_group_response_v0(m: LeaveGroupResponse, write: Write) -> None:
    write(_h.pack(m.error_code))


def _decode_leave_group_response_v0(data: bytes, at: int) -> tuple[LeaveGroupResponse, int]:
    m = object.__new__(LeaveGroupResponse)
    m.throttle_time_ms = 0
    m.members = []
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_leave_group_response_v1(m: LeaveGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))


def _decode_leave_group_response_v1(data: bytes, at: int) -> tuple[LeaveGroupResponse, int]:
    m = object.__new__(LeaveGroupResponse)
    m.members = []
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    return m, at


def _encode_member_response_v3(m: MemberResponse, write: Write) -> None:
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))
    write(_h.pack(m.error_code))


def _decode_member_response_v3(data: bytes, at: int) -> tuple[MemberResponse, int]:
    m = object.__new__(MemberResponse)
    m.encoded = None
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.error_code,) = _h.unpack_from(data, at)
    at += 2
    return m, at


def _encode_leave_group_response_v3(m: LeaveGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write_plain_array(m.members, _encode_member_response_v3, write)


def _decode_leave_group_response_v3(data: bytes, at: int) -> tuple[LeaveGroupResponse, int]:
    m = object.__new__(LeaveGroupResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.members, at = read_plain_array(_decode_member_response_v3, data, at)
    return m, at


def _encode_member_response_v4(m: MemberResponse, write: Write) -> None:
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(_hB.pack(m.error_code, 0))


def _decode_member_response_v4(data: bytes, at: int) -> tuple[MemberResponse, int]:
    m = object.__new__(MemberResponse)
    m.encoded = None
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.error_code, tags = _hB.unpack_from(data, at)
    at = at + 3 if tags == 0 else skip_tagged_fields(data, at + 2)
    return m, at


def _encode_leave_group_response_v4(m: LeaveGroupResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write_older_array(m.members, _encode_member_response_v4, write)
    write(NO_TAGS)


def _decode_leave_group_response_v4(data: bytes, at: int) -> tuple[LeaveGroupResponse, int]:
    m = object.__new__(LeaveGroupResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.members, at = read_array(_decode_member_response_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


MemberResponse.LAYOUTS = {
    3: Layout(_encode_member_response_v3, _decode_member_response_v3),
    4: Layout(_encode_member_response_v4, _decode_member_response_v4),
    5: Layout(_encode_member_response_v4, _decode_member_response_v4),
}
LeaveGroupResponse.LAYOUTS = {
    0: Layout(_encode_leave_group_response_v0, _decode_leave_group_response_v0),
    1: Layout(_encode_leave_group_response_v1, _decode_leave_group_response_v1),
    2: Layout(_encode_leave_group_response_v1, _decode_leave_group_response_v1),
    3: Layout(_encode_leave_group_response_v3, _decode_leave_group_response_v3),
    4: Layout(_encode_leave_group_response_v4, _decode_leave_group_response_v4),
    5: Layout(_encode_leave_group_response_v4, _decode_leave_group_response_v4),
}
