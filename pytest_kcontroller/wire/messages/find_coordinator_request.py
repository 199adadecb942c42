# Generated from wire/schemas by `make generated`. Do not edit.
"""FindCoordinatorRequest (API key 10)."""

from dataclasses import dataclass, field
from struct import Struct

from pytest_kcontroller.wire.message import Layout, Request, Write
from pytest_kcontroller.wire.messages.find_coordinator_response import FindCoordinatorResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    plain_string,
    read_array,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    strings,
)

_b = Struct(">b")
_bB = Struct(">bB")


@dataclass(slots=True, kw_only=True, repr=False)
class FindCoordinatorRequest(Request[FindCoordinatorResponse]):
    """Client to broker: find the coordinator of a group or a transactional id."""

    API_KEY = 10
    key: str = ""
    key_type: int = 0
    coordinator_keys: list[str] = field(default_factory=list)


def _encode_find_coordinator_request_v0(m: FindCoordinatorRequest, write: Write) -> None:
    write(plain_string(m.key))


def _decode_find_coordinator_request_v0(data: bytes, at: int) -> tuple[FindCoordinatorRequest, int]:
    m = object.__new__(FindCoordinatorRequest)
    m.key_type = 0
    m.coordinator_keys = []
    m.key, at = read_plain_string(data, at)
    return m, at


def _encode_find_coordinator_request_v1(m: FindCoordinatorRequest, write: Write) -> None:
    write(plain_string(m.key))
    write(_b.pack(m.key_type))


def _decode_find_coordinator_request_v1(data: bytes, at: int) -> tuple[FindCoordinatorRequest, int]:
    m = object.__new__(FindCoordinatorRequest)
    m.coordinator_keys = []
    m.key, at = read_plain_string(data, at)
    (m.key_type,) = _b.unpack_from(data, at)
    at += 1
    return m, at


def _encode_find_coordinator_request_v3(m: FindCoordinatorRequest, write: Write) -> None:
    write(string(m.key))
    write(_bB.pack(m.key_type, 0))


def _decode_find_coordinator_request_v3(data: bytes, at: int) -> tuple[FindCoordinatorRequest, int]:
    m = object.__new__(FindCoordinatorRequest)
    m.coordinator_keys = []
    m.key, at = read_string(data, at)
    m.key_type, tags = _bB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


def _encode_find_coordinator_request_v4(m: FindCoordinatorRequest, write: Write) -> None:
    write(_b.pack(m.key_type))
    write(strings(m.coordinator_keys))
    write(NO_TAGS)


def _decode_find_coordinator_request_v4(data: bytes, at: int) -> tuple[FindCoordinatorRequest, int]:
    m = object.__new__(FindCoordinatorRequest)
    m.key = ""
    (m.key_type,) = _b.unpack_from(data, at)
    at += 1
    m.coordinator_keys, at = read_array(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


FindCoordinatorRequest.LAYOUTS = {
    0: Layout(_encode_find_coordinator_request_v0, _decode_find_coordinator_request_v0),
    1: Layout(_encode_find_coordinator_request_v1, _decode_find_coordinator_request_v1),
    2: Layout(_encode_find_coordinator_request_v1, _decode_find_coordinator_request_v1),
    3: Layout(_encode_find_coordinator_request_v3, _decode_find_coordinator_request_v3),
    4: Layout(_encode_find_coordinator_request_v4, _decode_find_coordinator_request_v4),
    5: Layout(_encode_find_coordinator_request_v4, _decode_find_coordinator_request_v4),
    6: Layout(_encode_find_coordinator_request_v4, _decode_find_coordinator_request_v4),
}
