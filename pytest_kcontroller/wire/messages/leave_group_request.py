# Generated from wire/schemas by `make generated`. Do not edit.
"""LeaveGroupRequest (API key 13)."""

from dataclasses import dataclass, field

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.leave_group_response import LeaveGroupResponse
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


@dataclass(slots=True, kw_only=True, repr=False)
class MemberIdentity(Entry):
    """A struct of the LeaveGroup API."""

    member_id: str = ""
    group_instance_id: str | None = None
    reason: str | None = None


@dataclass(slots=True, kw_only=True, repr=False)
class LeaveGroupRequest(Request[LeaveGroupResponse]):
    """Client to a coordinator: remove members from a classic group."""

    API_KEY = 13
    group_id: str
    member_id: str = ""
    members: list[MemberIdentity] = field(default_factory=list)


def _encode_leave_group_request_v0(m: LeaveGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(plain_string(m.member_id))


def _decode_leave_group_request_v0(data: bytes, at: int) -> tuple[LeaveGroupRequest, int]:
    m = object.__new__(LeaveGroupRequest)
    m.members = []
    m.group_id, at = read_plain_string(data, at)
    m.member_id, at = read_plain_string(data, at)
    return m, at


def _encode_member_identity_v3(m: MemberIdentity, write: Write) -> None:
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))


def _decode_member_identity_v3(data: bytes, at: int) -> tuple[MemberIdentity, int]:
    m = object.__new__(MemberIdentity)
    m.encoded = None
    m.reason = None
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_leave_group_request_v3(m: LeaveGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write_plain_array(m.members, _encode_member_identity_v3, write)


def _decode_leave_group_request_v3(data: bytes, at: int) -> tuple[LeaveGroupRequest, int]:
    m = object.__new__(LeaveGroupRequest)
    m.member_id = ""
    m.group_id, at = read_plain_string(data, at)
    m.members, at = read_plain_array(_decode_member_identity_v3, data, at)
    return m, at


def _encode_member_identity_v4(m: MemberIdentity, write: Write) -> None:
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write(NO_TAGS)


def _decode_member_identity_v4(data: bytes, at: int) -> tuple[MemberIdentity, int]:
    m = object.__new__(MemberIdentity)
    m.encoded = None
    m.reason = None
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_leave_group_request_v4(m: LeaveGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write_older_array(m.members, _encode_member_identity_v4, write)
    write(NO_TAGS)


def _decode_leave_group_request_v4(data: bytes, at: int) -> tuple[LeaveGroupRequest, int]:
    m = object.__new__(LeaveGroupRequest)
    m.member_id = ""
    m.group_id, at = read_string(data, at)
    m.members, at = read_array(_decode_member_identity_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_member_identity_v5(m: MemberIdentity, write: Write) -> None:
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    if m.reason is None:
        write(NULL)
    else:
        write(string(m.reason))
    write(NO_TAGS)


def _decode_member_identity_v5(data: bytes, at: int) -> tuple[MemberIdentity, int]:
    m = object.__new__(MemberIdentity)
    m.encoded = None
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.reason, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_leave_group_request_v5(m: LeaveGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write_older_array(m.members, _encode_member_identity_v5, write)
    write(NO_TAGS)


def _decode_leave_group_request_v5(data: bytes, at: int) -> tuple[LeaveGroupRequest, int]:
    m = object.__new__(LeaveGroupRequest)
    m.member_id = ""
    m.group_id, at = read_string(data, at)
    m.members, at = read_array(_decode_member_identity_v5, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


MemberIdentity.LAYOUTS = {
    3: Layout(_encode_member_identity_v3, _decode_member_identity_v3),
    4: Layout(_encode_member_identity_v4, _decode_member_identity_v4),
    5: Layout(_encode_member_identity_v5, _decode_member_identity_v5),
}
LeaveGroupRequest.LAYOUTS = {
    0: Layout(_encode_leave_group_request_v0, _decode_leave_group_request_v0),
    1: Layout(_encode_leave_group_request_v0, _decode_leave_group_request_v0),
    2: Layout(_encode_leave_group_request_v0, _decode_leave_group_request_v0),
    3: Layout(_encode_leave_group_request_v3, _decode_leave_group_request_v3),
    4: Layout(_encode_leave_group_request_v4, _decode_leave_group_request_v4),
    5: Layout(_encode_leave_group_request_v5, _decode_leave_group_request_v5),
}
