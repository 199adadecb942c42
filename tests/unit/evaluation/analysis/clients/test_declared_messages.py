"""What `expect` and `expect_final` require of a tracked topic: no other message, the order, and the final values."""

import pytest

from kcontroller_chaos.analysis.clients.applications.tracked import (
    DECLARED,
    FINAL_VALUES,
    IN_ORDER,
    NOTHING_UNEXPECTED,
    TopicCheck,
)
from tests.tools.histories.record_topics import (
    COMPACTED,
    KEY,
    QUIET,
    VALUE,
    after_earlier_test,
    assert_finds,
    assert_lines,
    header,
    lines_of,
    logs,
    rule,
    sends,
    topic,
    with_deletion,
)

SWAPPED = "violated: b'a' was expected before b'b', which has the same key, but is *"
STALE = "violated: the key b'k' was expected to end on *, but its last record is b'a' at *"
ENDS_ON_B = {b"k": b"b"}
DELETED = {b"k": None}


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("no list", topic("a !b", identity=VALUE, processed="a b")),
        rule(
            "unlisted",
            topic("a b b", expect="a"),
            "violated: the log has b'b' at t-0 offset 1, which is not in `expect`",
        ),
        rule("unlisted and lost", topic("a", expect="a", sent="b")),
        rule("tombstone", topic("a k=-", expect="a", sent="k=-")),
        rule("tombstone in an empty topic", topic("k=-", expect=""), "violated: the log has None at*"),
        rule("earlier test's record", topic("a", expect="", **after_earlier_test(1))),
        rule(
            "wider fixture's record",
            topic("b a", expect="a", sent=sends("b@0", at_s=4), baseline=after_earlier_test(1)["baseline"]),
            "violated: *counts for a wider fixture",
        ),
        rule("unknown start of the test", topic("a", **after_earlier_test(None, "cut")), "unknown: cut"),
        rule("unread", topic(logs("a", doubt="cut"), expect="a"), "unknown: cut"),
        rule("emptied by retention", topic(logs("_", start=1), expect=""), "unknown: the topic must stay empty, but*"),
        rule("retention in a topic with messages", topic(logs("_ a", start=1), expect="a")),
        rule("never created", topic({}, expect="")),
        rule("missing topic", topic({}, expect="a"), "unknown: the topic 't' does not exist"),
        rule(
            "outside a consumer's list",
            topic("a b", consumer_expects="a", processed="a b"),
            "violated: *b'b'*its `expect`",
        ),
        rule("consumed tombstone", topic("a -", sent="-", consumer_expects="a", processed="a -")),
        rule("aborted", topic("a !b", expect="a", processed="a")),
        rule(
            "aborted and read", topic("a !b", expect="a", processed="a b"), "violated: *b'b'*in an aborted transaction*"
        ),
        rule("aborted, read and listed", topic("a !b", expect="a b", processed="a b")),
    ],
)
def test_unexpected_messages(tracked, patterns):
    assert_finds(tracked, NOTHING_UNEXPECTED, patterns)


def test_a_deleted_topic_may_not_have_stayed_empty():
    assert_finds(topic({}, expect=""), NOTHING_UNEXPECTED, ["unknown: *does not exist"], with_deletion())


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("first copies decide", topic("k=a k=b k=a", expect="a b", processed="a b a")),
        rule("swapped", topic("k=b k=a", expect="a b"), "violated: *is at t-0 offset 1, and that one at t-0 offset 0"),
        rule("swapped around a lost message", topic("k=b k=a", expect="a x b"), SWAPPED),
        rule("two partitions", topic("k=a / x k=b", expect="a b"), SWAPPED),
        rule("two keys", topic("j=b k=a", expect="a b", processed="a b")),
        rule("unlisted message", topic("k=b k=a", expect="a")),
        rule("no keys", topic("b a", expect="a b")),
        rule("no keys, ordered", topic("b a", expect="a b", order_without_keys=True), "violated: *has no key either*"),
        rule("gap that nothing explains", topic("_ k=b k=a", expect="a b"), SWAPPED),
        rule(
            "swapped by a consumer",
            topic("k=a k=b", sent="a b", processed="b a"),
            "violated: consumer 'c' processed b'b' at t-0 offset 1 before b'a' at t-0 offset 0, which has the same key",
        ),
        rule("consumer of two partitions", topic("k=a / x k=b", sent="a b", processed="b a")),
    ],
)
def test_order(tracked, patterns):
    assert_finds(tracked, IN_ORDER, patterns)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("gap before both", topic("_ k=b k=a", expect="a b"), "unknown: *compaction has removed records of t-0"),
        rule("gap between them", topic("k=b _ k=a", expect="a b"), SWAPPED),
        rule("gaps in two partitions", topic("_ k=a / _ k=b", expect="a b"), SWAPPED),
    ],
)
def test_order_after_compaction(tracked, patterns):
    assert_finds(tracked, IN_ORDER, patterns, COMPACTED)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("last value", topic("k=a k=b j=a", final=ENDS_ON_B)),
        rule("last identity", topic("k=a#b", final=ENDS_ON_B, identity=header)),
        rule("stale", topic("k=b k=a", final=ENDS_ON_B), STALE),
        rule("stale in one partition", topic("k=a / k=b", final=ENDS_ON_B), STALE),
        rule("absent", topic("j=b", final=ENDS_ON_B), "violated: *no record with that key arrived in 't'"),
        rule("earlier test's value", topic("k=b", final=ENDS_ON_B, **after_earlier_test(1)), "violated: *no record*"),
        rule("removed", topic(logs("_", start=1), final=ENDS_ON_B), "unknown: *retention*"),
        rule("unread", topic(logs("k=a", doubt="cut"), final=ENDS_ON_B), "unknown: cut"),
        rule("tombstone", topic("k=a k=-", final=DELETED)),
        rule("never written", topic("", final=DELETED)),
        rule("not deleted", topic("k=a", final=DELETED), STALE),
        rule("earlier test's key not deleted", topic("k=a", final=DELETED, **after_earlier_test(1)), STALE),
        rule("number as a value", topic("k=1", final={b"k": 1}), "unknown: *values are bytes*"),
        rule("number as an identity", topic("k=a", final={b"k": 1}, identity=VALUE), STALE),
        rule("overrides expect", topic("k=a k=b", expect="b a lost", final=ENDS_ON_B)),
    ],
)
def test_declared_final_values(tracked, patterns):
    findings = list(TopicCheck(tracked, QUIET).findings())
    assert_lines(lines_of(findings, FINAL_VALUES), patterns)
    assert sum(finding.kind == DECLARED for finding in findings) == len(patterns)


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("retried in order", topic("k=a k=b k=a k=b", expect="a b")),
        rule("stale retry", topic("k=a k=b k=a", expect="a b"), STALE),
        rule("unlisted last message", topic("k=b k=a", expect="b"), STALE),
        rule("no keys", topic("a b a", expect="a b")),
        rule("absent message", topic("k=a", expect="a b"), "unknown: b'b' is not in 't', so its key is unknown*"),
        rule("unread", topic(logs("k=b k=a", doubt="cut"), expect="a b"), "unknown: cut"),
        rule("unread without a list", topic(logs("k=a", doubt="cut"), sent="a")),
        rule("key as identity, two values", topic("k=a k=b", expect="k", identity=KEY), "unknown: *several values*"),
        rule("key as identity, one value", topic("k=a k=a", expect="k", identity=KEY)),
        rule("other identity, two values", topic("k=a#1 k=b#1", expect="1", identity=header)),
    ],
)
def test_a_key_ends_on_its_last_expected_message(tracked, patterns):
    findings = list(TopicCheck(tracked, QUIET).findings())
    assert_lines(lines_of(findings, FINAL_VALUES), patterns)
    assert DECLARED not in [finding.kind for finding in findings]
