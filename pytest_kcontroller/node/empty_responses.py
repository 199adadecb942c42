"""A controller-only node's responses to the requests that an admin client sends to every broker, and then merges.

A relayed response would list one broker's groups, transactions or logs twice. These APIs have no schemas here, because
the requests need no decoding and the responses are constant. Source: the message definitions of Kafka 3.9.
"""

import struct
from collections.abc import Callable, Mapping

from pytest_kcontroller.wire.headers import framed_response
from pytest_kcontroller.wire.primitives import NO_TAGS

_NO_THROTTLE = bytes(4)
_NO_ERROR = bytes(2)
_UNKNOWN_SIZES = struct.pack(">qq", -1, -1)
_LOG_DIR = b"/controller-only"


def _length(count: int, flexible: bool, layout: str = ">i") -> bytes:
    """Encodes the length of a short array, or with the layout `>h` that of a short string."""
    return bytes([count + 1]) if flexible else struct.pack(layout, count)


def _list_groups(version: int, flexible: bool) -> bytes:
    throttle = _NO_THROTTLE if version >= 1 else b""
    return throttle + _NO_ERROR + _length(0, flexible)


def _describe_log_dirs(version: int, flexible: bool) -> bytes:
    """Lists one empty directory, because Kafka's Java client takes an empty list for an authorization failure."""
    error = _NO_ERROR if version >= 3 else b""
    path = _length(len(_LOG_DIR), flexible, ">h") + _LOG_DIR
    sizes = _UNKNOWN_SIZES if version >= 4 else b""
    directory = _NO_ERROR + path + _length(0, flexible) + sizes + (NO_TAGS if flexible else b"")
    return _NO_THROTTLE + error + _length(1, flexible) + directory


def _list_transactions(_version: int, flexible: bool) -> bytes:
    unknown_filters = transactions = _length(0, flexible)
    return _NO_THROTTLE + _NO_ERROR + unknown_filters + transactions


_RESPONSES: Mapping[int, tuple[int, Callable[[int, bool], bytes]]] = {
    16: (3, _list_groups),
    35: (2, _describe_log_dirs),
    66: (0, _list_transactions),
}
"""API key -> its first flexible version, and the encoder of its response's fields."""


def empty_response(key: int, version: int, payload: bytes) -> bytes | None:
    """Returns the framed response to the request in `payload`, or None if its API is not one of these."""
    if key not in _RESPONSES:
        return None
    flexible_from, encode = _RESPONSES[key]
    flexible = version >= flexible_from
    body = encode(version, flexible) + (NO_TAGS if flexible else b"")
    return framed_response(int.from_bytes(payload[4:8], "big", signed=True), body, tagged=flexible)
