# Generated from wire/schemas by `make generated`. Do not edit.
"""FindCoordinatorResponse (API key 10)."""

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
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_older_array,
)

_hi = Struct(">hi")
_i = Struct(">i")
_iB = Struct(">iB")
_ih = Struct(">ih")


@dataclass(slots=True, kw_only=True, repr=False)
class Coordinator(Entry):
    """A struct of the FindCoordinator API."""

    key: str = ""
    node_id: int = 0
    host: str = ""
    port: int = 0
    error_code: int = 0
    error_message: str | None = ""


@dataclass(slots=True, kw_only=True, repr=False)
class FindCoordinatorResponse(Response):
    """The coordinator's address, or an error."""

    API_KEY = 10
    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    node_id: int = 0
    host: str = ""
    port: int = 0
    coordinators: list[Coordinator] = field(default_factory=list)


def _encode_find_coordinator_response_v0(m: FindCoordinatorResponse, write: Write) -> None:
    write(_hi.pack(m.error_code, m.node_id))
    write(plain_string(m.host))
    write(_i.pack(m.port))


def _decode_find_coordinator_response_v0(data: bytes, at: int) -> tuple[FindCoordinatorResponse, int]:
    m = object.__new__(FindCoordinatorResponse)
    m.throttle_time_ms = 0
    m.error_message = ""
    m.coordinators = []
    m.error_code, m.node_id = _hi.unpack_from(data, at)
    at += 6
    m.host, at = read_plain_string(data, at)
    (m.port,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_find_coordinator_response_v1(m: FindCoordinatorResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    if m.error_message is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.error_message))
    write(_i.pack(m.node_id))
    write(plain_string(m.host))
    write(_i.pack(m.port))


def _decode_find_coordinator_response_v1(data: bytes, at: int) -> tuple[FindCoordinatorResponse, int]:
    m = object.__new__(FindCoordinatorResponse)
    m.coordinators = []
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.error_message, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    (m.node_id,) = _i.unpack_from(data, at)
    at += 4
    m.host, at = read_plain_string(data, at)
    (m.port,) = _i.unpack_from(data, at)
    at += 4
    return m, at


def _encode_find_coordinator_response_v3(m: FindCoordinatorResponse, write: Write) -> None:
    write(_ih.pack(m.throttle_time_ms, m.error_code))
    if m.error_message is None:
        write(NULL)
    else:
        write(string(m.error_message))
    write(_i.pack(m.node_id))
    write(string(m.host))
    write(_iB.pack(m.port, 0))


def _decode_find_coordinator_response_v3(data: bytes, at: int) -> tuple[FindCoordinatorResponse, int]:
    m = object.__new__(FindCoordinatorResponse)
    m.coordinators = []
    m.throttle_time_ms, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.error_message, at = read_nullable(read_string, data, at)
    (m.node_id,) = _i.unpack_from(data, at)
    at += 4
    m.host, at = read_string(data, at)
    m.port, tags = _iB.unpack_from(data, at)
    at = at + 5 if tags == 0 else skip_tagged_fields(data, at + 4)
    return m, at


def _encode_coordinator_v4(m: Coordinator, write: Write) -> None:
    write(string(m.key))
    write(_i.pack(m.node_id))
    write(string(m.host))
    write(_ih.pack(m.port, m.error_code))
    if m.error_message is None:
        write(NULL)
    else:
        write(string(m.error_message))
    write(NO_TAGS)


def _decode_coordinator_v4(data: bytes, at: int) -> tuple[Coordinator, int]:
    m = object.__new__(Coordinator)
    m.encoded = None
    m.key, at = read_string(data, at)
    (m.node_id,) = _i.unpack_from(data, at)
    at += 4
    m.host, at = read_string(data, at)
    m.port, m.error_code = _ih.unpack_from(data, at)
    at += 6
    m.error_message, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_find_coordinator_response_v4(m: FindCoordinatorResponse, write: Write) -> None:
    write(_i.pack(m.throttle_time_ms))
    write_older_array(m.coordinators, _encode_coordinator_v4, write)
    write(NO_TAGS)


def _decode_find_coordinator_response_v4(data: bytes, at: int) -> tuple[FindCoordinatorResponse, int]:
    m = object.__new__(FindCoordinatorResponse)
    m.error_code = 0
    m.error_message = ""
    m.node_id = 0
    m.host = ""
    m.port = 0
    (m.throttle_time_ms,) = _i.unpack_from(data, at)
    at += 4
    m.coordinators, at = read_array(_decode_coordinator_v4, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


Coordinator.LAYOUTS = {
    4: Layout(_encode_coordinator_v4, _decode_coordinator_v4),
    5: Layout(_encode_coordinator_v4, _decode_coordinator_v4),
    6: Layout(_encode_coordinator_v4, _decode_coordinator_v4),
}
FindCoordinatorResponse.LAYOUTS = {
    0: Layout(_encode_find_coordinator_response_v0, _decode_find_coordinator_response_v0),
    1: Layout(_encode_find_coordinator_response_v1, _decode_find_coordinator_response_v1),
    2: Layout(_encode_find_coordinator_response_v1, _decode_find_coordinator_response_v1),
    3: Layout(_encode_find_coordinator_response_v3, _decode_find_coordinator_response_v3),
    4: Layout(_encode_find_coordinator_response_v4, _decode_find_coordinator_response_v4),
    5: Layout(_encode_find_coordinator_response_v4, _decode_find_coordinator_response_v4),
    6: Layout(_encode_find_coordinator_response_v4, _decode_find_coordinator_response_v4),
}
