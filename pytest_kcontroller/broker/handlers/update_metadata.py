"""UpdateMetadata: updates the metadata cache with the live brokers and partition states."""

from __future__ import annotations

from typing import Any

from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.cluster import LEADER_DURING_DELETE
from pytest_kcontroller.model.history import BrokerMetadata
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import UpdateMetadataRequest, UpdateMetadataResponse


async def handle(state: BrokerState, request: UpdateMetadataRequest) -> UpdateMetadataResponse:
    if (error := state.admit(request)) == ErrorCode.NONE:
        state.metadata.update(request)
        if state.records_metadata:
            state.record(_applied(state.metadata, request))
        state.on_change()
    return UpdateMetadataResponse(error_code=error)


def _applied(cache: MetadataCache, request: UpdateMetadataRequest) -> BrokerMetadata:
    """Describes what the cache now holds, which a faulty cache may not have taken from the request."""
    topics: dict[str, dict[str, list[Any]]] = {}
    for topic in request.topic_states:
        known = cache.topics.get(topic.topic_name, {})
        numbers = [entry.partition_index for entry in topic.partition_states]
        entries = [known.get(number) for number in numbers]
        topics[topic.topic_name] = {
            "partition": numbers,
            "leader": [LEADER_DURING_DELETE if entry is None else entry.leader for entry in entries],
            "leader_epoch": [-1 if entry is None else entry.leader_epoch for entry in entries],
            "isr": [[] if entry is None else list(entry.isr) for entry in entries],
            "partition_epoch": [-1 if entry is None else entry.zk_version for entry in entries],
        }
    brokers = sorted(cache.brokers)
    return BrokerMetadata(epoch=cache.controller_epoch, controller=cache.controller, brokers=brokers, topics=topics)
