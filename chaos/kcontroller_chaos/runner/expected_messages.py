"""Waits for the messages that `command` workloads expect, and stores the logs of their topics for the evaluation."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import partial

from kcontroller_chaos.analysis.clients.applications.alternatives import route
from kcontroller_chaos.analysis.clients.applications.arrivals import consumer_report
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, Logs, shorten_record
from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.matching import Mention
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs
from kcontroller_chaos.history.operations import TOPIC_READ
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.final_reads import WORKLOAD
from kcontroller_chaos.workloads.process import OperationRecorder
from kcontroller_chaos.workloads.topic_logs import LEADER_S, is_unwritten, read_topic
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.ports import Clock

POLL_US = 500_000


class ExpectedMessages:
    """The `expect` entries of a run's `commands`, which are given by their ids."""

    def __init__(
        self, cluster: Cluster, clock: Clock, recorder: OperationRecorder, commands: Mapping[str, Command]
    ) -> None:
        self._cluster = cluster
        self._clock = clock
        self._recorder = recorder
        self._commands = commands
        self._entries = [Expectation(**entry) for command in commands.values() for entry in command.expect]
        self._topics = sorted({topic for entry in self._entries for topic in entry.topics})
        self._due_ends: dict[tuple[str, int], int] = {}
        """Where each partition ended when the wait first read it."""
        self._seen_ends = defaultdict[str, dict[tuple[int, int], int]](dict)
        """For each topic, the last time at which a partition was seen to end at an offset."""
        self._empty_when_healed: set[str] = set()

    async def find_empty_outputs(self) -> None:
        """Remembers the outputs that have no record yet. Timestamps cannot show that, because a relay may copy them."""
        for entry in self._entries:
            for topic in entry.outputs:
                if await is_unwritten(self._cluster, topic, scaled(LEADER_S)):
                    self._empty_when_healed.add(topic)

    async def wait(self, since_us: int, is_running: Callable[[], bool], catch_up_s: Mapping[str, float]) -> None:
        """Returns once nothing is missing, the clients have exited, or `catch_up_s` has passed since `since_us`."""
        timeout_s = max(
            catch_up_s[name] for name, command in self._commands.items() if command.expect or command.consumes
        )
        deadline_us = since_us + scaled(timeout_s) * 1e6
        while True:
            read_us = self._clock.now_us()
            logs = {topic: await self._read(topic) for topic in self._topics}
            self._keep_ends(logs, read_us)
            is_awaited = any(self._is_awaited(entry, logs) for entry in self._entries)
            if not is_awaited or not is_running() or self._clock.now_us() >= deadline_us:
                return
            await self._clock.sleep_us(POLL_US)

    async def store_logs(self) -> None:
        for topic in self._topics:
            operation = self._recorder.invoke(WORKLOAD, 0, TOPIC_READ, {"topic": topic})
            logs = await self._read(topic)
            due_ends = [[partition, self._due_ends.get((topic, partition), 0)] for partition in logs]
            seen_ends = [[partition, end, t_us] for (partition, end), t_us in self._seen_ends[topic].items()]
            operation.ok(
                logs=dump_logs(logs),
                due_ends=due_ends,
                seen_ends=seen_ends,
                empty_when_healed=topic in self._empty_when_healed,
            )

    async def _read(self, topic: str) -> dict[int, Log]:
        return await read_topic(self._cluster, topic, keep=partial(shorten_record, self._entries))

    def _keep_ends(self, logs: Logs, read_us: int) -> None:
        for topic, partitions in logs.items():
            for partition, log in partitions.items():
                if not log.doubt:
                    self._due_ends.setdefault((topic, partition), log.end)
                if log.end or not log.doubt:  # the end is known despite an open transaction
                    self._seen_ends[topic][partition, log.end] = read_us

    def _is_awaited(self, entry: Expectation, logs: Logs) -> bool:
        if any(log.doubt for topic in entry.topics for log in logs[topic].values()):
            return True
        try:
            topics = entry.as_topics(logs, self._recorder.expected[entry.topic], self._consumers)
            return any(Messages(topic).awaited for topic in route(topics))
        except UsageError:  # the evaluation reports the record without an identity
            return False

    def _consumers(self, topic: str) -> dict[str, list[Mention]]:
        names = [name for name, command in self._commands.items() if topic in command.consumes]
        return {name: list(map(consumer_report, self._recorder.processed[name, topic])) for name in names}
