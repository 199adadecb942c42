"""Finds and explains what is wrong with the messages of a topic that a test tracks or a campaign expects.

See docs/3-reference/applications.md (Check records).
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.losses import Losses
from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention, match
from kcontroller_chaos.analysis.clients.applications.messages import Message, Messages, Processing
from kcontroller_chaos.analysis.clients.applications.removals import ANYWHERE, Removals
from kcontroller_chaos.analysis.clients.applications.sinks import Sink
from kcontroller_chaos.analysis.clients.applications.skips import Trail
from kcontroller_chaos.analysis.clients.applications.topic import Sent, Topic
from kcontroller_chaos.analysis.clients.records.terms import (
    UNEXPLAINED,
)
from kcontroller_chaos.analysis.faults import describe_faults, list_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.wording import abridge

NOTHING_LOST = "nothing-lost"
NO_DUPLICATES = "no-duplicates"
IN_ORDER = "in-order"
NOTHING_UNEXPECTED = "nothing-unexpected"
FINAL_VALUES = "final-values"
DECLARED = "declared"
"""The kind of the findings on the keys of `Topic.final`."""
DECLARED_SINK = "declared sink"
"""The kind of the findings on `Topic.sinks`."""
IDLE = "idle"
"""The kind of the doubts of a check that had nothing to compare."""
EQUAL = "equal"
"""The kind of the findings on records without an identity that have the same key and value."""
RESENT = "resent"
SEVERAL_TOPICS = "several topics"
TOPIC_DELETED = "topic-deleted"
ABORTED = "transaction-aborted"
MAX_IDENTITY_CHARS = 200
MAX_VALUE_CHARS = 40


class Finding(NamedTuple):
    """A violation of `check`, or with `is_doubt` the reason why it cannot be verified. Equal `kind`s are counted."""

    check: str
    kind: str
    text: str
    is_doubt: bool = False
    absent: Hashable = None
    """The identity of the message that did not arrive in its topic or at `consumer`, if that is the finding."""
    consumer: str = ""
    is_acknowledged: bool = False
    """Whether the finding is about an acknowledged record that the log lacks."""


def format_data(value: object, limit: int = MAX_VALUE_CHARS) -> str:
    if value is UNKNOWN:
        return "a record"
    text = repr(value)
    return text if len(text) <= limit else f"{text[:limit]}..."


def _name(message: Message) -> str:
    if message.identity is None:
        return format_data(message.first.value)
    return format_data(message.identity, MAX_IDENTITY_CHARS)


def _describe(value: object, identity: Hashable) -> str:
    """Shows a record's value, and the identity by which it was compared."""
    if identity is None:
        return format_data(value)
    compared = format_data(identity, MAX_IDENTITY_CHARS)
    return compared if identity == value else f"{format_data(value)} (identity {compared})"


def _why_ordered(record: ConsumedRecord) -> str:
    return "which has no key either" if record.key is None else "which has the same key"


class TopicCheck:
    """Evaluates one topic."""

    def __init__(self, topic: Topic, history: History) -> None:
        self._topic = topic
        self._history = history
        # A wider fixture's records are older than the test.
        self._since_us = min([topic.began_us, *(sent.t_us for sent in topic.sent)])

        self._losses = Losses(topic, history, self._since_us)
        self._removals = Removals(topic, self._losses.settings)
        self._deleted_us = self._losses.deleted_us
        self._messages = Messages(
            topic,
            epochs_us=self._losses.epochs_us,
            deleted_us=self._deleted_us,
            may_be_replaced=lambda sent: sent.acks is not None or self._losses.cause(sent) != UNEXPLAINED,
        )
        self._aborted = self._messages.aborted
        self._processed = {name: self._messages.processed(name) for name in topic.consumers}
        self._sinks = {name: Sink(topic, self._messages, name) for name in topic.sinks}
        self._first_records = {} if topic.routing is None else topic.routing.first_records
        self.ordered_pairs = 0
        """How many pairs of messages `findings` has compared for their order."""
        self.final_keys = 0
        """How many keys `findings` has compared for their final value."""

    def findings(self) -> Iterator[Finding]:
        """Yields the violations and doubts of all checks.

        If it is unknown which records are the test's, nothing counts as a violation.
        """
        doubts = list(self._check_baseline())
        yield from doubts
        for finding in self._check_messages():
            yield finding._replace(is_doubt=True) if doubts else finding

    def _check_messages(self) -> Iterator[Finding]:
        yield from self._check_idle()
        yield from self._check_final()
        for name, sink in self._sinks.items():
            yield from (finding._replace(kind=DECLARED_SINK) for finding in self._check_sink(name, sink))
        yield from self._check_absent()
        if not self._topic.allow_duplicates:
            yield from self._check_copies()
            yield from self._check_copies_across_topics()
        if self._topic.expected is not None:
            yield from self._check_expected()
        for consumer, processed in self._processed.items():
            findings = self._check_progress(consumer, processed)
            yield from self._with_identity_error(findings, self._topic.consumers[consumer])
            yield from self._check_processed(consumer, processed)

    def _with_identity_error(self, findings: Iterable[Finding], reports: Iterable[Mention]) -> Iterator[Finding]:
        """Yields the findings, each with the first error of `identity` if there is one.

        A message may only seem to be missing, because `identity` failed on its report.
        """
        remark = ""
        for report in reports:
            if error := self._messages.identity_error(report):
                remark = f"; `identity` failed on the report of {format_data(report.value)}: {error}"
                break
        for finding in findings:
            yield finding._replace(text=finding.text + remark)

    def _check_idle(self) -> Iterator[Finding]:
        """Yields a doubt for each check that has nothing to compare, because such a check cannot hold."""
        topic = self._topic
        messages = self._messages
        if topic.expected is None and not topic.final and not any(message.must_arrive for message in messages.all):
            text = f"no record of {topic.name!r} was acknowledged{' and committed' if self._aborted else ''}"
            if not any(map(messages.due, topic.consumers)):
                yield Finding(NOTHING_LOST, IDLE, f"{text}; name its messages with `expect`", is_doubt=True)
            is_left_out = topic.allow_duplicates and not topic.consumers
            has_identities = any(message.identity is not None for message in messages.all)
            if not (is_left_out or has_identities or self._compares_contents):
                yield Finding(NO_DUPLICATES, IDLE, text, is_doubt=True)
        elif topic.expected and not any(message.copies for message in messages.all):
            yield Finding(NO_DUPLICATES, IDLE, f"no expected message is in {topic.name!r}", is_doubt=True)

    @property
    def has_records(self) -> bool:
        """Whether the log has a committed record of this test."""
        return bool(self._messages.own_records)

    @property
    def _compares_contents(self) -> bool:
        """Whether there are records that only their keys and values can tell apart."""
        return self._topic.identity is None and self.has_records

    def unseen_duplicates(self) -> Iterator[Finding]:
        """Yields a doubt if a removed record may have been a duplicate."""
        if self._topic.allow_duplicates or not self.can_find_duplicates:
            return
        if removal := self._removals.describe(ANYWHERE):
            text = f"not every record of {self._topic.name!r} could be compared: {removal}"
            yield Finding(NO_DUPLICATES, "unseen", text, is_doubt=True)

    @property
    def has_unprocessed_records(self) -> bool:
        """Whether a consumer has not reported one of the test's records, even one that is not due."""
        own = {(record.partition, record.offset) for record in self._messages.own_records}
        for processed in self._processed.values():
            seen = {(record.partition, record.offset) for _, _, record in processed if record is not None}
            if own - seen:
                return True
        return False

    def omissions(self, checks: Collection[str]) -> Iterator[str]:
        """Names the expected messages that `checks` left out without a finding. Call it after `findings`."""
        for what, messages, why in self._left_out(checks):
            if messages:
                yield f"{what} left out {abridge([_name(message) for message in messages], limit=3)}: {why}"

    def _left_out(self, checks: Collection[str]) -> Iterator[tuple[str, list[Message], str]]:
        topic = self._topic
        expected = [message for message in self._messages.all if message.expected]
        keyless = [message for message in expected if message.copies and message.copies[0].key is None]
        absent = [message for message in expected if not message.copies]
        if NOTHING_LOST in checks:  # it reports the others
            absent = [message for message in absent if message.sends and message in self._delivered]
        no_key = f"no key in {topic.name!r}"
        no_record = f"no record in {topic.name!r}"

        if IN_ORDER in checks:
            yield "`in_order`", absent, no_record
            if not topic.order_without_keys and (self.ordered_pairs or topic.routing):
                yield "`in_order`", keyless, f"{no_key}; to compare such records, set `order_without_keys`"
            if NOTHING_LOST not in checks:
                for name in topic.consumers:
                    missing = [message for message in self._messages.missing(name) if message.copies]
                    declared = [message for message in missing if message.expected or name in topic.expected_by]
                    yield "`in_order`", declared, f"not processed by consumer {name!r}"
        if FINAL_VALUES in checks:
            if topic.alternative_of:
                yield "`final_values`", self._diverted(expected), f"in {topic.name!r}, not in {topic.alternative_of!r}"
            elif self.final_keys:
                yield "`final_values`", keyless, no_key
            if topic.final:  # otherwise `_check_last_expected` has a finding
                yield "`final_values`", absent, f"{no_record}, so the key is unknown; list it in `expect_final`"
        for name, sink in self._sinks.items():
            yield f"`final_values` of consumer {name!r}", sink.keyless, f"{no_key}, or no record"

    def _diverted(self, messages: Iterable[Message]) -> list[Message]:
        """Returns the messages of an alternative that did not reach the main topic too."""
        main = self._topic.alternative_of
        return [message for message in messages if main not in self._first_records[message.identity]]

    @cached_property
    def _delivered(self) -> set[Message | None]:
        """The messages that every consumer has processed. Empty without consumers."""
        by_consumer = [{processing.message for processing in processed} for processed in self._processed.values()]
        return set.intersection(*by_consumer) if by_consumer else set()

    @property
    def can_find_duplicates(self) -> bool:
        topic = self._topic
        has_only_final_values = bool(topic.final) and not self._messages.own_records and not self._messages.all
        return bool(topic.consumers) or not (topic.allow_duplicates or has_only_final_values)

    @property
    def _is_unused(self) -> bool:
        """Whether the topic may stay empty, and has not existed during the test."""
        topic = self._topic
        may_be_empty = topic.must_stay_empty or topic.routing is not None
        return may_be_empty and not topic.logs and self._deleted_us <= topic.past.baseline.t_us

    def _check_baseline(self) -> Iterator[Finding]:
        for tp, log in self._topic.logs_of(ANYWHERE).items():
            doubt = self._topic.baseline.end_of(tp, log).doubt
            if doubt and log.records:
                yield Finding(NOTHING_UNEXPECTED, "unread", doubt, is_doubt=True)

    def _check_final(self) -> Iterator[Finding]:
        topic = self._topic
        if not topic.final and not topic.expected:
            return
        if unread := list(self._unread(FINAL_VALUES)):
            for finding in unread:
                yield finding._replace(kind=DECLARED) if topic.final else finding
            return
        self.final_keys = len(topic.final)
        for key, record in self._messages.wrong_final_values():
            yield self._wrong_final(key, topic.final[key], record)._replace(kind=DECLARED)
        if not topic.alternative_of:
            yield from self._check_last_expected()

    def _check_sink(self, name: str, sink: Sink) -> Iterator[Finding]:
        self.final_keys += len(sink.endings)
        if unread := list(self._unread(FINAL_VALUES)):
            yield from unread
        elif sink.unplaced:
            text = f"consumer {name!r} reported {format_data(sink.unplaced[0].value)}, whose key is unknown"
            yield Finding(FINAL_VALUES, "unplaced", f"{text}; pass `key=` to `processed`", is_doubt=True)
        elif not sink.endings:
            text = f"consumer {name!r} has `final_values`, but none of its messages in {self._topic.name!r} has a key"
            yield Finding(FINAL_VALUES, IDLE, text, is_doubt=True)
        else:
            for key, ending, row in sink.wrong():
                wanted = _describe(ending.value, ending.identity)
                what = f"consumer {name!r} was expected to end the key {format_data(key)} on {wanted}, but"
                if row is None:
                    yield Finding(FINAL_VALUES, "absent", f"{what} it processed no record with that key")
                else:
                    last = f"{_describe(row.source.value, row.identity)} {self._place(row.source)}"
                    yield Finding(FINAL_VALUES, "stale", f"{what} it last processed {last}")

    def _check_last_expected(self) -> Iterator[Finding]:
        """Checks that each key that is not in `expect_final` ends on its last expected message."""
        final = {}
        for message in self._messages.all:
            if not message.expected:
                continue
            if message.copies:
                key = message.copies[0].key
                if key is not None and key not in self._topic.final:
                    final[key] = message
            elif not self._topic.final:
                text = f"{_name(message)} is not in {self._topic.name!r}, so its key is unknown; use `expect_final`"
                yield Finding(FINAL_VALUES, "absent", text, is_doubt=True)
        self.final_keys += len(final)
        for key, message in final.items():
            if message.identity == key and len({record.value for record in message.copies}) > 1:
                text = f"the key {format_data(key)} has several values with one identity; use one that tells them apart"
                yield Finding(FINAL_VALUES, "indistinct", text, is_doubt=True)
            for record in self._messages.last_records.get(key, {}).values():
                if self._messages.identity_of(record) != message.identity:
                    yield self._wrong_final(key, message.identity, record)

    def _wrong_final(self, key: bytes, wanted: Hashable, last: ConsumedRecord | None) -> Finding:
        what = f"the key {format_data(key)} was expected to end on {format_data(wanted, MAX_IDENTITY_CHARS)}, but"
        if self._topic.identity is None and not isinstance(wanted, bytes | None):
            text = f"{what} values are bytes; pass the serialized value, or give `track` an `identity`"
            return Finding(FINAL_VALUES, "unserialized", text, is_doubt=True)
        if last is not None:
            return Finding(FINAL_VALUES, "stale", f"{what} its last record is {self._show(last)}")
        if removal := self._removals.describe(Mention(partition=None, offset=None, key=key, value=UNKNOWN)):
            return Finding(FINAL_VALUES, "removed", f"{what} {removal}", is_doubt=True)
        return Finding(FINAL_VALUES, "absent", f"{what} no record with that key arrived in {self._topic.name!r}")

    def _show(self, record: ConsumedRecord) -> str:
        return f"{_describe(record.value, self._messages.identity_of(record))} {self._place(record)}"

    def _check_absent(self) -> Iterator[Finding]:
        absent = [message for message in self._messages.all if message.must_arrive and not message.copies]
        for message in absent:
            for sent in message.sends:
                findings = self._check_acknowledged(sent, message.identity, is_delivered=message in self._delivered)
                for finding in self._with_identity_error(findings, [sent]):
                    yield finding._replace(is_acknowledged=True)
            if not message.sends:
                yield self._not_arrived(message)._replace(absent=message.identity)

    def _check_acknowledged(self, sent: Sent, identity: Hashable, *, is_delivered: bool) -> Iterator[Finding]:
        what = f"{_describe(sent.value, identity)} was acknowledged {self._place(sent)} by {seconds(sent.t_us)}"
        if sent.t_us < self._deleted_us:
            text = f"{what}, but the topic was deleted at {seconds(self._deleted_us)}"
            if not is_delivered:
                yield Finding(NOTHING_LOST, TOPIC_DELETED, text)
            yield Finding(NO_DUPLICATES, TOPIC_DELETED, text, is_doubt=True)
        elif doubt := self._losses.doubt(sent):
            yield Finding(NOTHING_LOST, "unread", f"{what}, but {doubt}", is_doubt=True)
        elif sent.offset is None and sent.value in self._aborted_values:
            yield Finding(NOTHING_LOST, ABORTED, f"{what}, but its transaction was aborted")
        elif removal := self._removals.describe(sent):
            text = f"{what}, but {removal}"
            if not is_delivered:
                yield Finding(NOTHING_LOST, "removed", text, is_doubt=True)
            yield Finding(NO_DUPLICATES, "removed", text, is_doubt=True)
        else:
            yield from self._report_loss(sent, identity, what)

    def _report_loss(self, sent: Sent, identity: Hashable, what: str) -> Iterator[Finding]:
        found = self._losses.found_at(sent)
        has = "does not have it" if found is None else f"has {format_data(found.value)} there"
        if found and found.value == sent.value:
            has += ", which was written later"
        cause = self._losses.cause(sent)
        text = f"{what}, but the log {has}; {self._losses.describe(sent, cause)}"

        may_be_resent = sent.value is UNKNOWN and identity is None and self._has_identities
        if not may_be_resent or cause == UNEXPLAINED:
            yield Finding(NOTHING_LOST, cause, text)
        elif self._topic.expected is None:  # otherwise `expect` shows whether the message arrived
            text += "; report its value too, to show whether it was sent again"
            yield Finding(NOTHING_LOST, cause, text, is_doubt=True)

    @cached_property
    def _has_identities(self) -> bool:
        return any(message.copies and message.identity is not None for message in self._messages.all)

    def _not_arrived(self, message: Message) -> Finding:
        places = [self, *(check for check, allowed in self._alternatives if message.identity in allowed)]
        names = " or ".join(repr(place._topic.name) for place in places)
        what = f"{_name(message)} was expected in {names}, but"
        for place in places:
            if place._why_incomplete:
                return Finding(NOTHING_LOST, "unread", f"{what} {place._why_incomplete}", is_doubt=True)
        if any(message.identity in place._aborted_identities for place in places):
            return Finding(NOTHING_LOST, ABORTED, f"{what} its transaction was aborted")
        if message.identity in self._messages.earlier_identities:
            hint = "if a wider fixture wrote it, call `expect` there"
            text = f"{what} the log has it only from before this test; {hint}"
            return Finding(NOTHING_LOST, "expected", text)
        lack = "the log does not have it" if len(places) == 1 else "none of their logs has it"
        return Finding(NOTHING_LOST, "expected", f"{what} {lack}; {list_faults(self._history, self._since_us)}")

    @cached_property
    def _alternatives(self) -> list[tuple[TopicCheck, set[Hashable]]]:
        """Each alternative, with the identities that may reach it."""
        routing = self._topic.routing
        if routing is None:
            return []
        return [
            (TopicCheck(replace(topic, routing=routing), self._history), set(topic.expected or ()))
            for topic in routing.alternatives
        ]

    @cached_property
    def _why_incomplete(self) -> str:
        """Why the logs cannot prove that a message never arrived."""
        return "" if self._is_unused else self._losses.doubt(ANYWHERE) or self._removals.describe(ANYWHERE)

    @cached_property
    def _aborted_values(self) -> set[bytes | None]:
        return {record.value for record in self._aborted}

    @cached_property
    def _aborted_identities(self) -> set[Hashable]:
        return set(map(self._messages.identity_of, self._aborted))

    def _unread(self, check: str) -> Iterator[Finding]:
        for log in self._topic.logs.values():
            if log.doubt:
                yield Finding(check, "unread", log.doubt, is_doubt=True)
        if not self._topic.logs and not self._is_unused:
            yield Finding(check, "unread", f"the topic {self._topic.name!r} does not exist", is_doubt=True)

    def _check_copies(self) -> Iterator[Finding]:
        yield from self._unread(NO_DUPLICATES)
        for message in self._messages.all:
            for again in message.copies[1:]:
                text = f"{_name(message)} is {self._place(message.copies[0])} and again {self._place(again)}; cause: "
                if message.identity is None:
                    text += "a producer sent it again, as one without idempotence does after a timeout"
                    sent = message.sends[0]
                    faults = self._during(sent.sent_us, sent.t_us)
                else:
                    text += "the application or its client sent it again"
                    faults = self._during(0, FOREVER)
                yield Finding(NO_DUPLICATES, RESENT, f"{text}, {faults}")
        for first, *others in self._messages.equal_records() if self._compares_contents else ():
            for again in others:
                text = f"{format_data(first.value)} is {self._place(first)}, and with the same key {self._place(again)}"
                yield Finding(NO_DUPLICATES, EQUAL, f"{text}, {self._during(0, FOREVER)}")

    def _check_copies_across_topics(self) -> Iterator[Finding]:
        if self._topic.alternative_of:  # the main topic reports for all
            return
        for identity, by_topic in self._first_records.items():
            if len(by_topic) > 1:
                places = " and also ".join(map(self._place, by_topic.values()))
                text = f"{format_data(identity, MAX_IDENTITY_CHARS)} is {places}, {self._during(0, FOREVER)}"
                yield Finding(NO_DUPLICATES, SEVERAL_TOPICS, text)

    def _check_expected(self) -> Iterator[Finding]:
        yield from self._unread(NOTHING_UNEXPECTED)
        if self._topic.must_stay_empty and (removal := self._removals.describe(ANYWHERE)):
            yield Finding(NOTHING_UNEXPECTED, "removed", f"the topic must stay empty, but {removal}", is_doubt=True)
        for record in self._messages.unexpected():
            text = f"the log has {self._show(record)}, which is not in `expect`"
            if self._topic.baseline.includes(record, self._topic.logs[record.partition]):
                text += "; it is older than this test, and counts for a wider fixture"
            yield Finding(NOTHING_UNEXPECTED, "written", text)

        for first, second in self._successive(message for message in self._messages.all if message.expected):
            first_record = first.copies[0]
            second_record = second.copies[0]
            if first_record.partition != second_record.partition or second_record.offset < first_record.offset:
                text = f"{_name(first)} was expected before {_name(second)}, {_why_ordered(second_record)}, but is "
                text += f"{self._place(first_record)}, and that one {self._place(second_record)}"
                if len(self._first_records.get(first.identity, ())) > 1:
                    yield Finding(IN_ORDER, "written", f"{text}; its first copy may be in another topic", is_doubt=True)
                else:
                    yield self._out_of_order("written", text, first_record, second_record)

    def _out_of_order(self, kind: str, text: str, late: ConsumedRecord, early: ConsumedRecord) -> Finding:
        """Returns the finding for two records in the wrong order.

        It is only a doubt if a record before `early` was removed, which may have been the first copy of `late`.
        """
        gap = self._removals.first_gaps[early.partition]
        if late.partition == early.partition and gap is not None and gap < early.offset:
            removal = self._removals.describe(
                Mention(partition=late.partition, offset=gap, key=late.key, value=UNKNOWN)
            )
            if removal:
                return Finding(IN_ORDER, kind, f"{text}, but {removal}", is_doubt=True)
        return Finding(IN_ORDER, kind, text)

    def _check_progress(self, name: str, processed: Sequence[Processing]) -> Iterator[Finding]:
        steps = defaultdict[int, list[tuple[int, int]]](list)
        for t_us, _, record in processed:
            if record is not None:
                steps[record.partition].append((t_us, record.offset))
        trails = {number: Trail(steps[number]) for number in sorted(self._topic.logs)}
        for message in self._messages.missing(name):
            if not message.copies:
                if not message.must_arrive:  # otherwise `_check_absent` reports it
                    text = f"consumer {name!r} never processed {_name(message)}, which is not in {self._topic.name!r}"
                    yield Finding(NOTHING_LOST, f"expected by {name!r}", text)
                continue
            record = message.copies[0]
            what = f"the log has {_name(message)} {self._place(record)}, but consumer {name!r} never processed it"
            skip = trails[record.partition].skip_of(record.offset)
            if skip is not None:
                how = skip.describe(self._history, self._since_us)
                finding = Finding(NOTHING_LOST, f"skipped by {name!r}", f"{what}: {how}")
            else:
                faults = self._during(min((sent.sent_us for sent in message.sends), default=0), FOREVER)
                why = f"it has not got that far, {faults}; if it is only slow, increase `catch_up_s`"
                finding = Finding(NOTHING_LOST, f"not reached by {name!r}", f"{what}: {why}")
            yield finding._replace(absent=message.identity, consumer=name)
        if self._topic.identity is not None and name not in self._topic.expected_by:
            yield from self._unread(NOTHING_LOST)

    def _check_processed(self, name: str, processed: Sequence[Processing]) -> Iterator[Finding]:
        times = defaultdict[Message, list[int]](list)
        due = set(self._messages.due(name))
        for t_us, message, _ in processed:
            if message is not None:
                times[message].append(t_us)
        if due and not times:
            yield Finding(NO_DUPLICATES, IDLE, f"consumer {name!r} processed no tracked record", is_doubt=True)
        for message, times_us in times.items():
            what = f"consumer {name!r} processed {_name(message)} {self._place(message.first)}"
            if name in self._topic.expected_by and message.identity is not None and message not in due:
                yield Finding(NOTHING_UNEXPECTED, f"processed by {name!r}", f"{what}, which is not in its `expect`")
            if len(times_us) > 1:
                first_us, again_us = times_us[:2]
                when = f"at {seconds(first_us)} and again at {seconds(again_us)} ({len(times_us)} times in all)"
                why = "because the log has a duplicate" if len(message.copies) > 1 else self._during(first_us, again_us)
                yield Finding(NO_DUPLICATES, f"repeated by {name!r}", f"{what}, {when}, {why}")
        yield from self._check_aborted_reads(name, [message.copies[0] for message in times if message.copies])

        for first, second in self._successive(times):
            first_record = first.copies[0]
            second_record = second.copies[0]
            if first_record.partition == second_record.partition and second_record.offset < first_record.offset:
                text = f"consumer {name!r} processed {_name(first)} {self._place(first_record)} before {_name(second)} "
                text += f"{self._place(second_record)}, {_why_ordered(second_record)}"
                yield self._out_of_order(f"processed by {name!r}", text, first_record, second_record)

    def _successive(self, messages: Iterable[Message]) -> list[tuple[Message, Message]]:
        """Pairs each message in the log with the next one that has its key. Records without a key need an opt-in."""
        by_key = defaultdict[bytes | None, list[Message]](list)
        for message in messages:
            if not message.copies:
                continue
            key = message.copies[0].key
            if key is not None or self._topic.order_without_keys:
                by_key[key].append(message)
        pairs = [pair for same in by_key.values() for pair in pairwise(same)]
        self.ordered_pairs += len(pairs)
        return pairs

    def _check_aborted_reads(self, name: str, read: Sequence[ConsumedRecord]) -> Iterator[Finding]:
        """Yields the duplicates and unexpected messages that the consumer read from aborted transactions.

        `read` has the committed records that the consumer processed.
        """
        if not self._aborted:
            return
        committed = {(record.key, record.value): record for record in read}
        reports = zip(self._topic.consumers[name], self._processed[name], strict=True)
        unmatched = [report for report, processing in reports if processing.record is None]
        indexes = match(unmatched, self._messages.mentions(self._aborted))

        kind = f"aborted, read by {name!r}"
        cause = "cause: its isolation level is not read_committed"
        for index in sorted({index for index in indexes if index is not None}):
            record = self._aborted[index]
            value = format_data(record.value)
            what = f"consumer {name!r} processed {value} {self._place(record)}, in an aborted transaction"
            again = committed.get((record.key, record.value))
            if again is not None:
                yield Finding(NO_DUPLICATES, kind, f"{what}, and also {self._place(again)}; {cause}")
            elif self._topic.expected is not None and self._messages.identity_of(record) not in self._topic.expected:
                yield Finding(NOTHING_UNEXPECTED, kind, f"{what}; {cause}")

    def _during(self, from_us: int, to_us: int) -> str:
        return describe_faults(self._history, from_us, to_us, self._since_us)

    def _place(self, record: Mention | ConsumedRecord) -> str:
        if record.partition is None:
            return f"in {self._topic.name!r}"
        topic = record.topic if isinstance(record, ConsumedRecord) else self._topic.name
        tp = TopicPartition(topic, record.partition)
        return f"in {tp}" if record.offset is None else f"at {tp} offset {record.offset}"
