# Generated from wire/schemas by `make generated`. Do not edit.
"""SyncGroupRequest (API key 14)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.sync_group_response import SyncGroupResponse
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


@dataclass(slots=True, kw_only=True, repr=False)
class SyncGroupRequestAssignment(Entry):
    """A struct of the SyncGroup API."""

    member_id: str
    assignment: bytes


@dataclass(slots=True, kw_only=True, repr=False)
class SyncGroupRequest(Request[SyncGroupResponse]):
    """Consumer to its coordinator: get an assignment. The leader brings those of all members."""

    API_KEY = 14
    group_id: str
    generation_id: int
    member_id: str
    group_instance_id: str | None = None
    protocol_type: str | None = None
    protocol_name: str | None = None
    assignments: list[SyncGroupRequestAssignment]


def _encode_sync_group_request_assignment_v0(m: SyncGroupRequestAssignment, write: Write) -> None:
    write(plain_string(m.member_id))
    write(plain_octets(m.assignment))


def _decode_sync_group_request_assignment_v0(data: bytes, at: int) -> tuple[SyncGroupRequestAssignment, int]:
    m = object.__new__(SyncGroupRequestAssignment)
    m.encoded = None
    m.member_id, at = read_plain_string(data, at)
    m.assignment, at = read_plain_octets(data, at)
    return m, at


def _encode_sync_group_request_v0(m: SyncGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id))
    write(plain_string(m.member_id))
    write_plain_array(m.assignments, _encode_sync_group_request_assignment_v0, write)


def _decode_sync_group_request_v0(data: bytes, at: int) -> tuple[SyncGroupRequest, int]:
    m = object.__new__(SyncGroupRequest)
    m.group_instance_id = None
    m.protocol_type = None
    m.protocol_name = None
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.assignments, at = read_plain_array(_decode_sync_group_request_assignment_v0, data, at)
    return m, at


def _encode_sync_group_request_v3(m: SyncGroupRequest, write: Write) -> None:
    write(plain_string(m.group_id))
    write(_i.pack(m.generation_id))
    write(plain_string(m.member_id))
    if m.group_instance_id is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.group_instance_id))
    write_plain_array(m.assignments, _encode_sync_group_request_assignment_v0, write)


def _decode_sync_group_request_v3(data: bytes, at: int) -> tuple[SyncGroupRequest, int]:
    m = object.__new__(SyncGroupRequest)
    m.protocol_type = None
    m.protocol_name = None
    m.group_id, at = read_plain_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_plain_string(data, at)
    m.group_instance_id, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    m.assignments, at = read_plain_array(_decode_sync_group_request_assignment_v0, data, at)
    return m, at


def _encode_sync_group_request_assignment_v4(m: SyncGroupRequestAssignment, write: Write) -> None:
    write(string(m.member_id))
    write(octets(m.assignment))
    write(NO_TAGS)


def _decode_sync_group_request_assignment_v4(data: bytes, at: int) -> tuple[SyncGroupRequestAssignment, int]:
    m = object.__new__(SyncGroupRequestAssignment)
    m.encoded = None
    m.member_id, at = read_string(data, at)
    m.assignment, at = read_octets(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_sync_group_request_v4(m: SyncGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_i.pack(m.generation_id))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    write_older_array(m.assignments, _encode_sync_group_request_assignment_v4, write)
    write(NO_TAGS)


def _decode_sync_group_request_v4(data: bytes, at: int) -> tuple[SyncGroupRequest, int]:
    m = object.__new__(SyncGroupRequest)
    m.protocol_type = None
    m.protocol_name = None
    m.group_id, at = read_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.assignments, at = read_array(_decode_sync_group_request_assignment_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_sync_group_request_v5(m: SyncGroupRequest, write: Write) -> None:
    write(string(m.group_id))
    write(_i.pack(m.generation_id))
    write(string(m.member_id))
    if m.group_instance_id is None:
        write(NULL)
    else:
        write(string(m.group_instance_id))
    if m.protocol_type is None:
        write(NULL)
    else:
        write(string(m.protocol_type))
    if m.protocol_name is None:
        write(NULL)
    else:
        write(string(m.protocol_name))
    write_older_array(m.assignments, _encode_sync_group_request_assignment_v4, write)
    write(NO_TAGS)


def _decode_sync_group_request_v5(data: bytes, at: int) -> tuple[SyncGroupRequest, int]:
    m = object.__new__(SyncGroupRequest)
    m.group_id, at = read_string(data, at)
    (m.generation_id,) = _i.unpack_from(data, at)
    at += 4
    m.member_id, at = read_string(data, at)
    m.group_instance_id, at = read_nullable(read_string, data, at)
    m.protocol_type, at = read_nullable(read_string, data, at)
    m.protocol_name, at = read_nullable(read_string, data, at)
    m.assignments, at = read_array(_decode_sync_group_request_assignment_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


SyncGroupRequestAssignment.LAYOUTS = {
    0: Layout(_encode_sync_group_request_assignment_v0, _decode_sync_group_request_assignment_v0),
    1: Layout(_encode_sync_group_request_assignment_v0, _decode_sync_group_request_assignment_v0),
    2: Layout(_encode_sync_group_request_assignment_v0, _decode_sync_group_request_assignment_v0),
    3: Layout(_encode_sync_group_request_assignment_v0, _decode_sync_group_request_assignment_v0),
    4: Layout(_encode_sync_group_request_assignment_v4, _decode_sync_group_request_assignment_v4),
    5: Layout(_encode_sync_group_request_assignment_v4, _decode_sync_group_request_assignment_v4),
}
SyncGroupRequest.LAYOUTS = {
    0: Layout(_encode_sync_group_request_v0, _decode_sync_group_request_v0),
    1: Layout(_encode_sync_group_request_v0, _decode_sync_group_request_v0),
    2: Layout(_encode_sync_group_request_v0, _decode_sync_group_request_v0),
    3: Layout(_encode_sync_group_request_v3, _decode_sync_group_request_v3),
    4: Layout(_encode_sync_group_request_v4, _decode_sync_group_request_v4),
    5: Layout(_encode_sync_group_request_v5, _decode_sync_group_request_v5),
}
