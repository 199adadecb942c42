"""The reference service's own part of a failover, computed from built work files."""

import pytest

from tests.tools.reference_failovers import Fault, measure_own_delay
from tests.tools.reference_work import Record

pytestmark = pytest.mark.simulated


def build_work(stretches, expiries_s):
    """Node 0 leads for 1 s, and its session expires at 3 s. A stretch has a node, two times and its records' fields."""
    expiries_s = {0: 3, 1: 99, 2: 99} | expiries_s
    records = [Record(-1, node) for node in expiries_s]
    for node, first_s, last_s, fields in (leads(0, 0, 1), *stretches):
        for tenths in range(first_s * 10, last_s * 10):
            time_s = tenths / 10
            members = [f"{other}-a" for other, expiry_s in expiries_s.items() if time_s < expiry_s]
            records.append(Record(time_s, node, contact_s=time_s, member=f"{node}-a", members=members, **fields))
    return sorted(records, key=lambda record: record.time_s)


def waits(node, first_s, last_s, **fields):
    return node, first_s, last_s, fields


def prepares(node, first_s, last_s, **fields):
    return node, first_s, last_s, {"next_since_s": first_s} | fields


def leads(node, first_s, last_s):
    return node, first_s, last_s, {"term": f"term-of-{node}"}


def fault(node, from_s, to_s):
    return Fault(node, from_s, from_s, to_s)


def assert_bounds(stretches, faults, least_s, most_s, *, stalls=(), expiries_s=None, visible=False):
    delay = measure_own_delay(
        build_work(stretches, expiries_s or {}), faults, list(stalls), successor_is_visible=visible
    )
    assert least_s - 0.7 <= delay.least_s <= least_s
    assert most_s <= delay.most_s <= most_s + 0.9


SLOW_SUCCESSOR = [waits(1, 0, 3), prepares(1, 3, 8), leads(1, 8, 12)]
BYSTANDER = waits(2, 0, 12)


def test_the_fault_on_the_leader_explains_nothing():
    assert_bounds([*SLOW_SUCCESSOR, BYSTANDER], [fault(0, 1, 12)], 7, 7)


def test_a_slow_injection_leaves_the_start_open():
    assert_bounds([*SLOW_SUCCESSOR, BYSTANDER], [Fault(0, from_s=0, applied_s=2, to_s=12)], 6, 8)


def test_a_pause_of_the_successor_explains_its_own_length():
    successor = [waits(1, 0, 3), prepares(1, 3, 5), prepares(1, 7, 10, next_since_s=3), leads(1, 10, 12)]
    assert_bounds([*successor, BYSTANDER], [fault(1, 5, 7)], 7, 7)


def test_a_stall_without_a_fault_may_count():
    successor = [waits(1, 0, 3), prepares(1, 3, 5), prepares(1, 7, 10, next_since_s=3), leads(1, 10, 12)]
    assert_bounds([*successor, BYSTANDER], [], 7.3, 9)


@pytest.mark.parametrize(("visible", "least_s"), [(True, 7), (False, 5)])
def test_a_paused_bystander_explains_nothing_if_the_successor_is_visible(visible, least_s):
    assert_bounds([*SLOW_SUCCESSOR, waits(2, 0, 4), waits(2, 6, 12)], [fault(2, 4, 6)], least_s, 7, visible=visible)


def test_a_stall_of_the_machine_may_count():
    assert_bounds([*SLOW_SUCCESSOR, BYSTANDER], [], 6, 7, stalls=[fault(None, 4, 5)])


@pytest.mark.parametrize(("expiry_s", "most_s"), [(4, 2), (6, 3)])
def test_only_the_longest_wait_for_a_session_may_count(expiry_s, most_s):
    stretches = [waits(1, 0, 3), waits(2, 0, expiry_s), leads(2, expiry_s, 12)]
    assert_bounds(stretches, [fault(1, 3, 12)], 2, most_s, expiries_s={1: expiry_s})


def test_a_killed_candidate_explains_nothing_after_its_expiry():
    stretches = [waits(1, 0, 2), waits(2, 0, 4), prepares(2, 4, 9), leads(2, 9, 12)]
    assert_bounds(stretches, [fault(1, 2, 12)], 5, 7, expiries_s={1: 4})


def test_a_preparation_that_started_again_counts_once():
    successor = [waits(1, 0, 3), prepares(1, 3, 5), prepares(1, 6, 9, connected_s=6), leads(1, 9, 12)]
    assert_bounds([*successor, BYSTANDER], [fault(1, 5, 6)], 4, 5)
