"""Builds the logs, reports and histories of the topic `t`, and compares what the record checks find in them."""

from __future__ import annotations

from fnmatch import fnmatchcase
from operator import attrgetter

import pytest

from kcontroller_chaos.analysis.clients.applications.logs import Baseline, Log, LogEnd
from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention
from kcontroller_chaos.analysis.clients.applications.topic import Past, Sent, Topic
from kcontroller_chaos.analysis.clients.applications.tracked import TopicCheck
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.cluster_zxids import ended
from tests.tools.histories.record_runs import Run

SECOND = 1_000_000
VALUE = attrgetter("value")
KEY = attrgetter("key")
COMPACT = {"cleanup.policy": "compact"}
QUIET = Run().history()
COMPACTED = Run(topic=COMPACT).history()


def header(record):
    return dict(record.headers).get("id")


def with_deletion():
    """The topic is deleted at 20 s."""
    run = Run()
    run.now = 19
    run.txn(ended, "0xa", "/brokers/topics/t")
    return run.history()


def with_new_leader():
    """Broker 2 leads in epoch 1 from 20 s on, after a clean election."""
    run = Run()
    run.now = 19
    run.state(2, [2, 3])
    return run.history()


def _fields(word, default_key):
    """Parses `KEY=VALUE#ID`, where the key and the header `id` are optional. The value `-` is null, and `?` unknown."""
    data, _, identity = word.encode().partition(b"#")
    key, _, value = data.rpartition(b"=")
    fields = {"key": key or default_key, "value": {b"-": None, b"?": UNKNOWN}.get(value, value)}
    if identity:
        fields["headers"] = (("id", identity),)
    return fields


def logs(text, *, name="t", epoch=0, **state):
    """Each word takes an offset: a record, an aborted `!record`, a marker `|` or a gap `_`. `/` separates partitions."""
    result = {}
    for partition, words in enumerate(text.split("/")):
        log = Log(end=len(words.split()), **state)
        for offset, word in enumerate(words.split()):
            place = {"topic": name, "partition": partition, "offset": offset, "leader_epoch": epoch}
            record = ConsumedRecord(**place, **_fields(word.removeprefix("!"), None), timestamp_ms=offset)
            if word == "|":
                log.markers.append(offset)
            elif word.startswith("!"):
                log.aborted.append(record)
            elif word != "_":
                log.records.append(record)
        result[partition] = log
    return result


def _reported(word):
    """`RECORD@2` is at offset 2 of partition 0."""
    record, _, offset = word.partition("@")
    place = {"partition": 0, "offset": int(offset)} if offset else {"partition": None, "offset": None}
    return place | _fields(record, UNKNOWN)


def reports(text, **changed):
    """A consumer's reports, one per second from 30 s on."""
    words = enumerate(text.split(), 30)
    return [Mention(**_reported(word) | {"t_us": at_s * SECOND} | changed) for at_s, word in words]


def sends(text, at_s=10, **changed):
    """A producer's reports on records that took one second to be acknowledged."""
    fields = {"acknowledged": True, "sent_us": (at_s - 1) * SECOND, "t_us": at_s * SECOND, **changed}
    return [Sent(**_reported(word) | fields) for word in text.split()]


def after_earlier_test(offset, doubt=""):
    """Returns the arguments of a topic whose partition 0 ended at `offset` when the test began."""
    end = LogEnd(created_zxid=0, leader_epoch=0, offset=offset, doubt=doubt)
    baseline = Baseline(5 * SECOND, {TopicPartition("t", 0): end})
    return {"baseline": baseline, "past": Past(baseline=baseline)}


def topic(log, *, sent="", processed=None, expect=None, consumer_expects=None, **declared):
    """`processed` declares the consumer `c`. As with `track`, expected messages are values by default."""
    if expect is not None:
        declared = {"identity": VALUE, "expected": expect.encode().split(), **declared}
    if consumer_expects is not None:
        declared = {"identity": VALUE, "expected_by": {"c": consumer_expects.encode().split()}, **declared}
    return Topic(
        name="t",
        logs=logs(log) if isinstance(log, str) else log,
        sent=sends(sent) if isinstance(sent, str) else sent,
        consumers={} if processed is None else {"c": reports(processed)},
        **declared,
    )


def rule(name, subject, *patterns):
    """A row of a table. Without patterns, the check must find nothing."""
    return pytest.param(subject, patterns, id=name)


def assert_lines(lines, patterns):
    assert len(lines) == len(patterns), lines
    for line, pattern in zip(lines, patterns, strict=True):
        assert fnmatchcase(line, pattern), f"{line!r} does not match {pattern!r}"


def lines_of(findings, check):
    own = [finding for finding in findings if finding.check == check]
    return [f"{'unknown' if finding.is_doubt else 'violated'}: {finding.text}" for finding in own]


def assert_finds(tracked, check, patterns, history=QUIET):
    """Each finding of `check` must match its pattern, as `violated: TEXT` or `unknown: TEXT`."""
    assert_lines(lines_of(TopicCheck(tracked, history).findings(), check), patterns)
