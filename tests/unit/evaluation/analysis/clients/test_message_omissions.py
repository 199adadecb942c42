"""A record check says what it could not compare in a topic."""

import pytest

from kcontroller_chaos.analysis.clients.applications.tracked import (
    FINAL_VALUES,
    IN_ORDER,
    TopicCheck,
    format_data,
)
from tests.tools.histories.record_topics import QUIET, assert_lines, logs, rule, topic


def evaluated(tracked, history=QUIET):
    check = TopicCheck(tracked, history)
    list(check.findings())
    return check


@pytest.mark.parametrize(
    ("tracked", "patterns"),
    [
        rule("removed", topic(logs("_ a", start=1), sent="a"), "not every record of 't' could be compared: retention*"),
        rule("complete", topic("a", sent="a")),
        rule("may repeat", topic(logs("_ a", start=1), sent="a", processed="a", allow_duplicates=True)),
        rule("only final values", topic(logs("_ k=a", start=1), final={b"k": b"a"}), "not every record*"),
    ],
)
def test_a_removed_record_may_have_been_a_duplicate(tracked, patterns):
    assert_lines([finding.text for finding in evaluated(tracked).unseen_duplicates()], patterns)


def test_names_each_expected_message_that_a_check_left_out():
    tracked = topic("k=a k=b keyless", expect="a b keyless absent", processed="a keyless", final={b"other": None})
    assert_lines(
        list(evaluated(tracked).omissions({IN_ORDER, FINAL_VALUES})),
        [
            "`in_order` left out b'absent': no record in 't'",
            "`in_order` left out b'keyless': no key in 't'*",
            "`in_order` left out b'b': not processed by consumer *",
            "`final_values` left out b'keyless': no key in 't'",
            "`final_values` left out b'absent': no record in 't', so the key is unknown*",
        ],
    )


def test_counts_the_compared_pairs_and_keys():
    result = evaluated(topic("k=a k=b k=c j=d e", expect="a b c d e", processed="a b", final={b"j": b"d"}))
    assert result.ordered_pairs == 3
    assert result.final_keys == 2


@pytest.mark.parametrize(("value", "text"), [(b"ab", "b'ab'"), (b"abc", "b'abc...")])
def test_long_values_are_cut(value, text):
    assert format_data(value, limit=5) == text
