"""Which partitions and latencies change the wait of a recovery (docs/4-internals/figures.md, Overlapping faults)."""

import pytest

from kcontroller_chaos.effects import Exit, LinkDelay, LinkUnreliable, Pause
from kcontroller_chaos.evaluation.recovery_waits import Waits, waited_us
from tests.tools.histories.cluster_verdicts import cluster, controls, expires, registers
from tests.tools.histories.events import S, observed_fault

SHAPES = {
    "halves": ("halves", 0, [], [2, 3]),
    "halves around another node": ("halves", 1, [], [1, 2]),
    "majority": ("majority", 0, [], [3]),
    "minority": ("minority", 0, [], [1, 2, 3]),
    "ring": ("majorities-ring", 0, [], [2]),
    "bridge": ("bridge", 0, [], []),
    "brokers that joined before": ("halves", 0, [registers(9, 4), registers(10, 5)], [3]),
    "brokers that joined later": ("halves", 0, [registers(11, 4), registers(12, 5)], [2, 3]),
    "broker that registers again": ("majority", 0, [expires(40, 3), registers(41, 3)], [3]),
}


@pytest.mark.parametrize(("mode", "target", "events", "separated"), SHAPES.values(), ids=SHAPES)
def test_only_leaders_in_another_group_than_the_controller_are_waited_for(mode, target, events, separated):
    unreliable = LinkUnreliable(link="control", connections="any")
    split = observed_fault(10, 20, unreliable, node=target, fault_kind="partition", mode=mode)
    waits = Waits(cluster(*split, *events))
    assert [leader for leader in range(4) if waits.for_leader(leader, 5 * S, 30 * S)] == separated


def slow(from_s, to_s, node=0, delay_ms=500):
    return observed_fault(from_s, to_s, LinkDelay(link="control", delay_ms=delay_ms), node=node, name="slow")


LATENCIES = {
    "begins with the wait": (slow(10, 30), [(11 * S, 20 * S)]),
    "begins in the wait": (slow(11, 30), [(10 * S, 20 * S)]),
    "ends as the wait begins": (slow(8, 10), [(10 * S, 20 * S)]),
    "as long as the wait": (slow(8, 30, delay_ms=5000), []),
    "of a former controller": ([expires(6, 0), controls(7, 2, 2), *slow(8, 30)], [(10 * S, 20 * S)]),
    "of a later controller": ([expires(40, 0), controls(41, 2, 2), *slow(8, 30, node=2)], [(10 * S, 20 * S)]),
}


@pytest.mark.parametrize(("events", "expected"), LATENCIES.values(), ids=LATENCIES)
def test_the_first_round_trip_of_a_wait_counts_as_recovery(events, expected):
    waits = Waits(cluster(*observed_fault(10, 20, Pause()), *events))
    assert waits.for_leader(1, 8 * S, 30 * S) == expected


def test_a_controller_znode_of_no_node_is_not_waited_for():
    waits = Waits(cluster(expires(6, 0), controls(7, 9, 2), *observed_fault(10, 20, Pause(), node=2)))
    assert waits.for_controller(8 * S, 30 * S) == []


@pytest.mark.parametrize(("elected_s", "expected"), [(9, [(0, 9 * S)]), (10, []), (20, []), (21, [(0, 21 * S)])])
def test_only_a_shutdown_outside_an_injected_one_is_waited_for(elected_s, expected):
    waits = Waits(cluster(*observed_fault(10, 20, Exit(graceful=True))))
    assert waits.for_shutdown(1, elected_s * S) == expected


def test_overlapping_waits_count_once_and_only_within_the_recovery():
    assert waited_us([(0, 14), (12, 16), (19, 40), (50, 60)], 10, 20) == 7
