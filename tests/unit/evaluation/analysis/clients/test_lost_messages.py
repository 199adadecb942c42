"""`nothing_lost` on a tracked topic: what is lost, and what cannot be verified."""

import pytest

from kcontroller_chaos.analysis.clients.applications.tracked import NOTHING_LOST
from tests.tools.histories.record_runs import Run
from tests.tools.histories.record_topics import (
    COMPACT,
    COMPACTED,
    KEY,
    VALUE,
    after_earlier_test,
    assert_finds,
    logs,
    rule,
    sends,
    topic,
    with_deletion,
    with_new_leader,
)

LOST = "violated: *was acknowledged *, but the log *"
NOT_ARRIVED = "violated: b'a' was expected in 't', but the log does not have it; there was no fault"
IDLE = "unknown: no record of 't' was acknowledged; *"
ABORTED = "violated: b'a' *its transaction was aborted"
EXPIRED = "unknown: *retention or DeleteRecords removed the records of t-0 before offset 1"
COMPACTED_AWAY = "unknown: *compaction has removed records of t-0"
NOT_REACHED = "violated: *consumer 'c' never processed it: it has not got that far*"


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("in the log", topic("a b", sent="a@0 b")),
        rule(
            "beyond the end",
            topic("a", sent="a@1"),
            "violated: b'a' was acknowledged at t-0 offset 1 by 10.000 s, but the log does not have it; cause: unex*",
        ),
        rule("another value", topic("b", sent="a@0"), "violated: *the log has b'b' there; cause*"),
        rule("another key", topic("j=a", sent="k=a@0"), LOST),
        rule("another partition", topic("a / b", sent=sends("a", partition=1)), "violated: *acknowledged in t-1 by*"),
        rule("two sends need two records", topic("a", sent="a a"), "violated: b'a' was acknowledged in 't' by*"),
        rule("a report with an offset comes first", topic("a", sent="a@0 a"), "violated: *acknowledged in 't' by*"),
        rule("one record reported twice", topic("a", sent="a@0 a@0")),
        rule("two produce calls at one offset", topic("a", sent=sends("a@0 a@0", acks=-1)), LOST),
        rule("any copy of an identity counts", topic("a", sent="a@5", identity=VALUE)),
        rule("identity in the key", topic("", sent="k=a", identity=KEY), "violated: b'a' (identity b'k') was ack*"),
        rule("unacknowledged send", topic("a", sent=sends("a") + sends("b", acknowledged=False))),
        rule("nothing acknowledged", topic("a", sent=sends("a", acknowledged=False)), IDLE),
        rule("nothing reported", topic("a", identity=VALUE), IDLE),
        rule("only final values", topic("k=a", final={b"k": b"a"})),
        rule("abort withdraws an offset", topic("!a b", sent="a@0 b@1")),
        rule("abort of another offset", topic("!a", sent="a@1"), LOST),
        rule("abort of another value", topic("!b", sent="a"), LOST),
        rule("abort without an offset", topic("!a", sent="a"), ABORTED),
        rule("only aborted records", topic("!a", sent="a@0"), "unknown: *was acknowledged and committed;*"),
        rule("unread partition", topic(logs("", doubt="cut"), sent="a@0"), "unknown: *, but cut"),
        rule("retention", topic(logs("_ b", start=1), sent="a@0"), EXPIRED),
        rule("retention without an offset", topic(logs("_ b", start=1), sent="a"), EXPIRED),
        rule("first retained offset", topic(logs("_ b", start=1), sent="a@1"), LOST),
        rule("retention after delivery", topic(logs("_", start=1), sent="a@0", processed="a@0")),
        rule("retention before delivery", topic(logs("_", start=1), sent="a@0", processed=""), EXPIRED),
        rule("delivery excuses no loss", topic("", sent="a@0", processed="a@0"), LOST),
        rule("gap without compaction", topic("_ k=b", sent="k=a@0"), LOST),
        rule("unexplained loss without a value", topic("b", sent="?@1", identity=VALUE), "violated: a record was*"),
    ],
)
def test_acknowledged_records(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("in any partition", topic("b / a", expect="a b")),
        rule("none expected", topic("", expect="")),
        rule("absent", topic("b !c", expect="a b"), NOT_ARRIVED),
        rule("sent in vain", topic("", expect="a", sent=sends("a", acknowledged=False)), NOT_ARRIVED),
        rule("acknowledged too", topic("", expect="a", sent="a"), "violated: b'a' was acknowledged*"),
        rule("aborted", topic("!a", expect="a"), ABORTED),
        rule("unread", topic(logs("", doubt="cut"), expect="a"), "unknown: *, but cut"),
        rule("retention", topic(logs("_", start=1), expect="a"), EXPIRED),
        rule("earlier test's record", topic("a", expect="a", **after_earlier_test(1)), "violated: *only from before*"),
        rule("earlier test's abort", topic("!a", expect="a", **after_earlier_test(1)), NOT_ARRIVED),
        rule("earlier test's gap", topic(logs("_", start=1), expect="a", **after_earlier_test(1)), NOT_ARRIVED),
        rule(
            "no leader when the test began", topic(logs("_", start=1), expect="a", **after_earlier_test(None)), EXPIRED
        ),
        rule("unknown start of the test", topic("a", expect="a", **after_earlier_test(None, "cut")), "unknown: *"),
        rule("unknown start of an empty log", topic("", expect="a", **after_earlier_test(None, "cut")), NOT_ARRIVED),
    ],
)
def test_expected_messages(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("later record of the key", topic("_ k=b", sent="k=a@0"), COMPACTED_AWAY),
        rule("earlier record of the key", topic("k=b _", sent="k=a@1"), LOST),
        rule("later record of another key", topic("_ j=b", sent="k=a@0"), LOST),
        rule("later record in another partition", topic("_ / x k=b", sent="k=a@0"), LOST),
        rule("unreported key", topic("_", sent="a@0"), COMPACTED_AWAY),
        rule("tombstone", topic("_", sent="k=-@0"), COMPACTED_AWAY),
        rule("end of the log", topic("_", sent="a@1"), LOST),
        rule("offset of a record", topic("b", sent="a@0"), LOST),
        rule("offset of an aborted record", topic("!b", sent="a@0"), LOST),
        rule("offset of a marker", topic("|", sent="a@0"), LOST),
        rule("gap in another partition", topic("b / _", sent=sends("a", partition=0)), LOST),
        rule("gap in any partition", topic("b / _", sent="a"), "unknown: *compaction has removed records of t-1"),
    ],
)
def test_compaction(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns, COMPACTED)


def test_a_key_can_vanish_if_tombstones_expire_early():
    history = Run(topic=COMPACT | {"delete.retention.ms": "1"}).history()
    assert_finds(topic("_", sent="k=a@0"), NOTHING_LOST, [COMPACTED_AWAY], history)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("equal record in the new topic", topic("a", sent="a@0"), "violated: *the topic was deleted at 20.000 s"),
        rule("equal abort in the new topic", topic("!a", sent="a@0"), "violated: *the topic was deleted*"),
        rule("equal record is not due", topic("a", sent="a@0", processed=""), "violated: *the topic was deleted*"),
        rule("delivered before", topic({}, sent="a@0", processed="a@0")),
        rule("not acknowledged", topic("", expect="a", sent=sends("a", acknowledged=False)), NOT_ARRIVED),
        rule("kept by the new topic", topic("a !b", sent=sends("a@0 b@1", at_s=20))),
        rule("lost by the new topic", topic("", sent=sends("a@0", at_s=20)), LOST),
    ],
)
def test_deleted_topic(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns, with_deletion())


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("equal record of a later epoch", topic(logs("a", epoch=1), sent="a@0"), "violated: *was written later*"),
        rule("acknowledged in that epoch", topic(logs("a", epoch=1), sent=sends("a@0", at_s=25))),
        rule(
            "two reports around the election",
            topic(logs("a", epoch=1), sent=sends("a@0", at_s=20) + sends("a@0", at_s=25)),
            "violated: *by 20.000 s*",
        ),
        rule("no value", topic("b", sent="b@0 ?@1"), LOST),
        rule("no value, may be resent", topic("b", sent="?@1", identity=VALUE), "unknown: *report its value too*"),
        rule("no value, but an identity", topic("j=b", sent="k=?@1", identity=KEY), LOST),
        rule("no value, and nothing resent", topic("", sent="?@0", expect="a"), "violated: *was expected*", LOST),
        rule("no value, and expect decides", topic("b", sent="?@1", expect="b")),
        rule("tombstone", topic("b", sent="k=-@1", expect="b"), LOST),
    ],
)
def test_leader_change(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns, with_new_leader())


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("any order", topic("a b", sent="a b", processed="b a")),
        rule(
            "skipped",
            topic("a b c", sent="a b c", processed="a c"),
            "violated: the log has b'b' at t-0 offset 1, *it went on at offset 2 at 31.000 s*",
        ),
        rule("behind", topic("a b", sent="a b", processed="a"), NOT_REACHED),
        rule("ahead in another partition", topic("a / b c", sent="a b c", processed="b c"), NOT_REACHED),
        rule("untracked record", topic("a b", sent="a", processed="a")),
        rule("unacknowledged record", topic("a b", sent=sends("a") + sends("b", acknowledged=False), processed="a")),
        rule("an identity makes it due", topic("a", identity=VALUE, processed=""), NOT_REACHED),
        rule("aborted record", topic("a !b", identity=VALUE, processed="a")),
        rule("absent message is reported once", topic("", expect="a", processed=""), NOT_ARRIVED),
        rule("own list", topic("a b", expect="a b", consumer_expects="b", processed="b")),
        rule("empty own list", topic("a", expect="a", consumer_expects="", processed="")),
        rule("own message is absent", topic("", consumer_expects="a", processed=""), "violated: *which is not in 't'"),
        rule("unread messages may be due", topic(logs("a", doubt="cut"), expect="a", processed="a"), "unknown: cut"),
        rule("unread, with an own list", topic(logs("a", doubt="cut"), consumer_expects="a", processed="a")),
        rule("unread, without an identity", topic(logs("a", doubt="cut"), sent="a", processed="a")),
    ],
)
def test_consumers(tracked, patterns):
    assert_finds(tracked, NOTHING_LOST, patterns)
