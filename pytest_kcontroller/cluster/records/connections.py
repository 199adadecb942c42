"""A client's connection to one node, with the API versions that both sides support."""

from collections.abc import Iterator
from contextlib import contextmanager

from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, Cluster
from pytest_kcontroller.cluster.records.errors import ClientError
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.headers import HARNESS_CLIENT
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import APIS, ApiKey, ApiVersionsRequest

FIRST_PRODUCE_VERSION = 3
"""The first Produce version with message format v2 (Kafka 0.11, KIP-98)."""


def check_supported(cluster: Cluster) -> None:
    """Raises NotOnThisBackend unless the nodes are brokers."""
    if not cluster.has(BROKERS):
        raise NotOnThisBackend(
            "cannot produce or consume records: the nodes run your program ([system]), not Kafka brokers",
            hint="use built-in nodes or the kafka backend",
        )


class Connection:
    """Sends one request at a time over the client link of `node`. A failure closes it, and `open` connects again."""

    def __init__(self, cluster: Cluster, node: int, client_id: str) -> None:
        self.node = node
        transport, address = cluster.route(CLIENT, str(node), CLIENT_PLANE)
        prefix = HARNESS_CLIENT if isinstance(transport, SocketTransport) else ""  # sizes shape a simulated history
        self._client = RequestClient(transport, address, client_id=prefix + client_id)
        self.versions: dict[int, int] = {}
        """The newest common version of each API key. Empty while the connection is closed."""

    async def open(self, timeout_s: float) -> None:
        """Connects and negotiates versions, unless the connection is open. Raises ClientError or NotOnThisBackend."""
        if self.versions:
            return
        with self._closing_on_failure():  # every release accepts version 0
            response = await self._client.request(ApiVersionsRequest(), version=0, timeout_us=round(timeout_s * 1e6))
        if response.error_code:
            raise ClientError(response.error_code, f"node {self.node} did not list its API versions")
        versions = {
            offered.api_key: min(offered.max_version, ours.max_version)
            for offered in response.api_keys
            if (ours := APIS.get(offered.api_key)) is not None and offered.max_version >= ours.min_version
        }
        if versions.get(ApiKey.PRODUCE, -1) < FIRST_PRODUCE_VERSION:
            raise NotOnThisBackend(
                f"cannot produce or consume records: node {self.node} does not support message format v2",
                hint="use Kafka 0.11 or later",
            )
        self.versions = versions

    async def request[R: Response](self, message: Request[R], timeout_s: float, *, max_version: int | None = None) -> R:
        """Returns the response. Raises ClientError with NETWORK_EXCEPTION if none arrives."""
        await self.open(timeout_s)
        version = self._version(message.API_KEY)
        version = version if max_version is None else min(version, max_version)
        with self._closing_on_failure():
            return await self._client.request(message, version=version, timeout_us=round(timeout_s * 1e6))

    async def send[R: Response](self, message: Request[R], timeout_s: float) -> None:
        """Sends a request that has no response."""
        await self.open(timeout_s)
        version = self._version(message.API_KEY)
        with self._closing_on_failure():
            await self._client.send(message, version=version, timeout_us=round(timeout_s * 1e6))

    def close(self) -> None:
        self.versions = {}
        self._client.close()

    def _version(self, key: int) -> int:
        if key not in self.versions:
            raise ClientError(ErrorCode.UNSUPPORTED_VERSION, f"node {self.node} does not support {APIS[key].name}")
        return self.versions[key]

    @contextmanager
    def _closing_on_failure(self) -> Iterator[None]:
        try:
            yield
        except ConnectionClosedError as error:
            self.close()
            raise ClientError(ErrorCode.NETWORK_EXCEPTION, f"no response from node {self.node}: {error}") from None
        except BaseException:
            self.close()
            raise
