"""Writes one batch in a transaction on Kafka's brokers."""

from collections.abc import Sequence
from functools import partial
from typing import Any

from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE
from pytest_kcontroller.cluster.records.client import Client
from pytest_kcontroller.cluster.records.errors import ClientError, retrying
from pytest_kcontroller.cluster.records.producer import ACKS_ALL
from pytest_kcontroller.infra.kafka_relay.causes import TRANSACTION_KEY, send_request
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import PartitionProduceData, ProduceRequest, TopicProduceData
from pytest_kcontroller.wire.messages import client_apis as messages
from pytest_kcontroller.wire.records import build_batch

TRANSACTION_TIMEOUT_MS = 60_000


class Transaction:
    """Each step is retried for `timeout_s`, and then raises ClientError."""

    def __init__(self, client: Client, partition: TopicPartition, transactional_id: str, timeout_s: float) -> None:
        self._client = client
        self._partition = partition
        self._id = transactional_id
        self._timeout_s = timeout_s

    async def write(
        self, values: Sequence[bytes | None], keys: Sequence[bytes | None], *, timestamp_ms: int, commit: bool
    ) -> int:
        """Returns the offset of the first record."""
        init = messages.InitProducerIdRequest(transactional_id=self._id, transaction_timeout_ms=TRANSACTION_TIMEOUT_MS)
        started = await self._ask_coordinator(init)
        producer = {"producer_id": started.producer_id, "producer_epoch": started.producer_epoch}
        topic = messages.AddPartitionsToTxnTopic(name=self._partition.topic, partitions=(self._partition.partition,))
        add = messages.AddPartitionsToTxnRequest(transactional_id=self._id, topics=[topic], **producer)
        await self._ask_coordinator(add)

        batch = build_batch(
            values, keys=keys, timestamp_ms=timestamp_ms, base_sequence=0, transactional=True, **producer
        )
        offset = await retrying(partial(self._produce, batch), self._timeout_s)
        await self._ask_coordinator(messages.EndTxnRequest(transactional_id=self._id, committed=commit, **producer))
        return offset

    async def _produce(self, batch: bytes) -> int:
        data = PartitionProduceData(index=self._partition.partition, records=batch)
        timeout_s = self._client.request_timeout_s
        request = ProduceRequest(
            transactional_id=self._id,
            acks=ACKS_ALL,
            timeout_ms=round(timeout_s * 1000),
            topic_data=[TopicProduceData(name=self._partition.topic, partition_data=[data])],
        )
        async with self._client.leader(self._partition) as (leader, _):
            result = (await leader.request(request, timeout_s)).responses[0].partition_responses[0]
            _check(result.error_code)
        return result.base_offset

    async def _ask_coordinator(self, request: Any) -> Any:
        async def attempt() -> Any:
            find = messages.FindCoordinatorRequest(key=self._id, key_type=TRANSACTION_KEY)
            found = await self._ask(self._client.cluster.running[0], find, version=1)
            return await self._ask(found.node_id, request, version=0)

        return await retrying(attempt, self._timeout_s)

    async def _ask(self, node: int, request: Any, *, version: int) -> Any:
        _, address = self._client.cluster.route(CLIENT, str(node), CLIENT_PLANE)
        try:
            response = await send_request(address, request, version)
        except (OSError, EOFError) as error:
            raise ClientError(ErrorCode.NETWORK_EXCEPTION, f"no response from node {node}: {error}") from None
        if isinstance(response, messages.AddPartitionsToTxnResponse):
            _check(response.results[0].results_by_partition[0].partition_error_code)
        else:
            _check(response.error_code)
        return response


def _check(code: int) -> None:
    if code:
        raise ClientError(code, "a step of a transaction failed", retriable=code == ErrorCode.CONCURRENT_TRANSACTIONS)
