"""Request and response headers.

Source: RequestHeader.json (versions 1 and 2) and ResponseHeader.json (versions 0 and 1) of Kafka 3.9. Flexible headers
end with tagged fields, which this module skips and never writes.
"""

import struct

from pytest_kcontroller.wire.errors import MalformedMessageError
from pytest_kcontroller.wire.primitives import NO_TAGS, skip_tagged_fields

HARNESS_CLIENT = "kcontroller."
"""Begins the ids of the harness's own clients, so that a real node can tell them from the user's."""
_REQUEST = struct.Struct(">ihhih")
_RESPONSE = struct.Struct(">ii")
_LENGTH = struct.Struct(">h")
_CLIENT_ID_AT = 8
_CORRELATION_ID_END = 4


def framed_request(
    key: int, version: int, correlation_id: int, client_id: bytes, body: bytes, *, tagged: bool = True
) -> bytes:
    end = NO_TAGS if tagged else b""
    size = _REQUEST.size - 4 + len(client_id) + len(end) + len(body)
    return b"".join((_REQUEST.pack(size, key, version, correlation_id, len(client_id)), client_id, end, body))


def framed_response(correlation_id: int, body: bytes, *, tagged: bool = True) -> bytes:
    """Frames a response. `tagged` must be false for ApiVersions, whose header never has tagged fields (KIP-511)."""
    end = NO_TAGS if tagged else b""
    return b"".join((_RESPONSE.pack(_RESPONSE.size - 4 + len(end) + len(body), correlation_id), end, body))


def request_body(payload: bytes, *, tagged: bool = True, client_id: bool = True) -> int:
    """Returns the offset of a request's body. Raises MalformedMessageError if the header is incomplete.

    `client_id` is false for the one header without that field: ControlledShutdown version 0 (Kafka 0.8).
    """
    if not client_id:
        return _CLIENT_ID_AT
    try:
        (length,) = _LENGTH.unpack_from(payload, _CLIENT_ID_AT)
    except struct.error as error:
        raise MalformedMessageError(f"truncated header: {error}") from None
    if not -1 <= length <= len(payload):
        raise MalformedMessageError(f"invalid client id length {length}")
    at = _CLIENT_ID_AT + _LENGTH.size + max(0, length)
    return _after_tags(payload, at) if tagged else at


def client_id_of(payload: bytes) -> str:
    """Returns the client id of any request, even one without a schema here. It is empty if the header has none."""
    start = _CLIENT_ID_AT + _LENGTH.size
    length = int.from_bytes(payload[_CLIENT_ID_AT:start], "big", signed=True)
    return payload[start : start + max(0, length)].decode(errors="replace")


def response_body(payload: bytes, *, tagged: bool = True) -> int:
    """Returns the offset of a response's body. Raises MalformedMessageError if the header is incomplete."""
    return _after_tags(payload, _CORRELATION_ID_END) if tagged else _CORRELATION_ID_END


def _after_tags(payload: bytes, at: int) -> int:
    try:
        return at + 1 if payload[at] == 0 else skip_tagged_fields(payload, at)
    except IndexError:
        raise MalformedMessageError("truncated header: the tagged fields are missing") from None
