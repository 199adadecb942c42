"""What must be gone after the deletion of a topic or of a replica."""

import pytest

from tests.tools.histories.cluster_invariants import (
    MARKER,
    TOOL,
    TOPIC,
    assign,
    batch,
    check,
    create,
    delete,
    log_dir_offline,
    of_node,
    put,
    restart,
    role,
    status,
    stop_replica,
    take_over,
    tree,
)
from tests.tools.histories.events import HELD, IDLE, VIOLATED

CONFIG = "/config/topics/t"
STORAGE_ERROR = 56
FENCED = 74
DELETED = [delete(10, TOPIC), tree(partitions=[])]
CONFIG_LEFT = [create(0.9, CONFIG, {}), *DELETED]
NOTIFICATION = create(12, "/config/changes/config_change_1", {"version": 2, "entity_path": "topics/t"})
TOPICS = {
    "a replica of an unknown partition": (
        [role(2, 2) | {"topics": {"t": {"partition": [1], "leader": [1], "leader_epoch": [0]}}}, *DELETED],
        VIOLATED,
    ),
    "nothing remains": (DELETED, HELD),
    "still marked": ([tree(deleting=["t"])], VIOLATED),
    "it waits for a dead broker": ([tree(deleting=["t"], brokers=[1])], HELD),
    "the config remains": (CONFIG_LEFT, VIOLATED),
    "the config was changed since": ([*CONFIG_LEFT, put(11, CONFIG, {}), NOTIFICATION], VIOLATED),
    "the config was deleted first": ([*CONFIG_LEFT, delete(9, CONFIG)], HELD),
    "a newer config": ([*DELETED, create(11, CONFIG, {})], HELD),
    "the config of a recreated topic": ([*CONFIG_LEFT, assign(11, [1], TOOL, "create")], HELD),
    "a replica remains": ([role(2, 2), *DELETED], VIOLATED),
    "it was deleted": ([role(2, 2), stop_replica(9, 2), *DELETED], HELD),
    "it was only stopped": ([role(2, 2), stop_replica(9, 2, deletes=False), *DELETED], VIOLATED),
    "its deletion was rejected": ([role(2, 2), stop_replica(9, 2, error=FENCED), *DELETED], VIOLATED),
    "a reassignment had removed it": ([role(2, 2), assign(5, [1]), *DELETED], HELD),
    "its node is down": ([role(2, 2), delete(10, TOPIC), tree(partitions=[], brokers=[1])], HELD),
    "the topic exists again": ([role(2, 2), delete(10, TOPIC), assign(11, [1, 2], TOOL, "create")], HELD),
    "nobody deleted the topic": ([role(2, 2), tree(partitions=[])], IDLE),
}


@pytest.mark.parametrize(("events", "verdict"), TOPICS.values(), ids=TOPICS)
def test_nothing_remains_of_a_deleted_topic(events, verdict):
    assert check("deleted-topics-are-gone", events).verdict == verdict


ABANDONED = {
    "withdrawn, and a new controller": ([delete(11, MARKER, TOOL), *take_over(12, 2)], True),
    "the same controller": ([delete(11, MARKER, TOOL)], False),
    "the controller removed the marker": ([delete(11, MARKER), *take_over(12, 2)], False),
    "the marker remains": (take_over(12, 2), False),
}


@pytest.mark.parametrize(("events", "is_excused"), ABANDONED.values(), ids=ABANDONED)
def test_a_config_may_remain_only_if_no_controller_could_finish_the_deletion(events, is_excused):
    verdict = check("deleted-topics-are-gone", [create(5, MARKER), *CONFIG_LEFT, *events])
    assert verdict.verdict == (HELD if is_excused else VIOLATED)
    assert bool(verdict.unchecked) == is_excused


def confirms(t_s, broker, epoch=1):
    return batch(t_s, 1, "replicas.deleted", {}, broker=broker, epoch=epoch)


def completes(t_s):
    return of_node(t_s, 1, "topic-deletion.complete", epoch=1, topics=["t"], replicas={"t-0": [1, 2]})


CONFIRMATIONS = {
    "too late": ([confirms(11, 2)], [2]),
    "in another term": ([confirms(6, 2, epoch=0)], [2]),
    "for an earlier topic": ([confirms(6, 2), completes(7)], [1, 2]),
}


@pytest.mark.parametrize(("events", "missing"), CONFIRMATIONS.values(), ids=CONFIRMATIONS)
def test_each_deletion_needs_its_own_confirmations(events, missing):
    verdict = check("deleted-by-every-replica", [confirms(5, 1), *events, completes(10)])
    assert verdict.witness["missing"] == missing


FAILS = stop_replica(10, 2, error=STORAGE_ERROR, leader_epoch=5)
REJECTS = stop_replica(10, 2, error=FENCED, leader_epoch=5)
STRAY = status(2, stray_logs=["t-0"])
REPLICAS = {
    "rejects the current epoch": ([REJECTS], VIOLATED),
    "rejects an older epoch": ([stop_replica(10, 2, error=FENCED, leader_epoch=4)], HELD),
    "rejects a topic deletion": ([stop_replica(10, 2, error=FENCED, leader_epoch=-2)], VIOLATED),
    "had deleted it already": ([stop_replica(9, 2), REJECTS], HELD),
    "is only asked to stop": ([stop_replica(10, 2, deletes=False)], IDLE),
    "its directory had failed": ([log_dir_offline(9, 2), FAILS], IDLE),
    "its last directory had failed": ([of_node(9, 2, "broker.log-dir-failed"), FAILS], IDLE),
    "another directory had failed": ([log_dir_offline(9, 2, "u-0"), FAILS], VIOLATED),
    "a directory of another node": ([log_dir_offline(9, 3), FAILS], VIOLATED),
    "its directory fails later": ([log_dir_offline(11, 2), FAILS], VIOLATED),
    "not a storage error": ([log_dir_offline(9, 2), REJECTS], VIOLATED),
    "confirms, but keeps the log": ([stop_replica(10, 2), STRAY], VIOLATED),
    "an earlier process confirmed": ([stop_replica(10, 2), restart(11, 2), STRAY], HELD),
}


@pytest.mark.parametrize(("events", "verdict"), REPLICAS.values(), ids=REPLICAS)
def test_a_broker_deletes_a_replica_on_request(events, verdict):
    assert check("removed-replicas-are-gone", [role(2, 2, leader_epoch=5), *events]).verdict == verdict


def test_the_witness_of_a_rejection_has_its_error():
    assert check("removed-replicas-are-gone", [role(2, 2), REJECTS]).witness["error"] == FENCED
