"""One entry of a `command` workload's `expect`: which messages must arrive in a topic.

See docs/3-reference/applications.md.
"""

import json
import re
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from kcontroller_chaos.analysis.clients.applications.logs import Log
from kcontroller_chaos.analysis.clients.applications.matching import Mention
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from kcontroller_chaos.analysis.clients.records.values import MAX_BYTES, LongValue, as_data, as_text, shorten
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError

Logs = Mapping[str, Mapping[int, Log]]
"""By topic and partition."""
_NUMBER = re.compile(rb"(?<!\d)(?<!\d\.)[1-9]\d{8}(?!\d)")
"""What `{n}` gives. The nanoseconds of a timestamp have as many digits."""
_NINE_DIGITS = re.compile(rb"(?=([1-9]\d{8}))")
_BINARY = re.compile(rb"[\x00-\x09\x0b\x0c\x0e-\x1f]")
_ESCAPE = re.compile(rb"\\u[0-9a-fA-F]{4}|%2[0-9a-fA-F]")
"""A quote or a space, as JSON and URLs can write it."""
_NUMBERS = "numbers"
"""Reads all those of a value, like an identity."""
_NUMBER_HEADER = "{n}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Expectation:
    """One entry of `expect`, whose keys are the fields.

    Without `source` and `messages`, the clients print the messages.
    """

    topic: str
    command: str = ""
    alternatives: Sequence[str] = ()
    source: str = ""
    where: str = ""
    messages: Sequence[str | int] | None = None
    identity: str = "value"
    source_identity: str = ""
    alternative_identity: str = ""
    no_duplicates: bool = False
    in_order: bool = False
    order_without_keys: bool = False
    final_values: bool = False
    by_number: bool = False
    """Whether a record stands for each number of `{n}` that it contains. This is not a key."""

    @property
    def outputs(self) -> list[str]:
        return [self.topic, *self.alternatives]

    @property
    def topics(self) -> list[str]:
        return [self.source, *self.outputs] if self.source else self.outputs

    def identity_in(self, topic: str) -> str:
        """Returns what identifies a message in one of the `topics`."""
        if topic == self.topic:
            return self.identity
        own = self.source_identity if topic == self.source else self.alternative_identity
        return own or self.identity

    def selects(self, record: ConsumedRecord) -> bool:
        """Whether `where` lets this record of `source` pass."""
        return not self.where or _read_identity(f"where:{self.where}", record) is not None

    def identities(self, record: ConsumedRecord, numbers: Container[bytes]) -> list[bytes]:
        """Returns the messages that a record of the `topics` stands for. `numbers` are those that were sent."""
        if not self.by_number:
            identity = _read_identity(self.identity_in(record.topic), record)
            return [] if identity is None else [identity]
        parts = [_read_identity(_NUMBERS, record), record.key, *(data for _, data in record.headers)]
        found = (number for part in parts if part for number in _numbers_in(part))
        return [number for number in dict.fromkeys(found) if number in numbers]

    def split_by_number(self, logs: Logs, sent: Container[bytes]) -> tuple[Expectation, Logs]:
        """Returns an equivalent entry and logs in which a record is one message, as the tests' checker needs.

        An output without the number of an input is no message.
        """

        def split(records: Iterable[ConsumedRecord], numbers: Container[bytes]) -> list[ConsumedRecord]:
            pairs = ((record, number) for record in records for number in self.identities(record, numbers))
            return [replace(record, headers=((_NUMBER_HEADER, number),)) for record, number in pairs]

        def split_log(log: Log, numbers: Container[bytes]) -> Log:
            used = [*log.markers, *(record.offset for record in (*log.records, *log.aborted))]  # so they leave no gap
            return replace(log, records=split(log.records, numbers), aborted=split(log.aborted, numbers), markers=used)

        inputs = {number for record in records_of(logs[self.source]) for number in self.identities(record, sent)}
        result = {}
        for topic in self.topics:
            result[topic] = {partition: split_log(log, inputs) for partition, log in logs[topic].items()}
        return replace(self, identity=f"header:{_NUMBER_HEADER}", by_number=False), result

    def inputs(self, logs: Logs) -> dict[bytes, ConsumedRecord]:
        """Returns the first record of each message in `source`. Raises UsageError if a record has no identity."""
        first: dict[bytes, ConsumedRecord] = {}
        for record in filter(self.selects, records_of(logs.get(self.source, {}))):
            identity = identify(self.identity_in(self.source), record)
            if identity is not None:
                first.setdefault(identity, record)
        return first

    def as_topic(self, logs: Logs, printed: Iterable[object], consumers: Mapping[str, Sequence[Mention]]) -> Topic:
        """Returns the input of the tests' checker. `printed` has the values of the topic's `expect` steps."""
        listed = printed if self.messages is None else self.messages
        declared = (shorten(as_bytes(message)) for message in listed)
        expected = self.inputs(logs) if self.source else dict.fromkeys(declared)
        return Topic(
            name=self.topic,
            sent=(),
            consumers=consumers,
            identity=partial(identify, self.identity),
            expected=list(expected),
            final=self._optional_endings(logs) if self.final_values else {},
            order_without_keys=self.order_without_keys,
            logs=logs[self.topic],
        )

    def as_topics(
        self, logs: Logs, printed: Iterable[object], consumers: Callable[[str], Mapping[str, Sequence[Mention]]]
    ) -> list[Topic]:
        """Returns the topic and its alternatives, each expecting all messages. `consumers` returns those of a topic."""
        main = self.as_topic(logs, printed, consumers(self.topic))
        template = replace(main, final={}, alternative_of=self.topic)
        others = []
        for name in self.alternatives:
            identity = partial(identify, self.identity_in(name))
            others.append(replace(template, name=name, identity=identity, consumers=consumers(name), logs=logs[name]))
        return [main, *others]

    def _optional_endings(self, logs: Logs) -> dict[bytes, bytes | None]:
        """Returns the output keys whose input ends on a tombstone (None), or on the identity of an older message."""
        by_identity = {identify(self.identity, record): record.key for record in records_of(logs[self.topic])}
        newest = {by_identity.get(identity): identity for identity in self.inputs(logs)}
        by_input_key: dict[bytes | None, bytes | None] = {}
        last = {}
        for record in records_of(logs.get(self.source, {})):
            identity = None
            if record.value is not None:
                if not self.selects(record):
                    continue
                identity = identify(self.identity_in(self.source), record)
                if self.alternatives and identity not in by_identity:
                    continue
                by_input_key[record.key] = by_identity.get(identity)
            key = by_input_key.get(record.key)
            if key is not None:
                last[key] = identity
        return {key: identity for key, identity in last.items() if identity != newest[key]}


def records_of(logs: Mapping[int, Log]) -> list[ConsumedRecord]:
    return [record for log in logs.values() for record in log.records]


def as_bytes(value: object) -> bytes:
    """Returns a string's bytes, or the JSON of any other value.

    Identities are compared as text, so that the number 17 in a JSON field equals the key `17`.
    """
    text = value if isinstance(value, str) else json.dumps(value, sort_keys=True)
    return as_data(text)


def identify(identity: str, record: ConsumedRecord) -> bytes | None:
    """Returns the record's identity, shortened if it is long, or None for a tombstone without it.

    Raises UsageError for any other record without it.
    """
    found = _read_identity(identity, record)
    if found is None and record.value is not None:
        where = f"{record.topic}-{record.partition} offset {record.offset}"
        raise UsageError(f"the record at {where} has no identity {identity!r}")
    return found


def shorten_record(entries: Iterable[Expectation], record: ConsumedRecord) -> ConsumedRecord:
    """Shortens the long fields of a record that was just read.

    This is the last place that has the whole value, so it keeps all that the entries read from a long one.
    """
    value = record.value
    if value is not None and len(value) > MAX_BYTES:
        readers = [entry for entry in entries if record.topic in entry.topics]
        names = [_NUMBERS if entry.by_number else entry.identity_in(record.topic) for entry in readers]
        names += [f"where:{entry.where}" for entry in readers if entry.where and record.topic == entry.source]
        value = LongValue(shorten(value), {name: _read_identity(name, record) for name in names})
    headers = tuple((name, data and shorten(data)) for name, data in record.headers)
    return replace(record, key=record.key and shorten(record.key), value=value, headers=headers)


def _read_identity(identity: str, record: ConsumedRecord) -> bytes | None:
    kind, _, name = identity.partition(":")
    if kind == "header":
        found = dict(record.headers).get(name)
    elif kind == "key":
        found = record.key
    elif isinstance(record.value, LongValue):
        return record.value.identities.get(identity)
    elif kind == _NUMBERS:
        return b" ".join(_numbers_in(record.value or b""))
    elif kind == "where":
        return b"" if re.search(name, as_text(record.value or b"")) else None
    elif kind == "json":
        found = _json_field(record.value, name)
    else:
        found = record.value
    return found and shorten(found)


def _numbers_in(data: bytes) -> list[bytes]:
    """In Avro or Protobuf, the byte of a length or a tag beside a number may look like a further digit."""
    if _BINARY.search(data):
        return _NINE_DIGITS.findall(data)
    return _NUMBER.findall(_ESCAPE.sub(b" ", data))


def _json_field(value: bytes | None, path: str) -> bytes | None:
    try:
        found = json.loads(value or b"")
        for name in path.split("."):
            found = found[name]
    except ValueError, KeyError, TypeError, RecursionError:
        return None
    return None if found is None else as_bytes(found)
