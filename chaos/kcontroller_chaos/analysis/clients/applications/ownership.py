"""Tells the records of the running test and its wider fixtures from those of earlier tests on a shared cluster."""

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence

from kcontroller_chaos.analysis.clients.applications.matching import Mention, match
from kcontroller_chaos.analysis.clients.applications.topic import Identity, Sent, Topic
from pytest_kcontroller.cluster.records import ConsumedRecord


def _matched(reports: Sequence[Mention], records: Sequence[Mention], reserved: Collection[int] = ()) -> set[int]:
    return {index for index in match(reports, records, reserved) if index is not None}


class Ownership:
    """Finds the records of one topic that belong to earlier tests.

    `identity` must not fail on another test's record. `mentions` prepares records for `match`.
    """

    def __init__(
        self, topic: Topic, identity: Identity, mentions: Callable[[Iterable[ConsumedRecord]], list[Mention]]
    ) -> None:
        self._topic = topic
        self._identity = identity
        self._mentions = mentions

    def foreign(self, records: Sequence[ConsumedRecord]) -> set[int]:
        """Returns the indexes of the records that were appended before the test, except for a wider fixture's."""
        topic = self._topic
        older = set()
        since_fixture = {}
        for index, record in enumerate(records):
            log = topic.logs[record.partition]
            if topic.baseline.includes(record, log):
                older.add(index)
                if not topic.past.baseline.includes(record, log):
                    since_fixture[index] = record
        if not since_fixture:
            return older
        of_fixtures = self._of_fixtures(list(since_fixture.values()))
        return older - {index for index, record in since_fixture.items() if record in of_fixtures}

    def _of_fixtures(self, records: Sequence[ConsumedRecord]) -> set[ConsumedRecord]:
        """Returns the records that belong to a wider fixture.

        A fixture has the copies of its messages. If it expects messages, it also has what no test has claimed.
        """
        past = self._topic.past
        mentions = self._mentions(records)
        contents = [self._content(record) for record in records]
        early_reports = [sent for sent in self._topic.sent if sent.t_us <= self._topic.baseline.t_us]
        reserved = _matched(early_reports, mentions)
        of_tests = _matched(past.tests_sent, mentions, reserved)
        reported = _matched(self._fixture_reports(), mentions, of_tests)
        messages = {contents[index] for index in reported} | (past.fixture_expected or set())
        claimed = past.tests_expected.union(self._topic.expected or ())
        result = set()
        for index, content in enumerate(contents):
            is_unclaimed = past.fixture_expected is not None and content not in claimed
            if index not in of_tests and (content in messages or is_unclaimed):
                result.add(records[index])
        return result

    def _fixture_reports(self) -> list[Sent]:
        """Returns the reports of records that a wider fixture sent before the test.

        A wider fixture's producer may report a record only during the next test, which then appends no such record.
        """
        topic = self._topic
        began_us = topic.baseline.t_us
        reports = [sent for sent in topic.sent if sent.sent_us <= began_us]
        stored = [record for log in topic.logs.values() for record in log.records]
        new = [record for record in stored if not topic.baseline.includes(record, topic.logs[record.partition])]
        found = match(reports, self._mentions(new))
        return [sent for sent, index in zip(reports, found, strict=True) if index is None or sent.t_us <= began_us]

    def _content(self, record: ConsumedRecord) -> Hashable:
        identity = self._identity(record)
        return (record.key, record.value) if identity is None else identity
