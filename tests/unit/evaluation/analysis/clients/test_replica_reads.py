"""What the reads of the replicas after healing prove. The last partition state is written at 3 s."""

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.entries import MARKER_EPOCH, LogRead, PartitionLedger, Record
from kcontroller_chaos.analysis.clients.records.replicas import Replicas
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.histories.events import S
from tests.tools.histories.record_runs import Run
from tests.tools.named_rows import table

TP = TopicPartition("t", 0)


def read(values, **changed):
    records = [Record(offset, 0, value) for offset, value in enumerate(values)]
    return LogRead(records, **{"complete": True, "log_end": len(records), "t_us": 10 * S} | changed)


def refused(at_s=10):
    return LogRead(error="OFFSET_NOT_AVAILABLE", t_us=round(at_s * S))


WHOLE = read("ab")


def check(final, changed, tp=TP):
    run = Run()
    run.final["isr"] = [1, 2, 3]
    reads = dict.fromkeys((1, 2, 3), WHOLE) | changed
    partition = PartitionLedger(final=final, replicas={node: log for node, log in reads.items() if log is not None})
    replicas = Replicas(Causes(run.history(), {tp: partition}))
    replicas.check(tp, partition)
    return replicas.tally


READS = {
    "equal": (WHOLE, {}, "held", 3, 0),
    "a replica counts once": (WHOLE, {3: read("xy")}, "violated", 3, 1),
    "longer follower": (WHOLE, {3: read("abc")}, "violated", 3, 1),
    "the leader's replica differs from what it serves": (WHOLE, {1: read("xy")}, "violated", 3, 1),
    "partial read": (WHOLE, {3: read("a", complete=False, log_end=2)}, "unknown", 2, 0),
    "the leader's replica replaces the final read": (LogRead(), {}, "held", 3, 0),
    "but not a part of it": (LogRead(), {1: read("a", complete=False)}, "unknown", 0, 0),
    "no reference": (LogRead(), {1: None}, "unknown", 0, 0),
    "refusals count once": (WHOLE, {2: refused(), 3: refused()}, "violated", 2, 1),
    "refused 2 s after the last change": (WHOLE, {3: refused(5)}, "violated", 3, 1),
    "refused earlier": (WHOLE, {3: refused(4.9)}, "unknown", 2, 0),
    "refused by a former replica": (WHOLE, {4: refused()}, "held", 3, 0),
}


@table("final,changed,verdict,checks,violations", READS)
def test_replicas(final, changed, verdict, checks, violations):
    tally = check(final, changed)
    assert (tally.verdict("").verdict, tally.checks, tally.violations) == (verdict, checks, violations)


def test_witness_names_the_broker_that_served_the_final_read():
    verdict = check(read("ab", node=2), {3: LogRead([Record(0, MARKER_EPOCH, None)])}).verdict("")
    assert (verdict.witness["leader"], verdict.witness["node"]) == (2, 3)
    assert "broker 3 has a transaction marker" in verdict.seen


def test_partition_without_a_final_state_is_unknown():
    assert check(WHOLE, {}, TopicPartition("t", 1)).undecided == "the final state of t-1 is missing"
