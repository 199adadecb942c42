"""Runs the tests' checker on the `expect` entries of a campaign, with the logs that the run stored."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

from kcontroller_chaos.analysis.clients.applications.alternatives import route
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import Judgement, consumer_verdicts
from kcontroller_chaos.analysis.clients.applications.expectation import (
    Expectation,
    Logs,
    as_bytes,
    identify,
    records_of,
)
from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from kcontroller_chaos.analysis.clients.applications.tracked import (
    ABORTED,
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
    format_data,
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
from kcontroller_chaos.checking import Outcome, Verdict
from kcontroller_chaos.history.operations import (
    CLIENT_CONSUME,
    CLIENT_PRODUCE,
    EXPECT,
    OK,
    PRODUCE,
    Operation,
)
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError

PROGRESS = "progress"
"""The kind of the finding on a consumer that lost a message or stalled."""


@lru_cache(maxsize=1)  # the invariant and the counts use the same history
def arrivals(history: History) -> Arrivals:
    return Arrivals(history)


class Arrivals:
    """The findings of all entries, and the number of messages that they expect."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._applications = applications(history)
        self._run = consumer_verdicts(history)
        self._logs = self._run.logs
        self._printed = defaultdict[str, list[object]](list)
        self._acknowledged = defaultdict[str, set[str]](set)
        self._built_in = defaultdict[str, set[str]](set)
        """Those of the acknowledged values that `produce` wrote."""
        self._processed = defaultdict[tuple[str, str], list[Mention]](list)
        self._printed_as_processed = defaultdict[tuple[str, str], set[str | None]](set)
        self.findings: list[Finding] = []
        self.notes: list[str] = []
        self.unchecked: list[str] = []
        self.first_violation: Verdict | None = None
        """That of the first consumer which lost a message or stalled."""
        self.absent = defaultdict[str, list[Hashable]](list)
        """The declared messages that each topic lacks."""
        self._lost = 0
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
        for entry in entries:
            try:
                self.findings += self._check(entry)
            except UsageError as error:
                self.findings.append(_doubt(NOTHING_LOST, error.what))

    @property
    def lost(self) -> int | None:
        """How often a message is missing from its topic. None if that is not known."""
        is_in_doubt = any(finding.is_doubt and finding.check == NOTHING_LOST for finding in self.findings)
        return None if is_in_doubt and not self._lost else self._lost

    def _add(self, step: Operation) -> None:
        if step["f"] == EXPECT:
            self._printed[step["topic"]].append(step["value"])
        elif step["f"] == CLIENT_CONSUME:
            value = step.get("value")
            data = None if value is None else as_bytes(value)
            report = Mention(partition=None, offset=None, key=UNKNOWN, value=data, t_us=step["t_us"])
            self._processed[step["workload"], step["topic"]].append(report)
            self._printed_as_processed[step["workload"], step["topic"]].add(value)
        elif step["f"] in (PRODUCE, CLIENT_PRODUCE) and step["value"] is not None:
            self._acknowledged[step["topic"]].add(step["value"])
            if step["f"] == PRODUCE:
                self._built_in[step["topic"]].add(step["value"])

    def _check(self, entry: Expectation) -> Iterator[Finding]:
        if unread := [name for name in entry.topics if not self._logs.get(name)]:
            yield _doubt(NOTHING_LOST, f"the topic {unread[0]!r} was not read at the end of the run")
            return
        if shared := [name for name in entry.alternatives if self._entries_by_output[name] > 1]:
            yield _doubt(NOTHING_LOST, f"the alternative {shared[0]!r} is also in the `expect` of another workload")
            return
        if why := self._why_indistinct(entry):
            yield _doubt(NOTHING_LOST, why)
            return
        progress = next((result for result in self._run.all if result.channel.entry == entry), None)
        if progress is not None and not progress.channel.has_match and progress.verdict.verdict == Outcome.UNKNOWN:
            if not entry.by_number:
                entry.inputs(self._logs)  # raises UsageError for a record without the identity
            yield _doubt(NOTHING_LOST, self._why_unread(entry) or progress.verdict.seen)
            return

        logs = self._logs
        has_batches = entry.by_number
        if entry.by_number:
            entry, logs = entry.split_by_number(logs, self._run.consumers.numbers)
        topics = entry.as_topics(logs, self._printed[entry.topic], self._consumers)
        not_due = () if progress is None else progress.not_due
        expected = [identity for identity in topics[0].expected or () if identity not in not_due]
        self.expected += len(expected)
        self.checks += len(expected) or 1  # an empty topic is one check
        if why := self._why_undecidable(entry, topics, expected):
            yield _doubt(NOTHING_LOST, why)
            return
        if entry.source and (why := self._why_incomplete(entry.source)):
            yield _doubt(NOTHING_LOST, why)
        for topic in topics:
            topic.expected = expected
            self._drop_misprinting_consumers(topic)
            if topic.consumers and not has_batches and _has_equal_values(topic):
                topic.consumers = {}
                yield _doubt(NOTHING_LOST, f"`consume` steps cannot tell apart the equal values in {topic.name!r}")

        checks = []
        findings: list[Finding] = []
        for topic in route(topics):
            checks.append(TopicCheck(topic, self._history))
            findings += self._check_topic(entry, logs, topic, checks[-1], progress)
        yield from (finding for finding in findings if finding.absent is None)
        absent = [finding for finding in findings if finding.absent is not None]
        yield from self._judge_absent(entry, absent) if progress is None else self._judge_progress(progress, absent)
        if any(log.doubt for topic in topics for log in topic.logs.values()):
            return  # the findings say so, and the unread records may have keys
        if entry.in_order and not any(check.ordered_pairs for check in checks):
            why = f"no two messages in {entry.topic!r} have the same key"
            yield _doubt(IN_ORDER, f"{why}; remove `in_order`, or set `order_without_keys`")
        if entry.final_values and not any(check.final_keys for check in checks):
            yield _doubt(FINAL_VALUES, f"no expected message in {entry.topic!r} has a key; remove `final_values`")

    def _why_indistinct(self, entry: Expectation) -> str:
        """Each record of `produce` is a message of its own. With a shared identity, one output would stand for many."""
        if not entry.source or entry.by_number or entry.final_values:
            return ""
        name = entry.identity_in(entry.source)
        values: dict[bytes | None, bytes] = {}
        for record in filter(entry.selects, records_of(self._logs[entry.source])):
            if record.value is not None and as_text(record.value) in self._built_in[entry.source]:
                identity = identify(name, record)
                if values.setdefault(identity, record.value) != record.value:
                    what = f"different records of {entry.source!r} have the identity {format_data(identity)}"
                    return f"{what}, so a lost one would not show; put {{n}} in {name!r}, or remove the identity"
        return ""

    def _why_unread(self, entry: Expectation) -> str:
        return next((log.doubt for topic in entry.outputs for log in self._logs[topic].values() if log.doubt), "")

    def _why_undecidable(self, entry: Expectation, topics: Sequence[Topic], expected: Sequence[Hashable]) -> str:
        if not expected and entry.messages is None:
            why = f"no message of {entry.source!r} was due" if entry.source else "the client printed no `expect` step"
            return f"nothing was expected in {entry.topic!r}, because {why}"
        if expected and (why := self._excuse_for_no_output(entry)):
            return f"nothing arrived in {entry.topic!r}, and {why}"
        if self._has_misprinted_identities(entry, topics):
            return describe_misprint("an `expect` step", entry.topic)
        return ""

    def _judge_absent(self, entry: Expectation, absent: Sequence[Finding]) -> Sequence[Finding]:
        """Returns the findings on declared messages that did not arrive."""
        if absent and (why := self._why_still_working(entry)):
            return [_doubt(NOTHING_LOST, f"{absent[0].text}; {why}")]
        lost = [finding.absent for finding in absent if not finding.is_doubt]
        self.absent[entry.topic] += lost
        self._lost += len(lost)
        return absent

    def _judge_progress(self, progress: Judgement, absent: Sequence[Finding]) -> Iterator[Finding]:
        """Yields the consumer's verdict in place of the findings on messages that did not arrive."""
        if doubts := [finding for finding in absent if finding.is_doubt]:  # the output cannot prove a loss
            yield from doubts
            return

        verdict = progress.verdict
        self.unchecked += verdict.unchecked
        if verdict.verdict == Outcome.UNKNOWN:
            yield _doubt(NOTHING_LOST, verdict.seen)
        elif verdict.verdict == Outcome.VIOLATED:
            self._lost += progress.missing if progress.consumer.has_exited else progress.passed
            self.first_violation = self.first_violation or verdict
            is_aborted = progress.passed and absent and absent[0].kind == ABORTED
            aborted = "; the transaction with that output was aborted" if is_aborted else ""
            yield Finding(NOTHING_LOST, PROGRESS, verdict.seen + aborted)

    def _why_still_working(self, entry: Expectation) -> str:
        for result in self._run.all:
            consumer = result.consumer
            is_behind = result.missing and result.verdict.verdict == Outcome.UNKNOWN and not consumer.has_exited
            if is_behind and entry.topic in consumer.application.outputs:
                return result.verdict.seen
        return ""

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

    def _drop_misprinting_consumers(self, topic: Topic) -> None:
        """Leaves the consumers whose steps do not show their records to `consumers-process-records`."""
        if not topic.consumers:
            return
        records = [record for log in topic.logs.values() for record in (*log.records, *log.aborted)]
        stored = {None if record.value is None else as_text(record.value) for record in records}
        printed = {name: self._printed_as_processed[name, topic.name] for name in topic.consumers}
        exact = [name for name, values in printed.items() if not is_misprinted(values, stored, stored - values)]
        topic.consumers = {name: topic.consumers[name] for name in exact}

    def _check_topic(
        self, entry: Expectation, logs: Logs, topic: Topic, check: TopicCheck, progress: Judgement | None
    ) -> Iterator[Finding]:
        optional = {NO_DUPLICATES: entry.no_duplicates, IN_ORDER: entry.in_order, FINAL_VALUES: entry.final_values}
        requested = [NOTHING_LOST, NOTHING_UNEXPECTED, *(name for name in optional if optional[name])]
        excuses = self._excuses(entry, logs, topic) if entry.source else {}
        if progress is not None and progress.missing and progress.verdict.verdict == Outcome.UNKNOWN:
            excuses[FINAL_VALUES] = progress.verdict.seen
        findings = list(check.findings())
        self._count_copies(topic, findings)
        for finding in findings:
            if finding.check in requested and not finding.consumer:  # `consumers-process-records` has its losses
                excuse = excuses.get(finding.check)
                if finding.kind == DECLARED and not finding.is_doubt:
                    excuse = f"in {entry.source!r} it ends on a tombstone or a repeat, which an application may drop"
                if finding.check == NOTHING_UNEXPECTED and not finding.is_doubt and entry.where:
                    finding = finding._replace(text=f"{finding.text}, or whose input does not match `where`")
                if finding.check == NOTHING_UNEXPECTED and not finding.is_doubt and entry.command:
                    finding = finding._replace(text=f"{finding.text}; its `command` must print no header or footer")
                yield _doubt(finding.check, f"{finding.text}; {excuse}") if excuse else finding
        self.notes += check.omissions(requested)

    def _count_copies(self, topic: Topic, findings: Sequence[Finding]) -> None:
        copies = [finding for finding in findings if finding.kind in (RESENT, SEVERAL_TOPICS)]
        if copies or not any(log.doubt for log in topic.logs.values()):
            self.duplicated[topic.name] = len(copies)
        if copies and not self.first_duplicate:
            self.first_duplicate = copies[0].text

    def _consumers(self, topic: str) -> dict[str, list[Mention]]:
        names = [name for name in self._applications if self._processed[name, topic]]
        return {name: sorted(self._processed[name, topic], key=lambda report: report.t_us) for name in names}

    def _excuses(self, entry: Expectation, logs: Logs, topic: Topic) -> dict[str, str]:
        """Returns, by check, why the source's final log cannot prove a violation."""
        excuses = {NOTHING_UNEXPECTED: self._why_incomplete(entry.source) or self._why_truncated(entry.source)}
        excuses[IN_ORDER] = self._why_removed(entry.source)  # the first copy of a message may be gone
        excuses[FINAL_VALUES] = excuses[NOTHING_UNEXPECTED]

        inputs: Mapping[Any, ConsumedRecord] = entry.inputs(logs)
        messages = Messages(topic)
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
