"""Metadata: returns the brokers, the controller and the partition leaders from the metadata cache.

Sources: kafka.server.KafkaApis.handleTopicMetadataRequest, kafka.server.metadata.ZkMetadataCache (3.9).
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from pytest_kcontroller.broker.clients.context import ClientContext
from pytest_kcontroller.broker.clients.missing_topics import INTERNAL, handle_missing
from pytest_kcontroller.broker.clients.operations import CLUSTER_OPERATIONS, NOT_REQUESTED, TOPIC_OPERATIONS
from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.topic_names import is_topic_name
from pytest_kcontroller.wire.codec import encode_once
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

FIRST_VERSION_WITH_IDS = 12
"""The first version that can identify topics by id. Versions 10 and 11 have the fields, but must not use them."""


async def handle(context: ClientContext, request: MetadataRequest) -> MetadataResponse:
    cache = context.state.metadata
    if request.topics is None or (request.version == 0 and not request.topics):  # version 0 has no null
        topics = [_known(cache, name, request.version) for name in sorted(cache.topics)]
    else:
        topics = await _requested(context, request, request.topics)
    if request.include_topic_authorized_operations:
        topics = [
            topic if topic.name is None else replace(topic, topic_authorized_operations=TOPIC_OPERATIONS)
            for topic in topics
        ]
    return MetadataResponse(
        brokers=[
            MetadataResponseBroker(node_id=b.id, host=b.address.host, port=b.address.port, rack=b.rack)
            for b in context.brokers()
        ],
        cluster_id=context.cluster_id,
        controller_id=context.controller,
        topics=topics,
        cluster_authorized_operations=CLUSTER_OPERATIONS
        if request.include_cluster_authorized_operations
        else NOT_REQUESTED,
    )


async def _requested(
    context: ClientContext, request: MetadataRequest, topics: Sequence[MetadataRequestTopic]
) -> list[MetadataResponseTopic]:
    """Returns each topic once. As in Kafka, a request with topic ids gets only those topics."""
    cache = context.state.metadata
    version = request.version
    ids = dict.fromkeys(topic.topic_id for topic in topics if topic.topic_id != ZERO_TOPIC_ID)
    if version < FIRST_VERSION_WITH_IDS and (ids or any(topic.name is None for topic in topics)):
        return [_unknown(topic.name or "", ErrorCode.INVALID_REQUEST, topic.topic_id) for topic in topics]
    if ids:
        return [
            _unknown(None, ErrorCode.UNKNOWN_TOPIC_ID, topic_id)
            if (name := cache.topic_of_id(topic_id)) is None
            else _known(cache, name, version)
            for topic_id in ids
        ]
    names = dict.fromkeys(topic.name or "" for topic in topics)
    missing = [name for name in names if name not in cache.topics and is_topic_name(name)]
    errors = await handle_missing(context, missing) if missing and request.allow_auto_topic_creation else {}

    def describe(name: str) -> MetadataResponseTopic:
        if name in errors:
            return _unknown(name, errors[name])
        if name in cache.topics:
            return _known(cache, name, version)
        is_valid = is_topic_name(name)
        return _unknown(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if is_valid else ErrorCode.INVALID_TOPIC_EXCEPTION)

    return [describe(name) for name in names]


def _unknown(name: str | None, error: ErrorCode, topic_id: bytes = ZERO_TOPIC_ID) -> MetadataResponseTopic:
    return MetadataResponseTopic(
        error_code=int(error), name=name, topic_id=topic_id, is_internal=name in INTERNAL, partitions=[]
    )


def _known(cache: MetadataCache, name: str, version: int) -> MetadataResponseTopic:
    if (name, version) not in cache.described:
        topic = MetadataResponseTopic(
            error_code=int(ErrorCode.NONE),
            name=name,
            topic_id=cache.topic_id(name),
            is_internal=name in INTERNAL,
            partitions=_partitions(cache, cache.topics[name], version),
        )
        cache.described[name, version] = encode_once(topic)
    return cache.described[name, version]


def _partitions(
    cache: MetadataCache, entries: Mapping[int, UpdateMetadataPartitionState], version: int
) -> list[MetadataResponsePartition]:
    found: list[MetadataResponsePartition] = []
    for number, entry in sorted(entries.items()):
        error, leader = ErrorCode.NONE, entry.leader
        replicas = tuple(entry.replicas)
        isr = tuple(entry.isr)
        if version == 0:  # these clients do not expect replicas that are missing from the broker list
            replicas, isr = (tuple(broker for broker in brokers if cache.live(broker)) for brokers in (replicas, isr))
        if not cache.live(leader):
            error = ErrorCode.LEADER_NOT_AVAILABLE
            leader = NO_LEADER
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
