"""`no_duplicates` on a tracked topic: copies in the log, and repeats at a consumer."""

import pytest

from kcontroller_chaos.analysis.clients.applications.tracked import NO_DUPLICATES
from tests.tools.histories.record_topics import (
    KEY,
    VALUE,
    after_earlier_test,
    assert_finds,
    logs,
    rule,
    sends,
    topic,
    with_deletion,
)

RETRIED = "violated: b'a' is at t-0 offset 0 and again at t-0 offset 1; cause: a producer sent it again*"
RESENT = "violated: b'a' is at t-0 offset 0 and again *cause: the application or its client sent it again*"
EQUAL = "violated: b'a' is at t-0 offset 0, and with the same key at t-0 offset 1*"
REPEATED = "violated: consumer 'c' processed b'a' * and again at *"


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("equal sends", topic("a a", sent="a a"), EQUAL),
        rule("equal records of `produce`", topic("a a", sent=sends("a@0 a@1", acks=-1))),
        rule("copy after the report", topic("a a", sent="a@0"), RETRIED),
        rule("copy before the report", topic("a a", sent="a@1"), RETRIED),
        rule("another key", topic("j=a k=a", sent="a@0")),
        rule("another timestamp", topic("a a", sent=sends("a@0", acks=-1, timestamp_ms=0))),
        rule("the send's timestamp", topic("a a", sent=sends("a@0", timestamp_ms=1)), RETRIED),
        rule("after a timeout", topic("a a", sent=sends("a", acknowledged=False) + sends("a")), EQUAL),
        rule("aborted copy", topic("!a a", expect="a")),
        rule("earlier test's copy", topic("a a", sent="a", **after_earlier_test(1))),
        rule("equal sends with an identity", topic("a a", sent="a a", identity=VALUE), RESENT),
        rule("one identity in two partitions", topic("a=x / a=y", identity=KEY), RESENT),
        rule("allowed", topic("a a", expect="a", allow_duplicates=True)),
        rule("unread", topic(logs("a", doubt="cut"), sent="a"), "unknown: cut"),
        rule("no topic", topic({}, sent="a"), "unknown: the topic 't' does not exist"),
        rule("removed", topic(logs("_", start=1), sent="a@0"), "unknown: *retention*"),
        rule("nothing reported", topic("a a"), EQUAL),
        rule("nothing written", topic(""), "unknown: no record of 't' was acknowledged"),
        rule("nothing arrived", topic("", expect="a"), "unknown: no expected message is in 't'"),
        rule("some arrived", topic("a", expect="a b")),
        rule("nothing expected", topic("", expect="")),
    ],
)
def test_copies_in_the_log(tracked, patterns):
    assert_finds(tracked, NO_DUPLICATES, patterns)


def test_the_copies_in_a_deleted_topic_are_unknown():
    assert_finds(topic("", sent="a"), NO_DUPLICATES, ["unknown: *the topic was deleted*"], with_deletion())


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("equal sends", topic("a a", sent=sends("a a", acks=-1), processed="a a")),
        rule(
            "repeated",
            topic("a", sent="a", processed="a a a"),
            "violated: *at t-0 offset 0, at 30.000 s and again at 31.000 s (3 times in all), before any fault",
        ),
        rule(
            "both copies",
            topic("a a", expect="a", processed="a@0 a@1", allow_duplicates=True),
            "violated: *because the log has a duplicate",
        ),
        rule("lost record", topic("", sent="a@4", processed="a a"), "violated: *b'a' at t-0 offset 4, at 30*"),
        rule("lost record reported twice", topic("", sent="a@0 a@0", processed="a a"), REPEATED),
        rule("two lost records", topic("", sent="a a", processed="a a")),
        rule("message outside the log", topic("b", expect="b", processed="a a"), "violated: *b'a' in 't', at 30*"),
        rule("untracked record", topic("a b", sent="a", processed="a b b c c")),
        rule("idle", topic("a b", sent="a", processed="b"), "unknown: consumer 'c' processed no tracked record"),
        rule("nothing due", topic("", expect="", processed="")),
        rule(
            "aborted and committed",
            topic("!a a", sent="a@1", processed="a@0 a@1"),
            "violated: *at t-0 offset 0, in an aborted transaction, and also at t-0 offset 1*not read_committed",
        ),
        rule("only the committed copy", topic("!a a", sent="a@1", processed="a x")),
        rule("aborted under another key", topic("!j=a k=a", sent="a@1", processed="a@0 a@1")),
    ],
)
def test_repeats_at_a_consumer(tracked, patterns):
    assert_finds(tracked, NO_DUPLICATES, patterns)
