"""The server side of a connection: decodes, handles and answers requests one at a time, in order."""

import re
import struct
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, cast

from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream
from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import ErrorCode, MalformedMessageError
from pytest_kcontroller.wire.frames import FrameLengthError, read_frame
from pytest_kcontroller.wire.headers import client_id_of, framed_response, request_body
from pytest_kcontroller.wire.message import Api, Request, Response
from pytest_kcontroller.wire.messages import APIS, ApiKey, ApiVersion, ApiVersionsRequest, ApiVersionsResponse
from pytest_kcontroller.wire.rejections import error_response, nearest_version

Handler = Callable[[Any], Awaitable[Response | None]]
"""Maps a decoded request to its response, or to None if it has none (Produce with acks=0).

Errors belong in the response; an exception closes the connection.
"""

_START = struct.Struct(">hhi")
"""The start of every request: API key, version and correlation id."""
_API_VERSIONS = ApiKey.API_VERSIONS
_SOFTWARE = re.compile(r"[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?")
"""A valid client software name or version (KIP-511)."""
_SHOWN_CHARACTERS = 100


class RequestRejectedError(Exception):
    """The request is malformed or not supported. The message describes it."""


def _ignore(*_: object) -> None:
    """The default callback."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Service:
    """The APIs that a connection serves. `handlers` maps API keys to handlers; ApiVersions needs none.

    `min_versions` restricts an API to newer versions than its schema has. `on_request` is called with each request and
    its version before it is handled. `on_rejected` is called with a description of a request that is not served.
    If `on_unsupported` is set, it gets the unsupported APIs instead, and also the unsupported versions. Its descriptions
    are the same for each retry. `intercept` gets the API key, version and payload of every request first. It returns the
    framed response, or None to leave the request to `handlers`.
    """

    handlers: Mapping[int, Handler]
    min_versions: Mapping[int, int] = field(default_factory=dict)
    on_request: Callable[[Request[Response], int], None] = _ignore
    on_rejected: Callable[[str], None] = _ignore
    on_unsupported: Callable[[str], None] | None = None
    intercept: Callable[[int, int, bytes], Awaitable[bytes | None]] | None = None

    def min_version_of(self, api: Api) -> int:
        return max(api.min_version, self.min_versions.get(api.key, 0))


async def serve(stream: Stream, service: Service) -> None:
    """Serves `stream` until it is closed.

    An unsupported version gets UNSUPPORTED_VERSION in the nearest supported version; Kafka would close the connection.
    A malformed or oversized request or an unsupported API closes the connection, as in Kafka. So does an exception in a
    handler, which is re-raised unless it is a ConnectionClosedError.
    """
    try:
        while True:
            payload = await read_frame(stream)
            if (response := await _respond(payload, service)) is not None:
                stream.write(response)
                await stream.drain()
    except FrameLengthError as error:
        service.on_rejected(str(error))
    except ConnectionClosedError:
        return
    except RequestRejectedError as reason:
        service.on_rejected(f"{stream.peer} sent {reason}")
    finally:
        stream.close()


async def _respond(payload: bytes, service: Service) -> bytes | None:
    """Returns the framed response to a request, if it has one. Raises RequestRejectedError."""
    if len(payload) < _START.size:
        raise RequestRejectedError(f"a request of {len(payload)} bytes, which is too short for a header")
    key, version, correlation_id = _START.unpack_from(payload)
    if service.intercept is not None and (framed := await service.intercept(key, version, payload)) is not None:
        return framed
    api = APIS.get(key)
    if api is None or version < 0 or (key not in service.handlers and key != _API_VERSIONS):
        if service.on_unsupported is None:
            raise RequestRejectedError(f"an unsupported request (API {key}, version {version})")
        service.on_unsupported(f"{_describe(payload, key, version)}, which is not supported")
        raise ConnectionClosedError("the request is not supported")
    if key == _API_VERSIONS:
        versions, version = _api_versions(api, payload, version, service)
        return framed_response(correlation_id, encode(versions, version), tagged=False)
    tagged = version >= api.flexible_from
    if not api.min_version <= version <= api.max_version or version < service.min_versions.get(key, 0):
        if service.on_unsupported is not None:
            supported = f"versions {service.min_version_of(api)} to {api.max_version}"
            service.on_unsupported(f"{_describe(payload, key, version)}, but only {supported} are supported")
        response = error_response(api.response, ErrorCode.UNSUPPORTED_VERSION)
        version = nearest_version(api, version)
    else:
        request = decode_request(api, payload, version)
        service.on_request(request, version)
        if (handled := await service.handlers[key](request)) is None:
            return None
        response = handled
    return framed_response(correlation_id, encode(response, version), tagged=tagged)


def _describe(payload: bytes, key: int, version: int) -> str:
    return f"client {client_id_of(payload)[:_SHOWN_CHARACTERS]!r} sent {api_name(key)} version {version}"


def decode_request(api: Api, payload: bytes, version: int) -> Request[Response]:
    """Decodes a request with its header. Raises RequestRejectedError."""
    client_id = version != 0 or api.key != ApiKey.CONTROLLED_SHUTDOWN
    try:
        at = request_body(payload, tagged=version >= api.flexible_from, client_id=client_id)
        request = decode(api.request, payload, version, at)
    except MalformedMessageError as error:
        raise RequestRejectedError(f"a malformed {api.name} request in version {version}: {error}") from error
    request.version = version
    return request


def _api_versions(api: Api, payload: bytes, version: int, service: Service) -> tuple[ApiVersionsResponse, int]:
    """Returns the response and its version. An unsupported version gets version 0, which all clients read (KIP-511)."""
    error = ErrorCode.NONE
    if api.min_version <= version <= api.max_version:
        request = cast(ApiVersionsRequest, decode_request(api, payload, version))
        software = (request.client_software_name, request.client_software_version)
        if any(software) and not all(map(_SOFTWARE.fullmatch, software)):
            return ApiVersionsResponse(error_code=ErrorCode.INVALID_REQUEST, api_keys=[]), version
    else:
        error = ErrorCode.UNSUPPORTED_VERSION
        version = 0
    served = [
        ApiVersion(api_key=key, min_version=service.min_version_of(offered), max_version=offered.max_version)
        for key, offered in sorted(APIS.items())
        if key in service.handlers or offered is api
    ]
    return ApiVersionsResponse(error_code=error, api_keys=served), version
