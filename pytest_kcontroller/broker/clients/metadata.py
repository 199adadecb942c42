"""Metadata: returns the brokers, the controller and the partition leaders from the metadata cache.

It never creates topics, like Kafka with auto.create.topics.enable=false. Sources:
kafka.server.KafkaApis.handleTopicMetadataRequest, kafka.server.metadata.ZkMetadataCache (3.9).
"""

from __future__ import annotations

from collections.abc import Mapping

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.topic_names import is_topic_name
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
    UpdateMetadataPartitionState,
)
from pytest_kcontroller.wire.topic_ids import ZERO_TOPIC_ID

INTERNAL = ("__consumer_offsets", "__transaction_state")
"""Kafka's internal topics (org.apache.kafka.common.internals.Topic), which clients hide."""
FIRST_VERSION_WITH_NULL_NAME = 12
"""The first version whose response allows a null topic name."""


async def handle(context: ClientContext, request: MetadataRequest) -> MetadataResponse:
    cache = context.state.metadata
    if request.topics is None or (request.version == 0 and not request.topics):  # version 0 has no null
        topics = [_known(cache, name, request.version) for name in sorted(cache.topics)]
    else:
        topics = [_topic(cache, requested, request.version) for requested in request.topics]
    return MetadataResponse(
        brokers=[
            MetadataResponseBroker(node_id=b.id, host=b.address.host, port=b.address.port, rack=b.rack)
            for b in context.brokers()
        ],
        cluster_id=context.cluster_id,
        controller_id=context.controller,
        topics=topics,
    )


def _topic(cache: MetadataCache, requested: MetadataRequestTopic, version: int) -> MetadataResponseTopic:
    if requested.name is None:
        if (name := cache.topic_of_id(requested.topic_id)) is not None:
            return _known(cache, name, version)
        no_id = requested.topic_id == ZERO_TOPIC_ID
        error = ErrorCode.INVALID_TOPIC_EXCEPTION if no_id else ErrorCode.UNKNOWN_TOPIC_ID
        return _unknown(None if version >= FIRST_VERSION_WITH_NULL_NAME else "", requested.topic_id, error)
    if requested.name in cache.topics:
        return _known(cache, requested.name, version)
    invalid = not is_topic_name(requested.name)
    error = ErrorCode.INVALID_TOPIC_EXCEPTION if invalid else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return _unknown(requested.name, requested.topic_id, error)


def _unknown(name: str | None, topic_id: bytes, error: ErrorCode) -> MetadataResponseTopic:
    return MetadataResponseTopic(error_code=int(error), name=name, topic_id=topic_id, partitions=[])


def _known(cache: MetadataCache, name: str, version: int) -> MetadataResponseTopic:
    return MetadataResponseTopic(
        error_code=int(ErrorCode.NONE),
        name=name,
        topic_id=cache.topic_id(name),
        is_internal=name in INTERNAL,
        partitions=_partitions(cache, cache.topics[name], version),
    )


def _partitions(
    cache: MetadataCache, entries: Mapping[int, UpdateMetadataPartitionState], version: int
) -> list[MetadataResponsePartition]:
    found: list[MetadataResponsePartition] = []
    for number, entry in sorted(entries.items()):
        error, leader = ErrorCode.NONE, entry.leader
        replicas, isr = tuple(entry.replicas), tuple(entry.isr)
        if version == 0:  # these clients do not expect replicas that are missing from the broker list
            replicas, isr = (tuple(broker for broker in each if cache.live(broker)) for each in (replicas, isr))
        if not cache.live(leader):
            error, leader = ErrorCode.LEADER_NOT_AVAILABLE, NO_LEADER
        elif len(replicas) < len(entry.replicas) or len(isr) < len(entry.isr):
            error = ErrorCode.REPLICA_NOT_AVAILABLE
        found.append(
            MetadataResponsePartition(
                error_code=int(error),
                partition_index=number,
                leader_id=leader,
                leader_epoch=entry.leader_epoch,
                replica_nodes=replicas,
                isr_nodes=isr,
                offline_replicas=tuple(entry.offline_replicas),
            )
        )
    return found
