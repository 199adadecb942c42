"""The truth about the reference service, computed from built work files."""

from dataclasses import replace

import pytest

from tests.tools.reference_work import NO_WORK, OVERLAP, TWO_LEADERS, Record, find_harm, measure_delays

pytestmark = pytest.mark.simulated


def follows(node, first_s, last_s, **fields):
    """Returns ten records a second of a connected node, unless `fields` has its last contact."""
    times = [tenths / 10 for tenths in range(first_s * 10, last_s * 10 + 1)]
    return [replace(Record(time_s, node, contact_s=time_s), **fields) for time_s in times]


def leads(node, first_s, last_s, **fields):
    return follows(node, first_s, last_s, term=f"term-of-{node}", **fields)


def in_order(records):
    return sorted(records, key=lambda record: record.time_s)


HARM = {
    "handover": (leads(0, 0, 4) + leads(1, 5, 10), []),
    "no epochs": (leads(0, 0, 6) + leads(1, 5, 10), [OVERLAP]),
    "same epoch": (leads(0, 0, 6, epoch=1) + leads(1, 5, 10, epoch=1), [OVERLAP]),
    "fenced": (leads(0, 0, 6, epoch=1) + leads(1, 5, 10, epoch=2), []),
    "never stops": (leads(0, 0, 10, epoch=1) + leads(1, 5, 10, epoch=2), [TWO_LEADERS]),
    "idle": (leads(0, 0, 4) + follows(1, 0, 10), [NO_WORK]),
    "exited": ([*leads(0, 0, 4), Record(4, 0, exits=True)], [NO_WORK]),
}


@pytest.mark.parametrize(("records", "harm"), HARM.values(), ids=HARM)
def test_harm_is_found_in_the_work(records, harm):
    assert find_harm(in_order(records)) == harm


DELAYS = {
    "follower waits": ("failover_within", leads(0, 0, 2) + follows(1, 0, 7) + leads(1, 7, 9), 5, 5),
    "follower is cut off": ("failover_within", leads(0, 0, 2) + follows(1, 0, 7, contact_s=0) + leads(1, 7, 9), 0, 5),
    "no successor": ("failover_within", leads(0, 0, 2) + follows(1, 0, 9), 7, 7),
    "first election": ("failover_within", follows(0, 0, 5) + follows(1, 0, 9) + leads(0, 5, 9), 0, 0),
    "leader is cut off": ("steps_down_within", leads(0, 0, 2) + leads(0, 2, 6, contact_s=2), 4, 4),
    "leader is paused": ("steps_down_within", leads(0, 0, 2) + leads(0, 6, 6, contact_s=2), 0, 4),
    "member is missing": ("ephemeral_back_within", follows(0, 0, 2) + follows(0, 2, 5, registered=False), 3, 3),
    "member is down": ("ephemeral_back_within", follows(0, 0, 2) + follows(0, 5, 9), 0, 3),
}


@pytest.mark.parametrize(("kind", "records", "least_s", "most_s"), DELAYS.values(), ids=DELAYS)
def test_a_delay_is_bounded_from_both_sides(kind, records, least_s, most_s):
    delay = measure_delays(in_order(records))[kind]
    assert least_s - 0.6 <= delay.least_s <= least_s + 0.01
    assert most_s <= delay.most_s <= most_s + 0.6
