"""Which figures and lists a cluster's run has, and which a program's."""

from dataclasses import replace

import pytest

from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import build_history
from tests.tools.histories.cluster_verdicts import cluster
from tests.tools.histories.events import at, history
from tests.tools.histories.record_runs import Run
from tests.tools.histories.service_runs import Service

PROGRAM = {"command": ["true"]}
RESPAWNING = PROGRAM | {"respawn": True}


def evaluate(run, system=None):
    return evaluate_history(run, invariants=[], run={"system": system})


@pytest.mark.parametrize(
    ("system", "keys", "imbalance"), [(None, set(), 0.75), (PROGRAM, {"failovers", "respawns"}, None)]
)
def test_a_program_has_failovers_instead_of_a_balance(system, keys, imbalance):
    verdicts = evaluate(cluster(), system)
    assert verdicts.keys() & {"failovers", "respawns", "records"} == keys
    assert verdicts["figures"]["final_leader_imbalance"] == imbalance


@pytest.mark.parametrize(
    ("run", "system", "expected"),
    [(cluster(), RESPAWNING, 0), (cluster(), PROGRAM, None), (history(), RESPAWNING, None)],
)
def test_respawns_are_counted_only_if_they_could_happen(run, system, expected):
    assert evaluate(run, system)["figures"]["respawns"] == expected


def test_records_are_counted_only_with_zookeepers_log():
    run = Run().end((0, "a")).history()
    verdicts = evaluate(run)
    assert verdicts["records"]["acknowledged"] == verdicts["figures"]["records_acknowledged"] == 1
    assert timeline(run, verdicts)["clients"]
    assert "records" not in evaluate(replace(run, log_error="damaged"))


def test_a_run_can_have_both_records_and_writes():
    records = Run().end((0, "a")).history()
    writes = Service().write(30, 0, "ok").history()
    started = at(0, "workload.started", seq=0, workload="command-0", name="command", arguments={})
    run = build_history([*records.events, started], operations=[*records.operations(), *writes.operations()])
    figures = evaluate(run)["figures"]
    assert figures["records_acknowledged"] == figures["writes_acknowledged"] == 1


def test_an_anomaly_in_the_reads_has_a_note():
    (note,) = Service().write(1, 0, "ok").final_read([0, 0]).verdicts()["notes"]
    assert note.startswith("duplicated values: 1; ")
    assert not note.endswith("; ")


def test_only_a_respawn_without_a_fault_is_unexplained():
    service = Service().exits(1, 1, 1).exits(3, 1, 1).fault(10, 12, "pause", node=1).exits(11, 1, 1)
    assert service.verdicts()["figures"]["unexplained_respawns"] == 2


def test_there_is_no_failover_time_while_one_failover_is_unfinished():
    service = Service().fault(2, 4, "kill", node=0).loses(3, 0).owns(4, 1)
    service.fault(10, 12, "kill", node=1).loses(11, 1)
    assert service.verdicts()["figures"]["failover_ms"] is None
