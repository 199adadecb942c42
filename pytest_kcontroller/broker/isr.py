"""Sends AlterPartition requests for the ISR changes of led partitions (KIP-497).

One request with all pending changes is in flight at a time. Failures are retried with backoff, against the current
controller. Source: kafka.server.DefaultAlterPartitionManager and NodeToControllerChannelManager (3.9).
"""

import asyncio

from pytest_kcontroller.broker.replicas import PendingIsr, Replica
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import BrokerIsrChanged
from pytest_kcontroller.model.history.event import by_topic
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.runtime.timeouts import Timeout, sleep_until_set, within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlterPartitionBrokerState,
    AlterPartitionPartition,
    AlterPartitionRequest,
    AlterPartitionResponse,
    AlterPartitionTopic,
)
from pytest_kcontroller.wire.topic_ids import topic_id_text, topic_uuid

INITIAL_BACKOFF_US = 50_000
MAX_BACKOFF_US = 1_000_000


class IsrSender:
    """The task that sends ISR changes. Call `wake` when a leader or the set of live brokers changes."""

    def __init__(self, state: BrokerState, transport: Transport, *, request_timeout_us: int) -> None:
        self._state = state
        self._replicas = state.replicas
        self._metadata = state.metadata
        self._transport = transport
        self._request_timeout_us = request_timeout_us
        self._wake = asyncio.Event()
        self._client: RequestClient | None = None
        self._client_key: tuple[int, int, Address] | None = None
        self._in_flight: Timeout | None = None
        """Aborts the request in flight. Closing the client does not, while the client is still connecting."""

    def wake(self) -> None:
        """Triggers a check for ISR changes, and drops the connection to a replaced controller."""
        if self._client_key is not None and self._client_key[:2] != self._controller():
            self._drop_client()
            if self._in_flight is not None:
                self._in_flight.reschedule(asyncio.get_running_loop().time())
        if self._replicas.any_under_replicated or self._state.several_dirs:
            self._wake.set()

    async def run(self) -> None:
        """Sends pending ISR changes until cancelled."""
        backoff_us = INITIAL_BACKOFF_US
        try:
            while True:
                self._wake.clear()
                pending = self._state.pending_isrs()
                if not pending:
                    backoff_us = INITIAL_BACKOFF_US
                    await self._wake.wait()
                elif await self._send(pending):
                    backoff_us = INITIAL_BACKOFF_US
                else:
                    await sleep_until_set(self._wake, backoff_us)
                    backoff_us = min(backoff_us * 2, MAX_BACKOFF_US)
        finally:
            self._drop_client()

    async def _send(self, pending: tuple[PendingIsr, ...]) -> bool:
        """Sends one request. Returns False if any change failed or has no result."""
        client = self._current_client()
        if client is None:
            return False
        try:
            async with within(None) as self._in_flight:
                response = await client.request(self._request(pending), timeout_us=self._request_timeout_us)
        except ConnectionClosedError, TimeoutError:
            return False
        finally:
            self._in_flight = None
        if response.error_code != ErrorCode.NONE:
            # NOT_CONTROLLER: the next UpdateMetadata names the new one. STALE_BROKER_EPOCH: this broker is
            # re-registering.
            return False
        return self._handle_response(pending, response)

    def _handle_response(self, pending: tuple[PendingIsr, ...], response: AlterPartitionResponse) -> bool:
        results = {
            (topic_id_text(topic.topic_id), partition.partition_index): partition
            for topic in response.topics
            for partition in topic.partitions
        }
        done = True
        changed: list[Replica] = []
        for item in pending:
            partition = results.get((item.topic_id, item.tp.partition))
            if partition is None:
                done = False
            elif partition.error_code != ErrorCode.NONE:
                self._replicas.fail(item, partition.error_code)
                done = False
            elif (replica := self._replicas.complete(item, partition)) is not None:
                changed.append(replica)
        self._state.on_replicas_changed(item.tp for item in pending)
        if changed:
            rows = ((r.tp.topic, (r.tp.partition, r.isr, r.partition_epoch)) for r in changed)
            self._state.record(BrokerIsrChanged(topics=by_topic(BrokerIsrChanged.columns, rows)))
        return done

    def _request(self, pending: tuple[PendingIsr, ...]) -> AlterPartitionRequest:
        topics: dict[str, list[AlterPartitionPartition]] = {}
        for item in pending:
            topics.setdefault(item.topic_id, []).append(
                AlterPartitionPartition(
                    partition_index=item.tp.partition,
                    leader_epoch=item.leader_epoch,
                    # Only KRaft uses the broker epochs of ISR members (KIP-903); -1 means unknown.
                    new_isr_with_epochs=[AlterPartitionBrokerState(broker_id=r, broker_epoch=-1) for r in item.isr],
                    leader_recovery_state=0,
                    partition_epoch=item.partition_epoch,
                )
            )
        return AlterPartitionRequest(
            broker_id=self._state.broker,
            broker_epoch=self._state.broker_epoch,
            topics=[
                AlterPartitionTopic(topic_id=topic_uuid(topic_id), partitions=partitions)
                for topic_id, partitions in topics.items()
            ],
        )

    def _controller(self) -> tuple[int, int]:
        return self._metadata.controller, self._metadata.controller_epoch

    def _current_client(self) -> RequestClient | None:
        """Returns a client for the controller in the metadata cache, or None if its address is unknown."""
        controller, epoch = self._controller()
        address = self._state.address_of(controller)
        if address is None:
            self._drop_client()
            return None
        if self._client is None or self._client_key != (controller, epoch, address):
            self._drop_client()
            self._client = RequestClient(self._transport, address, client_id=f"broker-{self._state.broker}")
            self._client_key = (controller, epoch, address)
        return self._client

    def _drop_client(self) -> None:
        client, self._client = self._client, None
        self._client_key = None
        if client is not None:
            client.close()
