"""When a fault excuses node 1 of a user's service. The deadlines of the znode invariants count only the other time."""

import pytest

from kcontroller_chaos.analysis.health.programs import able, disconnected_since_us, unpaused, unprovoked_exits_us
from kcontroller_chaos.effects import DataLoss, LinkCut, LinkDelay, LinkReset, Pause, SessionEnd, ZooKeeperDown
from tests.tools.histories.events import S, exits, fault
from tests.tools.histories.health import DURING, gaps_s, on, service
from tests.tools.histories.service_checks import IN_ENSEMBLE
from tests.tools.histories.service_events import expired, granted, put

CUT = LinkCut(link="zookeeper")


WORK = {
    "pause": (on(1, Pause()), DURING),
    "pause of another node": (on(2, Pause()), []),
    "skipped pause": (on(1, Pause(), end="skipped"), []),
    "cut": (on(1, CUT), DURING),
    "cut of another node": (on(2, CUT), []),
    "cut from its peers": (on(1, LinkCut(link="control")), DURING),
    "cut from its clients": (on(1, LinkCut(link="client")), []),
    "reset": (on(1, LinkReset(link="zookeeper")), [(10, 10)]),
    "latency": (on(1, LinkDelay(link="zookeeper", delay_ms=100)), []),
    "data loss": (on(1, DataLoss()), []),
    "expiry": (on(1, SessionEnd()), DURING),
    "expiry of another node": (on(2, SessionEnd()), []),
    "late removal": ([*on(1, SessionEnd(linger_ms=2000)), expired(15, "0xa")], DURING),
    "late removal for another node": ([*on(2, SessionEnd(linger_ms=2000)), expired(15, "0xb")], [(13, 15)]),
    "removal after the run": (on(2, SessionEnd(linger_ms=60_000)), DURING),
    "the only server down": (on(None, ZooKeeperDown(servers="follower")), DURING),
    "a follower down": ([IN_ENSEMBLE, *on(None, ZooKeeperDown(servers="follower"))], []),
    "the leader down": ([IN_ENSEMBLE, *on(None, ZooKeeperDown(servers="leader"))], DURING),
    "exit, until its next session": ([exits(10), expired(14, "0xa"), granted(20, 1, "0xc")], DURING),
    "exit, while another node works": ([exits(10), granted(15, 2, "0xc"), put(16, "0xc", "/a")], [(10, 60)]),
    "exit of another node": ([exits(10, node=2)], []),
}


@pytest.mark.parametrize(("events", "gaps"), WORK.values(), ids=WORK)
def test_when_a_node_need_not_work(events, gaps):
    assert gaps_s(able(service(*events), 1)) == gaps


SLOWDOWNS = {
    "20 round trips": (on(1, LinkDelay(link="zookeeper", delay_ms=50)), 2),
    "latency of another node": (on(2, LinkDelay(link="zookeeper", delay_ms=50)), 0),
    "latency of its clients": (on(1, LinkDelay(link="client", delay_ms=50)), 0),
    "one timeout to leave a follower": ([IN_ENSEMBLE, *on(None, ZooKeeperDown(servers="follower"))], 4),
}


@pytest.mark.parametrize(("events", "extra_s"), SLOWDOWNS.values(), ids=SLOWDOWNS)
def test_extra_time_applies_only_during_the_fault(events, extra_s):
    stretches = able(service(*events), 1)
    assert stretches.delay_us(10 * S, 20 * S) == extra_s * S
    assert stretches.delay_us(0, 10 * S) == 0
    assert stretches.delay_us(21 * S, 60 * S) == 0


PAUSES = {
    "pause": (on(1, Pause()), DURING, DURING),
    "pause of the main process": (on(1, Pause(main_only=True)), DURING, []),
    "pause of another node": (on(2, Pause()), [], []),
    "skipped pause": (on(1, Pause(), end="skipped"), [], []),
    "cut": (on(1, CUT), [], []),
}


@pytest.mark.parametrize(("events", "main_process", "all_processes"), PAUSES.values(), ids=PAUSES)
def test_only_its_own_pause_keeps_a_node_from_reacting(events, main_process, all_processes):
    run = service(*events)
    assert gaps_s(unpaused(run, 1)) == main_process
    assert gaps_s(unpaused(run, 1, any_process=True)) == all_processes


@pytest.mark.parametrize(
    ("node", "exit_s", "provoked"), [(1, 9.9, False), (1, 10, True), (1, 28, True), (1, 28.1, False), (2, 15, False)]
)
def test_a_cut_provokes_an_exit_of_its_node_for_two_more_timeouts(node, exit_s, provoked):
    unprovoked = unprovoked_exits_us(service(*on(node, CUT), exits(exit_s)), 1)
    assert unprovoked == (set() if provoked else {round(exit_s * S)})


@pytest.mark.parametrize(
    ("effect", "provoked"),
    [
        (LinkDelay(link="client", delay_ms=12), False),
        (LinkDelay(link="client", delay_ms=13), True),
        (LinkDelay(link="zookeeper", delay_ms=1), True),
        (LinkCut(link="client"), True),
    ],
)
def test_slight_latency_of_its_clients_provokes_no_exit(effect, provoked):
    unprovoked = unprovoked_exits_us(service(*on(1, effect), exits(15)), 1)
    assert unprovoked == (set() if provoked else {15 * S})


DISCONNECTIONS = {
    "cut": (fault(50, 53, CUT), 50 * S),
    "cut for less than two thirds of the timeout": (fault(50, 52.5, CUT), None),
    "cut over two timeouts ago": (fault(48, 52, CUT), None),
    "cut of another node": (fault(50, 53, CUT, node=2), None),
    "cut of another link": (fault(50, 53, LinkCut(link="control")), None),
    "session is used afterwards": ([*fault(50, 53, CUT), put(54, "0xa", "/a")], None),
    "another session is used afterwards": ([*fault(50, 53, CUT), put(54, "0xb", "/a")], 50 * S),
    "reset": (fault(55, 56, LinkReset(link="zookeeper")), 55 * S),
    "reset of another node": (fault(55, 56, LinkReset(link="zookeeper"), node=2), None),
    "reset of another link": (fault(55, 56, LinkReset(link="data")), None),
}


@pytest.mark.parametrize(("events", "since_us"), DISCONNECTIONS.values(), ids=DISCONNECTIONS)
def test_when_a_session_may_be_about_to_expire_at_the_end(events, since_us):
    assert disconnected_since_us(service(*events), 1, "0xa") == since_us
