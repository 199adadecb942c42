"""Collects the evidence on a campaign's applications while it runs, and stores it for the evaluation."""

import asyncio
from collections.abc import Sequence
from functools import partial

from kcontroller_chaos.analysis.clients.applications.consumers import Consumers
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, Logs, shorten_record
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.campaign.specs import WorkloadSpec
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.history.operations import TOPIC_READ
from kcontroller_chaos.history.read import build_history
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.final_reads import WORKLOAD
from kcontroller_chaos.workloads.followers import Follower, SinkFollower, TopicFollower
from kcontroller_chaos.workloads.process import OperationRecorder
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import WorkloadStarted
from pytest_kcontroller.runtime.nursery import Nursery, wait_done
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.runtime.timeouts import wait_while

POLL_US = 100_000
READ_S = 5.0
"""The time in which a follower reads again, before KC_TIMEOUT_SCALE."""


class Watch:
    """Keeps `consumers` up to date. Create it once the workloads' starts have been recorded."""

    def __init__(
        self, cluster: Cluster, feed: Feed, clock: Clock, recorder: OperationRecorder, specs: Sequence[WorkloadSpec]
    ) -> None:
        self._feed = feed
        self._clock = clock
        self._recorder = recorder
        self._position = feed.position
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self.commands = applications(build_history(feed.of(WorkloadStarted.kind)))
        self.consumers = Consumers(self.commands, recorder.numbers, scaled(1))
        self.entries = {name: [Expectation(**keys) for keys in self.commands[name].expect] for name in self.commands}
        recorder.on_consume = self.consumers.add_step

        keep = partial(shorten_record, [entry for entries in self.entries.values() for entry in entries])
        self.followers: dict[str, Follower] = {}
        for spec in specs:
            if not isinstance(command := spec.workload, Command):
                continue
            for topic in spec.topics:
                partitions = sum(tp.topic == topic for tp in spec.partitions)
                self.followers[topic] = TopicFollower(topic, clock, keep, cluster, partitions)
            for keys, entry in zip(command.expect, self.entries[spec.id], strict=True):
                if "command" in keys:  # the history has it without its secrets
                    name = f"the `command` of an `expect` entry of {spec.id}"
                    launch = command.launch(cluster, name, keys["command"], owner=spec.id, log=entry.topic)
                    identities = partial(entry.identities, numbers=recorder.numbers)
                    timeout_s = command.final_timeout_s
                    self.followers[entry.topic] = SinkFollower(entry.topic, clock, keep, launch, timeout_s, identities)

    @property
    def logs(self) -> Logs:
        return {name: follower.logs for name, follower in self.followers.items()}

    @property
    def unread_inputs(self) -> list[str]:
        """The input topics from which no client has fetched."""
        inputs = {topic for command in self.commands.values() for topic in command.input_topics}
        return sorted(inputs - self.consumers.fetched)

    def start(self, tasks: Nursery) -> None:
        for name, follower in self.followers.items():
            follower.on_record = self.consumers.add_record
            follower.on_removal = self.consumers.remove_output
            follower.on_blind = self.consumers.add_blindness
            self._tasks[name] = tasks.start(follower.follow(), name=f"follow {name}")
        if self.consumers.all:
            tasks.start(self._tick(), name="progress")

    async def _tick(self) -> None:
        while True:
            self.update()
            await self._clock.sleep_us(POLL_US)

    def update(self) -> None:
        """Adds the new events, and reads the clocks."""
        events = self._feed.events[self._position : self._feed.position]
        self._position += len(events)
        for event in sorted(events, key=lambda event: event["t_us"]):
            if handle := self.consumers.handlers.get(event["kind"]):
                handle(event)
        self.consumers.advance(self._clock.now_us())

    def has_read_since(self, t_us: int, topics: Sequence[str]) -> bool:
        return all(self.followers[topic].read_us > t_us for topic in topics)

    async def wait_for_read(self, topics: Sequence[str]) -> None:
        """Waits until each has been read once more, but not for one that cannot be read."""
        since_us = self._clock.now_us()
        await wait_while(lambda: not self.has_read_since(since_us, topics), poll_s=0.05, timeout_s=scaled(READ_S))

    def has_output(self, workload: str) -> bool:
        followers = [self.followers[topic] for topic in self.commands[workload].outputs]
        return any(log.records for follower in followers for log in follower.logs.values())

    async def store_sinks(self) -> None:
        """Call it after the consumers have stopped, but before their databases."""
        await self._store(SinkFollower)

    async def store_topics(self) -> None:
        """Follows the inputs a moment longer, to tell a record that came late from one that the run has missed."""
        inputs = sorted({topic for command in self.commands.values() for topic in command.input_topics})
        await self.wait_for_read(inputs)
        await self._store(TopicFollower)

    async def _store(self, kind: type[Follower]) -> None:
        for name, follower in sorted(self.followers.items()):
            if isinstance(follower, kind):
                self._tasks[name].cancel()
                await wait_done(self._tasks[name])
                operation = self._recorder.invoke(WORKLOAD, 0, TOPIC_READ, {"topic": name})
                operation.ok(logs=dump_logs(await follower.final_logs()), blind_us=follower.blind_us)
