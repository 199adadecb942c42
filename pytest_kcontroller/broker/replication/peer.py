"""A connection to another broker on the data plane."""

from collections.abc import Callable, Iterable

from pytest_kcontroller.model.cluster import Address, TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.message import Request, Response


class Peer:
    """Sends requests to the broker `id`. `address` is looked up each time, because it may change at a restart."""

    def __init__(
        self, broker: int, transport: Transport, address: Callable[[], Address | None], client_id: str
    ) -> None:
        self.id = broker
        self._transport = transport
        self._address = address
        self._client_id = client_id
        self._client: RequestClient | None = None

    async def request[R: Response](self, message: Request[R], timeout_us: int) -> R:
        """Returns the response. Raises ConnectionClosedError."""
        if (address := self._address()) is None:
            raise ConnectionClosedError(f"the address of broker {self.id} is unknown")
        if self._client is None or self._client.address != address:
            self.close()
            self._client = RequestClient(self._transport, address, client_id=self._client_id)
        return await self._client.request(message, timeout_us=timeout_us)

    def close(self) -> None:
        """Closes the connection; the next request opens a new one."""
        if self._client is not None:
            self._client.close()


def group_by_topic[T](entries: Iterable[tuple[TopicPartition, T]]) -> Iterable[tuple[str, list[T]]]:
    """Groups a request's entries by topic, in the order of their first appearance."""
    topics: dict[str, list[T]] = {}
    for tp, entry in entries:
        topics.setdefault(tp.topic, []).append(entry)
    return topics.items()
