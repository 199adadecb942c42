"""`cluster-recovers`: what is left at the end of a campaign, and which leftovers are excused."""

import pytest

from kcontroller_chaos.effects import Pause
from tests.tools.histories.cluster_invariants import (
    MARKER,
    ORPHAN_ON_2,
    REPLACED_ID,
    STATE,
    TOOL,
    TOPIC,
    WITH_TOPIC,
    assign,
    check,
    check_only,
    create,
    declines,
    delete,
    elects,
    expire,
    log_dir_offline,
    metadata,
    partition,
    restart,
    role,
    state,
    stop_replica,
    timing,
    tree,
)
from tests.tools.histories.events import HELD, IDLE, VIOLATED, at, fault

NAME = "cluster-recovers"


def recovery(**changed):
    return at(59, "run.recovery", unfinished={}, codes={}, restless=None, stored={}) | changed


def waits_for(code, subject="t-0"):
    return recovery(unfinished={subject: "it waits"}, codes={subject: code})


ENDS = {
    "converged": ([recovery()], HELD),
    "not converged": ([waits_for("isr")], VIOLATED),
    "not a campaign": ([], IDLE),
    "a fault remains": ([waits_for("isr"), fault(5, 9, Pause(), node=2)[-1] | {"kind": "fault.not-healed"}], IDLE),
}


@pytest.mark.parametrize(("events", "verdict"), ENDS.values(), ids=ENDS)
def test_only_a_healed_campaign_must_converge(events, verdict):
    assert check(NAME, events).verdict == verdict


def test_unfinished_work_is_a_violation_without_a_final_tree_too():
    assert check_only(NAME, [*WITH_TOPIC, waits_for("isr")]).verdict == VIOLATED


@pytest.mark.parametrize(("zxid", "seen"), [(1100, f"wrote {STATE}"), (9000, "changed no znode")])
def test_a_restless_cluster_is_reported_with_its_last_transaction(zxid, seen):
    verdict = check(NAME, [expire(9, TOOL), recovery(restless=zxid)])
    assert verdict.aspect == "restless"
    assert verdict.seen.endswith(seen)


INVOLVED = {
    "the leader and the lagging replica": (waits_for("isr"), partition(replicas=[1, 2, 3]), (1, 3)),
    "no state": (waits_for("target-not-in-sync"), partition(leader=None, isr=None), (1, 2)),
    "not about the ISR": (waits_for("deletion"), partition(), ()),
    "the partition is gone": (waits_for("isr", "u-0"), partition(), ()),
}


@pytest.mark.parametrize(("wait", "final", "nodes"), INVOLVED.values(), ids=INVOLVED)
def test_a_wrong_isr_concerns_the_leader_and_the_replicas_out_of_sync(wait, final, nodes):
    assert check(NAME, [wait, tree(final)]).nodes == nodes


@pytest.mark.parametrize(("subject", "witness"), [("a-b-3", {"topic": "a-b", "partition": 3}), ("cluster", {})])
def test_the_witness_names_the_partition_if_there_is_one(subject, witness):
    assert check(NAME, [waits_for("other", subject)]).witness == witness


SECOND_ON_3 = partition(partition=1, replicas=[3])
EXCUSES = {
    "a replica's log directory failed": ([log_dir_offline(5, 2)], True),
    "the replica is in another directory": ([role(4, 2), log_dir_offline(5, 2, "u-0")], False),
    "the node took a role before it failed": ([role(4, 2), log_dir_offline(5, 2)], True),
    "the node cannot know its directory": ([log_dir_offline(5, 2, "u-0")], True),
    "it failed on another node": ([log_dir_offline(5, 3)], False),
    "its node has restarted since": ([log_dir_offline(5, 2), restart(9, 2)], False),
    "a leftover of an earlier topic": (ORPHAN_ON_2, True),
    "a new topic id": (REPLACED_ID, True),
    "another partition blocks the deletion": ([log_dir_offline(5, 3), tree(SECOND_ON_3, deleting=["t"])], True),
    "another partition is blocked": ([log_dir_offline(5, 3), tree(partition(), SECOND_ON_3)], False),
    "a selector left it offline": ([declines(5), tree(partition(leader=-1))], True),
    "it left another one offline": ([declines(5, "t-1"), tree(partition(leader=-1))], False),
    "it elected a leader later": ([declines(5), elects(6), tree(partition(leader=-1))], False),
    "it got a leader after all": ([declines(5)], False),
    "offline without a selector": ([tree(partition(leader=-1))], False),
}


@pytest.mark.parametrize(("events", "is_excused"), EXCUSES.values(), ids=EXCUSES)
def test_a_partition_that_cannot_recover_is_listed_as_unchecked(events, is_excused):
    verdict = check(NAME, [waits_for("isr"), *events])
    assert verdict.verdict == (HELD if is_excused else VIOLATED)
    assert bool(verdict.unchecked) == is_excused


def test_in_an_older_run_a_selector_may_have_left_any_partition_offline():
    assert check(NAME, [waits_for("isr"), declines(5, ""), tree(partition(leader=-1))], schema=10).verdict == HELD


WRONG = metadata(3, replicas=[2, 1])
REPLICA_LISTS = {
    "equal": ([metadata(3)], ""),
    "another order": ([WRONG], "node 3 has the replicas [2, 1] for t-0, ZooKeeper has [1, 2]"),
    "a live replica is offline": (
        [metadata(3, offline_replicas=[2])],
        "node 3 has the live replicas [2] of t-0 as offline",
    ),
    "a dead replica is offline": ([metadata(3, offline_replicas=[2]), tree(brokers=[1, 3])], ""),
    "reassigned at the end": ([WRONG, assign(60, [2, 1])], ""),
    "a reassignment at the end is missing": (
        [metadata(3), assign(60, [1])],
        "node 3 has the replicas [1, 2] for t-0, ZooKeeper has [1]",
    ),
    "reassigned during the teardown": ([metadata(3), assign(61, [2, 1])], ""),
    "being deleted": ([WRONG, create(9, MARKER)], ""),
    "no assignment": ([WRONG, delete(9, TOPIC)], ""),
    "no state": ([WRONG, delete(9, STATE)], ""),
    "no leader": ([WRONG, state(9, -1, [1], 1)], ""),
    "unknown to the node": ([WRONG | {"metadata": {"partitions": {}}}], ""),
}


@pytest.mark.parametrize(("events", "problem"), REPLICA_LISTS.values(), ids=REPLICA_LISTS)
def test_each_node_knows_the_replicas_of_an_online_partition(events, problem):
    verdict = check(NAME, [recovery(), *events])
    assert verdict.seen.removeprefix("the cluster did not converge: ") == problem


ON_DISK = {
    "deleted long ago": ([stop_replica(10, 2)], VIOLATED),
    "a checkpoint and a bound have passed": ([stop_replica(52.9, 2)], VIOLATED),
    "they have not": ([stop_replica(53, 2)], HELD),
    "only stopped": ([stop_replica(10, 2, deletes=False)], HELD),
    "rejected": ([stop_replica(10, 2, error=74)], HELD),
    "deleted on another node": ([stop_replica(10, 3)], HELD),
    "deleted by an earlier process": ([stop_replica(10, 2), restart(11, 2)], HELD),
    "assigned again": ([stop_replica(10, 2), assign(20, [1, 2])], HELD),
    "assigned for one more bound": ([stop_replica(8, 2)], VIOLATED),
    "assigned for longer": ([stop_replica(7.9, 2)], HELD),
    "hosted again": ([stop_replica(10, 2), role(20, 2)], HELD),
    "the topic is gone too": ([stop_replica(10, 2), delete(20, TOPIC)], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), ON_DISK.values(), ids=ON_DISK)
def test_a_deleted_replica_leaves_the_disk(events, verdict):
    settings = timing({"replica.high.watermark.checkpoint.interval.ms": 5000})
    end = [recovery(stored={"2": ["t-0"]}), tree(partition(replicas=[1], isr=[1]))]
    assert check(NAME, [settings, assign(9, [1]), *events, *end]).verdict == verdict
