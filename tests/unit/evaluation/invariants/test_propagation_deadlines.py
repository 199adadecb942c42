"""The deadlines by which a broker takes its roles, and has ZooKeeper's state in its metadata."""

import pytest

from kcontroller_chaos.analysis.intervals import FOREVER
from tests.tools.histories.cluster_invariants import (
    MARKER,
    ORPHAN_ON_2,
    REPLACED_ID,
    TOOL,
    assign,
    batch,
    check,
    create,
    expire,
    log_dir_offline,
    missed,
    put,
    register,
    role,
    state,
    stop_replica,
    take_over,
)
from tests.tools.histories.events import S

FIRST_ROLES = [role(1.2, 1), role(1.2, 2)]
NEW_EPOCH = [state(10, 1, [1, 2], 1), role(10.1, 1, 1, 1)]
ROLES = {
    "at the deadline": ([*NEW_EPOCH, role(11, 2, 1, 1)], []),
    "late": ([*NEW_EPOCH, role(11.1, 2, 1, 1)], [(2, 11)]),
    "a wrong role does not restart the bound": ([*NEW_EPOCH, role(10.5, 2, 3, 1)], [(2, 11)]),
    "the replica is deleted": ([stop_replica(10, 2)], [(2, 11)]),
    "the replica is only stopped": ([stop_replica(10, 2, deletes=False)], []),
    "the deletion is rejected": ([stop_replica(10, 2, error=74)], []),
    "no longer a replica": ([assign(5, [1]), *NEW_EPOCH], []),
    "a replica that is not a node": ([assign(5, [1, 2, 9])], []),
    "the leader is dead": ([expire(5, 2), state(10, 2, [1, 2], 1)], []),
    "the leader dies before the deadline": ([state(10, 2, [1, 2], 1), expire(10.5, 2)], []),
    "the topic is being deleted": ([*NEW_EPOCH, create(10.5, MARKER)], []),
    "the log directory has failed": ([log_dir_offline(5, 2), *NEW_EPOCH], []),
    "a leftover blocks the replica": ([*ORPHAN_ON_2, *NEW_EPOCH], []),
    "the topic has a new id": ([*REPLACED_ID, *NEW_EPOCH], []),
}


@pytest.mark.parametrize(("events", "deadlines"), ROLES.values(), ids=ROLES)
def test_a_broker_takes_its_role_within_a_bound(events, deadlines):
    assert missed(check("roles-in-time", [*FIRST_ROLES, *events])) == deadlines


VIEWS = {
    "repaired later": ([role(12, 2, 1, 1)], "(1, 0)"),
    "changed at the deadline": ([role(11, 2, 3, 1)], "(3, 1)"),
    "deleted": ([stop_replica(10.5, 2)], "nothing"),
}


@pytest.mark.parametrize(("events", "view"), VIEWS.values(), ids=VIEWS)
def test_a_violation_quotes_both_sides_at_the_deadline(events, view):
    verdict = check("roles-in-time", [*FIRST_ROLES, *NEW_EPOCH, *events])
    assert f"node 2 has {view} as the (leader, leader epoch) of t-0, but ZooKeeper has (1, 1)" in verdict.seen


def learn(t_s, nodes, controller=1, brokers=(1, 2, 3), isr=(1, 2)):
    row = {"leader": 1, "leader_epoch": 0, "isr": list(isr), "partition_epoch": 0}
    return [batch(t_s, node, "broker.metadata", row, controller=controller, brokers=brokers) for node in nodes]


def check_metadata(events):
    return check("metadata-in-time", [*learn(1.2, [1, 2, 3]), *events])


METADATA = {
    "at the deadline": ([state(10, 1, [1]), *learn(11, [1, 2, 3], isr=[1])], []),
    "old ISR": ([state(10, 1, [1]), *learn(11, [1, 2], isr=[1])], [(3, 11)]),
    "old controller": ([*take_over(10, 2), *learn(11, [2, 3], controller=2)], [(1, 11)]),
    "old brokers": ([expire(10, 3), *learn(11, [1], brokers=[1, 2])], [(2, 11)]),
    "a broker that is not a node": (learn(10, [1], brokers=[1, 2, 3, 9]), []),
    "a tool edited the registration": ([put(10, "/brokers/ids/3", "?"), *learn(11, [1], brokers=[1, 2])], []),
    "a tool wrote the registration": ([expire(9, 3), register(10, 3, TOOL), *learn(9.5, [1, 2])], []),
    "the topic is being deleted": ([state(10, 1, [1]), create(10.5, MARKER)], []),
}


@pytest.mark.parametrize(("events", "deadlines"), METADATA.values(), ids=METADATA)
def test_a_broker_learns_of_a_change_within_a_bound(events, deadlines):
    assert missed(check_metadata(events)) == deadlines


def test_stale_partition_metadata_names_the_partition():
    verdict = check_metadata([state(10, 1, [1])])
    assert verdict.aspect == "partition"
    assert verdict.witness["topic"] == "t"
    assert "of t-0, but ZooKeeper has (1, 0, [1], 0)" in verdict.seen


STALLS = {
    "brokers on the controller": (learn(10, [1], brokers=[1]), (10 * S, FOREVER)),
    "brokers on another node": (learn(10, [2], brokers=[1]), None),
    "the controller's id": (learn(10, [1], controller=2), None),
}


@pytest.mark.parametrize(("events", "stall"), STALLS.values(), ids=STALLS)
def test_only_a_controller_with_the_wrong_brokers_has_stalled(events, stall):
    verdict = check_metadata(events)
    assert verdict.aspect == "cluster"
    assert verdict.stall == stall
