"""A link fault is not observed while the nodes of a user's program connect around its proxy."""

import json
import os
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_history
from pytest_kcontroller import KSystem, KSystems
from pytest_kcontroller.cluster.nodes.program import traffic
from pytest_kcontroller.errors import EnvironmentFailure, NeverExercisedWarning

pytestmark = [pytest.mark.slow, pytest.mark.kcontroller(backends=["process"])]

AROUND = Path(__file__).parents[2] / "data" / "programs" / "around.py"


class Service:
    """Three nodes of around.py."""

    def __init__(self, system: KSystem, shared: Path) -> None:
        self.system, self._shared = system, shared

    def listens(self, node: int, name: str) -> str:
        return str(json.loads((self._shared / f"{node}.json").read_text())[name])

    def proxy(self, source: int, target: int) -> str:
        return str(self.system.wait_for_message(source)["peers"][str(target)])

    def order(self, node: int, order: str) -> None:
        before = len(self.system.messages(node))
        (self._shared / "new").write_text(order)
        (self._shared / "new").rename(self._shared / f"{node}.order")
        self.system.wait_for_message(node, since=before, done=order)


@pytest.fixture
def service(kc_system: KSystems) -> Iterator[Service]:
    with tempfile.TemporaryDirectory() as shared:  # tmp_path is too long for a Unix socket
        command = [sys.executable, str(AROUND), "{zk}", "{id}", "{port}", "{peers}", shared]
        yield Service(kc_system(command, nodes=3), Path(shared))


def test_a_socket_that_closes_during_a_snapshot_still_belongs_to_its_node(monkeypatch: pytest.MonkeyPatch) -> None:
    read_inodes = traffic.socket_inodes
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        accepted, _ = server.accept()
        monkeypatch.setattr(traffic, "socket_inodes", lambda pid: accepted.close() or read_inodes(pid))
        found = traffic.local_traffic({0: [os.getpid()]}).connections
        ends = (client.getsockname(), server.getsockname())  # a closed connection may have had the same local port
        assert [each.peer for each in found if (each.local, each.remote) == ends] == [0]


def test_a_client_with_the_port_of_another_server_is_still_the_client() -> None:
    with socket.create_server(("127.8.0.1", 0)) as server:
        ends = ("127.8.0.2", server.getsockname()[1]), server.getsockname()
        with socket.create_connection(ends[1], source_address=ends[0]):
            found = traffic.local_traffic({0: [os.getpid()]}).connections
    assert {each.local: each.outgoing for each in found if {each.local, each.remote} == {*ends}} == {
        ends[0]: True,
        ends[1]: False,
    }


def test_a_fault_on_a_bypassed_link_is_rejected(service: Service) -> None:
    system, net = service.system, service.system.net
    service.order(0, f"open tcp {service.proxy(0, 1)}")
    service.order(0, f"open tcp {service.proxy(0, 2)}")
    for kind, address, message in [
        ("tcp", service.listens(0, "port"), "node 1 is connected directly to node 0 at {}, bypassing"),
        ("tcp", service.listens(0, "other"), "node 1 is connected directly to node 0 at {}, bypassing"),
        ("tcp", service.listens(0, "own"), "node 1 is connected directly to node 0 at {}, bypassing"),
        ("udp", service.listens(0, "udp"), "node 1 is connected directly to node 0 at {} over UDP"),
        ("unix", service.listens(0, "unix"), "is connected directly to node . over a Unix socket"),
        ("tcp", service.proxy(2, 0), "node 1 is connected to node 0 at {}, the proxy for node 2"),
        ("tcp", system.address(0), "node 1 is connected to node 0 at {}, the proxy for clients"),
    ]:
        service.order(1, f"open {kind} {address}")
        with pytest.raises(EnvironmentFailure, match=message.format(address)):
            net.cut(0, 1, direction="a-to-b")
        assert not net.is_cut
        net.cut(0, 2)
        net.heal()
        service.order(1, "close")

    service.order(1, f"open tcp {service.listens(0, 'other')}")
    with pytest.raises(EnvironmentFailure, match="bypassing"):
        net.slow(0, 1, 10)
    with pytest.raises(EnvironmentFailure, match="bypassing"):
        net.reset(0, 1)
    with pytest.raises(EnvironmentFailure, match=r"latency-1 was not applied: .* bypassing"):
        system.chaos.inject("latency", target="node:0")
    service.order(1, "close")

    service.order(2, f"open tcp {system.zookeeper}")
    with pytest.raises(EnvironmentFailure, match=r"node 2 is connected directly to ZooKeeper .*\n.*\{zk\}"):
        net.cut(2, "zookeeper")
    net.slow(1, "zookeeper", 10)

    # Neither a client nor a node's connection to itself is a bypass, and nor are the connections closed above.
    service.order(0, f"open tcp {service.listens(0, 'other')}")
    host, _, port = service.listens(1, "other").partition(":")
    with socket.create_connection((host, int(port))):
        net.cut(0, 1)
        net.heal()
    system.check()


@pytest.mark.exhaustive
def test_a_later_bypass_withdraws_the_observation(service: Service) -> None:
    system, net = service.system, service.system.net
    unused = "no node was seen using the links between nodes (1-2)"
    with pytest.warns(NeverExercisedWarning) as warned, system.chaos.fault("partition", target="node:1", peer=2):
        pass
    assert f"partition-1: {unused}" in str(warned[0].message)
    net.cut(1, 2)
    with pytest.warns(NeverExercisedWarning) as warned:
        net.heal()
    assert unused in str(warned[0].message), "the probes of the first fault do not count"

    service.order(0, f"open tcp {service.proxy(0, 1)}")
    fault = system.chaos.inject("latency", target="node:0", peer=1)
    assert fault.observed()
    service.order(1, f"open tcp {service.listens(0, 'other')}")

    async def withdrawn() -> str | None:
        return None if fault._failed else "the observation stands"

    system.backend.wait_until("the bypass is found", withdrawn)
    service.order(1, "close")
    for call in (system.check, fault.heal):
        with pytest.raises(EnvironmentFailure, match="latency-2 was not observed: node 1 is connected directly"):
            call()

    verdicts = evaluate_history(system.backend.run.history(), invariants=[])
    observed = verdicts["parts"]["observed"]
    assert (observed["verdict"], observed["count"], observed["of"]) == ("environment", 1, 2)
    assert [entry["observed_us"] is None for entry in verdicts["faults"]] == [False, True]
    assert any(note.startswith(f"fault partition-1: {unused}") for note in verdicts["notes"])

    # A closed connection is proof if its address names its node.
    net.cut(0, 1)
    service.order(1, f"poll tcp {service.listens(0, 'own')}")
    with pytest.raises(EnvironmentFailure, match=r"link 0-1 was not observed: node . \w+ connected directly"):
        net.heal()
    assert not net.is_cut

    # Otherwise it is a warning. A poll may catch one of these connections, but not all three.
    net.cut(0, 1)
    host, _, port = service.listens(0, "other").partition(":")
    for _ in range(3):
        socket.create_connection((host, int(port))).close()
    with pytest.warns(NeverExercisedWarning, match=f"connections to port {port} of node 0 closed before their client"):
        net.heal()

    net.slow(0, 1, 10)
    service.order(1, f"open tcp {service.listens(0, 'port')}")
    with pytest.raises(EnvironmentFailure, match="link 0-1 was not observed"):
        system.heal_faults()  # as the teardown does
