# Generated from wire/schemas by `make generated`. Do not edit.
"""ListGroupsResponse (API key 16)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Response, Write
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    read_array,
    read_string,
    skip_tagged_fields,
    string,
    write_array,
    write_older_array,
)

_ih = Struct(">ih")


@dataclass(slots=True, kw_only=True, repr=False)
class ListedGroup(Entry):
    """A struct of the ListGroups API."""

    group_id: str
    protocol_type: str
    group_state: str
    group_type: str = ""


@dataclass(slots=True, kw_only=True, repr=False)
class ListGroupsResponse(Response):
    """The groups that a broker coordinates, or an error."""

    API_KEY = 16
    throttle_time_ms: int = 0
    error_code: int
    groups: list[ListedGroup]


def _encode_listed_group_v4(m: ListedGroup, write: Write) -> None:
    write(string(m.group_id))
    write(string(m.protocol_type))
    write(string(m.group_state))
    write(NO_TAGS)


def _decode_listed_group_v4(data: bytes, at: int) -> tuple[ListedGroup, int]:
    m = object.__new__(ListedGroup)
    m.encoded = None
    m.group_type = ""
    m.group_id, at = read_string(data, at)
    m.protocol_type, at = read_string(data, at)
    m.group_state, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_groups_response_v4(m: ListGroupsResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write_older_array(m.groups, _encode_listed_group_v4, write)
    write(NO_TAGS)


def _decode_list_groups_response_v4(data: bytes, at: int) -> tuple[ListGroupsResponse, int]:
    m = object.__new__(ListGroupsResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.groups, at = read_array(_decode_listed_group_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_listed_group_v5(m: ListedGroup, write: Write) -> None:
    write(string(m.group_id))
    write(string(m.protocol_type))
    write(string(m.group_state))
    write(string(m.group_type))
    write(NO_TAGS)


def _decode_listed_group_v5(data: bytes, at: int) -> tuple[ListedGroup, int]:
    m = object.__new__(ListedGroup)
    m.encoded = None
    m.group_id, at = read_string(data, at)
    m.protocol_type, at = read_string(data, at)
    m.group_state, at = read_string(data, at)
    m.group_type, at = read_string(data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_groups_response_v5(m: ListGroupsResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    write_array(m.groups, _encode_listed_group_v5, write)
    write(NO_TAGS)


def _decode_list_groups_response_v5(data: bytes, at: int) -> tuple[ListGroupsResponse, int]:
    m = object.__new__(ListGroupsResponse)
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.groups, at = read_array(_decode_listed_group_v5, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


ListedGroup.LAYOUTS = {
    4: Layout(_encode_listed_group_v4, _decode_listed_group_v4),
    5: Layout(_encode_listed_group_v5, _decode_listed_group_v5),
}
ListedGroup.NEWEST_VERSION = 5
ListGroupsResponse.LAYOUTS = {
    4: Layout(_encode_list_groups_response_v4, _decode_list_groups_response_v4),
    5: Layout(_encode_list_groups_response_v5, _decode_list_groups_response_v5),
}
