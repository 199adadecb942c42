"""Where ports are published. The engines' answers are given here for setups that tests/tools/engine cannot start."""

import runpy
import socket
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker import locality
from pytest_kcontroller.infra.docker.diagnosis import ADDRESS_VARIABLE
from tests.tools.required import needs_linux

pytest.importorskip("docker")

SOCKET = "unix:///var/run/docker.sock"
OWN = {"IPAddress": "172.17.0.2", "MacAddress": "02:00:00:00:00:02", "Gateway": "172.17.0.1"}


@pytest.fixture
def route(monkeypatch):
    def find(url, *, system="Debian", network=None, address=""):
        info = {"Name": "elsewhere", "KernelVersion": "another", "OperatingSystem": system}
        containers = [{"NetworkSettings": {"Networks": {"bridge": network or {}}}}]
        client = SimpleNamespace(info=lambda: info, api=SimpleNamespace(containers=lambda: containers))
        monkeypatch.setattr(locality, "engine", lambda: nullcontext(client))
        monkeypatch.setattr(locality, "_own_addresses", lambda: {OWN["IPAddress"], OWN["MacAddress"]})
        monkeypatch.setattr(locality, "DESKTOP_HOST", "192.0.2.254")
        monkeypatch.setenv("DOCKER_HOST", url)
        monkeypatch.setenv(ADDRESS_VARIABLE, address)
        found = locality.find_locality()
        return found.host, found.interface

    return find


@pytest.mark.parametrize("url", [SOCKET, "tcp://localhost:2375", "tcp://172.17.0.2:2375"])
def test_an_engine_at_an_own_address_publishes_on_loopback(route, url):
    assert route(url) == ("127.0.0.1", "127.0.0.1")


@pytest.mark.parametrize("url", ["tcp://192.0.2.2:2376", "ssh://me@192.0.2.2", "192.0.2.2:2375"])
def test_another_host_publishes_on_its_one_address(route, url):
    assert route(url) == ("192.0.2.2", "192.0.2.2")


def test_only_this_containers_own_gateway_is_used(route):
    assert route(SOCKET, network=OWN) == ("172.17.0.1", "172.17.0.1")
    assert route(SOCKET, network={**OWN, "MacAddress": "02:00:00:00:00:03"}) == ("127.0.0.1", "127.0.0.1")


def test_a_container_of_docker_desktop_reaches_loopback(route):
    assert route(SOCKET, system="Docker Desktop", network=OWN) == ("192.0.2.254", "127.0.0.1")


def test_a_chosen_address_opens_all_interfaces_unless_it_is_loopback(route):
    assert route("tcp://192.0.2.2:2375", address="192.0.2.9") == ("192.0.2.9", "0.0.0.0")
    assert route("tcp://192.0.2.2:2375", address="127.0.0.1") == ("127.0.0.1", "127.0.0.1")


def test_a_bad_address_names_its_variable(route):
    with pytest.raises(EnvironmentFailure, match=ADDRESS_VARIABLE):
        route(SOCKET, address="::1")


def test_the_backend_rejects_another_machine_and_names_the_runner(route):
    route(SOCKET)
    with pytest.raises(EnvironmentFailure, match="kcontroller runner"):
        locality.require_local_engine()


@needs_linux("a local engine")
def test_docker_desktop_is_local_only_inside_its_virtual_machine(monkeypatch):
    monkeypatch.setattr(locality, "_is_engine_process", lambda pid: True)
    monkeypatch.setenv("DOCKER_HOST", SOCKET)
    assert locality._runs_here({"OperatingSystem": "Docker Desktop", "Name": socket.gethostname()})
    assert not locality._runs_here({"OperatingSystem": "Docker Desktop", "Name": "elsewhere"})


@pytest.mark.parametrize("enforce", ["0", "1"])
def test_the_demo_stops_only_if_selinux_is_enforcing(monkeypatch, tmp_path, enforce):
    (tmp_path / "enforce").write_text(enforce)
    client = SimpleNamespace(info=lambda: {"SecurityOptions": [locality.SELINUX]})
    monkeypatch.setattr(locality, "engine", lambda: nullcontext(client))
    monkeypatch.setattr(locality, "_runs_here", lambda info: True)
    monkeypatch.setattr(locality, "Path", lambda name: tmp_path / "enforce")
    with pytest.raises(SystemExit, match="SELinux") if enforce == "1" else nullcontext():
        runpy.run_module("tests.tools.demo_engine", run_name="__main__")
