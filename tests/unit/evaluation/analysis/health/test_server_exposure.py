"""An isolated or lagging ZooKeeper server excuses its clients and an election, and nothing else."""

import pytest

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.health.programs import able
from kcontroller_chaos.effects import LinkReset, ZooKeeperDown, ZooKeeperIsolation, ZooKeeperLag
from tests.tools.histories.events import S, at, fault, history
from tests.tools.histories.servers import isolation, lag, move

SERVERS = {0: 1, 1: 1, 2: 2}
"""The server of each node at the start."""


def run(*events):
    start = []
    for node, server in SERVERS.items():
        start.append(at(1, "session.granted", node=node, session=hex(node + 1), timeout_ms=3000))
        start.append(move(1, node, server))
    return history(*start, *sorted(events, key=lambda event: event["t_us"]), at(60, "run.ended"))


def seconds_of(periods):
    return [(period.start_us / S, period.end_us / S) for period in periods if period.cause.startswith("f ")]


def blocked(events, node):
    return seconds_of(able(events, node).blocks)


def slowed(events, node):
    return seconds_of(able(events, node).slowdowns)


def test_an_isolated_follower_blocks_each_of_its_clients_until_it_has_moved():
    events = run(*isolation(), move(12, 0, None), move(12, 1, None), move(14, 0, 2), move(15, 1, 3, "0xf"))
    expected = [[(10, 14)], [(10, 15)], []]
    assert [blocked(events, node) for node in SERVERS] == expected
    brokers = Health(events, 3000)
    assert [seconds_of(brokers.impairments(Part.ZOOKEEPER, node=node)) for node in SERVERS] == expected


def test_an_isolated_leader_blocks_the_other_nodes_until_they_have_reconnected_after_the_election():
    events = run(*isolation("leader"), move(12, 2, None), move(14, 2, 2))
    assert blocked(events, 2) == [(10, 14)]


def test_a_program_that_never_reconnects_is_excused_for_two_session_timeouts():
    assert blocked(run(*isolation(), move(12, 0, None)), 0) == [(10, 18)]


def test_a_second_session_on_the_server_counts():
    events = run(*isolation(), move(2, 2, 1, "0xf"), move(12, 2, None, "0xf"), move(13, 2, 3), move(14, 2, 3, "0xf"))
    assert blocked(events, 2) == [(10, 14)]


def test_a_fault_on_a_second_server_affects_every_node():
    other = fault(20, 25, ZooKeeperDown(servers="follower"), node=None, name="other")
    assert blocked(run(*isolation(), *other), 2) == [(20, 25)]


def test_without_evidence_any_node_may_be_on_the_server():
    assert blocked(run(*fault(10, 30, ZooKeeperIsolation(), node=None)), 2) == [(10, 30)]


def test_a_lag_slows_all_clients_of_the_server_and_blocks_none():
    events = run(*lag())
    assert [slowed(events, node) for node in SERVERS] == [[(10, 30.3)], [(10, 30.3)], []]
    assert [blocked(events, node) for node in SERVERS] == [[], [], []]


def test_a_lag_slows_a_node_from_when_it_joins_the_server():
    assert slowed(run(*lag(), move(20, 2, 1)), 2) == [(20, 30.3)]


def test_a_lag_that_was_skipped_for_lack_of_evidence_may_have_slowed_any_node():
    events = run(*fault(10, 30, ZooKeeperLag(delay_ms=150), node=0, end="skipped"))
    assert slowed(events, 2) == [(10, 30.3)]


def test_two_lagging_followers_slow_every_node():
    assert slowed(run(*lag(servers=[1, 3])), 2) == [(10, 30.3)]


@pytest.mark.parametrize("moved", [True, False])
def test_only_a_node_that_had_to_leave_the_leader_was_reset(moved):
    (period,) = attempts(run(*lag(moved=moved)))
    assert period.has(LinkReset) is moved


def test_a_simulated_lag_affects_only_its_target():
    impairments = Health(history(*lag())).impairments(Part.ZOOKEEPER)
    assert [impairment.node for impairment in impairments] == [0]
