"""A Kafka protocol client that sends one request at a time to one address."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import cast

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream, Transport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.errors import ErrorCode, MalformedMessageError
from pytest_kcontroller.wire.frames import read_frame
from pytest_kcontroller.wire.headers import framed_request, response_body
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import APIS, ApiKey

_API_VERSIONS = ApiKey.API_VERSIONS
_UNSUPPORTED = ErrorCode.UNSUPPORTED_VERSION.to_bytes(2, "big")


class RequestClient:
    """A connection to `address` with one request in flight. It connects on the first request and after a failure.

    An error, timeout or cancellation closes the connection, so that a late response is never taken for that of the next
    request.
    """

    def __init__(self, transport: Transport, address: Address, *, client_id: str = "kcontroller") -> None:
        self.address = address
        self._transport = transport
        self._client_id = client_id.encode()
        self._stream: Stream | None = None
        self._lock = asyncio.Lock()
        self._correlation_id = 0

    async def request[R: Response](
        self, message: Request[R], *, version: int | None = None, timeout_us: int | None = None
    ) -> R:
        """Sends `message` in `version` (default: the newest) and returns the response.

        Raises ConnectionClosedError if the connection fails or no response arrives within `timeout_us` (None: no
        timeout). The request may then have been applied or not.
        """
        return await self._guarded(self._exchange, message, version, timeout_us)

    async def send[R: Response](
        self, message: Request[R], *, version: int | None = None, timeout_us: int | None = None
    ) -> None:
        """Sends a request that has no response (Produce with acks=0). Raises ConnectionClosedError like `request`."""
        await self._guarded(self._write, message, version, timeout_us)

    async def _guarded[R: Response, T](
        self,
        step: Callable[[Request[R], int], Awaitable[T]],
        message: Request[R],
        version: int | None,
        timeout_us: int | None,
    ) -> T:
        async with self._lock:
            try:
                async with within(None if timeout_us is None else timeout_us / 1e6):
                    return await step(message, APIS[message.API_KEY].max_version if version is None else version)
            except TimeoutError:
                self.close()
                raise ConnectionClosedError(
                    f"{self.address} did not answer {type(message).__name__} in {(timeout_us or 0) // 1000} ms"
                ) from None
            except BaseException:
                self.close()
                raise

    async def _write[R: Response](self, message: Request[R], version: int) -> Stream:
        if self._stream is None:
            self._stream = await self._transport.connect(self.address)
        stream = self._stream
        api = APIS[message.API_KEY]
        self._correlation_id = (self._correlation_id + 1) % 2**31
        body = encode(message, version)
        tagged = version >= api.flexible_from
        stream.write(framed_request(api.key, version, self._correlation_id, self._client_id, body, tagged=tagged))
        await stream.drain()
        return stream

    async def _exchange[R: Response](self, message: Request[R], version: int) -> R:
        payload = await read_frame(await self._write(message, version))
        api = APIS[message.API_KEY]
        tagged = version >= api.flexible_from
        correlation_id = int.from_bytes(payload[:4], "big")
        if correlation_id != self._correlation_id:
            raise ConnectionClosedError(
                f"{self.address} answered request {correlation_id} instead of {self._correlation_id}"
            )
        try:
            at = response_body(payload, tagged=tagged and api.key != _API_VERSIONS)
            if api.key == _API_VERSIONS and payload.startswith(_UNSUPPORTED, at):
                version = 0  # this response is always in version 0 (KIP-511)
            response: Response = decode(api.response, payload, version, at)
        except MalformedMessageError as error:
            raise ConnectionClosedError(f"{self.address} sent a malformed {api.response.__name__}: {error}") from error
        return cast(R, response)

    def close(self) -> None:
        """Closes the connection; the next request opens a new one."""
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()
