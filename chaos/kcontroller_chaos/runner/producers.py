"""Waits until the `command` clients that only produce have worked: before the faults, and again after them."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.invariants.producers_recover import ProducersRecover
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.workload import Command
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import Record, WorkloadAwaited
from pytest_kcontroller.runtime.nursery import Nursery, wait_done
from pytest_kcontroller.runtime.ports import Clock

POLL_US = 100_000


class _Application(NamedTuple):
    command: Command
    copies: list[Copy]


class Producers:
    """The `command` workloads of a run on brokers."""

    def __init__(self, cluster: Cluster, feed: Feed, clock: Clock, record: Record, invariants: Collection[str]) -> None:
        self._cluster = cluster
        self._feed = feed
        self._clock = clock
        self._record = record
        self._invariants = invariants
        self._applications: dict[str, _Application] = {}

    def add(self, workload: str, command: Command, copy: Copy) -> None:
        """Adds the workload's next copy."""
        self._applications.setdefault(workload, _Application(command, [])).copies.append(copy)

    async def wait_at_end(self, healed_us: int) -> None:
        """Waits for one more acknowledgement of each running producer, unless its input decides what it must do."""
        if ProducersRecover.name not in self._invariants:
            return
        since_us = max(self._clock.now_us(), healed_us + AFTER_HEALING_US)
        async with Nursery() as tasks:
            waits = []
            for workload, (command, copies) in self._applications.items():
                if command.catches_up:
                    continue
                for number in range(len(copies)):
                    event = WorkloadAwaited(workload=workload, copy=number, healed_us=healed_us, since_us=since_us)
                    waits.append(tasks.start(self._wait_for_producer(event), name=f"wait for {workload}/{number}"))
            for wait in waits:
                await wait_done(wait)

    async def _wait_for_producer(self, wait: WorkloadAwaited) -> None:
        """Records `wait` when it ends. A copy that has printed nothing yet may still be a producer."""
        command, copies = self._applications[wait.workload]
        copy = copies[wait.copy]
        activity = copy.activity
        until_us = wait.since_us + round(scaled(command.catch_up_s) * 1e6)
        while not copy.finished and (activity.is_producer or not activity.printed):
            latest = activity.acknowledgements[-1:]
            has_recovered = any(ack.shows_recovery(wait.healed_us, wait.since_us) for ack in latest)
            if has_recovered or self._clock.now_us() >= until_us:
                self._record(wait)
                return
            await self._clock.sleep_us(POLL_US)
