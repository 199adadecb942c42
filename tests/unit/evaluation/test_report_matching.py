"""Which record and which message a client's report refers to."""

from __future__ import annotations

import pytest

from kcontroller_chaos.analysis.clients.matching import match
from kcontroller_chaos.analysis.clients.messages import Messages, as_identity
from pytest_kcontroller.errors import UsageError
from tests.tools.tracked_topics import SECOND, after_earlier_test, header, reports, sends, topic


@pytest.mark.parametrize(
    ("reported", "stored", "indexes"),
    [
        pytest.param("a@1 ?@0", "a@0 a@1", [1, 0], id="by offset"),
        pytest.param("b@0 j=a@0 k=a@1", "k=a@0", [None, None, None], id="another value, key or offset"),
        pytest.param("k=a@0", "?@0", [0], id="record of unknown content"),
        pytest.param("-@0", "a@0", [None], id="null is a value"),
        pytest.param("?", "?", [None], id="neither value nor offset"),
        pytest.param("a@0 a@0 a@0", "a@0 a@0", [0, 1, 0], id="two records at one offset"),
        pytest.param("a a a", "a@0 b@1 a@2", [0, 2, 2], id="shared only if none is left"),
        pytest.param("a a@0", "a@0 a@1", [1, 0], id="offsets first"),
        pytest.param("a j=a", "j=a@0 k=a@1", [1, 0], id="keys first"),
        pytest.param("k=a i=a", "j=a@0 k=a@1", [1, None], id="by key"),
        pytest.param("k=a@5", "j=a@0 a", [1], id="record without a key or a place"),
    ],
)
def test_match(reported, stored, indexes):
    assert match(reports(reported), sends(stored)) == indexes


def test_a_report_with_a_partition_chooses_first():
    records = sends("a@0", partition=1) + sends("a@0")
    assert match(reports("a") + reports("a", partition=1), records) == [1, 0]


def test_only_an_offset_selects_a_reserved_record():
    assert match(reports("a b@1"), sends("a@0 b@1 a@2"), reserved={0, 1}) == [2, 1]


@pytest.mark.parametrize(("t_us", "index"), [(10 * SECOND - 1, None), (10 * SECOND, 0)])
def test_a_report_is_not_older_than_its_record(t_us, index):
    assert match(reports("a@0", t_us=t_us), sends("a@0", at_s=10)) == [index]


@pytest.mark.parametrize(
    ("log", "report", "declared", "identity", "offset"),
    [
        pytest.param("a#1", "a#1", {}, b"1", 0, id="same header"),
        pytest.param("a#1", "a#2", {}, b"2", None, id="another header"),
        pytest.param("a#1", "a#2@0", {}, b"1", 0, id="the offset outranks a header"),
        pytest.param("a#1", "a", {}, b"1", 0, id="no header"),
        pytest.param("a#1 a#2", "a", {"sent": "a@1"}, b"2", 1, id="tracked record first"),
        pytest.param("a#1 a#2", "a", after_earlier_test(1), b"2", 1, id="earlier test's record last"),
        pytest.param("a#1 a#1", "a@9", {}, b"1", None, id="equal records agree"),
        pytest.param("a#1 a#2", "a@9", {}, None, None, id="equal records disagree"),
        pytest.param("j=a#1 k=a#2", "k=a@9", {}, b"2", None, id="the key decides"),
        pytest.param("a#1 a#2", "a@9", after_earlier_test(1), b"2", None, id="earlier tests have no say"),
        pytest.param("!a#1", "a", {}, b"1", None, id="aborted record by value"),
        pytest.param("!a#1 a#2", "a@0", {}, b"1", None, id="aborted record by offset"),
        pytest.param("x#0", "b", {"sent": "a#1 b#2 c#3"}, b"2", None, id="lost record"),
    ],
)
def test_the_message_of_a_report_with_the_identity_in_a_header(log, report, declared, identity, offset):
    (processing,) = Messages(topic(log, processed=report, identity=header, **declared)).processed("c")
    assert getattr(processing.message, "identity", None) == identity
    assert getattr(processing.record, "offset", None) == offset


@pytest.mark.parametrize(
    ("value", "identity"),
    [("é", "é".encode()), (bytearray(b"a"), b"a"), ((1, ("a",)), (1, (b"a",))), (frozenset("a"), frozenset([b"a"]))],
)
def test_a_string_stands_for_its_bytes(value, identity):
    assert as_identity(value) == identity


def test_an_unhashable_identity_names_its_record():
    with pytest.raises(UsageError, match="`identity` failed on the record at t-0 offset 1: TypeError"):
        Messages(topic("a b", identity=lambda record: [record.value], **after_earlier_test(1)))


@pytest.mark.parametrize(("identity", "value"), [(b"a", b"a"), (17, None)])
def test_a_message_without_a_record_has_a_value_only_if_its_identity_is_bytes(identity, value):
    (message,) = Messages(topic("", expected=[identity])).all
    assert message.first.value == value


@pytest.mark.parametrize(
    ("tracked", "is_awaited"),
    [
        pytest.param(topic("k=a", expect="a", processed="a", final={b"k": b"a"}), False, id="complete"),
        pytest.param(topic("k=a", final={b"k": b"b"}), True, id="final value"),
        pytest.param(topic("a", expect="a b"), True, id="expected message"),
        pytest.param(topic("a", sent="a lost", processed=""), True, id="consumer is behind"),
        pytest.param(topic("", consumer_expects="a", processed=""), True, id="consumer's own message"),
        pytest.param(topic("", sent="a", processed=""), False, id="lost record"),
    ],
)
def test_only_what_can_still_arrive_is_awaited(tracked, is_awaited):
    assert Messages(tracked).awaited is is_awaited
