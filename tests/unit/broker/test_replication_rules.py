"""The rules for a follower's lag and for joining the ISR."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from pytest_kcontroller.broker.replicas import Replica
from pytest_kcontroller.broker.replication.leader import Follower, Leader, may_join_isr
from pytest_kcontroller.model.cluster import TopicPartition


@pytest.mark.parametrize(
    ("end_offset", "high_watermark", "epoch_start", "joins"),
    [(5, 5, 5, True), (4, 5, 0, False), (4, 3, 5, False), (6, 3, 5, True)],
)
def test_follower_joins_at_high_watermark_and_epoch_start(
    end_offset: int, high_watermark: int, epoch_start: int, joins: bool
) -> None:
    assert may_join_isr(end_offset, high_watermark, epoch_start) is joins


def test_follower_that_stays_one_fetch_behind_is_caught_up() -> None:
    follower = Follower()
    for step in range(10):
        follower.on_fetch(offset=10 * step, leader_end=10 * (step + 1), now_us=step)
    assert follower.is_caught_up(leader_end=100, since_us=8)
    assert not follower.is_caught_up(leader_end=100, since_us=9)


def test_follower_that_fetches_but_falls_behind_is_not_caught_up() -> None:
    follower = Follower(caught_up_us=0)
    for step in range(10):
        follower.on_fetch(offset=5 * step, leader_end=10 * (step + 1), now_us=step)
    assert not follower.is_caught_up(leader_end=100, since_us=1)


def test_silent_follower_with_the_whole_log_is_caught_up() -> None:
    follower = Follower()
    follower.on_fetch(offset=3, leader_end=3, now_us=0)
    assert follower.is_caught_up(leader_end=3, since_us=1000)
    assert not follower.is_caught_up(leader_end=4, since_us=1000)


@pytest.mark.parametrize(("epoch", "shrunk"), [(1, None), (2, (0,))], ids=["next", "skipped"])
def test_a_leader_keeps_the_end_offsets_only_if_no_other_broker_can_have_led(epoch, shrunk) -> None:
    replica = Replica(
        tp=TopicPartition("orders", 0),
        topic_id=None,
        leader=0,
        leader_epoch=0,
        isr=(0, 1),
        partition_epoch=0,
        replicas=(0, 1),
        controller_epoch=1,
    )
    leader = Leader(SimpleNamespace(end_offset=3), replica, max_lag_us=10, now_us=0)
    leader.followers[1].on_fetch(offset=3, leader_end=3, now_us=0)
    leader.update(replace(replica, leader_epoch=epoch), now_us=1)
    assert leader.shrunk_isr(now_us=100) == shrunk
