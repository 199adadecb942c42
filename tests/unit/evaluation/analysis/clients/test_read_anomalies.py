"""What the reads of a service's clients show about their writes (docs/4-internals/figures.md)."""

from kcontroller_chaos.analysis.clients.programs.read_anomalies import (
    DUPLICATED,
    FAILED_STORED,
    NEVER_WRITTEN,
    STALE,
    read_anomalies,
)
from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.analysis.clients.records.calls import calls
from tests.tools.histories.cluster_zxids import engine
from tests.tools.histories.service_events import history, read, write
from tests.tools.named_rows import table


def put(value, outcome="ok", **fields):
    """Ends at 2 s."""
    return write(1, 0, outcome, took_s=1, value=value, **fields)


def poll(values, at_s=5, **fields):
    return read(values, t_s=at_s, final=False, **fields)


COUNTS = {
    "each value once": ([put(1), poll([1, 1]), read([1, 1, 1])], DUPLICATED, 1),
    "true is not 1": ([put(1), put(True), read([1, True])], DUPLICATED, 0),
    "a written list is no read": ([put([1, 1]), read([[1, 1]])], DUPLICATED, 0),
    "overlapping pages": ([put(1), read([1]), read([1])], DUPLICATED, None),
    "no successful read": ([put(1), read([1, 1], outcome="fail"), read("11")], DUPLICATED, None),
    "foreign value": ([put(1), read([1, 2])], NEVER_WRITTEN, 1),
    "no invokes, no foreign value": ([put(1, implied=True), read([1])], NEVER_WRITTEN, 0),
    "one write may be unprinted": ([put(1, implied=True), read([1, 2])], NEVER_WRITTEN, None),
    "but not two": ([put(1, implied=True), read([1, 2, 3])], NEVER_WRITTEN, 2),
    "another type": ([put(1), read(["1"])], NEVER_WRITTEN, None),
    "failed write": ([put(1, "fail"), read([1])], FAILED_STORED, 1),
    "another write may have stored it": ([put(1, "info"), put(1, "fail"), read([1])], FAILED_STORED, 0),
    "each stale read": ([put(1), poll([], 2), poll([])], STALE, 2),
    "fresh read": ([put(1), poll([1], 2)], STALE, 0),
    "concurrent read": ([put(1), poll([], 1.9)], STALE, None),
    "a final read is not stale": ([put(1), read([])], STALE, None),
    "unacknowledged": ([put(1), put(2, "info"), poll([1])], STALE, 0),
    "unacknowledged but read before": ([put(1, "info"), poll([1], 3), poll([]), read([1])], STALE, 1),
    "a newer value hides no missing one": ([put(1), put(2, "info"), poll([2])], STALE, 1),
    "another store": ([put(1), put(2, workload="other"), poll([1])], STALE, 0),
    "shared store": ([put(1), put(2, workload="other"), poll([1]), read([1, 2])], STALE, 1),
    "workload that only reads": ([put(1), poll([], workload="reader")], STALE, 1),
}


@table("operations,name,count", COUNTS)
def test_count_of_an_anomaly(operations, name, count):
    assert read_anomalies(history(operations))[name].count == count


def test_example_is_the_first_occurrence():
    writes = [put(1), write(2, 0, value=2), write(3, 0, value=3)]
    anomalies = read_anomalies(history([*writes, poll([1]), poll([], 6), read([1, 8, 9], node=None)]))
    assert anomalies[STALE].example == "a read of node 1 at 5.000 s lacks 2, which was stored by 2.010 s"
    assert anomalies[NEVER_WRITTEN].example == "the final read has 8, which was never written"


OTHER = put(2, workload="other")
LOSSES = {
    "acknowledged when the read began": ([put(1), read([], t_s=2)], [1], 1),
    "acknowledged later": ([put(1), read([], t_s=1.9)], None, 0),
    "only final reads count": ([put(1), poll([]), read([1])], [], 1),
    "an earlier read hides no loss": ([put(1), poll([1]), read([])], [1], 1),
    "one node has another type": ([put(1), read([1]), read(["1"], node=2)], None, 1),
    "pages": ([put(1), put(2), read([1]), read([2])], [], 2),
    "one node lacks it": ([put(1), read([1]), read([], node=2)], [1], 1),
    "failed read": ([put(1), read([], outcome="fail")], None, 0),
    "read without a list": ([put(1), read("")], None, 0),
    "confirmed by another workload": ([put(1), OTHER, read([1, 2])], [], 2),
    "it confirms only what is due": ([put(1), OTHER, read([2])], [1], 2),
    "not confirmed by all its nodes": ([put(1), OTHER, read([1, 2]), read([1], node=2)], None, 1),
    "no read at all": ([put(1)], None, 0),
    "a doubt hides no loss": ([put(1), OTHER, read([])], [1], 1),
    "repeated value": ([put(1, "info"), put(1), read([1])], None, 1),
    "retry after a failure": ([put(1, "fail"), put(1), read([1])], [], 1),
    "rows instead of values": ([put(1), read([[], [1, "x"]])], None, 0),
    "strings instead of numbers": ([put(12), read(["12"])], None, 0),
    "only one has another type": ([put(1), put(2), read([1, "2"])], [2], 2),
    "order of keys": ([put({"a": 1, "b": 2}), read([{"b": 2, "a": 1}])], [], 1),
}


@table("operations,lost,compared", LOSSES)
def test_lost_writes(operations, lost, compared):
    analysis = write_analysis(history(operations))
    values = None if analysis.lost is None else [call.value for call in analysis.lost]
    assert (values, analysis.compared) == (lost, compared)


@table("arguments,lost", {"declared": ({"final_command": "dump"}, None), "not declared": ({}, ())})
def test_no_other_read_replaces_a_final_command(arguments, lost):
    started = engine("workload.started", workload="other", name="command", arguments=arguments)
    assert write_analysis(history([OTHER, read([2])], started)).lost == lost


def test_nodes_with_failed_or_overlapping_reads_are_named():
    failed = [read(None, node, "fail") for node in (None, 1, 2)]
    analysis = write_analysis(history([put(1), *failed, read([1]), read([1])]))
    assert analysis.unread == ["node 2, whose final read failed"]
    assert analysis.overlapping_reads == "the final reads of node 1"


def test_doubt_has_the_last_error():
    failed = [read(None, outcome="fail", error=error) for error in ("refused", "timeout", "")]
    (doubt,) = write_analysis(history([put(1), *failed])).doubts
    assert doubt.endswith("no successful final read: timeout")


def test_steps_are_paired_by_their_id():
    invoke = {"type": "invoke", "f": "write", "workload": "w", "process": 0, "value": 7, "t_us": 1}
    ok = invoke | {"type": "ok", "value": None, "t_us": 2}
    steps = [invoke | {"id": 0, "node": "leader"}, invoke | {"id": 1}, ok | {"id": 1, "node": 3}, ok | {"id": 2}]
    paired = [(call.outcome, call.value, call.node, call.end_us) for call in calls(steps)]
    assert paired == [("ok", 7, 3, 2), ("info", 7, None, 1)]
