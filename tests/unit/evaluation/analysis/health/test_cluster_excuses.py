"""Which work of a cluster a fault suspends, and when (docs/4-internals/deadlines.md). Node 0 of three is the controller."""

from dataclasses import replace
from itertools import permutations

import pytest

from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.effects import (
    DataLoss,
    Halt,
    LinkCut,
    LinkDelay,
    LinkReset,
    LinkUnreliable,
    LogDirOffline,
    Pause,
    SessionEnd,
    Starvation,
    ZooKeeperDown,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.holds import REQUEST, SENDER
from tests.tools.histories.events import S, action, at
from tests.tools.histories.health import DURING, NODES, cluster, gaps_s, on
from tests.tools.histories.service_events import create, expired, has_session, of_node

LINKS = list(permutations(NODES, 2))


def suspended_nodes(work):
    return {node: gaps_s(work(node)) for node in NODES if gaps_s(work(node))}


def suspended_links(work):
    return {link: gaps_s(work(*link)) for link in LINKS if gaps_s(work(*link))}


def hold(node, point):
    return [of_node(node, 10, "hold.reached", point=point), of_node(node, 20, "hold.released", point=point)]


CONNECTIONS = {
    "pause": (on(1, Pause()), {1: DURING}),
    "starvation": (on(1, Starvation()), {1: DURING}),
    "cut": (on(1, LinkCut(link="zookeeper")), {1: DURING}),
    "unreliable link": (on(1, LinkUnreliable(link="zookeeper")), {1: DURING}),
    "reset": (on(1, LinkReset(link="zookeeper")), {1: [(10, 10)]}),
    "session ends at some time": (on(1, SessionEnd()), {1: DURING}),
    "session ends at once": (on(1, SessionEnd(at_once=True)), {1: [(10, 10)]}),
    "session lingers": ([*on(1, SessionEnd(linger_ms=2000)), expired(15, "0xa2")], {1: DURING, 2: [(13, 15)]}),
    "session ends before it can linger": ([*on(1, SessionEnd(linger_ms=2000)), expired(11, "0xa2")], {1: DURING}),
    "session ends after it can linger": ([*on(1, SessionEnd(linger_ms=2000)), expired(23, "0xa2")], {1: DURING}),
    "round trip of a third of the timeout": (on(1, LinkDelay(link="zookeeper", delay_ms=500)), {1: [(10, 21)]}),
    "shorter round trip": (on(1, LinkDelay(link="zookeeper", delay_ms=499)), {}),
    "control cut": (on(1, LinkCut(link="control")), {}),
    "client cut": (on(1, LinkCut(link="client")), {}),
    "disk fault without a halt": (on(1, Halt()), {}),
    "data loss": (on(1, DataLoss()), {}),
    "ZooKeeper down": (on(None, ZooKeeperDown()), {node: [(10, 23)] for node in NODES}),
    "fault that found no target": (on(None, ZooKeeperDown(), end="skipped"), {}),
    "held event thread": (hold(1, "controller.event"), {1: DURING}),
    "held sender": (hold(1, SENDER), {}),
    "exit": ([at(10, "process.exited", node=1, status=1)], {1: [(10, 60)]}),
    "test stops": ([action(10, "stop", "1")], {1: [(10, 60)]}),
    "test pauses": ([action(10, "pause", "1"), action(15, "resume", "2"), action(20, "resume", "1")], {1: DURING}),
}


@pytest.mark.parametrize(("events", "suspended"), CONNECTIONS.values(), ids=CONNECTIONS)
def test_work_that_needs_zookeeper(events, suspended):
    assert suspended_nodes(health(cluster(*events)).connected) == suspended


REQUESTS = {
    "paused broker": (on(1, Pause()), [1], [1]),
    "paused controller": (on(0, Pause()), NODES, NODES),
    "broker without ZooKeeper": (on(1, LinkCut(link="zookeeper")), [], []),
    "controller without ZooKeeper": (on(0, LinkCut(link="zookeeper")), NODES, NODES),
    "isolated broker": (on(1, LinkCut(link="control")), [1], [1]),
    "isolated controller": (on(0, LinkCut(link="control")), [1, 2], [1, 2]),
    "inbound cut": (on(1, LinkCut(link="control", connections="inbound")), [1], []),
    "outbound cut": (on(1, LinkCut(link="control", connections="outbound")), [], [1]),
    "cut from the controller": (on(1, LinkCut(link="control", peer=0)), [1], [1]),
    "cut between brokers": (on(1, LinkCut(link="control", peer=2)), [], []),
    "data cut": (on(1, LinkCut(link="data")), [], []),
    "latency": (on(1, LinkDelay(link="control", delay_ms=1000)), [], []),
    "held sender": (hold(0, f"{SENDER}:1"), [1], []),
    "held sender of another node": (hold(2, f"{SENDER}:1"), [], []),
    "held request of the controller": (hold(1, f"{REQUEST}:LeaderAndIsr"), [1], []),
    "held request of a broker": (hold(0, f"{REQUEST}:AlterPartition"), [], NODES),
}


@pytest.mark.parametrize(("events", "to_brokers", "from_brokers"), REQUESTS.values(), ids=REQUESTS)
def test_requests_between_the_controller_and_brokers(events, to_brokers, from_brokers):
    model = health(cluster(*events))
    assert suspended_nodes(model.to_broker) == dict.fromkeys(to_brokers, DURING)
    assert suspended_nodes(model.from_broker) == dict.fromkeys(from_brokers, DURING)


FETCHES = {
    "pause": (Pause(), [(0, 1), (1, 0), (1, 2), (2, 1)]),
    "cut from one peer": (LinkCut(link="data", peer=0), [(0, 1), (1, 0)]),
    "outbound cut": (LinkCut(link="data", connections="outbound"), [(1, 0), (1, 2)]),
    "inbound cut": (LinkCut(link="data", connections="inbound"), [(0, 1), (2, 1)]),
    "groups": (LinkUnreliable(link="data", connections="any"), LINKS),
    "control cut": (LinkCut(link="control"), []),
    "client cut": (LinkCut(link="client"), []),
    "latency": (LinkDelay(link="data", delay_ms=1000), []),
}


@pytest.mark.parametrize(("effect", "links"), FETCHES.values(), ids=FETCHES)
def test_fetches_of_a_follower_from_a_leader(effect, links):
    assert suspended_links(health(cluster(*on(1, effect))).replication) == dict.fromkeys(links, DURING)


CATCHING_UP = {
    "rate limit": (LinkDelay(link="data", rate_kb_s=10, peer=0, connections="outbound"), [(1, 0)]),
    "latency": (LinkDelay(link="data", delay_ms=10), []),
    "rate limit on control requests": (LinkDelay(link="control", rate_kb_s=10), []),
    "rate limit on clients": (LinkDelay(link="client", rate_kb_s=10), []),
    "full disk": (Halt(), [(1, 0), (1, 2)]),
    "failed directory": (LogDirOffline(), [(1, 0), (1, 2)]),
    "data loss": (DataLoss(), []),
}


@pytest.mark.parametrize(("effect", "links"), CATCHING_UP.values(), ids=CATCHING_UP)
def test_only_its_disk_or_a_rate_limit_excuses_a_follower_from_catching_up(effect, links):
    assert suspended_links(health(cluster(*on(1, effect))).catching_up) == dict.fromkeys(links, DURING)


@pytest.mark.parametrize(
    ("node", "link", "due_s", "bound_s"),
    [(1, "data", 11, 2.5), (2, "data", 11, 0.5), (1, "control", 11, 0.5), (1, "data", 9, 0.5), (1, "data", 21, 0.5)],
)
def test_latency_adds_100_round_trips_on_its_link_while_it_lasts(node, link, due_s, bound_s):
    model = health(cluster(*on(node, LinkDelay(link=link, delay_ms=10))))
    overdue = model.replication(1, 0).overdue(due_s * S, 60 * S, model.bound_us)
    assert overdue.deadline_us == (due_s + bound_s) * S


DIRECTORY_FAILS = of_node(1, 10, "broker.log-dir-offline", partitions=["t-0"], seq=2)
SHUTS_DOWN = of_node(0, 10, "controller.controlled-shutdown", broker=1)
RESTARTS = at(29, "node.started", node=1, writer="node-1.2")
REGISTERS_AGAIN = [expired(28, "0xa1"), has_session(1, 29.5, "0xb1"), create(30, "0xb1", "/brokers/ids/1")]
CANDIDATES = {
    "shutdown": ([SHUTS_DOWN, RESTARTS, *REGISTERS_AGAIN], {1: [(10, 30)]}),
    "failed directory, restart": ([DIRECTORY_FAILS, RESTARTS, *REGISTERS_AGAIN], {1: [(10, 30)]}),
    "failed directory, new session": ([DIRECTORY_FAILS, *REGISTERS_AGAIN], {1: [(10, 60)]}),
    "fault on a directory": ([*on(1, LogDirOffline()), RESTARTS, *REGISTERS_AGAIN], {1: [(10, 30)]}),
    "expiry": (REGISTERS_AGAIN, {1: [(28, 30)]}),
    "pause": (on(1, Pause()), {}),
    "cut": (on(1, LinkCut(link="control")), {}),
}


@pytest.mark.parametrize(("events", "suspended"), CANDIDATES.values(), ids=CANDIDATES)
def test_when_a_broker_need_not_be_elected(events, suspended):
    assert suspended_nodes(health(cluster(*events)).eligible) == suspended


@pytest.mark.parametrize(("partition", "gaps"), [(0, [(10, 60)]), (1, [])])
def test_a_failed_directory_does_not_excuse_a_replica_in_another_one(partition, gaps):
    role = of_node(1, 6, "broker.become-follower", topic="t", partition=partition, seq=1)
    model = health(cluster(role, DIRECTORY_FAILS))
    assert gaps_s(model.eligible_for(1, TopicPartition("t", partition))) == gaps


@pytest.mark.parametrize(
    ("reason", "link", "gaps"), [("offline", "control", [(10, 21)]), ("offline", "data", []), (None, "control", [])]
)
def test_only_in_an_older_run_does_a_chosen_selector_excuse_a_silent_broker(reason, link, gaps):
    run = cluster(of_node(0, 0, "plugin.chosen", reason=reason), *on(1, LinkCut(link=link)))
    assert gaps_s(health(replace(run, schema=10)).controller) == gaps
    assert gaps_s(health(run).controller) == []


def waits(from_s, to_s=None, node=0):
    ended = [] if to_s is None else [of_node(node, to_s, "selector.waited")]
    return [of_node(node, from_s, "selector.waiting"), *ended]


WAITS = {
    "a wait": (waits(10, 11), [(10, 11)]),
    "of another node": (waits(10, 11, node=1), []),
    "under a tenth of the bound": (waits(10, 10.03125), []),
    "short ones add up": ([*waits(10, 10.03125), *waits(10.5, 10.53125)], [(10, 10.03125), (10.5, 10.53125)]),
    "unless they are a bound apart": ([*waits(10, 10.03125), *waits(11, 11.03125)], []),
    "far beyond its timeout": (waits(10, 30), [(10, 11.5)]),
    "without an end": (waits(10), [(10, 11.5)]),
}


@pytest.mark.parametrize(("events", "gaps"), WAITS.values(), ids=WAITS)
def test_a_wait_for_log_ends_suspends_the_controller(events, gaps):
    assert gaps_s(health(cluster(*events)).controller) == gaps
