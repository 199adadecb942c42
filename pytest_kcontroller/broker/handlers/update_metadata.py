"""UpdateMetadata: updates the metadata cache with the live brokers and partition states."""

from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.cluster import LEADER_DURING_DELETE
from pytest_kcontroller.model.history import BrokerMetadata
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
    UpdateMetadataResponse,
    UpdateMetadataTopicState,
)

_Columns = dict[str, list[Any]]
_MAX_SHARED = 8192
_shared: dict[int, tuple[UpdateMetadataTopicState, _Columns]] = {}
"""Recent topics of requests with their columns, by `id`. Simulated brokers receive the same objects; see wire.codec."""


async def handle(state: BrokerState, request: UpdateMetadataRequest) -> UpdateMetadataResponse:
    if (error := state.admit(request)) == ErrorCode.NONE:
        state.metadata.update(request)
        if state.records_metadata:
            state.record(_applied(state.metadata, request))
        state.on_change()
    return UpdateMetadataResponse(error_code=error)


def _applied(cache: MetadataCache, request: UpdateMetadataRequest) -> BrokerMetadata:
    """Describes what the cache now holds, which a faulty cache may not have taken from the request."""
    topics = {
        topic.topic_name: _cached(topic, cache.topics.get(topic.topic_name, {})) for topic in request.topic_states
    }
    brokers = sorted(cache.brokers)
    return BrokerMetadata(epoch=cache.controller_epoch, controller=cache.controller, brokers=brokers, topics=topics)


def _cached(topic: UpdateMetadataTopicState, known: Mapping[int, UpdateMetadataPartitionState]) -> _Columns:
    """Returns the columns of the topic's partitions in `known`. Brokers that hold what they were sent share them."""
    entries = [known.get(entry.partition_index) for entry in topic.partition_states]
    if entries != topic.partition_states:
        return _columns(topic, entries)
    if (found := _shared.get(id(topic))) is None:
        if len(_shared) >= _MAX_SHARED:
            _shared.clear()
        found = _shared[id(topic)] = topic, _columns(topic, entries)
    return found[1]


def _columns(topic: UpdateMetadataTopicState, entries: list[UpdateMetadataPartitionState | None]) -> _Columns:
    return {
        "partition": [entry.partition_index for entry in topic.partition_states],
        "leader": [LEADER_DURING_DELETE if entry is None else entry.leader for entry in entries],
        "leader_epoch": [-1 if entry is None else entry.leader_epoch for entry in entries],
        "isr": [[] if entry is None else list(entry.isr) for entry in entries],
        "partition_epoch": [-1 if entry is None else entry.zk_version for entry in entries],
    }
