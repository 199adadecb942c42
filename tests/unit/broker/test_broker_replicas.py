"""How a broker applies controller requests, following ReplicaManager and Partition of Kafka 3.9."""

import copy
from typing import Any

import pytest

from pytest_kcontroller.broker.metadata import MetadataCache
from pytest_kcontroller.broker.replicas import PendingIsr, Replica, Replicas
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.utils.turns import MAX_REQUEST_PARTITIONS
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AlteredPartition,
    LeaderAndIsrPartitionState,
    StopReplicaPartitionState,
    UpdateMetadataBroker,
    UpdateMetadataEndpoint,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
    UpdateMetadataTopicState,
)

TP = TopicPartition("orders", 0)
TOPIC_ID = "q8zHkq3VTyOqmVbGcUNWjA"
BROKER = 1


def lead(
    hosted: Replicas,
    *,
    tp: TopicPartition = TP,
    topic_id: str | None = TOPIC_ID,
    live: tuple[int, ...] = (1, 2, 3),
    **changed: Any,
) -> tuple[ErrorCode, Replica | None]:
    """Applies one partition of a LeaderAndIsr. `live` are the brokers in the metadata cache."""
    values: dict[str, Any] = {
        "partition_index": tp.partition,
        "leader": BROKER,
        "leader_epoch": 4,
        "isr": (1,),
        "partition_epoch": 7,
        "replicas": (1, 2, 3),
        "controller_epoch": 2,
        "adding_replicas": (),
        "removing_replicas": (),
    }
    return hosted.lead_or_follow(tp, topic_id, LeaderAndIsrPartitionState(**values | changed), live.__contains__)


def stop(replicas: Replicas, epoch: int, *, delete: bool, tp: TopicPartition = TP) -> ErrorCode:
    entry = StopReplicaPartitionState(partition_index=tp.partition, leader_epoch=epoch, delete_partition=delete)
    return replicas.stop(tp, entry)


def altered(partition_epoch: int, isr: tuple[int, ...], leader_epoch: int = 4) -> AlteredPartition:
    return AlteredPartition(
        partition_index=0,
        error_code=0,
        leader_id=BROKER,
        leader_epoch=leader_epoch,
        isr=isr,
        partition_epoch=partition_epoch,
    )


def leading(**changed: Any) -> Replicas:
    replicas = Replicas(BROKER)
    assert lead(replicas, **changed)[0] == ErrorCode.NONE
    return replicas


def pending_change(replicas: Replicas, *live: int) -> PendingIsr | None:
    pending = replicas.pending(lambda broker: broker in live)
    assert len(pending) <= 1
    return pending[0] if pending else None


@pytest.mark.parametrize(
    ("requested", "own", "expected"),
    [
        (9, 10, ErrorCode.STALE_BROKER_EPOCH),
        (10, 10, ErrorCode.NONE),
        (11, 10, ErrorCode.NONE),
        (-1, 10, ErrorCode.NONE),
        (5, -1, ErrorCode.NONE),
    ],
)
def test_rejects_stale_broker_epoch(requested: int, own: int, expected: ErrorCode) -> None:
    replicas = Replicas(BROKER)
    assert replicas.admit(controller_epoch=1, broker_epoch=requested, own_broker_epoch=own) == expected
    assert replicas.controller_epoch == (1 if expected == ErrorCode.NONE else 0)


def test_rejects_controller_epoch_below_the_highest_seen() -> None:
    replicas = Replicas(BROKER)
    admit = [replicas.admit(controller_epoch=e, broker_epoch=-1, own_broker_epoch=5) for e in (1, 3, 2, 3)]
    assert admit == [ErrorCode.NONE, ErrorCode.NONE, ErrorCode.STALE_CONTROLLER_EPOCH, ErrorCode.NONE]


@pytest.mark.parametrize(
    ("changed", "error"),
    [
        ({"leader_epoch": 5}, ErrorCode.NONE),
        ({"leader_epoch": 4}, ErrorCode.STALE_CONTROLLER_EPOCH),
        ({"leader_epoch": 3}, ErrorCode.STALE_CONTROLLER_EPOCH),
        ({"leader_epoch": 5, "replicas": (2, 3)}, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ({"leader_epoch": 5, "topic_id": "AAAAAAAAAAAAAAAAAAAAAQ"}, ErrorCode.INCONSISTENT_TOPIC_ID),
        ({"leader_epoch": 5, "topic_id": None}, ErrorCode.NONE),
    ],
)
def test_accepts_only_a_higher_leader_epoch(changed: dict[str, Any], error: ErrorCode) -> None:
    replicas = leading()
    got, replica = lead(replicas, leader=2, **changed)
    assert got == error
    assert (replica is not None) == (error == ErrorCode.NONE)
    known = replicas.get(TP)
    assert known is not None
    assert known.leader == (2 if error == ErrorCode.NONE else BROKER)
    assert known.topic_id == TOPIC_ID


def test_a_topic_id_is_learnt_without_a_new_leader_epoch() -> None:
    replicas = leading(topic_id=None)
    assert pending_change(replicas, 1, 2) is None  # AlterPartition could not name the topic
    assert lead(replicas) == (ErrorCode.NONE, None)
    assert pending_change(replicas, 1, 2) is not None


@pytest.mark.parametrize(
    ("epoch", "error"),
    [
        (-2, ErrorCode.NONE),
        (-1, ErrorCode.NONE),
        (5, ErrorCode.NONE),
        (4, ErrorCode.NONE),
        (3, ErrorCode.FENCED_LEADER_EPOCH),
    ],
)
def test_stopping_needs_a_leader_epoch_that_is_not_smaller(epoch: int, error: ErrorCode) -> None:
    replicas = leading()
    assert stop(replicas, epoch, delete=True) == error
    assert (replicas.get(TP) is None) == (error == ErrorCode.NONE)


def test_stopped_replica_keeps_its_epoch_and_requests_no_isr_change() -> None:
    replicas = leading()
    assert stop(replicas, 4, delete=False) == ErrorCode.NONE
    assert pending_change(replicas, 1, 2, 3) is None
    assert replicas.led == 0
    assert lead(replicas, leader_epoch=4)[0] == ErrorCode.STALE_CONTROLLER_EPOCH
    assert lead(replicas, leader_epoch=5)[0] == ErrorCode.NONE
    assert replicas.led == 1


def test_stopping_unknown_replica_succeeds() -> None:
    assert stop(Replicas(BROKER), 0, delete=True) == ErrorCode.NONE


def test_leader_adds_only_live_assigned_followers() -> None:
    change = pending_change(leading(), 1, 3, 9)
    assert change is not None
    assert change.isr == (1, 3)
    assert (change.leader_epoch, change.partition_epoch, change.topic_id) == (4, 7, TOPIC_ID)


def test_no_isr_change_for_dead_members_or_from_followers() -> None:
    assert pending_change(leading(isr=(1, 2)), 1) is None
    assert pending_change(leading(leader=2), 1, 2, 3) is None


def test_isr_change_drops_unassigned_members() -> None:
    change = pending_change(leading(isr=(1, 9)), 1, 2, 9)
    assert change is not None
    assert change.isr == (1, 2)


def test_retries_identical_isr_change_until_it_succeeds() -> None:
    replicas = leading()
    first = pending_change(replicas, 1, 2)
    assert first is not None
    assert pending_change(replicas, 1, 3) == first
    replicas.fail(first, ErrorCode.NOT_CONTROLLER)
    assert pending_change(replicas, 1, 3) == first
    replica = replicas.complete(first, altered(8, (1, 2)))
    assert replica is not None
    assert (replica.isr, replica.partition_epoch) == ((1, 2), 8)
    second = pending_change(replicas, 1, 3)
    assert second is not None
    assert (second.isr, second.partition_epoch) == ((1, 2, 3), 8)


def test_unchanged_result_clears_pending_change() -> None:
    replicas = leading()
    change = pending_change(replicas, 1, 2)
    assert change is not None
    assert replicas.complete(change, altered(7, (1,))) is None
    assert pending_change(replicas, 1) is None


@pytest.mark.parametrize("error", [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.INVALID_UPDATE_VERSION])
def test_outdated_leader_waits_for_leader_and_isr(error: ErrorCode) -> None:
    replicas = leading()
    change = pending_change(replicas, 1, 2)
    assert change is not None
    replicas.fail(change, error)
    assert pending_change(replicas, 1, 2, 3) is None
    lead(replicas, leader_epoch=5, partition_epoch=9)
    again = pending_change(replicas, 1, 2)
    assert again is not None
    assert again.partition_epoch == 9


def test_retries_ineligible_replica_while_it_is_live() -> None:
    replicas = leading()
    change = pending_change(replicas, 1, 2, 3)
    assert change is not None
    replicas.fail(change, ErrorCode.INELIGIBLE_REPLICA)
    again = pending_change(replicas, 1, 3)
    assert again is not None
    assert again.isr == (1, 3)


def test_ignores_result_of_superseded_change() -> None:
    replicas = leading()
    old = pending_change(replicas, 1, 2)
    assert old is not None
    lead(replicas, leader_epoch=5, partition_epoch=9)
    assert replicas.complete(old, altered(8, (1, 2))) is None
    replicas.fail(old, ErrorCode.FENCED_LEADER_EPOCH)
    assert pending_change(replicas, 1, 2) is not None


def test_indices_stay_consistent_under_random_requests() -> None:
    """Compares the led and under-replicated indices with a scan of all hosted replicas."""
    draw, replicas = NamedRng(5).stream("replicas"), Replicas(BROKER)
    tps = [TopicPartition(topic, number) for topic in ("a", "b") for number in (0, 1)]
    for epoch in range(3000):
        tp = draw.choice(tps)
        if draw.random() < 0.4:
            topic_id = draw.choice((TOPIC_ID, None))
            isr = draw.choice(((1,), (1, 2), (1, 2, 3), (1, 9)))
            lead(replicas, tp=tp, topic_id=topic_id, leader=draw.choice((1, 1, 2)), leader_epoch=epoch, isr=isr)
        elif draw.random() < 0.3:
            stop(replicas, epoch, delete=draw.random() < 0.5, tp=tp)
        for pending in replicas.pending(lambda _: draw.random() < 0.5):
            if draw.random() < 0.5:
                replicas.complete(pending, altered(epoch, pending.isr, pending.leader_epoch))
            elif draw.random() < 0.5:
                replicas.fail(pending, draw.choice((ErrorCode.INELIGIBLE_REPLICA, ErrorCode.FENCED_LEADER_EPOCH)))
        led = [replica for replica in replicas.hosted if replica.leader == BROKER and not replica.stopped]
        assert replicas.led == len(led)
        in_flight = [r.pending for r in led if r.pending is not None]
        assert [p for p in replicas.pending(lambda _: False) if p.isr] == in_flight
        expandable = {
            r.tp for r in led if r.topic_id and not r.outdated and (r.pending or set(r.replicas) - set(r.isr))
        }
        assert {pending.tp for pending in replicas.pending(lambda _: True)} == expandable
        assert replicas.any_under_replicated == bool(expandable)


def update(
    controller: int,
    brokers: tuple[int, ...],
    leaders: dict[TopicPartition, int],
    *,
    epoch: int = 1,
    broker_epoch: int = -1,
    leader_epoch: int = 1,
    offline: tuple[int, ...] = (),
) -> UpdateMetadataRequest:
    endpoints = {
        broker: UpdateMetadataEndpoint(port=9000 + broker, host="127.0.0.1", listener="PLAINTEXT", security_protocol=0)
        for broker in brokers
    }
    return UpdateMetadataRequest(
        controller_id=controller,
        controller_epoch=epoch,
        broker_epoch=broker_epoch,
        topic_states=[
            UpdateMetadataTopicState(
                topic_name=tp.topic,
                topic_id=bytes(16),
                partition_states=[
                    UpdateMetadataPartitionState(
                        partition_index=tp.partition,
                        controller_epoch=1,
                        leader=leader,
                        leader_epoch=leader_epoch,
                        isr=(1,),
                        zk_version=1,
                        replicas=(1,),
                        offline_replicas=offline,
                    )
                ],
            )
            for tp, leader in leaders.items()
        ],
        live_brokers=[UpdateMetadataBroker(id=b, endpoints=[endpoint], rack=None) for b, endpoint in endpoints.items()],
    )


def test_latest_metadata_wins() -> None:
    cache, other = MetadataCache(), TopicPartition("orders", 1)
    cache.update(update(1, (1, 2), {TP: 1, other: 1}))
    cache.update(update(2, (1,), {TP: -2}))
    assert (cache.live(1), cache.live(2)) == (True, False)
    assert str(cache.brokers[1].address) == "127.0.0.1:9001"
    assert [list(cache.topics["orders"]), cache.leader(other), cache.leader(TP)] == [[1], 1, None]
    assert cache.to_json()["controller"] == 2


@pytest.mark.parametrize("now", [{"epoch": 2}, {"broker_epoch": 9}, {"epoch": 2, "broker_epoch": 9}])
def test_first_update_in_new_epoch_replaces_the_cache(now: dict[str, int]) -> None:
    """A broker that was unreachable during a topic deletion must still drop the topic."""
    cache, deleted = MetadataCache(), TopicPartition("gone", 0)
    cache.update(update(1, (1, 2), {TP: 1, deleted: 2}, broker_epoch=5))
    cache.update(update(1, (1, 2), {}, **now))
    assert cache.leader(deleted) == 2, "that update lists only the live brokers"
    cache.update(update(1, (1, 2), {TP: 1}, **now))
    cache.update(update(1, (1, 2), {TopicPartition("new", 0): 1}, **now))
    assert sorted(cache.topics) == ["new", "orders"]


def test_keeps_old_topics_until_a_split_full_update_ends() -> None:
    """Only a request that is not full marks the end, and so reveals which topics were deleted."""
    first, rest = (
        {TopicPartition("first", p): 1 for p in range(MAX_REQUEST_PARTITIONS)},
        {TopicPartition("rest", p): 1 for p in range(3)},
    )
    cache, deleted = MetadataCache(), TopicPartition("gone", 0)
    cache.update(update(1, (1, 2), {**first, **rest, deleted: 2}))
    cache.update(update(2, (1, 2), dict.fromkeys(first, 2), epoch=2))
    assert {topic: cache.leader(TopicPartition(topic, 0)) for topic in cache.topics} == {
        "first": 2,
        "gone": 2,
        "rest": 1,
    }
    cache.update(update(2, (1, 2), {TopicPartition("rest", 0): 2}, epoch=2))
    assert {topic: len(partitions) for topic, partitions in cache.topics.items()} == {
        "first": MAX_REQUEST_PARTITIONS,
        "rest": 1,
    }


def test_does_not_follow_an_unknown_leader() -> None:
    """KAFKA-4443: the leader's address comes from the metadata. The same request is accepted once it is there."""
    hosted = Replicas(BROKER)
    assert lead(hosted, leader=2, live=(1, 3)) == (ErrorCode.NONE, None)
    replica = hosted.get(TP)
    assert replica is not None  # its log exists
    assert (replica.leader, replica.leader_epoch, hosted.led) == (-1, -1, 0)
    _, replica = lead(hosted, leader=2)
    assert replica is not None and (replica.leader, replica.leader_epoch) == (2, 4)


def test_a_role_is_kept_until_the_next_leader_is_known() -> None:
    hosted = Replicas(BROKER)
    lead(hosted, leader=2)
    for unknown in (3, -1):
        assert lead(hosted, leader=unknown, leader_epoch=5, live=(1, 2)) == (ErrorCode.NONE, None)
    replica = hosted.get(TP)
    assert replica is not None and (replica.leader, replica.leader_epoch) == (2, 4)


def test_becoming_leader_needs_no_metadata() -> None:
    hosted = Replicas(BROKER)
    _, replica = lead(hosted, live=())
    assert replica is not None and replica.leader == BROKER


def test_offline_replica_rejects_requests() -> None:
    replicas = leading()
    replicas.go_offline([TP])
    assert (replicas.get(TP), replicas.led, replicas.any_under_replicated) == (None, 0, False)
    for code in (lead(replicas, leader_epoch=5)[0], lead(replicas, leader=2, is_new=True)[0]):
        assert code == ErrorCode.KAFKA_STORAGE_ERROR
    for delete in (False, True):
        assert stop(replicas, 5, delete=delete) == ErrorCode.KAFKA_STORAGE_ERROR
    assert lead(replicas, tp=TopicPartition("orders", 1))[0] == ErrorCode.NONE


def test_with_several_log_dirs_isr_follows_reported_replica_state() -> None:
    replicas, reported = leading(isr=(1, 2)), dict[int, bool]()

    def changes(*live: int) -> list[tuple[int, ...]]:
        return [item.isr for item in replicas.pending(live.__contains__, lambda _, broker: reported.get(broker), [TP])]

    assert changes(1, 2, 3) == []  # no metadata since the leader was elected
    reported.update({1: False, 3: False})
    assert changes(1, 2, 3) == []  # a leader never removes itself
    reported[2] = False
    assert changes(1, 3) == []  # the controller removes dead brokers
    (shrunk,) = changes(1, 2, 3)
    assert shrunk == (1,)
    replicas.complete(replicas.pending((1, 2, 3).__contains__)[0], altered(8, (1,)))
    reported[3] = True
    assert changes(1, 2, 3) == [(1, 3)]


def test_metadata_reports_replica_online_state_per_leader_epoch() -> None:
    cache = MetadataCache()
    assert cache.online(TP, 0, 1) is None
    cache.update(update(1, (1, 2), {TP: 1}, offline=(2,)))
    assert [cache.online(TP, 1, broker) for broker in (1, 2)] == [True, False]
    assert cache.online(TP, 2, 1) is None


@pytest.mark.slow
def test_with_several_log_dirs_only_candidate_partitions_are_checked() -> None:
    """Compares with a check of all led partitions, under random requests and metadata."""
    draw, replicas, cache = NamedRng(7).stream("replicas"), Replicas(BROKER), MetadataCache()
    tps = [TopicPartition(topic, number) for topic in ("a", "b") for number in (0, 1)]
    shrunk, checked = 0, dict[TopicPartition, None]()

    def online(replica: Replica, broker: int) -> bool | None:
        checked[replica.tp] = None
        return cache.online(replica.tp, replica.leader_epoch, broker)

    for epoch in range(3000):
        isr = draw.choice(((1, 2), (1, 2, 3)))
        if draw.random() < 0.3:
            lead(replicas, tp=draw.choice(tps), leader_epoch=epoch, isr=isr, leader=draw.choice((1, 1, 2)))
        else:
            leaders = {tp: draw.choice((1, 1, 1, -2)) for tp in tps if draw.random() < 0.5}
            offline = draw.choice(((), (), (2,), (2, 3)))
            live = draw.choice(((1, 2), (1, 2, 3)))
            cache.update(update(1, live, leaders, epoch=epoch // 100, leader_epoch=epoch, offline=offline))
        reported = [
            TopicPartition(t, n) for t, parts in cache.topics.items() for n, p in parts.items() if p.offline_replicas
        ]
        assert sorted(cache.with_offline) == sorted(reported)
        expected = copy.deepcopy(replicas).pending(cache.live, online, tps)
        checked.clear()
        changes = replicas.pending(cache.live, online, cache.with_offline)
        assert changes == expected
        short = {replica.tp for replica in replicas.hosted if len(replica.isr) < 3}
        assert checked.keys() <= short | {*reported}
        for pending in changes:
            shrunk += pending.tp not in short
            replicas.complete(pending, altered(epoch, pending.isr, pending.leader_epoch))
    assert shrunk > 100
