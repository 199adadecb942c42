"""Waits until the `command` clients without declared input have produced: before the faults, and again after them."""

from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import closing, suppress
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.activity import Activity, relayed_activity
from kcontroller_chaos.analysis.clients.applications.recovery import Recovery
from kcontroller_chaos.analysis.clients.records.relayed_acks import topics_of
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US, IN_FLIGHT_US
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.invariants.applications.producers_recover import ProducersRecover
from kcontroller_chaos.workloads.command.copies import Copy
from kcontroller_chaos.workloads.command.expect import output_topics
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.cluster.capabilities import CLIENT_RELAY
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.records import Client, ClientError, log_end_offset
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.history import (
    FaultHealed,
    Record,
    TrafficProduced,
    WorkloadAwaited,
    WorkloadExited,
    WorkloadStarted,
)
from pytest_kcontroller.model.history.relay import TrafficAwaited
from pytest_kcontroller.runtime.ports import Clock

POLL_US = 100_000
SILENT_S = 10.0
"""How long the faults wait for a command that need not be a producer, before KC_TIMEOUT_SCALE."""
SILENT_WHEN_READY_S = 2.0
"""The same for one that has met its `ready`."""
LEADER_S = 1.0
"""The time for a leader to tell its log end, before KC_TIMEOUT_SCALE."""
LOGGED_US = 500_000
"""The relay has logged a process's last write this soon after its exit."""


class _Application(NamedTuple):
    command: Command
    copies: list[Copy]

    @property
    def has_address(self) -> bool:
        return any(map(self.command.uses, ("bootstrap", "nodes", "security")))

    @property
    def prints_sends(self) -> bool:
        return any(copy.activity.is_producer for copy in self.copies)

    @property
    def output_topics(self) -> set[str]:
        """The topics that its `expect` and its steps name."""
        printed = {topic for copy in self.copies for topic in copy.activity.named_topics}
        return {*printed, *output_topics(self.command.expect)}


_Wait = WorkloadAwaited | TrafficAwaited


class Producers:
    """The `command` workloads of a run on brokers."""

    def __init__(self, cluster: Cluster, feed: Feed, clock: Clock, record: Record, invariants: Collection[str]) -> None:
        self._cluster = cluster
        self._feed = feed
        self._clock = clock
        self._record = record
        self._is_checked = ProducersRecover.name in invariants
        self._applications: dict[str, _Application] = {}

    def add(self, workload: str, command: Command, copy: Copy) -> None:
        """Adds the workload's next copy."""
        self._applications.setdefault(workload, _Application(command, [])).copies.append(copy)

    @property
    def _producers(self) -> dict[str, _Application]:
        """The commands that may be producers."""
        return {name: known for name, known in self._applications.items() if not known.command.catches_up}

    async def wait_for_start(self) -> None:
        """Waits for each producer's first acknowledgement, or its first record in a topic, for at most its `ready_s`."""
        began_us = self._clock.now_us()
        written: set[str] = set()
        while self._is_starting(began_us, written):
            written = await self._written_topics()
            await self._clock.sleep_us(POLL_US)  # so that a client's steps claim their topic first

    def _is_starting(self, began_us: int, written: Collection[str]) -> bool:
        writers = {name for topic in written for name in self._writers(topic)}
        for name, application in self._producers.items():
            if name in writers and not application.prints_sends:
                continue
            for copy in application.copies:
                if copy.finished or copy.is_held_back or copy.activity.has_started:
                    continue
                if self._clock.now_us() - began_us < scaled(self._start_s(application, copy, writers)) * 1e6:
                    return True
        return False

    def _start_s(self, application: _Application, copy: Copy, writers: Collection[str]) -> float:
        """A command that has shown nothing may be a slow producer, or a tool that never writes."""
        command = application.command
        if copy.activity.is_producer or command.expect:
            return command.ready_s
        if not application.has_address:
            return 0
        others = self._applications.values()
        if not writers and not any(other.command.catches_up or other.prints_sends for other in others):
            return command.ready_s  # the run has no other application
        return min(command.ready_s, SILENT_WHEN_READY_S if command.ready else SILENT_S)

    async def _written_topics(self) -> set[str]:
        """Returns the topics in which a user's client has a record."""
        self._feed.poll()
        if self._cluster.has(CLIENT_RELAY):
            return relayed_activity(self._feed.of(TrafficProduced.kind)).acknowledged_topics
        written = set()
        with closing(Client(self._cluster)) as client:
            for tp, partition in (await self._cluster.tree()).partitions.items():
                leader = NO_LEADER if partition.state is None else partition.state.leader
                if leader == NO_LEADER or self._has_built_in_producer(tp.topic):
                    continue
                with suppress(ClientError, UsageError):  # the next poll asks again
                    if await log_end_offset(client, tp, leader, timeout_s=scaled(LEADER_S)):
                        written.add(tp.topic)
        return written

    def _has_built_in_producer(self, topic: str) -> bool:
        """One without a `topic` writes to all that no `expect` names."""
        started = self._feed.of(WorkloadStarted.kind)
        topics = {event["arguments"]["topic"] for event in started if event["name"] == Produce.kind}
        is_expected = any(topic in output_topics(command.expect) for command, _ in self._applications.values())
        return topic in topics or ("" in topics and not is_expected)

    def _writers(self, topic: str) -> tuple[str, ...]:
        """Returns the producers of which one writes to the topic. Empty if it may be another command's output."""
        naming = {name for name, application in self._applications.items() if topic in application.output_topics}
        if topic.startswith("_") or naming - self._producers.keys():
            return ()
        clients = {name: application for name, application in self._applications.items() if application.has_address}
        if naming & clients.keys():
            return tuple(name for name in clients if name in naming)

        silent = tuple(name for name in self._producers if name in clients and not clients[name].prints_sends)
        is_input = any(topic in application.command.input_topics for application in self._applications.values())
        return silent if naming or is_input or len(silent) == len(clients) else ()

    async def wait_before_restart(self, workload: str) -> None:
        """Waits until a producer has worked since the last healing, so that its restart cannot hide that it is stuck."""
        while self._is_checked and (healed_us := self._last_healing_us()):
            waits = list(self._waits([workload], healed_us, healed_us + IN_FLIGHT_US))
            has_recovered = await self._wait_for(waits, self._clock.now_us())
            if has_recovered or self._last_healing_us() <= healed_us:  # or else a new fault has taken some of its time
                self._record_all(waits)
                return

    async def wait_at_end(self, healed_us: int) -> None:
        """Waits until each running producer has worked again."""
        if self._is_checked:
            since_us = max(self._clock.now_us(), healed_us + AFTER_HEALING_US)
            waits = list(self._waits(self._producers, healed_us, since_us))
            await self._wait_for(waits, since_us)
            self._record_all(waits)

    def _last_healing_us(self) -> int:
        """Returns 0 before the first healing."""
        self._feed.poll()
        return max((event["t_us"] for event in self._feed.of(FaultHealed.kind)), default=0)

    def _waits(self, workloads: Collection[str], healed_us: int, since_us: int) -> Iterator[_Wait]:
        """Yields a wait for each copy that prints its sends, and for the writes that the relay saw of these workloads."""
        for name, application in self._producers.items():
            for number, copy in enumerate(application.copies):
                if name in workloads and copy.activity.is_producer:
                    yield WorkloadAwaited(workload=name, copy=number, healed_us=healed_us, since_us=since_us)

        self._feed.poll()
        topics = defaultdict[tuple[str, ...], list[str]](list)
        for topic in sorted({topic for event in self._feed.of(TrafficProduced.kind) for topic in topics_of(event)}):
            topics[self._writers(topic)].append(topic)
        for writers, written in topics.items():
            if any(name in workloads for name in writers):
                yield TrafficAwaited(workloads=list(writers), written=written, healed_us=healed_us, since_us=since_us)

    async def _wait_for(self, waits: list[_Wait], from_us: int) -> bool:
        """Gives each producer its `catch_up_s` after `from_us`. Returns whether all have recovered or exited."""
        has_recovered = True
        pending = list(waits)
        while True:
            self._feed.poll()
            now_us = self._clock.now_us()
            for wait in list(pending):
                activity = self._activity(wait)
                if activity is None or Recovery(activity, wait.healed_us, wait.since_us, now_us).is_complete:
                    pending.remove(wait)
                elif now_us - from_us >= scaled(self._catch_up_s(wait)) * 1e6:
                    pending.remove(wait)
                    has_recovered = False
            if not pending:
                return has_recovered
            await self._clock.sleep_us(POLL_US)

    def _record_all(self, waits: list[_Wait]) -> None:
        for wait in waits:
            if self._activity(wait) is not None:
                self._record(wait)

    def _catch_up_s(self, wait: _Wait) -> float:
        names = [wait.workload] if isinstance(wait, WorkloadAwaited) else wait.workloads
        return max(self._applications[name].command.catch_up_s for name in names)

    def _activity(self, wait: _Wait) -> Activity | None:
        """Returns what the producer has done, or None if it may have exited."""
        if isinstance(wait, WorkloadAwaited):
            copy = self._applications[wait.workload].copies[wait.copy]
            return None if copy.finished else copy.activity

        if all(copy.finished for name in wait.workloads for copy in self._applications[name].copies):
            return None
        activity = relayed_activity(self._feed.of(TrafficProduced.kind), wait.written)
        last_us = max(send.t_us for send in (*activity.acknowledgements[-1:], *activity.failures[-1:]))
        exits = (event for event in self._feed.of(WorkloadExited.kind) if event["workload"] in wait.workloads)
        return None if any(last_us <= event["t_us"] + LOGGED_US for event in exits) else activity
