"""Finds the expected messages that killed consumers had not reached again when the run stopped them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, Logs
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.restarts import Position, Restart, last_restart
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from kcontroller_chaos.analysis.clients.applications.write_times import WriteTimes
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError


class _Output(NamedTuple):
    t_us: int
    identity: Hashable
    source: ConsumedRecord | None


class Backlog:
    """The expected messages that killed consumers had not reached again.

    Each result maps the identity of a message to an explanation of its absence.
    """

    def __init__(self, history: History, logs: Logs, entries: Sequence[Expectation]) -> None:
        self._history = history
        self._logs = logs
        self._entries = [entry for entry in entries if all(logs.get(topic) for topic in entry.topics)]
        self._applications = applications(history)
        self._behind: dict[str, tuple[Restart, str]] = {}
        self._paused: set[str] = set()
        self._stalled: dict[str, tuple[Restart, str]] = {}
        for name in self._applications:
            restart = last_restart(history, name)
            if restart is None:
                continue
            if why := self._why_behind(name, restart):
                self._behind[name] = restart, why
            elif why := restart.why_paused():
                self._behind[name] = restart, why
                self._paused.add(name)
            else:
                hint = f"the consumer {name} had stopped advancing; if it is only slow, increase `catch_up_s`"
                self._stalled[name] = restart, hint

    def unwritten(self, entry: Expectation, expected: Sequence[Hashable]) -> dict[Hashable, str]:
        """Returns the messages that a killed writer of the entry's topic may still have delivered."""
        return self._unreached(entry, expected, self._behind)

    def stalled(self, entry: Expectation, expected: Sequence[Hashable]) -> dict[Hashable, str]:
        """Returns the messages before which a killed writer stopped advancing. A long batch looks the same."""
        return self._unreached(entry, expected, self._stalled)

    def _unreached(
        self, entry: Expectation, expected: Sequence[Hashable], consumers: Mapping[str, tuple[Restart, str]]
    ) -> dict[Hashable, str]:
        writers = [consumers[name] for name in self._writers(entry) if name in consumers]
        if not writers:
            return {}
        restart, why = max(writers, key=lambda writer: writer[0].since_us)

        settled = set()
        positions = defaultdict[int, list[Position]](list)
        for output in self._outputs(entry):
            settled.add(output.identity)
            if output.source is not None:
                positions[output.source.partition].append((output.t_us, output.source.offset))
        passed = {number: restart.passed_over(positions[number]) for number in self._logs.get(entry.source, {})}
        for identity, record in entry.inputs(self._logs).items():
            if passed[record.partition](record.offset):
                settled.add(identity)
        return {identity: why for identity in expected if identity not in settled}

    def unprocessed(self, topic: Topic, consumer: str) -> dict[Hashable, str]:
        """Returns the messages in the topic that this consumer may still have processed after a kill."""
        if consumer not in self._behind:
            return {}
        restart, why = self._behind[consumer]

        messages = Messages(topic)
        positions = defaultdict[int, list[Position]](list)
        for t_us, _, record in messages.processed(consumer):
            if record is not None:
                positions[record.partition].append((t_us, record.offset))
        passed = {number: restart.passed_over(positions[number]) for number in sorted(topic.logs)}
        unreached = {}
        for message in messages.missing(consumer):
            if any(not passed[record.partition](record.offset) for record in message.copies):
                unreached[message.identity] = why
        return unreached

    def delayed(self, entry: Expectation) -> dict[Hashable, str]:
        """Returns what a killed writer delivered while it caught up.

        The topic's consumers had less time for that, unless the writer has paused since.
        """
        for name in self._writers(entry):
            if name in self._behind and name not in self._paused:
                restart, why = self._behind[name]
                return {output.identity: why for output in self._outputs(entry) if output.t_us > restart.since_us}
        return {}

    def _why_behind(self, name: str, restart: Restart) -> str:
        entries = [entry for entry in self._entries if name in self._writers(entry)]
        first_us: dict[tuple[str, Hashable], int] = {}  # repeating a message is no progress
        for entry in entries:
            with suppress(UsageError):  # the entry's own check reports a record without an identity
                for output in self._outputs(entry):
                    if output.t_us > restart.since_us:
                        first_us.setdefault((entry.topic, output.identity), output.t_us)
        is_only_writer = all(self._writers(entry) == [name] for entry in entries)
        return restart.why_behind(first_us.values(), is_only_writer=is_only_writer)

    def _writers(self, entry: Expectation) -> list[str]:
        return [name for name, application in self._applications.items() if entry.topic in application.outputs]

    def _outputs(self, entry: Expectation) -> Iterator[_Output]:
        """Yields the committed records of the entry's topic and of its alternatives."""
        inputs: dict[Hashable, ConsumedRecord] = dict(entry.inputs(self._logs).items())
        for topic in entry.as_topics(self._logs, (), lambda _: {}):
            for message in Messages(topic).all:
                source = inputs.get(message.identity)
                for record in message.copies:
                    yield _Output(self._times.earliest_us(record, source), message.identity, source)

    @cached_property
    def _times(self) -> WriteTimes:
        return WriteTimes(self._history)
