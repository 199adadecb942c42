"""A controller-only node's final errors for the requests that neither it nor a Kafka broker can serve.

Relayed, they would get NOT_CONTROLLER, which clients retry, or move another node's replica.
These APIs have no schemas here. Source: the message definitions of Kafka 3.9.
"""

import struct
from collections.abc import Callable, Mapping
from functools import partial

from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.headers import framed_response, request_body
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    Numbers,
    read_array,
    read_octets,
    read_string,
    skip_tagged_fields,
    string,
    varint,
)
from pytest_kcontroller.wire.server import RequestRejectedError

_NO_THROTTLE = bytes(4)
_MECHANISM_BYTES = 1
_ITERATIONS_BYTES = 4
_INT32S = Numbers("i")


def _array(structs: list[bytes]) -> bytes:
    return varint(len(structs) + 1) + b"".join(fields + NO_TAGS for fields in structs)


def _error(api: str) -> bytes:
    reason = f"{api} needs Kafka's own controller, but this cluster has built-in `controllers`"
    return struct.pack(">h", ErrorCode.INVALID_REQUEST) + string(reason)


def _read_user(data: bytes, at: int, *, with_password: bool) -> tuple[str, int]:
    user, at = read_string(data, at)
    at += _MECHANISM_BYTES
    if with_password:
        _salt, at = read_octets(data, at + _ITERATIONS_BYTES)
        _password, at = read_octets(data, at)
    return user, skip_tagged_fields(data, at)


def _alter_user_scram_credentials(data: bytes, at: int) -> bytes:
    deleted, at = read_array(partial(_read_user, with_password=False), data, at)
    changed, _ = read_array(partial(_read_user, with_password=True), data, at)
    error = _error("AlterUserScramCredentials")
    return _array([string(user) + error for user in dict.fromkeys(deleted + changed)])


def _update_features(_data: bytes, _at: int) -> bytes:
    return _error("UpdateFeatures") + _array([])


def _reject_topic(data: bytes, at: int) -> tuple[bytes, int]:
    topic, at = read_string(data, at)
    numbers, at = _INT32S.read(data, at)
    partitions = [struct.pack(">ih", number, ErrorCode.REPLICA_NOT_AVAILABLE) for number in numbers]
    return string(topic) + _array(partitions), skip_tagged_fields(data, at)


def _reject_directory(data: bytes, at: int) -> tuple[list[bytes], int]:
    _path, at = read_string(data, at)
    topics, at = read_array(_reject_topic, data, at)
    return topics, skip_tagged_fields(data, at)


def _alter_replica_log_dirs(data: bytes, at: int) -> bytes:
    directories, _ = read_array(_reject_directory, data, at)
    return _array([topic for topics in directories for topic in topics])


_RESPONSES: Mapping[tuple[str, int], Callable[[bytes, int], bytes]] = {
    ("AlterUserScramCredentials", 0): _alter_user_scram_credentials,
    ("UpdateFeatures", 0): _update_features,
    ("UpdateFeatures", 1): _update_features,
    ("AlterReplicaLogDirs", 2): _alter_replica_log_dirs,
}
"""API and flexible version -> the encoder of the response's fields after the throttle time."""


def rejection(key: int, version: int, payload: bytes) -> bytes | None:
    """Returns the framed response, or None for any other request. Raises RequestRejectedError if it is malformed."""
    encode = _RESPONSES.get((api_name(key), version))
    if encode is None:
        return None
    try:
        fields = encode(payload, request_body(payload))
    except (IndexError, struct.error, ValueError) as error:
        raise RequestRejectedError(f"a malformed {api_name(key)} request: {error}") from None
    correlation_id = int.from_bytes(payload[4:8], "big", signed=True)
    return framed_response(correlation_id, _NO_THROTTLE + fields + NO_TAGS)
