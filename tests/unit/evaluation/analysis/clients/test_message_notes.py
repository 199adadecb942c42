"""A record check says what it could not compare in a topic."""

from __future__ import annotations

import pytest

from kcontroller_chaos.analysis.clients.tracked import (
    FINAL_VALUES,
    IN_ORDER,
    NO_DUPLICATES,
    NOTHING_LOST,
    TopicCheck,
    format_data,
)
from tests.tools.histories.record_topics import QUIET, assert_lines, logs, rule, topic, with_new_leader


def evaluated(tracked, history=QUIET):
    check = TopicCheck(tracked, history)
    list(check.findings())
    return check


CHECKS = {NOTHING_LOST, NO_DUPLICATES, IN_ORDER, FINAL_VALUES}


@pytest.mark.parametrize(
    ("check", "tracked", "pattern"),
    [
        (NOTHING_LOST, topic("k=a", sent="?@1", expect="a"), "'t' lost a record that was reported without its value*"),
        (IN_ORDER, topic("k=a k=b", sent="a b"), "*it has neither an `expect` nor a consumer"),
        (IN_ORDER, topic("j=a k=b", expect="a b"), "*no two messages have the same key*"),
        (IN_ORDER, topic("a b", sent="a b", processed="a b"), "*no two messages have the same key*"),
        (NO_DUPLICATES, topic("a", sent="a", allow_duplicates=True), "`no_duplicates` compared nothing*"),
        (NO_DUPLICATES, topic("k=a", final={b"k": b"a"}), "`no_duplicates` compared nothing*"),
        (NO_DUPLICATES, topic(logs("_ a", start=1), sent="a"), "*did not see every record of 't': retention*"),
        (FINAL_VALUES, topic("a", expect="a"), "*no expected message has a key"),
    ],
)
def test_only_a_requested_check_leaves_a_note(check, tracked, pattern):
    result = evaluated(tracked, with_new_leader())
    assert_lines(list(result.notes({check})), [pattern])
    assert list(result.notes(CHECKS - {check})) == []


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("everything compared", topic("k=a k=b", expect="a b")),
        rule("one message has no order", topic("a", sent="a lost")),
        rule("a consumer can repeat", topic("a", sent="a", processed="a", allow_duplicates=True)),
        rule("final values beside messages", topic("k=a", expect="a", final={b"k": b"a"})),
        rule("empty topic", topic("", expect="")),
        rule("never created", topic({}, expect=""), "the topic 't' does not exist, which meets*"),
    ],
)
def test_notes_of_all_checks(tracked, patterns):
    assert_lines(list(evaluated(tracked).notes(CHECKS)), patterns)


def test_counts_the_compared_pairs_and_keys():
    result = evaluated(topic("k=a k=b k=c j=d e", expect="a b c d e", processed="a b", final={b"j": b"d"}))
    assert result.ordered_pairs == 3
    assert result.final_keys == 2


@pytest.mark.parametrize(("value", "text"), [(b"ab", "b'ab'"), (b"abc", "b'abc...")])
def test_long_values_are_cut(value, text):
    assert format_data(value, limit=5) == text
