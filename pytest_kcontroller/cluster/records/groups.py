"""Reads a consumer group's committed offsets, and compares them with the logs. Each function raises ClientError."""

from collections.abc import Sequence
from dataclasses import replace

from pytest_kcontroller.cluster.records.client import Client
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.cluster.records.errors import ClientError
from pytest_kcontroller.cluster.records.fetching import DEBUGGING_ID, EARLIEST, LATEST, Source
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import ApiKey, ListedGroup, ListGroupsRequest, OffsetFetchRequest


async def fetch_offsets(coordinator: Connection, group: str, timeout_s: float) -> dict[TopicPartition, int]:
    """Returns the group's offsets in all topics. An offset in a transaction appears once that is committed."""
    response = await coordinator.request(OffsetFetchRequest(group_id=group, topics=None), timeout_s)
    if response.error_code:
        raise ClientError(response.error_code, f"node {coordinator.node} did not return the offsets of {group!r}")
    offsets = {}
    for topic in response.topics:
        for partition in topic.partitions:
            if partition.committed_offset >= 0:
                offsets[TopicPartition(topic.name, partition.partition_index)] = partition.committed_offset
    return offsets


async def is_share_group(coordinator: Connection, group: str, timeout_s: float) -> bool:
    """Whether a member has joined it as a share group (KIP-932), for which Kafka returns no offsets and no error."""
    groups = await list_groups(coordinator, timeout_s)
    return any(listed.group_id == group and listed.group_type.lower() == "share" for listed in groups)


async def list_groups(broker: Connection, timeout_s: float) -> Sequence[ListedGroup]:
    """Returns the groups that the broker coordinates."""
    await broker.open(timeout_s)
    if ApiKey.LIST_GROUPS not in broker.versions:
        return ()
    response = await broker.request(ListGroupsRequest(states_filter=[], types_filter=[]), timeout_s)
    if response.error_code:
        raise ClientError(response.error_code, f"node {broker.node} did not list its groups")
    return response.groups


async def lag_reason(client: Client, partition: TopicPartition, committed: int | None) -> str | None:
    """Says why a group with this offset has not finished the partition, or returns None.

    Many clients commit only up to their last record, so transaction markers and aborted records may follow the offset.
    """
    async with client.leader(partition) as (leader, epoch):
        source = Source(leader, partition, client.request_timeout_s, epoch)
        start = await source.list_offset(EARLIEST)
        # The log end, because a record with acks=1 may lie above the high watermark.
        end = await replace(source, replica_id=DEBUGGING_ID).list_offset(LATEST)
        if start == end:
            return None
        progress = "no offset" if committed is None else f"offset {committed}"
        lag = f"it has committed {progress} of {partition}, which ends at {end}"
        position = max(start, committed or 0)
        if position > end:  # after a truncation, the consumer may read the log again
            return lag
        while position < end:
            fetched = await replace(source, read_committed=True).fetch(position, max_wait_s=0)
            if fetched.records:
                return lag
            if fetched.next_offset == position:
                return f"{lag}; at offset {position}, a transaction is open or too few replicas have the records"
            position = fetched.next_offset
        return None
