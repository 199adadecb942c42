"""Requests the ends of the replicas' logs from the brokers, for a selector that declares `needs_log_ends`.

Kafka's ZooKeeper controller has no such step. KIP-966 proposes one for unclean recovery.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from pytest_kcontroller.model.cluster import Address, Broker, TopicPartition
from pytest_kcontroller.model.election import LogEnd
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic

TIMEOUT_US = 1_000_000
"""The longest delay of an election. The controller handles no other event meanwhile."""
_ANY_REPLICA = -2
_LATEST = -1


class LogEndReader:
    """Sends one ListOffsets to each broker, in parallel. It bypasses the channels, which retry a request forever."""

    def __init__(self, transport: Transport, address_of: Callable[[Broker], Address]) -> None:
        self._transport = transport
        self._address_of = address_of

    async def read(
        self, replicas: Mapping[Broker, Sequence[TopicPartition]]
    ) -> dict[TopicPartition, dict[int, LogEnd]]:
        """Returns partition -> broker -> log end. Omits a replica whose broker responds late or with an error."""
        ends: dict[TopicPartition, dict[int, LogEnd]] = {}
        async with Nursery() as tasks:
            reads = {
                broker.id: tasks.start(self._read_from(broker, tps), name=f"log ends {broker.id}")
                for broker, tps in replicas.items()
            }
            for broker_id, read in reads.items():
                for tp, end in (await read).items():
                    ends.setdefault(tp, {})[broker_id] = end
        return ends

    async def _read_from(self, broker: Broker, tps: Sequence[TopicPartition]) -> dict[TopicPartition, LogEnd]:
        by_topic: dict[str, list[ListOffsetsPartition]] = {}
        for topic, number in tps:
            by_topic.setdefault(topic, []).append(ListOffsetsPartition(partition_index=number, timestamp=_LATEST))
        topics = [ListOffsetsTopic(name=topic, partitions=partitions) for topic, partitions in by_topic.items()]
        client = RequestClient(self._transport, self._address_of(broker), client_id="controller")
        try:
            response = await client.request(
                ListOffsetsRequest(replica_id=_ANY_REPLICA, topics=topics), timeout_us=TIMEOUT_US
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
