"""The client listener of a controller-only node.

A Kafka broker lists its controller in Metadata, and admin clients need that entry. So clients take the node for a
broker, and send it any request. The node serves those for the controller and for its own configs, reports that it has
no groups, transactions or logs, rejects what no node can serve, and relays the rest to a Kafka broker.

The relay uses the brokers' client links, as the client itself would. So it never bypasses a cut client link, and a cut
link between nodes does not affect it.
"""

import asyncio
import contextlib
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any

from pytest_kcontroller.broker.clients import CONTROLLER_ONLY_APIS
from pytest_kcontroller.broker.clients.configs import Resource
from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.node.empty_responses import empty_response
from pytest_kcontroller.node.rejected_requests import rejection
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream, Transport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.api_names import api_name
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.frames import framed, read_frame
from pytest_kcontroller.wire.headers import framed_request
from pytest_kcontroller.wire.message import Response
from pytest_kcontroller.wire.messages import APIS, ApiKey
from pytest_kcontroller.wire.server import Handler, RequestRejectedError, decode_request

CLIENT_LISTENER = "CLIENT"
PROBE_TIMEOUTS_S = (0.5, 5.0)
"""The time that a broker gets to respond to a probe: short at first, and longer if no broker was that fast."""
RESPONSE_TIMEOUT_S = 60.0
"""Longer than a client's default request timeout."""
PROPAGATION_TIMEOUT_S = 3.0
"""The longest delay of a response for the sake of a slow or unreachable broker."""
POLL_S = 0.01

_METADATA_CHANGES = (ApiKey.CREATE_TOPICS, ApiKey.DELETE_TOPICS, ApiKey.CREATE_PARTITIONS, ApiKey.ELECT_LEADERS)
_PROBE = framed_request(ApiKey.API_VERSIONS, 0, 0, b"controller-relay", b"", tagged=False)
_CONFIG_APIS = (ApiKey.DESCRIBE_CONFIGS, ApiKey.ALTER_CONFIGS, ApiKey.INCREMENTAL_ALTER_CONFIGS)
_REPLICA_WRITES = ("Produce", "AlterReplicaLogDirs")
"""Without a `rejection`, these close the connection. Relayed, they would change another node's replica."""


def with_propagation(handlers: Mapping[int, Handler], pending: Callable[[], int]) -> Mapping[int, Handler]:
    """Delays the response to a change of metadata until the controller has no `pending` requests to brokers.

    The handlers wait only for this node's cache. That is far ahead of Kafka's brokers, which serve the client next.
    """

    async def handle(handler: Handler, request: Any) -> Response | None:
        response = await handler(request)
        with contextlib.suppress(TimeoutError):
            async with within(PROPAGATION_TIMEOUT_S):
                while pending():  # noqa: ASYNC110 - the count has no event
                    await asyncio.sleep(POLL_S)
        return response

    return {**handlers, **{key: partial(handle, handlers[key]) for key in _METADATA_CHANGES}}


class Relay:
    """Relays each request on a new connection, so that a broker's failure affects only the requests in flight."""

    def __init__(
        self,
        node: int,
        controllers: Collection[int],
        metadata: MetadataCache,
        transport: Transport,
        link: Callable[[int], Address | None],
    ) -> None:
        """`link` returns the address of a broker's client proxy, or None to use its registered address."""
        self._node = node
        self._controllers = controllers
        self._metadata = metadata
        self._transport = transport
        self._link = link
        self._preferred: int | None = None
        """The broker that responded last."""

    async def intercept(self, key: int, version: int, payload: bytes) -> bytes | None:
        """Implements `Service.intercept`. Raises ConnectionClosedError if no broker responds; the client then retries."""
        if key in CONTROLLER_ONLY_APIS or self._names_own_config(key, version, payload):
            return None
        if (rejected := rejection(key, version, payload)) is not None:
            return rejected
        if api_name(key) in _REPLICA_WRITES:
            raise RequestRejectedError(f"{api_name(key)} to a controller-only node, which has no replicas")
        return empty_response(key, version, payload) or await self._forward(payload)

    async def find_broker(self) -> tuple[int, RequestClient]:
        """Returns the id of a broker that responds, and a new client for it. Raises ConnectionClosedError."""
        broker, address, stream = await self._connect()
        stream.close()
        return broker, RequestClient(self._transport, address, client_id="controller-relay")

    def _names_own_config(self, key: int, version: int, payload: bytes) -> bool:
        if key not in _CONFIG_APIS or not APIS[key].min_version <= version <= APIS[key].max_version:
            return False
        request: Any = decode_request(APIS[key], payload, version)
        own = [(kind, str(self._node)) for kind in (Resource.BROKER, Resource.BROKER_LOGGER)]
        return any((resource.resource_type, resource.resource_name) in own for resource in request.resources)

    async def _forward(self, payload: bytes) -> bytes:
        """Sends the request only once, because it may not be idempotent."""
        _, _, stream = await self._connect()
        try:
            async with within(RESPONSE_TIMEOUT_S):
                stream.write(framed(payload))
                return framed(await read_frame(stream))
        except TimeoutError:
            raise ConnectionClosedError(f"{stream.peer} did not respond to a relayed request") from None
        finally:
            stream.close()

    async def _connect(self) -> tuple[int, Address, Stream]:
        for timeout_s in PROBE_TIMEOUTS_S:
            for broker, address in self._addresses().items():
                try:
                    async with within(timeout_s):
                        stream = await self._probe(address)
                except ConnectionClosedError, TimeoutError:
                    continue
                self._preferred = broker
                return broker, address, stream
        raise ConnectionClosedError("no broker is reachable")

    async def _probe(self, address: Address) -> Stream:
        """Connects and waits for a response. A paused broker and a cut link still accept connections."""
        stream = await self._transport.connect(address)
        try:
            stream.write(_PROBE)
            await read_frame(stream)
        except BaseException:
            stream.close()
            raise
        return stream

    def _addresses(self) -> dict[int, Address]:
        """Returns the client addresses of the live brokers, the preferred one first."""
        brokers = [
            broker for number, broker in sorted(self._metadata.brokers.items()) if number not in self._controllers
        ]
        brokers.sort(key=lambda broker: broker.id != self._preferred)
        addresses = {broker.id: self._link(broker.id) or broker.address_of(CLIENT_LISTENER) for broker in brokers}
        return {broker: address for broker, address in addresses.items() if address is not None}
