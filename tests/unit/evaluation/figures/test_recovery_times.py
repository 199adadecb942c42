"""Where a recovery begins and ends, and which fault it belongs to (docs/4-internals/figures.md, Recovery time)."""

import pytest

from kcontroller_chaos.effects import Exit, LinkCut, Pause
from kcontroller_chaos.evaluation.recovery import elections, fault_records, recoveries
from tests.tools.histories.cluster_verdicts import (
    cluster,
    controls,
    delete,
    expires,
    fails_over,
    leads,
    put,
    registers,
    state_path,
    txn,
)
from tests.tools.histories.events import S, at, exits, fault_step, observed_fault


def of_partition(t_s, kind, leader_epoch, partition=0, **fields):
    return at(t_s, kind, topics={"t": {"partition": [partition], "leader_epoch": [leader_epoch]}}, **fields)


def elects(t_s, leader=2, leader_epoch=1, reason="offline"):
    return [leads(t_s, leader, leader_epoch), of_partition(t_s, "leader.elected", leader_epoch, reason=reason)]


def responds(t_s, leader_epoch=1, partition=0):
    return of_partition(t_s, "leader.answered", leader_epoch, partition)


def takes_over(t_s, leader_epoch=1):
    return of_partition(t_s, "broker.become-leader", leader_epoch)


def recoveries_of(events, converged=True):
    run = cluster(*events)
    return recoveries(run, fault_records(run), elections(run), converged=converged)


def result_of(events):
    """The recovery time of the fault `f` in seconds, or why it has none."""
    (recovery,) = [recovery for recovery in recoveries_of(events) if recovery["fault"] == "f"]
    return recovery["recovery_us"] / S if recovery["recovered"] == "yes" else recovery["recovered"]


NOTHING = "nothing to recover"
FAULT = observed_fault(10, 50)
LEADER_LOST = [*FAULT, expires(12, 1)]
CONTROLLER_LOST = [*observed_fault(10, 50, node=0), expires(12, 0)]
REPAIR = [*elects(14), responds(15)]
HANDOVER = [*elects(14, reason="controlled_shutdown"), responds(15)]
GRACEFUL = Exit(graceful=True)

ENDS = {
    "response": ([responds(15)], 3),
    "immediate response": ([responds(14)], 2),
    "repeated response": ([responds(15), responds(16)], 3),
    "no response": ([], "no"),
    "response before the election": ([responds(13)], "no"),
    "response of an earlier epoch": ([responds(15, 0)], "no"),
    "response of a later epoch": ([responds(15, 2)], 3),
    "response for another partition": ([responds(15, partition=1)], "no"),
    "takeover without a response": ([takes_over(15)], 3),
    "takeover and its response": ([takes_over(15), responds(16)], 4),
    "takeover and the response of a later epoch": ([takes_over(15), responds(16, 2)], 3),
    "paused new leader": ([*observed_fault(13, 20, Pause(), node=2, name="g"), responds(21)], 3),
    "paused bystander": ([*observed_fault(13, 20, Pause(), node=3, name="g"), responds(21)], 9),
    "controller paused before the election": (
        [*observed_fault(12.5, 13.5, Pause(), node=0, name="g"), responds(15)],
        2,
    ),
    "dead new leader is replaced": ([exits(13, 2), leads(20, 3, 2), responds(21, 2)], 3),
    "replacement has yet to register": ([leads(15, 4, 2), registers(19, 4), leads(20, 4, 3), responds(21, 3)], 5),
    "replacement waits for ZooKeeper": (
        [
            expires(15, 2),
            registers(16, 2),
            *observed_fault(17, 19, LinkCut(link="zookeeper"), node=0, name="g"),
            leads(20, 2, 2),
            responds(20, 2),
        ],
        5,
    ),
}


@pytest.mark.parametrize(("events", "expected"), ENDS.values(), ids=ENDS)
def test_a_recovery_ends_when_a_new_leader_has_responded(events, expected):
    assert result_of([*LEADER_LOST, *elects(14), *events]) == expected


STARTS = {
    "no election": (LEADER_LOST, NOTHING),
    "first leader": ([*LEADER_LOST, *elects(14, reason="new")], NOTHING),
    "preferred election": ([*LEADER_LOST, *elects(14, reason="preferred")], NOTHING),
    "reassignment": ([*LEADER_LOST, *elects(14, reason="reassigned")], NOTHING),
    "election that ZooKeeper did not log": ([*LEADER_LOST, elects(14)[1]], NOTHING),
    "loss before the fault": ([expires(9, 1), *FAULT, *REPAIR], NOTHING),
    "loss in the last transaction before the fault": ([expires(10, 1), *FAULT, *REPAIR], NOTHING),
    "loss at the end of the run": ([*FAULT, expires(60, 1), *elects(62), responds(63)], 3),
    "loss in the teardown": ([*FAULT, expires(61, 1), *elects(62)], NOTHING),
    "loss of a session that the fault did not target": ([*observed_fault(10, 50, node=3), expires(12, 1), *REPAIR], 3),
    "later loss of a bystander": ([*LEADER_LOST, expires(13, 3), *REPAIR], 3),
    "edited registration": ([*LEADER_LOST, txn(13, put("/brokers/ids/2", {})), *REPAIR], 3),
    "edited registration of the leader": ([txn(6, put("/brokers/ids/1", {})), *FAULT, *REPAIR], 5),
    "leader that returns": ([*LEADER_LOST, leads(13, -1, 1), registers(30, 1), *elects(31, 1, 2), responds(32, 2)], 2),
    "wait for an unclean election": ([*LEADER_LOST, leads(13, -1, 1), *elects(31, 2, 2), responds(32, 2)], 20),
    "write that keeps the dead leader": ([*FAULT, expires(9, 1), leads(13, 1, 1), *elects(14, 2, 2)], NOTHING),
    "loss in a deleted topic": ([expires(6, 1), txn(7, delete(state_path())), *FAULT, *REPAIR], 5),
    "loss after a deletion": ([txn(6, delete(state_path())), expires(7, 1), *FAULT, *REPAIR], 5),
    "epoch that a recreated topic repeats": (
        [leads(6, 2, 1), txn(7, delete(state_path())), leads(8, 1), *LEADER_LOST, *REPAIR],
        3,
    ),
    "injection": ([*FAULT, *REPAIR], 5),
    "time in the evidence": ([*observed_fault(10, 50, evidence={"t_us": 11 * S}), *REPAIR], 4),
    "transaction in the evidence": ([*observed_fault(10, 50, evidence={"zxid": 13_000}), txn(13), *REPAIR], 2),
    "evidence after the election": ([*observed_fault(10, 50, evidence={"zxid": 20_000, "t_us": 20 * S}), *REPAIR], 5),
    "zxid of another type": ([*observed_fault(10, 50, evidence={"zxid": [1]}), *REPAIR], 5),
    "injected shutdown": ([*observed_fault(10, 50, GRACEFUL), *HANDOVER], 5),
    "injected shutdown that ends with the election": ([*observed_fault(10, 14, GRACEFUL), *HANDOVER], 5),
    "shutdown in a healing": ([*FAULT, *HANDOVER], 1),
    "injected shutdown of another node": ([*observed_fault(10, 50, GRACEFUL, node=3), *HANDOVER], 1),
    "earlier injected shutdown": ([*observed_fault(10, 11, GRACEFUL), *HANDOVER], 1),
    "longest of two effects": ([*LEADER_LOST, *REPAIR, expires(20, 2), *elects(21, 3, 2), responds(27, 2)], 7),
    "one of two effects without an end": ([*LEADER_LOST, *REPAIR, expires(20, 2), *elects(21, 3, 2)], "no"),
}


@pytest.mark.parametrize(("events", "expected"), STARTS.values(), ids=STARTS)
def test_a_recovery_counts_from_the_effect_that_removed_the_leader(events, expected):
    assert result_of(events) == expected


OWNERS = {
    "targeted session, after the healing": (observed_fault(10, 11), 3),
    "later session of the node": (observed_fault(10, 12, sessions=[]), 3),
    "later session of the node, after the healing": (observed_fault(10, 11, sessions=[]), NOTHING),
    "later session of the node, without a healing": (observed_fault(10, 11, sessions=[])[:3], NOTHING),
    "session of another node": (observed_fault(10, 50, node=2), NOTHING),
}


@pytest.mark.parametrize(("events", "expected"), OWNERS.values(), ids=OWNERS)
def test_a_later_fault_gets_only_the_losses_that_the_first_did_not_target(events, expected):
    later = observed_fault(11.5, 50, node=3, name="g")
    assert result_of([*events, *later, expires(12, 1), *REPAIR]) == expected


def test_a_fault_that_was_not_applied_causes_no_election():
    request = observed_fault(11, 50, name="g")[0]
    assert result_of([*LEADER_LOST, request, *REPAIR]) == 3


FAILOVERS = {
    "finished": ([fails_over(15, 2, 2)], 3),
    "finished by a restarted process": ([fails_over(15, 2, 2) | {"writer": "node-2.1"}], 3),
    "unfinished": ([], "no"),
    "of another node": ([fails_over(15, 3, 2)], "no"),
    "of another epoch": ([fails_over(15, 2, 3)], "no"),
    "finished by a successor": ([expires(14, 2), controls(15, 3, 3), fails_over(17, 3, 3)], 5),
    "paused": ([*observed_fault(14, 20, Pause(), node=2, name="g"), fails_over(21, 2, 2)], 3),
}


@pytest.mark.parametrize(("events", "expected"), FAILOVERS.values(), ids=FAILOVERS)
def test_the_recovery_of_a_controller_ends_with_its_failover(events, expected):
    assert result_of([*CONTROLLER_LOST, controls(13, 2, 2), *events]) == expected


@pytest.mark.parametrize("later", [[], [expires(20, 0)]], ids=["session stays", "session ends later"])
def test_a_deposed_controller_is_lost_at_the_injection(later):
    deposed = [txn(11, delete("/controller")), controls(13, 2, 2), fails_over(15, 2, 2)]
    assert result_of([*FAULT, *deposed, *later]) == 5


def test_without_an_election_only_a_converged_cluster_had_nothing_to_recover():
    (recovery,) = recoveries_of(FAULT, converged=False)
    assert recovery["recovered"] == "no"
    assert recovery["effect_us"] == 10 * S


def test_only_observed_faults_have_an_entry_in_the_order_of_their_effects():
    events = [
        *observed_fault(10, 50, name="late", evidence={"t_us": 30 * S}),
        *observed_fault(11, 50, name="early"),
        *observed_fault(12, 50, name="unobserved")[:2],
        *observed_fault(13, 50, name="bypassed"),
        fault_step(14, "not-observed", "bypassed"),
        fault_step(15, "observed", "unapplied"),
    ]
    assert [recovery["fault"] for recovery in recoveries_of(events)] == ["early", "late"]


@pytest.mark.parametrize(("node", "epoch"), [("host", 2), (2, "second")])
def test_a_controller_znode_in_another_format_is_no_election(node, epoch):
    run = cluster(expires(10, 0), controls(11, node, epoch))
    assert [election["node"] for election in elections(run)] == [0]


def test_an_election_belongs_to_the_fault_that_removed_the_controller():
    between = observed_fault(12.5, 50, node=3, name="g")
    assert result_of([*CONTROLLER_LOST, *between, controls(13, 2, 2), fails_over(15, 2, 2)]) == 3


def test_an_unlogged_election_is_not_matched_with_the_write_of_another_epoch():
    unlogged = of_partition(16, "leader.elected", 2, reason="offline")
    assert result_of([*LEADER_LOST, *REPAIR, unlogged]) == 3


def test_a_recovery_without_an_end_still_leaves_out_its_waits():
    pause = observed_fault(12.5, 13.5, Pause(), node=0, name="g")
    recovery, _ = recoveries_of([*LEADER_LOST, *pause, *elects(14), controls(15, 3, 2)])
    assert recovery["recovered"] == "no"
    assert recovery["effect_us"] == 13 * S
