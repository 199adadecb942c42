"""Explaining an engine's limits. Its answers are given here, because SELinux cannot be enabled for a test."""

import os
import socket
from types import SimpleNamespace

import pytest

from pytest_kcontroller.infra.docker import reachability
from pytest_kcontroller.infra.docker.diagnosis import MISSING_SOURCE, denial_note, engine_failure, engine_limits
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort

pytest.importorskip("docker")


def engine_with(option="name=apparmor", name=None):
    return SimpleNamespace(info=lambda: {"SecurityOptions": [option], "Name": name or socket.gethostname()})


def container_with(output):
    return SimpleNamespace(logs=lambda tail: output)


@pytest.fixture
def server(monkeypatch):
    """A socket that refuses connections until it listens."""
    monkeypatch.setattr(reachability, "POLL_S", 0.01)
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound


@pytest.fixture
def stop_fd():
    reader, writer = socket.socketpair()
    with reader, writer:
        yield reader.fileno()


def test_only_an_unusual_engine_has_limits():
    assert engine_limits(engine_with()) == []
    assert "SELinux" in engine_limits(engine_with("name=selinux"))[0]
    assert "rootless" in engine_limits(engine_with("name=rootless"))[0]
    assert "Docker-in-Docker" in engine_limits(engine_with(name="elsewhere"))[0]


def test_selinux_is_named_only_for_a_denial_under_selinux():
    denied = container_with(b"chown: /data: Permission denied")
    assert "SELinux" in denial_note(engine_with("name=selinux"), denied)
    assert denial_note(engine_with(), denied) == ""
    assert denial_note(engine_with("name=selinux"), container_with(b"bad option")) == ""


def test_the_engine_is_blamed_only_for_a_directory_that_exists_here(tmp_path):
    assert "cannot see" in engine_failure(OSError(f"{MISSING_SOURCE}{tmp_path}")).what
    assert "cannot see" not in engine_failure(OSError(f"{MISSING_SOURCE}{tmp_path}/gone")).what


def test_a_port_that_is_open_only_in_the_container_is_unreachable(server, stop_fd, monkeypatch):
    monkeypatch.setattr(reachability, "FORWARDING_S", 0)
    assert reachability.is_unreachable(server.getsockname()[1], lambda: True, stop_fd)


@pytest.mark.parametrize(("listening", "forwarding_s"), [(False, 0), (True, 60)], ids=["slow start", "slow forwarding"])
def test_a_port_that_opens_late_is_reachable(server, stop_fd, monkeypatch, listening, forwarding_s):
    monkeypatch.setattr(reachability, "FORWARDING_S", forwarding_s)
    polls_left = iter([2, 1, 0])

    def wait(fd, limit_s):
        if next(polls_left) == 0:
            server.listen()

    monkeypatch.setattr(reachability, "ready", wait)
    assert not reachability.is_unreachable(server.getsockname()[1], lambda: listening, stop_fd)


def test_a_bound_port_counts_only_once_it_listens():
    """`listens` looks at every address of the network, so the port must be ours on all of them."""
    reserved = ReservedPort()
    try:
        assert not reachability.listens(None, reserved.number, os.getpid())
        with socket.create_server(("127.0.0.1", reserved.number)):
            assert reachability.listens(None, reserved.number, os.getpid())
    finally:
        reserved.release()
