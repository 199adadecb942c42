"""Reads a partition at the end of a run: the leader's committed records, and each replica's whole log."""

from collections.abc import AsyncIterator
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.history.operations import FINAL_READ, READ_REPLICA
from kcontroller_chaos.workloads._records import read_fields
from kcontroller_chaos.workloads.process import OperationRecorder
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.records import (
    Client,
    ClientError,
    Consumer,
    Fetched,
    PartitionInfo,
    log_end_offset,
    read_log,
    read_replica,
)
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import Clock

WORKLOAD = "final"
"""The `workload` of these operations."""
CATCH_UP_S = 15.0
"""How long the replicas and the high watermark get to reach the leader's log end, before KC_TIMEOUT_SCALE."""
READ_S = 5.0
"""The timeout for one chunk, before KC_TIMEOUT_SCALE."""
POLL_US = 250_000


@dataclass(frozen=True, slots=True)
class FinalRead:
    """The final reads of one partition. A read that cannot finish is recorded as failed."""

    cluster: Cluster
    clock: Clock
    recorder: OperationRecorder
    partition: TopicPartition
    process: int

    async def run(self) -> None:
        name = f"{WORKLOAD}-{self.process}"
        timeout_s = scaled(READ_S)
        with closing(Client(self.cluster, client_id=name, request_timeout_s=timeout_s / 2)) as client:
            log_end = await self._wait_for_catch_up(client)
            at_end = {} if log_end is None else {"log_end": log_end}
            await self._record(FINAL_READ, self._read_leader(client, at_end), {}, at_end)
            for node in self._running(await self._state(client)):
                chunks = read_replica(client, self.partition, node, timeout_s=timeout_s)
                await self._record(READ_REPLICA, chunks, {"node": node}, {})

    async def _read_leader(self, client: Client, at_end: dict[str, Any]) -> AsyncIterator[Fetched]:
        """If the log has offsets without a record, such as transaction markers, adds `uncommitted` to `at_end`."""
        timeout_s = scaled(READ_S)
        offsets: set[int] = set()
        async for chunk in read_log(client, self.partition, timeout_s=timeout_s):
            offsets.update(record.offset for record in chunk.records)
            if chunk.last and len(offsets) < chunk.next_offset:
                async for committed in read_log(client, self.partition, timeout_s=timeout_s, read_committed=True):
                    offsets.difference_update(record.offset for record in committed.records)
                    at_end["stable_offset"] = committed.next_offset
                at_end["uncommitted"] = sorted(offsets)
            yield chunk

    async def _wait_for_catch_up(self, client: Client) -> int | None:
        """Waits until all records are committed and on every running replica. Returns the leader's log end, if known."""
        timeout_s = scaled(READ_S)
        deadline_us = self.clock.now_us() + round(scaled(CATCH_UP_S) * 1e6)
        log_end = None
        while self.clock.now_us() < deadline_us:
            with suppress(ClientError):
                state = await self._state(client)
                if state is not None and state.leader in self.cluster.running:
                    log_end = await log_end_offset(client, self.partition, state.leader, timeout_s=timeout_s)
                    if await self._caught_up(client, state, log_end):
                        break
            await self.clock.sleep_us(POLL_US)
        return log_end

    async def _caught_up(self, client: Client, state: PartitionInfo, log_end: int) -> bool:
        """A replica outside the ISR has not caught up even at the same log end, because its log may have diverged."""
        timeout_s = scaled(READ_S)
        for node in self._running(state):
            if (
                node not in state.isr
                or await log_end_offset(client, self.partition, node, timeout_s=timeout_s) != log_end
            ):
                return False
        first = await Consumer(client, self.partition).poll(max_wait_s=0, timeout_s=timeout_s, max_bytes=1)
        return first.high_watermark == log_end

    async def _state(self, client: Client) -> PartitionInfo | None:
        try:
            return await client.partition(self.partition, timeout_s=scaled(READ_S))
        except ClientError:  # the final read fails too, and records why
            return None

    def _running(self, state: PartitionInfo | None) -> list[int]:
        return [] if state is None else [node for node in state.replicas if node in self.cluster.running]

    async def _record(
        self, f: str, chunks: AsyncIterator[Fetched], fields: dict[str, Any], at_end: dict[str, Any]
    ) -> None:
        """Records one operation per chunk. The last one also gets the fields `at_end`."""
        where = {"topic": self.partition.topic, "partition": self.partition.partition, **fields}
        operation = self.recorder.invoke(WORKLOAD, self.process, f, where | {"offset": 0})
        try:
            async for chunk in chunks:
                operation.ok(**read_fields(chunk), **({"last": True, **at_end} if chunk.last else {}))
                if not chunk.last:
                    operation = self.recorder.invoke(WORKLOAD, self.process, f, where | {"offset": chunk.next_offset})
        except ClientError as error:
            operation.fail(error.error)
