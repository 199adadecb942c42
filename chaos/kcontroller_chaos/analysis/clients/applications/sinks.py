"""Finds the record on which a consumer ends for each key, as a sink that writes every record to a table does."""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Data, Mention
from kcontroller_chaos.analysis.clients.applications.messages import Message, Messages
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from pytest_kcontroller.cluster.records import ConsumedRecord


class Row(NamedTuple):
    """What the consumer processed last for one key."""

    source: ConsumedRecord | Mention
    identity: Hashable


class Ending(NamedTuple):
    """A right ending of a key: this value, or this identity unless that is None."""

    value: Data | Hashable
    identity: Hashable = None

    def is_met(self, row: Row | None) -> bool:
        if row is None:
            return self.value is None
        return row.source.value == self.value or (self.identity is not None and row.identity == self.identity)


class Sink:
    """The table of one consumer."""

    def __init__(self, topic: Topic, messages: Messages, name: str) -> None:
        self._topic = topic
        self._messages = messages
        self._name = name
        self._rows: dict[bytes, Row] = {}
        self._keys = {message: message.copies[0].key for message in messages.all if message.copies}
        self.unplaced: list[Mention] = []
        """The reports whose key is not known."""
        self.keyless: list[Message] = []
        """The expected messages that have no key, or none that is known."""
        self._fill_rows()
        self.endings = self._find_endings()
        """The right endings of each key."""

    def wrong(self) -> Iterator[tuple[bytes, Ending, Row | None]]:
        for key, endings in self.endings.items():
            row = self._rows.get(key)
            if not any(ending.is_met(row) for ending in endings):
                yield key, endings[0], row

    def _fill_rows(self) -> None:
        keys_by_value = defaultdict[Data, set[bytes | None]](set)
        for log in self._topic.logs.values():
            for stored in log.records:
                keys_by_value[stored.value].add(stored.key)

        reports = self._topic.consumers[self._name]
        for report, (_, message, record) in zip(reports, self._messages.processed(self._name), strict=True):
            key = report.key
            if record is not None:
                is_guess = key is UNKNOWN and report.offset is None and len(keys_by_value[record.value]) > 1
                key = UNKNOWN if is_guess else record.key
            elif message in self._keys:
                key = self._keys[message]

            if key is UNKNOWN:
                self.unplaced.append(report)
            elif key is not None:
                self._rows[key] = Row(record or report, None if message is None else message.identity)
                if message is not None:
                    self._keys.setdefault(message, key)

    def _find_endings(self) -> dict[bytes, list[Ending]]:
        topic = self._topic
        has_own_messages = self._name in topic.expected_by
        endings = self._last_expected() if has_own_messages or topic.expected else self._last_new()
        for key, by_partition in self._messages.last_records.items():
            if has_own_messages and key not in endings:
                continue
            for record in by_partition.values():
                identity = self._messages.identity_of(record)
                if identity is None or identity == key:  # `expect` cannot name this record, such as a tombstone
                    kept = endings.get(key, []) if has_own_messages or len(by_partition) > 1 else []
                    endings[key] = [Ending(record.value), *kept]
                elif not has_own_messages and not topic.expected:
                    endings.setdefault(key, []).insert(0, Ending(record.value, identity))
        for key, wanted in topic.final.items():
            if not has_own_messages:
                endings[key] = [Ending(wanted, wanted)]
        return endings

    def _last_expected(self) -> dict[bytes, list[Ending]]:
        endings = {}
        for message in self._messages.due(self._name):
            if not message.expected and self._name not in self._topic.expected_by:
                continue
            key = self._keys.get(message)
            if key is None:
                self.keyless.append(message)
            else:
                endings[key] = [_ending(key, message)]
        return endings

    def _last_new(self) -> dict[bytes, list[Ending]]:
        """The ending of each key on its last new message.

        A consumer may drop a repeated message at the end of the log, and so end on the last new one.
        """
        stored = [message for message in self._messages.all if message.copies and message.identity is not None]
        endings = {}
        for message in sorted(stored, key=lambda message: message.copies[0].offset):
            if (key := message.copies[0].key) is not None:
                endings[key] = [_ending(key, message)]
        return endings


def _ending(key: bytes, message: Message) -> Ending:
    """Returns the value and the identity with which the key ends on this message.

    An identity that is the key fits all records of that key, so then only the value counts.
    """
    value = message.copies[-1].value if message.copies else message.identity
    return Ending(value, None if message.identity == key else message.identity)


def has_stale_sink(topic: Topic, messages: Messages) -> bool:
    """Whether a running consumer can still correct a final value."""
    return any(any(Sink(topic, messages, name).wrong()) for name in topic.sinks)
