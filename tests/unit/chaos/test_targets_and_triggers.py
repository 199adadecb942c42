"""Targets, triggers and evidence match exactly, also if another name, node, session or fault is similar."""

import asyncio
from types import SimpleNamespace

import pytest

from kcontroller_chaos.faults import _links, _processes
from kcontroller_chaos.faults.partition import Control, Data, Inbound, Outbound
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.injection import Injection
from kcontroller_chaos.runner.admission import reports_disconnected
from kcontroller_chaos.runner.targets import resolve, target_session
from kcontroller_chaos.runner.triggers import wait_for
from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.model.cluster import TopicPartition

LEADERS = {("my-orders", 0): 1, ("my-orders", 10): 10, ("my-orders-1", 0): 11, ("eu.orders_v2", 1): 0, ("my", 0): 2}
OWNERS = {"/locks/a": 0xA, "/locks/host:8080": 0xB1, "/locks/dead": 0xD}


def session(session_id, *, connected=True):
    return SimpleNamespace(session_id=session_id, connected=connected)


class Nodes:
    """A fixed cluster state. Node 2 is down, and node 100 is a dedicated controller."""

    running = (0, 1, 10, 11)
    all_running = (*running, 100)
    all_nodes = (0, 1, 2, 10, 11, 100)

    def __init__(self, *, controller=0, brokers=True):
        self._controller = controller
        self._brokers = brokers
        self.racks = {0: "eu-1", 1: "eu-1a", 2: "eu-1", 10: "eu-1", 11: "eu:2"}
        self._sessions = {
            1: [session(0xB1), session(0xB2), session(0xB3, connected=False)],
            2: [session(0xD)],
            100: [session(0xA)],
        }

    def has(self, capability):
        return capability is BROKERS and self._brokers

    def sessions(self, node):
        return self._sessions.get(node, [])

    def session(self, node):
        return self._sessions[node][-1]

    async def controller(self):
        return self._controller

    async def leader(self, partition):
        return {TopicPartition(*key): node for key, node in LEADERS.items()}.get(partition)

    async def owner_of(self, path):
        return OWNERS.get(path)


@pytest.mark.parametrize(
    ("target", "nodes"),
    [
        ("leader-of:my-orders-0", (1,)),
        ("leader-of:my-orders-10", (10,)),
        ("leader-of:my-orders-1-0", (11,)),
        ("leader-of:eu.orders_v2-1", (0,)),
        ("leader-of:my-orders-1", ()),
        ("server-of:leader-of:my-orders-0", (1,)),
        ("rack:eu-1", (0, 10)),
        ("rack:eu-1a", (1,)),
        ("rack:eu:2", (11,)),
        ("rack:eu", ()),
        ("node:0", (0,)),
        ("node:2", (2,)),
        ("node:100", (100,)),
        ("node:3", ()),
        ("controller", (0,)),
        ("new-controller", (0,)),
        ("others", (1, 10, 11)),
        ("any", (0, 1, 10, 11)),
        ("random", (11,)),
        ("owner-of:/locks/a", (100,)),
        ("owner-of:/locks/host:8080", (1,)),
        ("server-of:owner-of:/locks/host:8080", (1,)),
        ("owner-of:/locks/dead", ()),
        ("owner-of:/locks", ()),
    ],
)
def test_target_names_these_nodes(target, nodes):
    assert asyncio.run(resolve(Nodes(), target, lambda count: count - 1)) == nodes


@pytest.mark.parametrize("target", ["controller", "others"])
def test_target_names_no_node_during_an_election(target):
    assert asyncio.run(resolve(Nodes(controller=None), target, lambda _: 0)) == ()


@pytest.mark.parametrize(
    ("target", "brokers", "expected"),
    [
        ("node:1", True, 0xB3),
        ("node:1", False, 0xB2),
        ("owner-of:/locks/host:8080", False, 0xB1),
        ("server-of:owner-of:/locks/host:8080", False, 0xB1),
    ],
)
def test_session_of_a_node_with_several(target, brokers, expected):
    assert asyncio.run(target_session(Nodes(brokers=brokers), target, 1)).session_id == expected


def test_report_of_node_10_is_not_that_of_node_1():
    events = [{"kind": "zk.state", "writer": "node-10", "state": "suspended", "session": "0xa"}]
    assert not reports_disconnected(events, 1, 0xA)
    assert reports_disconnected(events, 10, 0xA)


# --- triggers and evidence ---


def deciding_event(events, wait):
    """Delivers the events one by one. Returns the index of the one that ends `wait(feed)`, and the result."""

    async def deliver():
        pending = []
        feed = Feed(SimpleNamespace(poll=lambda: [pending.pop()] if pending else []), SimpleNamespace(poll=list))
        waiting = asyncio.ensure_future(wait(feed))
        for index, event in enumerate(events):
            pending.append({"seq": index, "t_us": index, "zxid": index} | event)
            feed.poll()
            for _ in range(5):
                await asyncio.sleep(0)
            if waiting.done():
                return index, waiting.result()
        return None

    return asyncio.run(deliver())


def step(name, fault="kill-1", **fields):
    return {"kind": f"fault.{name}", "fault": fault, **fields}


def txn(session_id, *ops, type="multi", cxid=1):
    return {"kind": "zk.txn", "session": session_id, "type": type, "cxid": cxid, "ops": list(ops)}


def started(node):
    return {"kind": "node.started", "node": node}


def exited(node, status):
    return {"kind": "process.exited", "node": node, "status": status}


EPOCH = {"type": "set", "path": "/controller_epoch"}
CONTROLLER = {"type": "set", "path": "/controller"}
STATE = {"type": "set", "path": "/brokers/topics/my-orders-1/partitions/10/state"}
CHECK = {"type": "check", "path": "/controller_epoch"}
ASKED = step("asked", nodes=[1, 2])
APPLIED = step("applied", session="0xa")


@pytest.mark.parametrize(
    ("trigger", "events", "fired"),
    [
        ("observed:kill-1", [step("observed", "kill-10"), step("skipped", "kill"), APPLIED, step("observed")], True),
        ("observed:kill-1", [APPLIED, step("not-observed")], False),
        ("observed:kill-1", [step("not-applied")], False),
        ("healed:kill-1", [step("healed", "kill-10"), step("not-observed"), step("healed")], True),
        ("healed:kill-1", [step("observed"), step("not-healed")], False),
        ("healed:kill-1", [step("skipped")], False),
        ("recovering:kill-1", [started(1), ASKED, started(10), step("healed", "kill-10"), started(2)], True),
        ("recovering:kill-1", [ASKED, step("not-healed", "kill-10"), step("healed")], True),
        ("recovering:kill-1", [ASKED, step("not-healed")], False),
        ("answered:kill-1", [txn("0xb", EPOCH), APPLIED, txn("0xa", STATE), txn("0xb", EPOCH), txn("0xa", STATE)], True),
        ("answered:kill-1", [APPLIED, txn("0xa", EPOCH), txn("0xa", STATE), txn("0xb", EPOCH), txn("0xa", STATE)], True),
        ("answered:kill-1", [APPLIED, txn("0xb", EPOCH), txn("0xb", STATE), txn("0xa", CHECK, STATE)], True),
        (
            "answered:kill-1",
            [APPLIED, txn("0xb", EPOCH), *(txn("0xa", {"type": "error", "code": code}) for code in (-110, -103))],
            True,
        ),
        ("epoch.changed", [txn("0xa", CHECK, STATE), txn("0xa", CONTROLLER), txn("0xa", STATE, EPOCH)], True),
    ],
)  # fmt: skip
def test_only_the_last_event_decides_the_trigger(trigger, events, fired):
    assert deciding_event(events, lambda feed: wait_for(trigger, feed, since=0)) == (len(events) - 1, fired)


@pytest.mark.parametrize(
    ("trigger", "event"), [("epoch.changed", txn("0xa", EPOCH)), ("leader.elected", {"kind": "leader.elected"})]
)
def test_cluster_event_before_the_trigger_was_armed_does_not_fire_it(trigger, event):
    assert deciding_event([event, event], lambda feed: wait_for(trigger, feed, since=1)) == (1, True)


def on_node_1(feed=None):
    return Injection(cluster=Nodes(), feed=feed, clock=None, fault="kill-1", node=1, session=0xA, since=1)


def test_kill_needs_the_signal_and_the_expiry_of_its_own_node():
    def close(session_id, cxid=0):
        return txn(session_id, type="close-session", cxid=cxid)

    exits = [exited(1, -9), exited(10, -9), exited(1, 0), exited(1, -9)]
    closes = [close("0xab"), close("0xa", cxid=7), close("0xa")]
    index, evidence = deciding_event(exits + closes, lambda feed: _processes.wait_killed(on_node_1(feed)))
    assert (index, evidence["exited_us"], evidence["zxid"]) == (6, 3, 6)


# --- links ---


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (Control(peer=10, direction="from-node"), ["1 -> 10 (control) upstream", "10 -> 1 (control) downstream"]),
        (Control(peer=0, direction="to-node"), ["1 -> 0 (control) downstream", "0 -> 1 (control) upstream"]),
        (Data(peer=100, direction="to-node"), ["1 -> 100 (data) downstream", "100 -> 1 (data) upstream"]),
    ],
)
def test_one_way_cut_to_one_peer(fault, expected):
    assert [f"{link} {link.stream}" for link in fault.link_streams(on_node_1())] == expected


@pytest.mark.parametrize(("fault", "stream"), [(Outbound, "upstream"), (Inbound, "downstream")])
def test_direction_refers_to_the_traffic_whoever_opened_the_connection(fault, stream):
    links = fault(direction="from-node").link_streams(on_node_1())
    assert {link.stream for link in links} == {stream}
    ends = {link.pair if fault is Outbound else link.pair[::-1] for link in links}
    assert ends == {("1", other) for other in ("0", "2", "10", "11", "100")}


def test_cut_is_observed_only_when_every_responsive_link_is_silent(monkeypatch):
    pairs = [("1", "0"), ("1", "10")]
    responsive = [[], pairs, pairs]
    trips = [[], [None, 0], [None, None]]

    async def next_of(results):
        return results.pop(0)

    monkeypatch.setattr(_links, "responsive_links", lambda *_: next_of(responsive))
    monkeypatch.setattr(_links, "round_trips", lambda *_: next_of(trips))
    monkeypatch.setattr(_links, "cpu_wait_s", lambda: 0)
    on = SimpleNamespace(clock=SimpleNamespace(sleep_us=lambda _: asyncio.sleep(0)))
    assert asyncio.run(_links.wait_links_silent(on, pairs, ["control"])) == 2
    assert trips == []
