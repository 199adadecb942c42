"""The rules for a follower's lag and for joining the ISR."""

from __future__ import annotations

import pytest

from pytest_kcontroller.broker.replication.leader import Follower, may_join_isr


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
