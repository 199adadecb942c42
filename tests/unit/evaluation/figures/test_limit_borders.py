"""When a limit of `[thresholds]` holds, is exceeded, or cannot be decided."""

from dataclasses import replace

import pytest

from kcontroller_chaos.evaluation.figures import unmeasured
from kcontroller_chaos.evaluation.limits import ClientLimit, Measurements, check_limits
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.cluster_verdicts import cluster, leads
from tests.tools.histories.events import S, at, history, stall
from tests.tools.histories.service_runs import Service

IDLE = "never exercised"
RECORDS = {"lost_by_cause": {}, "rewritten_by_cause": {}}
KILL = {"fault": "f", "kind": "kill", "mode": None}


def check(figure, maximum, run=None, *, system=False, recovery=(), records=None, failovers=(), **figures):
    measured = Measurements(run or cluster(), unmeasured() | figures, recovery, records, failovers)
    (result,) = check_limits({"system": system, "thresholds": {f"max_{figure}": maximum}}, measured)
    return result


RUNS = {
    "at the limit": (cluster(), 2, "held"),
    "above it": (cluster(), 2.1, "violated"),
    "no start": (history(), 3, IDLE),
    "unreadable log": (cluster(log_error="damaged"), 2, "unknown"),
    "unfinished run within the limit": (history(at(0, "run.started")), 2, "unknown"),
    "unfinished run above it": (history(at(0, "run.started")), 3, "violated"),
    "stall as long as the excess": (cluster(stall(10, 11)), 3, "unknown"),
    "shorter stall": (cluster(stall(10, 11)), 3.1, "violated"),
    "stall of two partitions": (cluster(leads(7, 2, partition=1, op="create"), stall(10, 11)), 4, "unknown"),
}


@pytest.mark.parametrize(("run", "value", "expected"), RUNS.values(), ids=RUNS)
def test_a_limit_holds_only_over_a_whole_run(run, value, expected):
    assert check("leaderless_partition_s", 2, run, leaderless_partition_s=value)["verdict"] == expected


def test_a_negative_limit_is_an_error():
    with pytest.raises(UsageError, match="max_records_lost"):
        check("records_lost", -1)


UNMEASURED = {
    "no data workload": ("records_lost", {}, IDLE),
    "only a service's writes": ("records_lost", {"writes_acknowledged": 1}, IDLE),
    "no final read": ("records_lost", {"records": RECORDS}, "unknown"),
    "no consumer": ("offsets_rewritten", {"records": RECORDS, "records_lost": 0}, IDLE),
    "duplicates without a data workload": ("records_duplicated", {}, IDLE),
    "duplicates without a final read": ("records_duplicated", {"records": RECORDS | {"duplicates": None}}, "unknown"),
    "no consumer of the user": ("records_reprocessed", {"records": RECORDS}, IDLE),
    "no client": ("writes_lost", {}, IDLE),
    "no acknowledged write": ("writes_lost", {"writes_acknowledged": 0}, "unknown"),
}


@pytest.mark.parametrize(("figure", "measured", "expected"), UNMEASURED.values(), ids=UNMEASURED)
def test_a_figure_without_a_value_is_unknown_if_its_workload_ran(figure, measured, expected):
    assert check(figure, 0, **measured)["verdict"] == expected


def test_lost_records_are_listed_by_cause():
    causes = {"acks=1": 2, "unclean election": 1}
    result = check("records_lost", 0, records=RECORDS | {"lost_by_cause": causes}, records_lost=3)
    assert result["seen"] == "records_lost is 3; the limit is 0 (acks=1: 2, unclean election: 1)"
    assert result["witness"]["causes"] == causes


@pytest.mark.parametrize(("name", "needs_final_read"), [("max_writes_lost", True), ("max_stale_reads", False)])
def test_an_unknown_limit_of_a_client_names_what_is_missing(name, needs_final_read):
    verdict = ClientLimit(name, 0).check(Service().write(1, 0, "ok").history())
    assert verdict.verdict == "unknown"
    assert ("has no final read" in verdict.seen) == needs_final_read


def test_an_anomaly_has_an_example():
    service = Service().write(1, 0, "ok").final_read([0, 777, 777])
    assert "777" in ClientLimit("max_values_duplicated", 0).check(service.history()).seen


def recovery(length_s, recovered="yes"):
    times = {"effect_us": 0, "controller_us": None, "published_us": None, "answered_us": length_s * S}
    return KILL | times | {"recovered": recovered}


RECOVERIES = {
    "nothing to recover": ([recovery(0, "nothing to recover")], IDLE),
    "at the limit": ([recovery(2)], "held"),
    "one above it": ([recovery(1), recovery(3)], "violated"),
    "one without an end": ([recovery(1), recovery(2, "no")], "unknown"),
    "without an end, and already above it": ([recovery(3, "no")], "violated"),
}


@pytest.mark.parametrize(("entries", "expected"), RECOVERIES.values(), ids=RECOVERIES)
def test_the_limit_applies_to_each_recovery(entries, expected):
    assert check("recovery_ms", 2000, recovery=entries)["verdict"] == expected


def failover(length_s, outcome="replaced", **fields):
    return KILL | {"path": "/a", "node": 1, "outcome": outcome, "start_us": S, "elapsed_us": length_s * S} | fields


FAILOVERS = {
    "kept znode": (failover(9, "kept"), IDLE, "no fault cost a node a znode"),
    "excused excess": (failover(3, excused_us=S), IDLE, "no other node could lead"),
    "partly excused": (failover(4, excused_us=S), "violated", "took 4000 ms, and another node could lead for 3000 ms"),
    "exit": (failover(3, fault=None, kind="exit"), "violated", "after node 1 exited"),
    "unfinished loss": (failover(2, "unfinished", fault=None, kind="loss"), "unknown", "node 1 lost the leadership"),
}


@pytest.mark.parametrize(("measured", "expected", "text"), FAILOVERS.values(), ids=FAILOVERS)
def test_the_limit_applies_to_the_time_in_which_another_node_could_lead(measured, expected, text):
    result = check("failover_ms", 2000, system=True, failovers=[measured])
    assert result["verdict"] == expected
    assert text in result["seen"]


@pytest.mark.parametrize(("cause", "where"), [("f", "fault f"), (None, "s into the run")])
def test_a_slow_failover_is_located_by_its_fault_or_its_time(cause, where):
    assert check("failover_ms", 2000, system=True, failovers=[failover(3, fault=cause)])["where"].endswith(where)


def test_a_failover_that_a_stall_just_excuses_does_not_hide_a_shorter_one():
    failovers = [failover(5, start_us=10 * S), failover(3)]
    result = check("failover_ms", 2000, cluster(stall(10, 13)), system=True, failovers=failovers)
    assert result["verdict"] == "violated"


def test_a_limit_on_losses_does_not_cover_a_node_whose_final_read_failed():
    run = Service().write(1, 0, "ok").final_read([0]).history()
    steps = list(run.operations())
    failed_read = steps[-1] | {"id": 99, "node": 2, "type": "fail"}
    run = replace(run, operation_source=[*steps, failed_read | {"type": "invoke"}, failed_read])
    verdict = ClientLimit("max_writes_lost", 0).check(run)
    assert list(verdict.unchecked) == ["node 2, whose final read failed"]
