"""The client and server over real sockets: ordering, reconnection, rejected requests and interoperability."""

import asyncio
import struct
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.codec import decode
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.frames import read_frame
from pytest_kcontroller.wire.headers import response_body
from pytest_kcontroller.wire.messages import (
    APIS,
    ApiKey,
    StopReplicaRequest,
    UpdateMetadataRequest,
    UpdateMetadataResponse,
)
from pytest_kcontroller.wire.rejections import nearest_version
from pytest_kcontroller.wire.server import Handler, Service, serve
from tests.tools.waiting import wait_until_async
from tests.tools.wire_messages import OtherApiVersionsRequest, OtherApiVersionsResponse

LOOPBACK = Address("127.0.0.1", 0)
MIN_VERSIONS = {ApiKey.UPDATE_METADATA: 8}
Body = Callable[[SocketTransport, Address, list[str]], Awaitable[None]]


def with_server(handlers: dict[int, Handler], body: Body) -> None:
    async def main() -> None:
        transport, rejected = SocketTransport(), list[str]()
        service = Service(handlers=handlers, min_versions=MIN_VERSIONS, on_rejected=rejected.append)

        serving: list[Stream] = []

        async def accept(stream: Stream) -> None:
            serving.append(stream)
            try:
                await serve(stream, service)
            finally:
                serving.remove(stream)

        listening = await transport.listen(LOOPBACK, accept)
        try:
            async with within(scaled(20)):
                await body(transport, listening.address, rejected)
        finally:
            await listening.close()
        await wait_until_async(lambda: not serving)
        for _ in range(5):  # let the loop release the closed sockets
            await asyncio.sleep(0)

    asyncio.run(main())


def update(epoch: int) -> Any:
    return UpdateMetadataRequest(
        controller_id=1, controller_epoch=epoch, broker_epoch=-1, topic_states=[], live_brokers=[]
    )


async def echo_epoch(request: Any) -> Any:
    """Returns the request's controller epoch as the error code, so that responses can be told apart."""
    return UpdateMetadataResponse(error_code=request.controller_epoch)


def test_each_request_gets_its_own_response() -> None:
    async def body(transport: SocketTransport, address: Address, rejected: list[str]) -> None:
        client = RequestClient(transport, address)
        responses = await asyncio.gather(*(client.request(update(n)) for n in range(50)))
        assert [response.error_code for response in responses] == list(range(50))
        client.close()
        assert rejected == []

    with_server({ApiKey.UPDATE_METADATA: echo_epoch}, body)


def test_late_response_is_not_taken_for_the_next_one() -> None:
    slow = asyncio.Event()

    async def handler(request: Any) -> Any:
        if request.controller_epoch == 1:
            await slow.wait()
        return await echo_epoch(request)

    async def body(transport: SocketTransport, address: Address, _: list[str]) -> None:
        client = RequestClient(transport, address)
        with pytest.raises(ConnectionClosedError, match="did not answer UpdateMetadataRequest"):
            await client.request(update(1), timeout_us=50_000)
        slow.set()
        assert (await client.request(update(2))).error_code == 2
        client.close()

    with_server({ApiKey.UPDATE_METADATA: handler}, body)


def test_unsupported_or_malformed_request_closes_the_connection() -> None:
    async def body(transport: SocketTransport, address: Address, rejected: list[str]) -> None:
        client = RequestClient(transport, address)
        with pytest.raises(ConnectionClosedError):
            await client.request(
                StopReplicaRequest(controller_id=1, controller_epoch=1, broker_epoch=1, topic_states=[])
            )
        stream = await transport.connect(address)
        stream.write(struct.pack(">ihhi", 8, ApiKey.UPDATE_METADATA, 8, 7))
        with pytest.raises(ConnectionClosedError):
            await read_frame(stream)
        stream.close()
        assert "an unsupported request (API 5, version 4)" in rejected[0]
        assert "a malformed UPDATE_METADATA request in version 8" in rejected[1]
        stream = await transport.connect(address)
        stream.write(struct.pack(">ihhi", 8, ApiKey.UPDATE_METADATA, -1, 7))
        with pytest.raises(ConnectionClosedError):
            await read_frame(stream)
        stream.close()
        assert "an unsupported request (API 6, version -1)" in rejected[2]

    with_server({ApiKey.UPDATE_METADATA: echo_epoch}, body)


UNSUPPORTED = [
    (api.key, version)
    for api in APIS.values()
    for version in (MIN_VERSIONS.get(api.key, api.min_version) - 1, api.max_version + 1)
    if version >= 0 and api.key != ApiKey.API_VERSIONS
]


@pytest.mark.parametrize(("key", "version"), UNSUPPORTED)
def test_unsupported_version_is_answered_in_the_nearest_version(key: ApiKey, version: int) -> None:
    """The connection stays open."""
    api = APIS[key]
    response_version, tagged = nearest_version(api, version), version >= api.flexible_from

    async def body(transport: SocketTransport, address: Address, rejected: list[str]) -> None:
        stream = await transport.connect(address)
        for number in (7, 8):
            stream.write(struct.pack(">ihhi", 9, key, version, number) + b"?")
            payload = await read_frame(stream)
            assert int.from_bytes(payload[:4], "big") == number
            response = decode(api.response, payload, response_version, response_body(payload, tagged=tagged))
            assert f"error_code={int(ErrorCode.UNSUPPORTED_VERSION)}" in repr(response)
        stream.close()
        assert rejected == []

    with_server({key: echo_epoch}, body)


@pytest.mark.parametrize(("requested", "response_version", "error"), [(0, 0, 0), (3, 3, 0), (4, 4, 0), (9, 0, 35)])
def test_any_client_can_read_the_supported_versions(requested: int, response_version: int, error: int) -> None:
    async def body(transport: SocketTransport, address: Address, _: list[str]) -> None:
        request = OtherApiVersionsRequest(client_software_name="x", client_software_version="1")
        request.with_header(5, "x")
        frame = bytearray(request.encode(version=min(requested, 4), header=True, framed=True))
        frame[6:8] = struct.pack(">h", requested)
        stream = await transport.connect(address)
        stream.write(bytes(frame))
        response = OtherApiVersionsResponse.decode(await read_frame(stream), version=response_version, header=True)
        assert response.header.correlation_id == 5
        assert response.error_code == error
        supported = [(api.api_key, api.min_version, api.max_version) for api in response.api_keys]
        assert supported == [(6, 8, 8), (18, 0, 4)]
        stream.close()

    with_server({ApiKey.UPDATE_METADATA: echo_epoch}, body)
