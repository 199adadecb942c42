"""The gaps of a log, its stored form, and which of its records belong to earlier tests."""

import json
from dataclasses import replace

from kcontroller_chaos.analysis.clients.applications.logs import Baseline, LogEnd
from kcontroller_chaos.analysis.clients.applications.matching import Mention
from kcontroller_chaos.analysis.clients.applications.ownership import Ownership
from kcontroller_chaos.analysis.clients.applications.stored_logs import dump_logs, load_logs
from kcontroller_chaos.analysis.clients.applications.topic import Past
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.events import S
from tests.tools.histories.record_topics import VALUE, header, logs, sends, topic
from tests.tools.named_rows import table

GAPS = {
    "markers and aborted records fill offsets": ("a !b | c", "", 0, None),
    "first gap from the offset": ("_ a _ _ b", "", 1, 2),
    "gap at the end": ("a _", "", 0, 1),
    "unread end": ("a _", "timeout", 0, None),
    "gap before an unread end": ("a _ b _", "timeout", 0, 1),
    "nothing was read": ("_ _", "timeout", 0, None),
}


@table("text,doubt,from_offset,gap", GAPS)
def test_first_gap(text, doubt, from_offset, gap):
    assert logs(text, doubt=doubt)[0].first_gap(from_offset) == gap


def test_stored_logs_keep_every_field_and_byte():
    original = logs("_ k=a#1 k=- !b | / c", epoch=3, start=1, doubt="timeout")
    records = original[1].records
    records[0] = replace(records[0], key=b"", value=b"\xff", headers=(("null", None),))
    stored = json.loads(json.dumps(dump_logs(original)))
    assert load_logs({"topic": "t", "logs": stored}) == original


def baseline(offset):
    return Baseline(5 * S, {TopicPartition("t", 0): LogEnd(created_zxid=0, leader_epoch=0, offset=offset)})


BASELINES = {
    "below the former end": (baseline(1), {}, [True, False]),
    "unknown end": (baseline(None), {}, [True, True]),
    "later leader": (baseline(1), {"epoch": 1}, [False, False]),
    "recreated topic": (baseline(1), {"created_zxid": 9}, [False, False]),
    "new partition": (Baseline(), {"epoch": -1}, [False, False]),
}


@table("before,state,included", BASELINES)
def test_records_that_were_there_when_the_test_began(before, state, included):
    log = logs("a b", **state)[0]
    assert [before.includes(record, log) for record in log.records] == included


def mentions(records):
    return [Mention(partition=0, offset=record.offset, key=record.key, value=record.value) for record in records]


def foreign(tracked, identity=VALUE):
    return Ownership(tracked, identity, mentions).foreign(tracked.logs[0].records)


OWNERS = {
    "no report": ("a b c", [], {}, {0, 1}),
    "report of a fixture": ("a b c", sends("a", 4), {}, {1}),
    "copy of its message": ("a a c", sends("a", 4), {}, set()),
    "copy from before the fixture": ("a a c", sends("a", 4), {"baseline": baseline(1)}, {0}),
    "equal record of an earlier test": ("a a c", sends("a@0", 5), {"tests_sent": sends("a", 3)}, {1}),
    "report of this test": ("a b c", sends("a", 7), {}, {0, 1}),
    "this test cannot claim an earlier one's record": ("a b c", sends("a", 6), {"tests_sent": sends("a", 3)}, {0, 1}),
    "late report of a fixture": ("a b c", sends("a", 6), {}, {1}),
    "late report that fits a new record": ("a b a", sends("a", 6), {}, {0, 1}),
    "early report that fits a new record": ("a b a", sends("a", 5), {}, {1}),
    "expecting fixture has what is unclaimed": (
        "a b c",
        [],
        {"fixture_expected": set(), "tests_expected": {b"b"}},
        {1},
    ),
    "claimed by this test": ("a c c", [], {"fixture_expected": set()}, {1}),
    "expected by both": ("a c c", [], {"fixture_expected": {b"c"}}, set()),
}


@table("log,sent,past,offsets", OWNERS)
def test_older_records_are_foreign_unless_a_wider_fixture_has_them(log, sent, past, offsets):
    assert foreign(topic(log, sent=sent, expect="c", baseline=baseline(2), past=Past(**past))) == offsets


def test_records_without_an_identity_are_compared_by_key_and_value():
    tracked = topic("k=a k=a j=a k=b", sent=sends("k=a", 4), baseline=baseline(4))
    assert foreign(tracked, header) == {2, 3}
