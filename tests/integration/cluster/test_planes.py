"""Faults and `kcluster.net` affect exactly the planes that they name, and clients have their own links."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from pytest_kcontroller import Chaos, KCluster
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, DATA_PLANE
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import MetadataRequest, MetadataResponse

pytestmark = pytest.mark.kcontroller(nodes=3, session_timeout_ms=6000)
BOTH = (CONTROL_PLANE, DATA_PLANE)
SILENT_S = 0.3


@pytest.fixture
def cluster(kcluster_module: KCluster) -> Iterator[KCluster]:
    yield kcluster_module
    kcluster_module.net.heal()


def metadata(cluster: KCluster, transport: Transport, address: Address, limit_s: float) -> MetadataResponse | None:
    async def request() -> MetadataResponse | None:
        client = RequestClient(transport, address)
        try:
            return await client.request(MetadataRequest(topics=[]), timeout_us=round(limit_s * 1e6))
        except ConnectionClosedError:
            return None
        finally:
            client.close()

    return cluster.backend.driver.call(request())


def assert_silent_planes(cluster: KCluster, source: int, target: int, silent: tuple[str, ...]) -> None:
    for plane in BOTH:
        route = cluster.backend.run.cluster.route(str(source), str(target), plane)
        response = metadata(cluster, *route, SILENT_S if plane in silent else scaled(10))
        assert (response is None) == (plane in silent), plane


@pytest.mark.kcontroller(nodes=3, backends=["sim"])
@pytest.mark.parametrize(
    ("mode", "silent"),
    [("control", (CONTROL_PLANE,)), ("data", (DATA_PLANE,)), ("all", BOTH), ("outbound", BOTH), ("minority", BOTH)],
)
def test_partition_cuts_the_planes_of_its_mode(
    kcluster: KCluster, chaos: Chaos, mode: str, silent: tuple[str, ...]
) -> None:
    with chaos.fault("partition", mode=mode, target="node:1") as fault:
        assert fault.observed()["silent_links"]
        assert_silent_planes(kcluster, 1, 2, silent)
        assert_silent_planes(kcluster, 0, 2, ())
        with pytest.raises(UsageError, match="cannot be checked"):
            kcluster.check()
    assert_silent_planes(kcluster, 1, 2, ())


def test_net_cuts_and_heals_one_plane_or_both(cluster: KCluster) -> None:
    cluster.net.cut(0, 1, plane="data")
    assert_silent_planes(cluster, 1, 0, (DATA_PLANE,))
    cluster.net.cut(0, 1)
    assert_silent_planes(cluster, 0, 1, BOTH)
    cluster.net.heal(0, plane="data")
    assert_silent_planes(cluster, 0, 1, (CONTROL_PLANE,))
    cluster.net.heal(0, 1)
    assert_silent_planes(cluster, 0, 1, ())
    assert not cluster.net.is_cut


def test_net_rejects_a_plane_that_the_link_does_not_have(cluster: KCluster) -> None:
    with pytest.raises(UsageError, match="unknown plane 'zk'"):
        cluster.net.cut(0, 1, plane="zk")  # type: ignore[arg-type]
    with pytest.raises(UsageError, match="the data plane only exists between two nodes"):
        cluster.net.slow(0, "zookeeper", 10, plane="data")
    assert not cluster.net.is_cut and not cluster.net.is_slow


def test_addresses_in_metadata_lead_through_the_client_links(cluster: KCluster) -> None:
    cluster.wait_until_converged()
    transport, bootstrap = cluster.backend.run.cluster.route(CLIENT, "0", CLIENT_PLANE)
    response = metadata(cluster, transport, bootstrap, scaled(10))
    assert response is not None
    addresses = {broker.node_id: Address(broker.host, broker.port) for broker in response.brokers}
    assert sorted(addresses) == [0, 1, 2]
    cluster.net.cut("client", 1)
    cluster.net.cut(0, 2)
    assert metadata(cluster, transport, addresses[1], SILENT_S) is None
    assert metadata(cluster, transport, addresses[0], scaled(10)) and metadata(
        cluster, transport, addresses[2], scaled(10)
    )
    assert_silent_planes(cluster, 0, 1, ())
