"""Link faults between nodes that find each other at advertised addresses."""

import json
import socket
import sys
from collections.abc import Collection
from pathlib import Path

import pytest

from pytest_kcontroller import KSystem, KSystems
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address

PUBLISH = Path(__file__).parents[2] / "data" / "programs" / "publish.py"
COMMAND = [sys.executable, PUBLISH, "{zk}", "{id}", "{port}", "{advertise}", "{port:api}", "{advertise:api}"]
PORTS = ("main", "api")


def wait_until_down(system: KSystem, pairs: Collection[tuple[int, int]]) -> None:
    """Waits until the running nodes reach each other on both ports, except from and to `pairs`."""
    expected = {(a, b, port): (a, b) not in pairs for a in system.running for b in system.nodes for port in PORTS}

    async def check() -> str | None:
        seen = {(a, said["peer"], said["port"]): said["up"] for a in system.running for said in system.messages(a)}
        return None if seen == expected else f"these differ: {sorted(expected.items() - seen.items())}"

    system.backend.wait_until(f"only {pairs} are down", check, 20)


def greeting(address: str) -> bytes:
    parsed = Address.parse(address)
    with socket.create_connection((parsed.host, parsed.port), timeout=scaled(5)) as connection:
        return connection.recv(100)


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backends=["process"])
def test_link_faults_apply_to_addresses_that_are_published_in_zookeeper(kc_system: KSystems) -> None:
    system = kc_system(COMMAND, nodes=3, ports=["api"], ready="znode:/members/{id}")
    published = json.loads(system.zk.get("/members/1")[0])
    wait_until_down(system, ())

    before = len(system.messages(2))
    system.net.cut(0, 1)
    wait_until_down(system, {(0, 1), (1, 0)})
    assert [greeting(published[port]) for port in PORTS] == [b"1/main\n", b"1/api\n"], "a client is not affected"
    assert greeting(system.address(1, port="api")) == b"1/api\n"
    assert system.messages(2)[before:] == []
    system.net.heal()
    wait_until_down(system, ())

    joined = system.add_node()
    system.restart(0)
    wait_until_down(system, ())
    system.net.cut(joined, 0)
    wait_until_down(system, {(joined, 0), (0, joined)})
    system.net.heal()

    sliced = system.chaos.inject("slicer", target="node:1", peer=2)
    assert sliced.observed(), "the relay responds to probes"
    sliced.heal()

    system.kill(1)
    with pytest.raises(ConnectionResetError):
        greeting(published["api"])
