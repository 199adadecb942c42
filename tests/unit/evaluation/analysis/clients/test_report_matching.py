"""Which record and which message a client's report refers to."""

from dataclasses import replace

import pytest

from kcontroller_chaos.analysis.clients.applications.matching import match
from kcontroller_chaos.analysis.clients.applications.messages import Messages
from kcontroller_chaos.analysis.clients.applications.reported_identities import as_identity
from pytest_kcontroller import ConsumedRecord
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.record_topics import SECOND, after_earlier_test, assert_finds, header, reports, sends, topic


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


def order(record):
    """The value `a2` is the second attempt at the order `a`."""
    return record.value[:1]


def key_or_order(record):
    return record.key or order(record)


def by_pattern(record):
    match record:
        case ConsumedRecord(value=bytes(value)):
            return value[:1]
    return "not a record"


def by_copy(record):
    return replace(record, value=order(record)).value


def key_and_order(record):
    return record.key, order(record)


def key_and_value(record):
    return record.key, record.value


def key_after_parsing(record):
    number = int(record.value or 0)
    return record.key or number


def header_or_order(record):
    return header(record) or order(record)


RETRIED = [order, key_or_order, by_pattern, by_copy, key_and_order, header_or_order]


@pytest.mark.parametrize("identity", RETRIED)
def test_a_changed_copy_is_the_same_message(identity):
    assert_finds(topic("a1 b1", processed="a1 b2", identity=identity), "nothing-lost", [])
    assert_finds(topic("a1 b1", processed="a1 a2", identity=identity), "nothing-lost", ["violated: *offset 1*never*"])
    assert_finds(topic("a1", processed="a1 a2", identity=identity), "no-duplicates", ["violated: *2 times*"])


@pytest.mark.parametrize("identity", RETRIED)
def test_a_lost_record_that_was_sent_again_with_a_change_is_not_lost(identity):
    assert_finds(topic("b2", sent="b1@0", identity=identity), "nothing-lost", [])
    assert_finds(topic("a2", sent="b1@0", identity=identity), "nothing-lost", ["violated: b'b1'*acknowledged*"])


@pytest.mark.parametrize("identity", RETRIED)
def test_a_changed_copy_shows_that_an_absent_record_was_delivered(identity):
    messages = Messages(topic("", sent="a1@0 b1@1", processed="b2", identity=identity))
    assert [message.first.value for message in messages.missing("c")] == [b"a1"]


@pytest.mark.parametrize(
    ("log", "sent", "identity", "is_lost"),
    [
        pytest.param("k=1", "k=?@5", key_after_parsing, False, id="the value does not matter"),
        pytest.param("k=-", "k=?@5", key_and_value, True, id="an unknown value is no tombstone"),
        pytest.param("a2 b#1", "a1@5", header_or_order, True, id="unknown headers may hold the identity"),
        pytest.param("k=a2", "a1@5", key_and_order, True, id="an unknown key is not any key"),
    ],
)
def test_only_a_key_is_assumed_to_be_null(log, sent, identity, is_lost):
    messages = Messages(topic(log, sent=sent, identity=identity))
    assert any(not message.copies for message in messages.all) == is_lost


def test_an_assumed_key_creates_no_message():
    tracked = topic("", sent="a@0 a@1", processed="a a", identity=key_and_value)
    assert [message.identity for message in Messages(tracked).all] == [None, None]


def test_headers_that_the_identity_ignores_contradict_nothing():
    assert_finds(topic("a b", processed="a#1 b#1", identity=lambda record: record.offset), "nothing-lost", [])


@pytest.mark.parametrize("reported", [{"processed": "x"}, {"sent": "x@5"}], ids=["consumer", "producer"])
def test_a_failure_names_the_exception_of_the_identity(reported):
    tracked = topic("1", identity=key_after_parsing, **reported)
    assert_finds(tracked, "nothing-lost", ["violated: *; `identity` failed on the report of b'x': ValueError(*"])


def test_a_failure_names_the_fields_that_a_report_lacks():
    tracked = topic("", sent="x@5", identity=key_and_value)
    assert_finds(tracked, "nothing-lost", ["violated: *on the report of b'x': the report has no key or headers"])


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
