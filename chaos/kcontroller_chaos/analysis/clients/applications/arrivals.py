"""Runs the tests' checker on the `expect` entries of a campaign, with the logs that the run stored."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

from kcontroller_chaos.analysis.clients.applications.alternatives import route
from kcontroller_chaos.analysis.clients.applications.backlog import Backlog
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation, as_bytes, records_of
from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.stored_logs import load_logs
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from kcontroller_chaos.analysis.clients.applications.tracked import (
    DECLARED,
    FINAL_VALUES,
    IN_ORDER,
    NO_DUPLICATES,
    NOTHING_LOST,
    NOTHING_UNEXPECTED,
    RESENT,
    SEVERAL_TOPICS,
    Finding,
    TopicCheck,
)
from kcontroller_chaos.analysis.clients.records.commands import applications, missing_feature
from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.clients.records.values import (
    EXACT_SCHEMA,
    as_short_text,
    as_text,
    describe_misprint,
    is_misprinted,
    is_plain,
)
from kcontroller_chaos.history.operations import (
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    EXPECT,
    OK,
    PRODUCE,
    TOPIC_READ,
    Operation,
)
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError


@lru_cache(maxsize=1)  # the invariant and the counts use the same history
def arrivals(history: History) -> Arrivals:
    return Arrivals(history)


def consumer_report(value: str | None, t_us: int = 0) -> Mention:
    """Returns what a `consume` step shows of its record."""
    data = None if value is None else as_bytes(value)
    return Mention(partition=None, offset=None, key=UNKNOWN, value=data, t_us=t_us)


class Arrivals:
    """The findings of all entries, and the number of messages that they expect."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._applications = applications(history)
        self._missing_feature = missing_feature(history)
        self._logs: dict[str, dict[int, Log]] = {}
        self._due_ends: dict[str, dict[int, int]] = {}
        self._printed = defaultdict[str, list[object]](list)
        self._acknowledged = defaultdict[str, set[str]](set)
        self._processed = defaultdict[tuple[str, str], list[Mention]](list)
        self._printed_as_processed = defaultdict[tuple[str, str], set[str | None]](set)
        self.findings: list[Finding] = []
        self.notes: list[str] = []
        self.empty_when_healed: set[str] = set()
        self.expected = 0
        self.checks = 0
        self.duplicated = Counter[str]()
        """The extra copies of messages in each output that was read to its end."""
        self.first_duplicate = ""
        for step in history.operations():
            if step["type"] == OK:
                self._add(step)
        entries = [Expectation(**keys) for application in self._applications.values() for keys in application.expect]
        self._entries_by_output = Counter(name for entry in entries for name in entry.outputs)
        self._backlog = Backlog(history, self._logs, entries)
        for entry in entries:
            try:
                self.findings += self._check(entry)
            except UsageError as error:
                self.findings.append(_doubt(NOTHING_LOST, error.what))

    @property
    def lost(self) -> int | None:
        """How often a message is missing from its topic or at a consumer. None if that is not known."""
        losses = [finding for finding in self.findings if finding.check == NOTHING_LOST]
        certain = sum(not finding.is_doubt for finding in losses)
        return None if losses and not certain else certain

    def _add(self, step: Operation) -> None:
        if step["f"] == TOPIC_READ:
            self._logs[step["topic"]] = load_logs(step)
            self._due_ends[step["topic"]] = dict(step["due_ends"])
            if step.get("empty_when_healed"):
                self.empty_when_healed.add(step["topic"])
        elif step["f"] == EXPECT:
            self._printed[step["topic"]].append(step["value"])
        elif step["f"] == CLIENT_CONSUME:
            self._processed[step["workload"], step["topic"]].append(consumer_report(step.get("value"), step["t_us"]))
            self._printed_as_processed[step["workload"], step["topic"]].add(step.get("value"))
        elif step["f"] in (PRODUCE, CLIENT_PRODUCE) and step["value"] is not None:
            self._acknowledged[step["topic"]].add(step["value"])

    def _check(self, entry: Expectation) -> Iterator[Finding]:
        if unread := [name for name in entry.topics if not self._logs.get(name)]:
            yield _doubt(NOTHING_LOST, f"the topic {unread[0]!r} was not read at the end of the run")
            return
        if shared := [name for name in entry.alternatives if self._entries_by_output[name] > 1]:
            yield _doubt(NOTHING_LOST, f"the alternative {shared[0]!r} is also in the `expect` of another workload")
            return
        topics = entry.as_topics(self._logs, self._printed[entry.topic], self._consumers)
        expected = topics[0].expected or ()
        self.expected += len(expected)
        self.checks += len(expected) or 1  # an empty topic is one check
        if entry.source and (why := self._why_incomplete(entry.source)):
            yield _doubt(NOTHING_LOST, why)
        if not expected and entry.messages is None:
            why = f"{entry.source!r} has no message" if entry.source else "the client printed no `expect` step"
            yield _doubt(NOTHING_LOST, f"nothing was expected in {entry.topic!r}, because {why}")
            return
        if expected and (why := self._excuse_for_no_output(entry)):
            yield _doubt(NOTHING_LOST, f"nothing arrived in {entry.topic!r}, and {why}")
            return
        if self._has_misprinted_identities(entry, topics):
            yield _doubt(NOTHING_LOST, describe_misprint("an `expect` step", entry.topic))
            return
        for topic in topics:
            yield from self._drop_misprinting_consumers(topic)
            if expected and self._missing_feature:
                yield from self._drop_idle_consumers(topic)
            if _has_equal_values(topic) and topic.consumers:
                topic.consumers = {}
                yield _doubt(NOTHING_LOST, f"`consume` steps cannot tell apart the equal values in {topic.name!r}")

        unreached = self._backlog.unwritten(entry, expected)
        stalled = self._backlog.stalled(entry, expected)
        checks = []
        for topic in route(topics):
            check = TopicCheck(topic, self._history)
            for finding in self._check_topic(entry, topic, check, unreached):
                hint = None if finding.is_doubt else stalled.get(finding.absent)
                yield finding._replace(text=f"{finding.text}; {hint}") if hint else finding
            checks.append(check)
        if any(log.doubt for topic in topics for log in topic.logs.values()):
            return  # the findings say so, and the unread records may have keys
        if entry.in_order and not any(check.ordered_pairs for check in checks):
            why = f"no two messages in {entry.topic!r} have the same key"
            yield _doubt(IN_ORDER, f"{why}; remove `in_order`, or set `order_without_keys`")
        if entry.final_values and not any(check.final_keys for check in checks):
            yield _doubt(FINAL_VALUES, f"no expected message in {entry.topic!r} has a key; remove `final_values`")

    def _excuse_for_no_output(self, entry: Expectation) -> str:
        """Returns the rejection that can explain why the writers of the entry's topic delivered nothing, if any."""
        writers = {name: writer for name, writer in self._applications.items() if entry.topic in writer.outputs}
        outputs = [self._logs.get(name, {}) for writer in writers.values() for name in writer.outputs]
        if any(log.end for logs in outputs for log in logs.values()):
            return ""
        working = {name for (name, _), reports in self._processed.items() if reports}
        return missing_feature(self._history, has_consumed=working.issuperset(writers))

    def _has_misprinted_identities(self, entry: Expectation, topics: Sequence[Topic]) -> bool:
        """Whether `expect` steps may have decoded identities with loss. Unexpected plain text stays a violation."""
        if entry.source or entry.messages is not None or self._history.schema < EXACT_SCHEMA:
            return False
        printed = {as_short_text(as_bytes(value)) for value in self._printed[entry.topic]}
        stored: set[str] = set()
        for topic in topics:
            assert topic.identity is not None
            identities = map(topic.identity, records_of(topic.logs))
            stored |= {as_text(identity) for identity in identities if isinstance(identity, bytes)}
        unexpected = [identity for identity in sorted(stored - printed) if not is_plain(identity)]
        return is_misprinted(printed, stored, unexpected)

    def _drop_misprinting_consumers(self, topic: Topic) -> Iterator[Finding]:
        """Leaves the consumers whose steps do not show their records out of the checks, and yields a doubt for each."""
        if not topic.consumers or self._history.schema < EXACT_SCHEMA:
            return
        records = [record for log in topic.logs.values() for record in (*log.records, *log.aborted)]
        stored = {None if record.value is None else as_text(record.value) for record in records}
        consumers = dict(topic.consumers)
        for name in topic.consumers:
            printed = self._printed_as_processed[name, topic.name]
            if is_misprinted(printed, stored, stored - printed):
                del consumers[name]
                yield _doubt(NOTHING_LOST, describe_misprint(f"the consumer {name}", topic.name))
        topic.consumers = consumers

    def _drop_idle_consumers(self, topic: Topic) -> Iterator[Finding]:
        """Leaves the consumers that processed nothing in any topic out of the checks, and yields a doubt for each."""
        if not any(log.records for log in topic.logs.values()):
            return
        working = {name for (name, _), reports in self._processed.items() if reports}
        for name in topic.consumers:
            if name not in working:
                yield _doubt(NOTHING_LOST, f"the consumer {name} processed nothing, and {self._missing_feature}")
        topic.consumers = {name: reports for name, reports in topic.consumers.items() if name in working}

    def _check_topic(
        self, entry: Expectation, topic: Topic, check: TopicCheck, unreached: Mapping[Hashable, str]
    ) -> Iterator[Finding]:
        optional = {NO_DUPLICATES: entry.no_duplicates, IN_ORDER: entry.in_order, FINAL_VALUES: entry.final_values}
        requested = [NOTHING_LOST, NOTHING_UNEXPECTED, *(name for name in optional if optional[name])]
        excuses = self._excuses(entry, topic) if entry.source else {}
        if unreached:
            excuses[FINAL_VALUES] = next(iter(unreached.values()))
        unprocessed = {name: self._backlog.unprocessed(topic, name) for name in topic.consumers}
        delayed = self._backlog.delayed(entry) if topic.consumers else {}
        findings = list(check.findings())
        self._count_copies(topic, findings)
        for finding in findings:
            if finding.check in requested:
                backlog = unprocessed[finding.consumer] if finding.consumer else unreached
                excuse = backlog.get(finding.absent) or excuses.get(finding.check)
                if finding.is_behind and not excuse:
                    excuse = delayed.get(finding.absent)
                if finding.kind == DECLARED and not finding.is_doubt:
                    excuse = f"in {entry.source!r} it ends on a tombstone or a repeat, which an application may drop"
                yield _doubt(finding.check, f"{finding.text}; {excuse}") if excuse else finding
        self.notes += check.omissions(requested)

    def _count_copies(self, topic: Topic, findings: Sequence[Finding]) -> None:
        copies = [finding for finding in findings if finding.kind in (RESENT, SEVERAL_TOPICS)]
        if copies or not any(log.doubt for log in topic.logs.values()):
            self.duplicated[topic.name] = len(copies)
        if copies and not self.first_duplicate:
            self.first_duplicate = copies[0].text

    def _consumers(self, topic: str) -> dict[str, list[Mention]]:
        names = [name for name, application in self._applications.items() if topic in application.consumes]
        return {name: sorted(self._processed[name, topic], key=lambda report: report.t_us) for name in names}

    def _excuses(self, entry: Expectation, topic: Topic) -> dict[str, str]:
        """Returns, by check, why the source's final log cannot prove a violation."""
        excuses = {NOTHING_UNEXPECTED: self._why_incomplete(entry.source) or self._why_truncated(entry.source)}
        excuses[IN_ORDER] = self._why_removed(entry.source)  # the first copy of a message may be gone

        inputs: Mapping[Any, ConsumedRecord] = entry.inputs(self._logs)
        ends = self._due_ends[entry.source]
        late = {identity for identity, record in inputs.items() if record.offset >= ends.get(record.partition, 0)}
        messages = Messages(topic)
        missing = [message for message in messages.all if message.expected and not message.copies]
        for consumer in topic.consumers:
            missing += messages.missing(consumer)
        if missing and all(message.identity in late for message in missing):
            excuses[NOTHING_LOST] = f"{entry.source!r} got the message only during `catch_up_s` or later"
        excuses[FINAL_VALUES] = excuses.get(NOTHING_LOST) or excuses[NOTHING_UNEXPECTED]

        origins = defaultdict[bytes | None, set[int]](set)  # the source partitions of each output key
        for record in records_of(topic.logs):
            identity = messages.identity_of(record)
            if identity in inputs and (record.key is not None or entry.order_without_keys):
                origins[record.key].add(inputs[identity].partition)
        if any(len(partitions) > 1 for partitions in origins.values()):
            why = f"the messages of one key come from several partitions of {entry.source!r}, so they have no order"
            excuses |= {IN_ORDER: why, FINAL_VALUES: why}
        return excuses

    def _why_incomplete(self, source: str) -> str:
        for log in self._logs[source].values():
            if log.doubt:
                return log.doubt
        return self._why_removed(source)

    def _why_removed(self, source: str) -> str:
        for partition, log in self._logs[source].items():
            has_gaps = log.first_gap(log.start) is not None
            if log.start or (has_gaps and Settings(self._history).may_compact(source)):
                return f"retention or compaction may have removed messages of {source}-{partition}"
        return ""

    def _why_truncated(self, source: str) -> str:
        """Explains that the source has lost acknowledged records, if it has.

        An application may have processed a record that the brokers lost afterwards.
        """
        stored = {record.value for record in records_of(self._logs[source])}
        is_whole = stored.issuperset(map(as_bytes, self._acknowledged[source]))
        return "" if is_whole else f"{source!r} has lost acknowledged records"


def _has_equal_values(topic: Topic) -> bool:
    """Whether two different messages have the same value. Raises UsageError if a record has no identity."""
    assert topic.identity is not None
    pairs = [(record.value, topic.identity(record)) for record in records_of(topic.logs)]
    return len(dict(pairs)) < len(set(pairs))


def _doubt(check: str, text: str) -> Finding:
    return Finding(check, "unverified", text, is_doubt=True)
