# Generated from wire/schemas by `make generated`. Do not edit.
"""ListGroupsRequest (API key 16)."""

from dataclasses import dataclass, field

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.list_groups_response import ListGroupsResponse
from pytest_kcontroller.wire.primitives import NO_TAGS, read_array, read_string, skip_tagged_fields, strings


@dataclass(slots=True, kw_only=True, repr=False)
class ListGroupsRequest(Request[ListGroupsResponse]):
    """Client to broker: list the groups that it coordinates. Built-in nodes do not serve it."""

    API_KEY = 16
    states_filter: list[str]
    types_filter: list[str] = field(default_factory=list)


def _encode_list_groups_request_v4(m: ListGroupsRequest, write: Write) -> None:
    write(strings(m.states_filter))
    write(NO_TAGS)


def _decode_list_groups_request_v4(data: bytes, at: int) -> tuple[ListGroupsRequest, int]:
    m = object.__new__(ListGroupsRequest)
    m.types_filter = []
    m.states_filter, at = read_array(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_list_groups_request_v5(m: ListGroupsRequest, write: Write) -> None:
    write(strings(m.states_filter))
    write(strings(m.types_filter))
    write(NO_TAGS)


def _decode_list_groups_request_v5(data: bytes, at: int) -> tuple[ListGroupsRequest, int]:
    m = object.__new__(ListGroupsRequest)
    m.states_filter, at = read_array(read_string, data, at)
    m.types_filter, at = read_array(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


ListGroupsRequest.LAYOUTS = {
    4: Layout(_encode_list_groups_request_v4, _decode_list_groups_request_v4),
    5: Layout(_encode_list_groups_request_v5, _decode_list_groups_request_v5),
}
