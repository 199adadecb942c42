"""A fault's evidence must come from all of its links and servers, and from nothing else."""

import asyncio
from types import SimpleNamespace

import pytest

from kcontroller_chaos.faults import _links, _processes, _zookeeper
from kcontroller_chaos.faults.depose import Depose
from kcontroller_chaos.faults.expiry_storm import ExpiryStorm
from kcontroller_chaos.faults.hold import Hold
from kcontroller_chaos.faults.latency import LatencyControl
from kcontroller_chaos.faults.log_dir_failure import LogDirFailure
from kcontroller_chaos.faults.partition import Bridge, Control
from kcontroller_chaos.faults.session_flap import SessionFlap
from kcontroller_chaos.faults.stall import Sender
from kcontroller_chaos.faults.zombie_session import ZombieSession
from kcontroller_chaos.faults.zookeeper_restart import RestartServer
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.injection import Injection
from pytest_kcontroller.broker.log_dir import log_dir_names
from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.errors import EnvironmentFailure, StartError


def injection(events=(), fields=None, **cluster):
    """Node 1 with the session 0xa, in a cluster that has only these attributes. `events` follow the injection."""
    pending = [{"seq": index, "t_us": index, "zxid": index} | event for index, event in enumerate(events)]
    feed = Feed(SimpleNamespace(poll=lambda: [pending.pop(0) for _ in pending[:]]), SimpleNamespace(poll=list))
    feed.poll()
    nodes = SimpleNamespace(all_nodes=(0, 1, 10), has=lambda *_: True, **cluster)
    return Injection(cluster=nodes, feed=feed, clock=None, fault="f", node=1, session=0xA, since=0, **fields or {})


def returning(value):
    async def method(*_, **__):
        return value

    return method


def txn(session, type, cxid=1, ops=()):
    return {"kind": "zk.txn", "session": session, "type": type, "cxid": cxid, "ops": ops}


class Links:
    """The toxics of each link."""

    def __init__(self):
        self.toxics = {}

    async def impair(self, source, target, plane, toxic):
        self.toxics.setdefault((source, target, plane), []).append(toxic)

    async def restore(self, source, target, plane, toxic):
        self.toxics[source, target, plane].remove(toxic)

    async def link_state(self, *link):
        return SimpleNamespace(toxics=self.toxics[link])


@pytest.mark.parametrize("fault", [Control(), LatencyControl(direction="to-node")], ids=["cut", "latency"])
def test_link_fault_must_last_on_every_link_and_heals_all(fault):
    links = Links()
    on = injection(impair=links.impair, restore=links.restore, link_state=links.link_state)
    asyncio.run(fault.inject(on))
    asyncio.run(fault.verify_active(on))
    assert len(links.toxics) == 4
    for (source, target, _), toxics in links.toxics.items():
        removed = toxics.pop()
        with pytest.raises(EnvironmentFailure, match=f"the link {source} -> {target} "):
            asyncio.run(fault.verify_active(on))
        toxics.append(removed)
    asyncio.run(fault.heal(on))
    assert not any(links.toxics.values())


@pytest.mark.parametrize("state", [None, "T"], ids=["exited", "paused"])
def test_link_to_a_node_that_cannot_respond_is_not_probed(state):
    reports = SimpleNamespace(status=returning(SimpleNamespace(phase="running")))
    on = injection(process_state={0: "S", 1: "S", 10: state}.get, capability=lambda *_: reports)
    pairs = [("1", "0"), ("1", "10"), ("10", "1")]
    assert asyncio.run(_links.responsive_links(on, pairs)) == [("1", "0"), ("10", "1")]


@pytest.mark.parametrize(("trips", "observed"), [([300_000, 900_000], True), ([10, 300_000], False)])
def test_latency_needs_the_delay_in_each_direction(trips, observed):
    fault = LatencyControl(delay_ms=300)
    for directions, trip_us in enumerate(trips, 1):
        link = SimpleNamespace(streams=["stream"] * directions, trips=returning([trip_us]))
        assert (asyncio.run(fault.probe(link)) is not None) is observed


@pytest.mark.parametrize(("role", "expected"), [("follower", [2]), ("leader", [3]), ("all", [1, 2, 3, 4])])
def test_role_selects_one_server_or_all(role, expected):
    servers = SimpleNamespace(zookeeper_modes=returning({1: None, 2: "follower", 3: "leader", 4: "follower"}))
    on = injection(capability=lambda _: servers)
    on.clock = SimpleNamespace(now_us=lambda: 0)
    assert asyncio.run(RestartServer(server=role).select_servers(on)) == expected


def test_every_killed_server_must_be_down():
    servers = SimpleNamespace(zookeeper_state={1: None, 2: "S"}.get)
    on = injection(fields={"kept": [1, 2]}, capability=lambda _: servers)
    assert not _zookeeper.all_exited(on)
    with pytest.raises(EnvironmentFailure, match="server 2 had exited, but is running again"):
        asyncio.run(_zookeeper.ServerFault.verify_active(RestartServer(), on))


@pytest.mark.parametrize(
    ("target", "directory", "expected"),
    [
        ("leader-of:my-orders-1", -1, 2),
        ("leader-of:my-orders-10", -1, 1),
        ("node:1", -1, 1),
        ("leader-of:my-orders-1", 0, 0),
    ],
)
def test_log_dir_failure_picks_the_directory_of_its_partition(target, directory, expected):
    names = log_dir_names(3)
    live = dict(zip(names, [[], ["my-orders-10", "orders-1"], ["a-0", "my-orders-1"]], strict=True))
    failed = []
    disks = SimpleNamespace(log_dirs_of=lambda _: live, fail_log_dir=lambda *where: failed.append(where))
    on = injection(fields={"target": target}, log_dirs=3, capability=lambda *_: disks)
    asyncio.run(LogDirFailure(directory=directory).inject(on))
    assert failed == [(1, names[expected])]


def test_log_dir_failure_needs_a_notification_from_its_node():
    notification = [{"type": "create", "path": "/log_dir_event_notification/log_dir_event_0000000000"}]
    without_ops = {"kind": "zk.txn", "session": "0xa", "type": "create-session"}
    events = [without_ops, txn("0xb", "create", ops=notification), txn("0xa", "create", ops=notification)]
    on = injection(events, log_dirs=2, sessions=lambda _: [SimpleNamespace(session_id=0xA)])
    on.cluster.has = lambda capability: capability is not REPORTS
    assert asyncio.run(LogDirFailure().observe(on))["zxid"] == 2


def test_storm_needs_the_close_of_a_later_session_of_its_node():
    closes = [("0x9", 1), ("0xa", 1), ("0xf", 1), ("0xb", 0), ("0xc", 1)]
    sessions = [SimpleNamespace(session_id=number) for number in (0x9, 0xA, 0xB, 0xC)]
    events = [txn(session, "close-session", cxid) for session, cxid in closes]
    on = injection(events, sessions=lambda _: sessions, session_timeout_ms=1000)
    evidence = asyncio.run(ExpiryStorm().observe(on))
    assert (evidence["session"], evidence["then"]) == ("0xa", "0xc")


def test_depose_needs_another_session_to_delete_the_znode_of_a_live_one():
    def delete(session, path="/controller"):
        return txn(session, "delete", ops=[{"type": "delete", "path": path}])

    expiry = txn("0xa", "close-session", 0)
    events = [delete("0xb", "/controller_epoch"), delete("0xa"), delete("0xb"), expiry]
    assert asyncio.run(Depose().observe(injection(events)))["zxid"] == 2
    with pytest.raises(EnvironmentFailure, match="has ended too"):
        asyncio.run(Depose().observe(injection([expiry, delete("0xb")])))


def test_hold_needs_its_own_point_on_any_process_of_its_node():
    hold = Hold()
    reached = [("node-10", hold.point), ("node-1", f"{hold.point}-2"), ("node-1.2", hold.point)]
    events = [{"kind": "hold.reached", "writer": writer, "point": point} for writer, point in reached]
    assert asyncio.run(hold.observe(injection(events)))["seq"] == 2


@pytest.mark.parametrize(("duration_s", "expected"), [(1.5, False), (1.501, True), (None, True)])
def test_fault_outlives_a_session_beyond_one_and_a_half_timeouts(duration_s, expected):
    assert injection(fields={"duration_s": duration_s}, session_timeout_ms=1000).outlives_session is expected


def test_zombie_session_must_stay_alive():
    links = Links()
    on = injection(impair=links.impair, link_state=links.link_state)
    asyncio.run(ZombieSession().inject(on))
    asyncio.run(ZombieSession().verify_active(on))
    on.feed.ended_sessions["0xa"] = None
    with pytest.raises(EnvironmentFailure, match="0xa should have stayed alive"):
        asyncio.run(ZombieSession().verify_active(on))


def test_partition_that_would_cut_no_link_is_an_error():
    on = injection()
    on.others = (0,)
    with pytest.raises(EnvironmentFailure, match="2 nodes are too few for a bridge"):
        asyncio.run(Bridge().inject(on))


def test_link_to_an_exited_program_is_probed_because_its_relay_responds():
    on = injection(process_state=lambda _: None)
    on.cluster.has = lambda *_: False
    assert asyncio.run(_links.responsive_links(on, [("1", "0")])) == [("1", "0")]


@pytest.mark.parametrize(
    ("status", "reason"), [(None, "does not respond"), (SimpleNamespace(raw={"armed": []}), "no longer armed")]
)
def test_stall_must_stay_armed(status, reason):
    on = injection(all_running=[1], capability=lambda *_: SimpleNamespace(status=returning(status)))
    with pytest.raises(EnvironmentFailure, match=reason):
        asyncio.run(Sender().verify_active(on))


def test_broker_that_fails_to_start_is_an_error_but_a_program_is_not(tmp_path):
    async def fail(node):
        raise StartError(f"node {node}", phase="registering", seconds=1, log=tmp_path / "log", command=())

    on = injection(wait_ready=fail)
    with pytest.raises(StartError):
        asyncio.run(_processes.wait_ready(on))
    on.cluster.has = lambda *_: False
    asyncio.run(_processes.wait_ready(on))


def test_session_flap_resets_the_connections_before_it_restores_the_link():
    async def first_cycle():
        steps = asyncio.Queue()

        def step(name):
            return lambda *_: steps.put(name)

        on = injection(impair=step("cut"), reset=step("reset"), restore=step("restore"), session_timeout_ms=1000)
        on.clock = SimpleNamespace(sleep_us=lambda _: asyncio.sleep(0))
        await SessionFlap().inject(on)
        return [await steps.get() for _ in range(5)]

    assert asyncio.run(first_cycle()) == ["cut", "cut", "reset", "restore", "restore"]  # in both directions
