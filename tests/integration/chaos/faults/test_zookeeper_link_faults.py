"""Lag and isolation on a real ensemble hit the right server, and the built-in nodes hold."""

import pytest

from kcontroller_chaos.faults.lagging_follower import LaggingFollower
from kcontroller_chaos.faults.zookeeper_isolate_server import IsolateServer
from pytest_kcontroller.cluster.capabilities import ZOOKEEPER_LINKS, ZOOKEEPERS
from pytest_kcontroller.errors import EnvironmentFailure
from tests.tools.ensemble_states import is_healthy, leader, modes
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until, wait_until_async

pytestmark = [
    pytest.mark.slow,
    pytest.mark.kcontroller(zookeeper=3, peer_proxies=True, nodes=2, session_timeout_ms=10_000, backends=["process"]),
]


def server_of(kcluster, node):
    """Asks the servers, which the fault does not."""
    cluster = kcluster._cluster
    session = cluster.session(node).session_id
    return kcluster.backend.driver.call(cluster.capability(ZOOKEEPERS).zookeeper_server_of(session, 10))


def move_to_leader(kcluster, node):
    cluster = kcluster._cluster
    links = cluster.capability(ZOOKEEPER_LINKS)
    wanted = leader(kcluster)
    first, second = sorted({1, 2, 3} - {wanted})

    async def move():
        async with links.avoiding(node, first), links.avoiding(node, second):
            await wait_until_async(lambda: cluster.session(node).server == wanted)

    kcluster.backend.driver.call(move())


@pytest.mark.exhaustive
def test_a_node_on_the_leader_moves_and_a_second_lag_leaves_the_first_in_place(kcluster_module, chaos):
    move_to_leader(kcluster_module, 0)
    with chaos.fault("lagging_follower", target=0) as first:
        evidence = first.observed()
        server = server_of(kcluster_module, 0)
        assert evidence["moved"]
        assert evidence["servers"] == [server]
        assert modes(kcluster_module)[server] == "follower"
        with chaos.fault("lagging_follower", target=0, lag_ms=500) as second:
            assert not second.observed()["moved"]
        assert kcluster_module._cluster.zookeeper.lag_ms(server) == 300
        kcluster_module.create_topic("lagging", replication_factor=2)
    assert is_healthy(kcluster_module)


@pytest.mark.exhaustive
def test_isolating_a_nodes_server_reports_that_it_led(kcluster_module, chaos):
    move_to_leader(kcluster_module, 0)
    before = leader(kcluster_module)
    with chaos.fault("zookeeper_isolate_server", target="server-of:node:0") as fault:
        evidence = fault.observed()
        assert evidence["servers"] == [before]
        assert evidence["role"] == "leader"
        assert evidence["leader"] == leader(kcluster_module) != before
        wait_until(lambda: server_of(kcluster_module, 0) not in (None, before))
    assert is_healthy(kcluster_module)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("fault", "method", "parameters"),
    [(IsolateServer, "isolate", {}), exhaustive(LaggingFollower, "lag", {"lag_ms": 1500})],
)
def test_a_fault_without_effect_is_not_observed(kcluster_module, chaos, monkeypatch, fault, method, parameters):
    async def leave_the_links_alone(*_):
        pass

    monkeypatch.setattr(kcluster_module._cluster.zookeeper, method, leave_the_links_alone)
    monkeypatch.setattr(fault, "within_s", lambda *_: 1.5)
    injected = chaos.inject(fault.kind, **parameters)
    with pytest.raises(EnvironmentFailure, match="was not observed: no evidence within") as raised:
        injected.heal()
    assert ("try a longer `lag_ms`" in str(raised.value)) == (fault is LaggingFollower)


@pytest.mark.exhaustive
def test_a_server_that_rejoins_early_is_reported(kcluster_module, chaos):
    fault = chaos.inject("zookeeper_isolate_server")
    (server,) = fault.observed()["servers"]
    kcluster_module.backend.driver.call(kcluster_module._cluster.zookeeper.rejoin(server))
    with pytest.raises(EnvironmentFailure, match=f"server {server} was isolated, but serves as a follower"):
        fault.heal()
