"""What the ledger concludes from the sends and reads of the topic `t`."""

from itertools import count

from kcontroller_chaos.analysis.clients.records.entries import MARKER_EPOCH, Sighting
from kcontroller_chaos.analysis.clients.records.ledger import COMPACTION, TRANSACTIONS, Ledger
from kcontroller_chaos.history.operations import STOPPED
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.events import S
from tests.tools.named_rows import table

TP = TopicPartition("t", 0)


def send(outcome="ok", value="a", **fields):
    return {"f": "client-produce", "type": outcome, "value": value, **fields}


def produce(outcome="ok", value="a", **fields):
    return send(outcome, value, f="produce", partition=0, offset=0, acks=-1, idempotent=True) | fields


def read(values, offset=0, **fields):
    """Each letter is a record, and `_` is an offset without one."""
    records = [[place, 0, value] for place, value in enumerate(values, offset) if value != "_"]
    return {"f": "consume", "type": "ok", "partition": 0, "node": 1, "offset": offset, "records": records, **fields}


def final(values, offset=0, **fields):
    return read(values, offset, f="final-read", last=True) | fields


def replica(values, **fields):
    return final(values, f="read-replica", **fields)


def ledger(*operations, gaps=None, is_kafka=False):
    """The operations run from 1 s to 2 s, from 3 s to 4 s, and so on."""
    clock = count(S, S)
    steps = []
    for number, operation in enumerate(operations):
        step = {"id": number, "workload": "w", "process": 0, "topic": "t", **operation}
        steps.append(step | {"type": "invoke", "t_us": next(clock), "error": None, "resends": None})
        steps.append(step | {"t_us": next(clock)})
    return Ledger(steps, {}, lambda topic: gaps, is_kafka=is_kafka)


MESSAGES = {
    "every send failed": ([send("fail"), send("fail")], {"outcome": "fail", "abandoned": True, "t_us": 4 * S}),
    "one may have succeeded": ([send("info"), send("fail")], {"outcome": "info", "abandoned": True}),
    "stopped": ([send("info", error=STOPPED)], {"outcome": "info", "abandoned": False}),
    "retry succeeds": ([send("fail"), send()], {"outcome": "ok", "abandoned": False, "resent_us": S, "max_copies": 2}),
    "failure after a success": ([send(), send("fail")], {"outcome": "ok", "abandoned": False, "t_us": 2 * S}),
    "two successes": ([send(offset=3), send()], {"resent_us": 3 * S, "offset": -1}),
    "a retry keeps acks": ([send("info", acks=1), send()], {"acks": 1}),
    "a new send does not": ([send(acks=1), send()], {"acks": -1}),
    "built-in producer": ([produce()], {"leader_epoch": -1, "resends": None}),
    "resends add up": ([produce("info", resends=1), produce(resends=2)], {"max_copies": 5}),
    "no offset without a success": ([produce("info", node=1)], {"offset": -1, "node": None}),
    "requeued": ([produce(), send()], {"by_command": False, "idempotent": False, "invocations": 2, "anywhere": False}),
    "requeued after a doubt": ([produce("info"), send()], {"outcome": "ok", "by_command": True, "sent_us": S}),
    "requeuing failed": ([produce("info"), send("fail")], {"outcome": "info"}),
}


@table("operations,fields", MESSAGES)
def test_sends_of_one_value_are_one_message(operations, fields):
    message = ledger(*operations).partitions[TP].produced["a"]
    assert {name: getattr(message, name) for name in fields} == fields


def test_acknowledgements_and_first_reads_are_sightings():
    sends = produce(node=2, leader_epoch=3), produce("info", "b")
    partition = ledger(*sends, read("ax"), read("a")).partitions[TP]
    assert list(partition.acknowledgements()) == [Sighting(t_us=2 * S, node=2, offset=0, leader_epoch=3, sent_us=S)]
    assert [partition.sighting(first) for first in partition.reads.values()] == [
        Sighting(t_us=6 * S, node=1, offset=0, leader_epoch=0, sent_us=S),
        Sighting(t_us=6 * S, node=1, offset=1, leader_epoch=0, sent_us=0),
    ]


WAITS = {
    "built-in producer": ([produce()], 1),
    "acks=0": ([produce(acks=0)], None),
    "probe": ([produce(probe=True)], None),
    "command": ([send()], 1),
    "tombstone": ([send(value=None)], 1),
    "no printed invoke": ([send(implied=True)], None),
    "a new send of a delivered message hangs": ([send(), send("info", error=STOPPED)], 2),
}


@table("operations,unavailable_s", WAITS)
def test_sends_that_measure_availability(operations, unavailable_s):
    assert ledger(*operations).availability.unavailable_s(History(()), []) == unavailable_s


IN_SECOND = final("a", partition=1)
PLACES = {
    "reported partition": ([send(partition=0, offset=7), IN_SECOND], 0, 7, [1]),
    "a later failure does not move it": ([send(partition=1), send("fail"), final("")], 1, -1, []),
    "where it is found": ([send(), final(""), IN_SECOND], 1, -1, []),
    "where a consumer read it": ([send(), final(""), read("a", partition=1)], 1, -1, []),
    "where a replica has it": ([send(), final(""), replica("a", partition=1)], 1, -1, []),
    "the committed copy": ([send(), final("a", uncommitted=[0]), IN_SECOND], 1, -1, [0]),
    "an earlier attempt survived": ([send("info"), send(partition=0, offset=7), IN_SECOND], 1, -1, []),
    "both survived": ([send("info"), send(partition=1, offset=7), final("a"), IN_SECOND], 1, 7, [0]),
    "neither survived": ([send("info"), send(partition=1, offset=7), final("")], 1, 7, []),
    "another topic has the value": ([send(partition=0), final("a", topic="u", partition=1)], 0, -1, []),
}


@table("operations,home,offset,strays", PLACES)
def test_partition_of_a_command_record(operations, home, offset, strays):
    partitions = ledger(*operations).partitions
    message = partitions[TopicPartition("t", home)].produced["a"]
    assert (message.offset, message.anywhere) == (offset, False)
    assert [tp.partition for tp, partition in partitions.items() if partition.stray_values] == strays


FORMS = {
    "only unknown values": ([send(), final("x"), final("", partition=1)], {"t"}),
    "empty log": ([send(), final("")], set()),
    "a printed value is in another partition": ([send(), final("x"), IN_SECOND], set()),
    "nothing was acknowledged": ([send("info"), final("x")], set()),
    "only known values": ([send(value="b"), send("info"), final("a"), IN_SECOND], set()),
}


@table("operations,topics", FORMS)
def test_values_that_may_be_printed_in_another_form(operations, topics):
    assert ledger(*operations).misreported.keys() == topics


def letters(log):
    if log is None:
        return None
    return "".join("|" if record.leader_epoch == MARKER_EPOCH else record.value for record in log)


FIRST_CHUNK = final("a", last=False)
LOGS = {
    "chunks": ([FIRST_CHUNK, final("b", 1)], None, "ab"),
    "no last chunk": ([FIRST_CHUNK], None, None),
    "missing chunk": ([final("a"), final("", 2)], None, None),
    "gap in a chunk": ([final("a_c")], None, None),
    "read again": ([FIRST_CHUNK, final("b")], None, "b"),
    "failed read": ([final("a"), final("", type="fail")], None, None),
    "short of the end": ([final("a", log_end=2)], None, None),
    "the leader has the rest": ([final("a", log_end=2), replica("ab")], None, "ab"),
    "a consumer's failure changes nothing": ([final("a"), replica("ab"), read("", type="fail")], None, "ab"),
    "a follower is no reference": ([final("a"), replica("ab", node=2)], None, "a"),
    "the leader is unknown": ([final("a", node=None), replica("ab")], None, "a"),
    "incomplete replica": ([final("a"), replica("ab", last=False)], None, "a"),
    "different replica": ([final("a"), replica("xb")], None, "a"),
    "a consumer saw compaction": ([read("_b"), final("ab")], COMPACTION, None),
    "markers": ([FIRST_CHUNK, final("_b_c", 1, next_offset=6)], TRANSACTIONS, "a|b|c|"),
    "aborted record": ([send(), final("ab", uncommitted=[0], stable_offset=2)], TRANSACTIONS, "|b"),
    "open transaction": ([send(), final("a", uncommitted=[0], stable_offset=0)], TRANSACTIONS, None),
    "open after an abort": ([send(), final("aa", uncommitted=[0, 1], stable_offset=1)], TRANSACTIONS, None),
    "open, unacknowledged": ([send("info"), final("ax", uncommitted=[0, 1], stable_offset=0)], TRANSACTIONS, "||"),
}


@table("operations,gaps,log", LOGS)
def test_committed_log(operations, gaps, log):
    assert letters(ledger(*operations, gaps=gaps).partitions[TP].committed_log()) == log


GAPS = {
    "no cause": ([read("a_cd")], None, 1, False),
    "compaction": ([read("a_cd")], COMPACTION, 0, True),
    "transaction": ([read("a_cd")], TRANSACTIONS, 0, False),
    "nothing excuses going back": ([read("a") | {"offset": 1}], COMPACTION, 1, False),
    "whole log": ([final("a", last=False, high_watermark=2), final("b", 1, high_watermark=2)], COMPACTION, 0, False),
    "removed end": ([final("a", high_watermark=2)], COMPACTION, 0, True),
    "removed end of a chunk": ([FIRST_CHUNK, final("c", 2)], COMPACTION, 0, True),
    "missing end without a cause": ([final("a", high_watermark=2)], None, 0, False),
    "a consumer starts anywhere": ([read("c", 2)], COMPACTION, 0, False),
}


@table("operations,gaps,violations,has_gaps", GAPS)
def test_offsets_without_a_record(operations, gaps, violations, has_gaps):
    result = ledger(*operations, gaps=gaps)
    assert (result.order.violations, result.partitions[TP].has_gaps) == (violations, has_gaps)


def test_markers_are_not_consumed():
    result = ledger(read("a_c"), gaps=TRANSACTIONS)
    assert result.consumed == result.order.checks == 2


AHEAD = read("abc", high_watermark=1)
WATERMARKS = {
    "built-in broker": ([AHEAD], False, 3, 2, 0),
    "Kafka, all committed": ([read("ab", high_watermark=2)], True, 2, 0, 0),
    "no next response": ([AHEAD], True, 1, 0, 1),
    "still uncommitted": ([AHEAD, AHEAD], True, 4, 2, 1),
    "partly committed since": ([AHEAD, read("", high_watermark=2)], True, 2, 1, 1),
    "the high watermark fell": ([AHEAD, read("", high_watermark=0)], True, 1, 0, 1),
    "another broker": ([AHEAD, read("", high_watermark=1, node=2)], True, 1, 0, 1),
    "another consumer": ([AHEAD, read("", high_watermark=1, process=1)], True, 1, 0, 1),
}


@table("operations,is_kafka,checks,violations,skips", WATERMARKS)
def test_reads_beyond_the_high_watermark(operations, is_kafka, checks, violations, skips):
    tally = ledger(*operations, is_kafka=is_kafka).high_watermark
    assert (tally.checks, tally.violations) == (checks, violations)
    assert list(tally.skipped.values()) == [[TP]] * skips


def test_reset_counts_once_and_for_the_consumer_that_had_read():
    reset = read("", reset_to=0)
    partition = ledger(read("a"), read("b", 1), reset | {"process": 1}, reset, reset).partitions[TP]
    assert [(last.record.value, step["id"]) for last, step in partition.resets] == [("b", 3)]


@table("error,unavailable_s", {"stopped": (STOPPED, 1), "failed": ("timeout", 8)})
def test_send_that_is_open_at_the_stop_is_no_outage_if_another_has_delivered(error, unavailable_s):
    common = {"workload": "w", "process": 0, "topic": "t"}
    steps = [
        send("invoke", id=0, t_us=S, **common),
        send("invoke", id=1, t_us=2 * S, **common),
        send("ok", id=0, t_us=2 * S, **common),
        send("info", id=1, t_us=9 * S, error=error, **common),
    ]
    assert Ledger(steps, {}, lambda topic: None).availability.unavailable_s(History(()), []) == unavailable_s


def test_reads_after_healing_are_no_consumption():
    result = ledger(final("a"), replica("a"), replica("", node=2, type="fail", error="timeout"))
    partition = result.partitions[TP]
    assert (result.consumed, partition.final.t_us) == (0, 2 * S)
    assert (partition.replicas[2].error, partition.replicas[2].t_us) == ("timeout", 6 * S)
