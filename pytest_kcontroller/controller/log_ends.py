"""Requests the ends of the replicas' logs from the brokers, for a selector that declares `needs_log_ends`.

Kafka's ZooKeeper controller has no such step. KIP-966 proposes one for unclean recovery.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial

from pytest_kcontroller.controller.kafka_log_ends import ANY_REPLICA, LATEST, read_kafka_log_ends, with_inferred_epochs
from pytest_kcontroller.model.cluster import Address, Broker, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import LogEnd
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic

TIMEOUT_US = 1_000_000
"""The longest delay of an election by built-in brokers. The controller handles no other event meanwhile."""


class LogEndReader:
    """Reads from all brokers in parallel. It bypasses the channels, which retry a request forever."""

    def __init__(self, transport: Transport, address_of: Callable[[Broker], Address], *, on_kafka: bool) -> None:
        self._on_kafka = on_kafka
        self._transport = transport
        self._address_of = address_of

    async def read(
        self, replicas: Mapping[Broker, Sequence[TopicPartition]], states: Mapping[TopicPartition, LeaderAndIsr]
    ) -> dict[TopicPartition, dict[int, LogEnd]]:
        """Returns partition -> broker -> log end. Omits a replica whose broker responds late or with an error."""
        ends: dict[TopicPartition, dict[int, LogEnd]] = {}
        read_from = partial(self._read_from_kafka, states) if self._on_kafka else self._read_from
        async with Nursery() as tasks:
            reads = {
                broker.id: tasks.start(read_from(broker, tps), name=f"log ends {broker.id}")
                for broker, tps in replicas.items()
            }
            for broker_id, read in reads.items():
                for tp, end in (await read).items():
                    ends.setdefault(tp, {})[broker_id] = end
        if self._on_kafka:
            return {tp: with_inferred_epochs(by_broker) for tp, by_broker in ends.items()}
        return ends

    async def _read_from_kafka(
        self, states: Mapping[TopicPartition, LeaderAndIsr], broker: Broker, tps: Sequence[TopicPartition]
    ) -> dict[TopicPartition, LogEnd]:
        with closing(RequestClient(self._transport, self._address_of(broker), client_id="controller")) as client:
            return await read_kafka_log_ends(client, {tp: states[tp].leader_epoch for tp in tps})

    async def _read_from(self, broker: Broker, tps: Sequence[TopicPartition]) -> dict[TopicPartition, LogEnd]:
        """A built-in broker answers ListOffsets with the epoch of its last record."""
        by_topic: dict[str, list[ListOffsetsPartition]] = {}
        for topic, number in tps:
            by_topic.setdefault(topic, []).append(ListOffsetsPartition(partition_index=number, timestamp=LATEST))
        topics = [ListOffsetsTopic(name=topic, partitions=partitions) for topic, partitions in by_topic.items()]
        client = RequestClient(self._transport, self._address_of(broker), client_id="controller")
        try:
            response = await client.request(
                ListOffsetsRequest(replica_id=ANY_REPLICA, topics=topics), timeout_us=TIMEOUT_US
            )
        except ConnectionClosedError:
            return {}
        finally:
            client.close()
        return {
            TopicPartition(topic.name, entry.partition_index): LogEnd(entry.leader_epoch, entry.offset)
            for topic in response.topics
            for entry in topic.partitions
            if entry.error_code == ErrorCode.NONE
        }
