"""Reads whole logs in chunks: the committed records from the leader, or the log of one replica.

In every function, `timeout_s` limits the time without progress, and its expiry raises ClientError.
"""

from collections.abc import AsyncIterator
from dataclasses import replace
from functools import partial

from pytest_kcontroller.cluster.records.client import Client
from pytest_kcontroller.cluster.records.errors import ClientError, retrying
from pytest_kcontroller.cluster.records.fetching import DEBUGGING_ID, LATEST, Fetched, Source
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode


async def read_log(
    client: Client, partition: TopicPartition, *, offset: int = 0, timeout_s: float = 10.0, read_committed: bool = False
) -> AsyncIterator[Fetched]:
    """Yields the leader's records from `offset` to the high watermark at the start, in at least one chunk.

    With `read_committed`, it skips aborted transactions and stops before the first open one.
    """
    end: int | None = None

    async def next_chunk(position: int) -> tuple[Fetched, int]:
        async with client.leader(partition) as (leader, epoch):
            source = Source(leader, partition, client.request_timeout_s, epoch, read_committed=read_committed)
            # A new leader's Fetch response can have a stale high watermark, but ListOffsets waits for it (KIP-207).
            until = await source.list_offset(LATEST) if end is None else end
            return await _chunk(source, position, until), until

    while True:
        fetched, end = await retrying(partial(next_chunk, offset), timeout_s)
        yield fetched
        if fetched.last:
            return
        offset = fetched.next_offset


async def read_replica(
    client: Client, partition: TopicPartition, node: int, *, offset: int = 0, timeout_s: float = 10.0
) -> AsyncIterator[Fetched]:
    """Yields the records of the replica on `node` from `offset` to its log end at the start, in at least one chunk.

    Apache Kafka serves only records below the replica's high watermark, so the read waits for that to reach the end.
    """
    source = _replica(client, partition, node)
    end = await log_end_offset(client, partition, node, timeout_s=timeout_s)
    while True:
        fetched = await retrying(partial(_chunk, source, offset, end), timeout_s)
        yield fetched
        if fetched.last:
            return
        offset = fetched.next_offset


async def log_end_offset(client: Client, partition: TopicPartition, node: int, *, timeout_s: float = 10.0) -> int:
    """Returns the log end offset of the replica on `node`."""
    return await retrying(partial(_replica(client, partition, node).list_offset, LATEST), timeout_s)


def _replica(client: Client, partition: TopicPartition, node: int) -> Source:
    return Source(client.connection(node), partition, client.request_timeout_s, replica_id=DEBUGGING_ID)


async def _chunk(source: Source, offset: int, end: int) -> Fetched:
    """Returns the records at `offset`. Raises ClientError if there are none yet, although `offset` is below `end`."""
    node = source.connection.node
    if offset > end:
        return Fetched(
            offset=offset,
            next_offset=offset,
            node=node,
            leader_epoch=source.leader_epoch,
            high_watermark=end,
            last=True,
        )
    fetched = await source.fetch(offset, max_wait_s=0)
    if fetched.next_offset == offset and offset < end:
        what = f"node {node} serves {source.partition} only up to offset {offset} of {end}"
        raise ClientError(ErrorCode.OFFSET_NOT_AVAILABLE, what)
    return replace(fetched, last=fetched.next_offset >= end)
