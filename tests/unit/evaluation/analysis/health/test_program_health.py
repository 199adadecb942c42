"""When node 1 of a user's service was down or without ZooKeeper. Its session 0xa has a timeout of 4 s."""

import pytest

from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.latency import is_slight_latency
from kcontroller_chaos.analysis.health.programs import (
    able,
    disconnected_since_us,
    session_timeout_us,
    unprovoked_exits_us,
    without_zookeeper,
)
from kcontroller_chaos.effects import Exit, LinkCut, LinkDelay, LinkReset, Pause, SessionEnd, ZooKeeperDown
from tests.tools.histories.events import S, action, exits, fault
from tests.tools.histories.health import DURING, gaps_s, on, service
from tests.tools.histories.service_checks import IN_ENSEMBLE
from tests.tools.histories.service_events import granted, has_session, of_node, put

CUT = LinkCut(link="zookeeper")
ALL_DOWN = on(None, ZooKeeperDown(servers="all"))
LEADER_DOWN = on(None, ZooKeeperDown(servers="leader"))
OUTAGES = {
    "cut too short to be certain": (fault(10, 10.1, CUT), []),
    "all servers": ([IN_ENSEMBLE, *ALL_DOWN], [(10, 19.9)]),
    "one of several servers": ([IN_ENSEMBLE, *LEADER_DOWN], []),
    "the only server": (LEADER_DOWN, [(10, 19.9)]),
    "it writes again": ([*ALL_DOWN, put(10, "0xa", "/a"), put(18, "0xa", "/a")], [(10, 18)]),
    "it reconnects": ([*ALL_DOWN, has_session(1, 18, "0xa")], [(10, 18)]),
    "another node reconnects": ([*ALL_DOWN, has_session(2, 18, "0xb")], [(10, 19.9)]),
    "it notices": ([*ALL_DOWN, of_node(1, 12, "zk.state", state="suspended", session="0xa")], [(10, 19.9)]),
}


@pytest.mark.parametrize(("events", "periods"), OUTAGES.values(), ids=OUTAGES)
def test_when_a_node_certainly_had_no_zookeeper(events, periods):
    assert [(from_us / S, to_us / S) for from_us, to_us in without_zookeeper(service(*events), 1)] == periods


RECENT_CUT = fault(55, 59, CUT)
LOSSES = {
    "pause": (fault(55, 56, Pause()), None, 55 * S),
    "pause of another node": (fault(55, 56, Pause(), node=2), None, None),
    "pause two timeouts ago": (fault(50, 52, Pause()), None, None),
    "newer session": ([granted(60, 1, "0xc")], None, 60 * S),
    "newer session of another node": ([granted(55, 2, "0xc")], None, None),
    "newer session in the teardown": ([granted(61, 1, "0xc")], None, None),
    "resumed after a cut": ([*RECENT_CUT, granted(60, 1, "0xa")], None, None),
    "used only in the teardown": ([*RECENT_CUT, put(61, "0xa", "/a")], 55 * S, 55 * S),
    "two thirds of 6 s": ([granted(2, 1, "0xa") | {"timeout_ms": 6000}, *fault(55, 59.1, CUT)], 55 * S, 55 * S),
}


@pytest.mark.parametrize(("events", "certainly_us", "possibly_us"), LOSSES.values(), ids=LOSSES)
def test_when_a_session_certainly_or_possibly_lost_its_connection(events, certainly_us, possibly_us):
    run = service(*events)
    assert disconnected_since_us(run, 1, "0xa") == certainly_us
    assert disconnected_since_us(run, 1, "0xa", possibly=True) == possibly_us


def test_the_opening_of_a_session_is_no_loss_of_it():
    assert disconnected_since_us(service(granted(55, 1, "0xc")), 1, "0xc", possibly=True) is None


def test_a_node_does_not_get_the_session_timeout_of_another():
    assert session_timeout_us(service(granted(2, 2, "0xc") | {"timeout_ms": 9000}), 1) == 4 * S


WORK = {
    "a program has no tasks": (fault(10, 20), []),
    "a built-in node has": ([of_node(1, 0, "node.started", node=1), *fault(10, 20)], DURING),
    "restart, until its session": (
        [action(10, "kill", "1"), action(15, "restart", "1"), granted(20, 1, "0xc")],
        DURING,
    ),
    "restart of another node": ([action(10, "kill", "2"), action(15, "restart", "2")], []),
    "test pauses it": ([action(10, "pause", "1"), action(19.9, "resume", "1")], DURING),
    "kill": ([*on(1, Exit()), exits(10), granted(19, 1, "0xc")], DURING),
    "write at its exit": ([put(10, "0xa", "/a"), exits(10), granted(20, 1, "0xc")], DURING),
    "cut in an ensemble": ([IN_ENSEMBLE, *on(1, CUT)], DURING),
    "server of another node": (on(2, ZooKeeperDown()), DURING),
    "unknown fault without a node": (fault(10, 20, node=None, effects=None), DURING),
    "expiry at once": (on(1, SessionEnd(at_once=True)), DURING),
    "reset and cut": (fault(10, 20, LinkReset(link="zookeeper"), CUT), DURING),
    "its peers cannot reach it": (on(1, LinkCut(link="control", peer=2, connections="inbound")), DURING),
    "a write is no late removal": ([*on(2, SessionEnd(linger_ms=2000)), put(15, "0xb", "/a")], []),
}


@pytest.mark.parametrize(("events", "gaps"), WORK.values(), ids=WORK)
def test_when_a_node_need_not_work(events, gaps):
    assert gaps_s(able(service(*events), 1)) == gaps


def test_a_node_with_an_unknown_timeout_may_wait_for_a_follower_throughout():
    run = service(IN_ENSEMBLE, *on(None, ZooKeeperDown(servers="follower")))
    assert able(run, 3).delay_us(0, 60 * S) == 10 * S


def test_a_fault_with_unknown_effects_can_provoke_an_exit_of_any_node():
    run = service(*fault(10, 20, node=2, effects=None), exits(15), exits(40), exits(50, node=2))
    assert unprovoked_exits_us(run, 1) == {40 * S}


@pytest.mark.parametrize(
    ("effects", "slight"),
    [
        ([LinkDelay(link="client", delay_ms=12.5)], True),
        ([LinkDelay(link="client", delay_ms=1, rate_kb_s=100_000)], False),
        ([], False),
    ],
)
def test_only_a_pure_delay_can_be_slight(effects, slight):
    (period,) = attempts(service(*fault(10, 20, *effects)))
    assert is_slight_latency(period, "client") is slight
