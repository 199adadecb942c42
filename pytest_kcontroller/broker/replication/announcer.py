"""Tells a follower to fetch, with BeginQuorumEpoch (KIP-595).

Kafka's followers fetch every partition from its creation. Here a follower without a log does not, so that idle
partitions cost nothing. The leader of an active partition must therefore call each follower that is not fetching.
"""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from typing import NoReturn

from pytest_kcontroller.broker.replicas import Replica
from pytest_kcontroller.broker.replication.peer import Peer, group_by_topic
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.timeouts import sleep_until_set
from pytest_kcontroller.wire.messages import BeginQuorumEpochPartition, BeginQuorumEpochRequest, BeginQuorumEpochTopic

INITIAL_BACKOFF_US = 20_000
MAX_BACKOFF_US = 500_000
REQUEST_TIMEOUT_US = 5_000_000


class Announcer:
    """The task for one follower. `unfetched` returns the led partitions that the follower is not fetching."""

    def __init__(self, follower: Peer, unfetched: Callable[[], Sequence[Replica]]) -> None:
        self._follower = follower
        self._unfetched = unfetched
        self._wake = asyncio.Event()

    def wake(self) -> None:
        """Triggers a check, and resets the backoff."""
        self._wake.set()

    async def run(self) -> NoReturn:
        """Repeats the request until the follower fetches: only a fetch proves that it has its LeaderAndIsr."""
        backoff_us = INITIAL_BACKOFF_US
        try:
            while True:
                if self._wake.is_set():
                    self._wake.clear()
                    backoff_us = INITIAL_BACKOFF_US
                if replicas := self._unfetched():
                    with contextlib.suppress(ConnectionClosedError):
                        await self._follower.request(_request(replicas), REQUEST_TIMEOUT_US)
                await sleep_until_set(self._wake, backoff_us if replicas else MAX_BACKOFF_US)
                backoff_us = min(backoff_us * 2, MAX_BACKOFF_US)
        finally:
            self._follower.close()


def _request(replicas: Sequence[Replica]) -> BeginQuorumEpochRequest:
    entries = (
        (
            r.tp,
            BeginQuorumEpochPartition(partition_index=r.tp.partition, leader_id=r.leader, leader_epoch=r.leader_epoch),
        )
        for r in replicas
    )
    return BeginQuorumEpochRequest(
        topics=[
            BeginQuorumEpochTopic(topic_name=name, partitions=partitions)
            for name, partitions in group_by_topic(entries)
        ]
    )
