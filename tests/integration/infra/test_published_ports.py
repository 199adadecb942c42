"""Docker Desktop may list a published port some time after the start. The inspections are given here."""

import socket
from types import SimpleNamespace

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker import container_supervisor
from pytest_kcontroller.infra.docker.container_supervisor import wait_for_ports
from pytest_kcontroller.infra.docker.containers import ContainerSpec

containers = pytest.importorskip("docker.models.containers")

SPEC = ContainerSpec(name="proxies", image="image", port=8474, more_ports=(9100,))
FIRST = {"8474/tcp": [{"HostPort": "40000"}]}
BOTH = {**FIRST, "9100/tcp": [{"HostPort": "40001"}]}


def inspection(ports, pid=7):
    return containers.Container({"State": {"Pid": pid}, "NetworkSettings": {"Ports": ports}})


def container_with(*inspections):
    remaining = iter(inspections)
    return containers.Container(collection=SimpleNamespace(get=lambda _: next(remaining)))


@pytest.fixture
def owner():
    reader, writer = socket.socketpair()
    with reader, writer:
        yield SimpleNamespace(fd=reader.fileno(), die=writer.close)


@pytest.mark.parametrize(
    "early",
    [
        None,
        {},
        FIRST,
        {**BOTH, "8474/tcp": None},
        {**BOTH, "8474/tcp": []},
        {**BOTH, "8474/tcp": [{"HostPort": ""}]},
        {**BOTH, "8474/tcp": [{"HostPort": "0"}]},
    ],
)
def test_every_port_is_awaited(early, owner):
    container = container_with(inspection(early), inspection(BOTH))
    assert wait_for_ports(container, SPEC, owner.fd) == {8474: 40000, 9100: 40001}


def test_the_wait_ends_when_the_container_exits(owner):
    container = container_with(inspection({}), inspection({}, pid=0))
    assert wait_for_ports(container, SPEC, owner.fd) is None


def test_the_wait_ends_when_the_owner_dies(owner):
    owner.die()
    assert wait_for_ports(container_with(inspection({})), SPEC, owner.fd) is None


def test_a_port_that_never_appears_is_named(owner, monkeypatch):
    monkeypatch.setattr(container_supervisor, "PUBLISH_S", 0)
    with pytest.raises(EnvironmentFailure, match="did not publish the container's port 9100 within 0 s"):
        wait_for_ports(container_with(inspection(FIRST)), SPEC, owner.fd)
