"""What the figures of leaders and replicas count (docs/4-internals/figures.md).

Node 1 leads the only partition until 60 s.
"""

import pytest

from kcontroller_chaos.evaluation.figures import declared_figures, figures, leaderless_exceeded_us
from kcontroller_chaos.evaluation.final_balance import FinalImbalance
from tests.tools.histories.cluster_verdicts import assigns, cluster, delete, leads, put, registers, state_path, txn
from tests.tools.histories.events import S, at, exits, history

MARKER = "/admin/delete_topics/t"

CHANGES = {
    "move to node 0 and back": ([leads(10, 0), leads(20, 1)], 2, 0),
    "return of the same leader": ([leads(10, -1), leads(20, 1)], 0, 10),
    "move at the end": ([leads(60, 2)], 1, 0),
    "move in the teardown": ([leads(61, 2)], 0, 0),
    "unreadable state": ([txn(10, put(state_path(), "?"))], 0, 0),
    "deleted state": ([txn(10, delete(state_path()))], 0, 50),
    "state of no partition": ([leads(10, 2, partition=5)], 0, 0),
    "unreadable assignment": ([exits(10, 1), txn(20, put("/brokers/topics/t", "?"))], 0, 50),
    "marked for deletion for 10 s": ([exits(10, 1), txn(20, put(MARKER)), txn(30, delete(MARKER))], 0, 40),
    "edited registration of a dead leader": ([exits(10, 1), txn(20, put("/brokers/ids/1", {}))], 0, 50),
}


@pytest.mark.parametrize(("events", "moves", "leaderless_s"), CHANGES.values(), ids=CHANGES)
def test_leader_moves_and_the_time_without_a_leader(events, moves, leaderless_s):
    measured = figures(cluster(*events), [])
    assert measured["leader_moves"] == moves
    assert measured["leaderless_partition_s"] == leaderless_s


def test_a_state_that_lasts_no_time_is_not_measured():
    assert figures(cluster(registers(60, 4, rack="a")), [])["rack_leader_imbalance"] is None


@pytest.mark.parametrize(("limit_s", "expected"), [(0, 10 * S), (3, 21 * S), (4, None)])
def test_a_limit_is_passed_when_the_outages_add_up_to_more(limit_s, expected):
    run = cluster(leads(10, -1), leads(12, 1), leads(20, -1), leads(22, 1))
    assert leaderless_exceeded_us(run, limit_s) == expected


STATE = [registers(1, 1), assigns(2, [1])]
BALANCES = {
    "two replicas on four brokers": (cluster(), 0.5),
    "dead brokers with replicas count": (cluster(exits(10, 1), exits(10, 2)), 0.5),
    "dead empty brokers do not": (cluster(exits(10, 0), exits(10, 3)), 0),
    "drained brokers do not": (cluster(assigns(10, [0, 3])), 0),
    "refilled brokers do": (cluster(assigns(10, [0, 3]), assigns(11, [1, 2], [1, 2], topic="u")), 0.5),
    "no partition": (cluster(txn(10, delete("/brokers/topics/t"))), None),
    "unreadable log": (cluster(log_error="damaged"), None),
    "no start": (history(*STATE, at(9, "run.ended")), None),
    "no end": (history(*STATE, at(9, "run.started")), None),
}


@pytest.mark.parametrize(("run", "expected"), BALANCES.values(), ids=BALANCES)
def test_the_final_replica_imbalance(run, expected):
    assert FinalImbalance("replicas")(run) == expected


def test_brokers_without_racks_have_no_rack_imbalance():
    assert FinalImbalance("replicas", by_rack=True)(cluster()) is None


@pytest.mark.parametrize("run", [history(), cluster(log_error="damaged")], ids=["no start", "no log"])
def test_nothing_is_measured_without_a_start_and_a_log(run):
    assert declared_figures(run, program=False) == {}
