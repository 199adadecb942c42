"""Per broker: one queue, one connection and one request in flight, which keeps order (ControllerChannelManager)."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, Protocol

from pytest_kcontroller.model.cluster import Address, Broker
from pytest_kcontroller.runtime.holds import SENDER, Holds, sender
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Clock, ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient

RETRY_US = 100_000
ResponseCallback = Callable[[int, Any, Any], None]
"""Called with (broker, request, response), in request order."""


class ChannelManager(Protocol):
    """Sends a controller's requests to brokers. A running node uses `Channels`."""

    @property
    def unanswered(self) -> int:
        """The number of requests that are queued or in flight."""
        ...

    def add(self, broker: Broker) -> None:
        """Opens a channel to the broker."""
        ...

    def remove(self, broker: int) -> None:
        """Closes the broker's channel and drops its queued requests."""
        ...

    def move(self, broker: Broker) -> None:
        """Redirects a broker's channel, with its queued requests, to a new address. The broker epoch is unchanged."""
        ...

    def close(self) -> None:
        """Removes all brokers when the controller resigns."""
        ...

    def send(self, broker: int, request: Any) -> None:
        """Queues `request`, or drops it if `broker` has no channel."""
        ...


ChannelFactory = Callable[[ResponseCallback], ChannelManager]
"""Creates the channel manager of a newly elected controller."""


class _Queue:
    """The requests to one broker, in order. The first stays queued until it has a response, even if its sender changes."""

    def __init__(self) -> None:
        self._requests: deque[Any] = deque()
        self._not_empty = asyncio.Event()

    def __len__(self) -> int:
        return len(self._requests)

    def put(self, request: Any) -> None:
        self._requests.append(request)
        self._not_empty.set()

    async def first(self) -> Any:
        """Waits for a request and returns it without removing it."""
        await self._not_empty.wait()
        return self._requests[0]

    def drop_first(self) -> None:
        self._requests.popleft()
        if not self._requests:
            self._not_empty.clear()


class Channels:
    """The active controller's network channels to the brokers."""

    def __init__(
        self,
        tasks: Nursery,
        transport: Transport,
        clock: Clock,
        address_of: Callable[[Broker], Address],
        on_response: ResponseCallback,
        *,
        timeout_us: int,
        holds: Holds,
    ) -> None:
        self._tasks = tasks
        self._transport = transport
        self._clock = clock
        self._address_of = address_of
        self._on_response = on_response
        self._timeout_us = timeout_us
        self._holds = holds
        self._queues: dict[int, _Queue] = {}
        self._senders: dict[int, asyncio.Task[Any]] = {}

    @property
    def unanswered(self) -> int:
        return sum(map(len, self._queues.values()))

    def add(self, broker: Broker) -> None:
        self._queues[broker.id] = _Queue()
        self._start(broker)

    def remove(self, broker: int) -> None:
        self._queues.pop(broker, None)
        if (sender := self._senders.pop(broker, None)) is not None:
            sender.cancel()

    def move(self, broker: Broker) -> None:
        """Redirects a broker's channel and resends the request in flight, because the old address may never respond."""
        self._senders.pop(broker.id).cancel()
        self._start(broker)

    def close(self) -> None:
        for broker in sorted(self._senders):
            self.remove(broker)

    def send(self, broker: int, request: Any) -> None:
        if (queue := self._queues.get(broker)) is not None:
            queue.put(request)

    def _start(self, broker: Broker) -> None:
        sending = self._send_all(broker, self._queues[broker.id])
        self._senders[broker.id] = self._tasks.start(sending, name=f"channel {broker.id}")

    async def _send_all(self, broker: Broker, queue: _Queue) -> None:
        client = RequestClient(self._transport, self._address_of(broker), client_id="controller")
        points = (SENDER, sender(broker.id))
        try:
            while True:
                request = await queue.first()
                for point in points:
                    await self._holds.reach(point)
                response = await self._send_with_retries(client, request)
                queue.drop_first()
                self._on_response(broker.id, request, response)
        finally:
            client.close()

    async def _send_with_retries(self, client: RequestClient, request: Any) -> Any:
        while True:
            try:
                return await client.request(request, timeout_us=self._timeout_us)
            except ConnectionClosedError:
                await self._clock.sleep_us(RETRY_US)
