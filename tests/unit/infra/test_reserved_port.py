"""A reserved port is never handed out, but can be bound explicitly."""

import contextlib
import errno
import socket
import struct
from collections.abc import Iterator

import pytest

from pytest_kcontroller.infra.zookeeper import ports
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from tests.tools.required import needs_linux

pytestmark = needs_linux("reserving a TCP port on every address")

IP_LOCAL_PORT_RANGE = 51
"""Linux 6.3: limits the range from which the kernel picks this socket's port."""
ADDRESSES = ("127.0.0.1", "127.2.1.2")
"""The address of a node, and of a proxy on a link to it."""


@pytest.fixture
def no_ports_above_the_range(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "LAST_PORT", 0)


@pytest.fixture
def reserved(no_ports_above_the_range: None) -> Iterator[ReservedPort]:
    port = ReservedPort()
    yield port
    port.release()


def socket_limited_to(number: int, *, reuse: bool) -> socket.socket:
    """Returns a socket for which the kernel can pick only this port."""
    other = socket.socket()
    if reuse:
        other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        other.setsockopt(socket.IPPROTO_IP, IP_LOCAL_PORT_RANGE, struct.pack("=HH", number, number))
    except OSError:
        other.close()
        pytest.skip("the kernel is older than Linux 6.3")
    return other


@pytest.mark.parametrize("address", ADDRESSES)
@pytest.mark.parametrize("reuse", [False, True])
def test_bind_to_any_port_does_not_get_it(reserved: ReservedPort, reuse: bool, address: str) -> None:
    with socket_limited_to(reserved.number, reuse=reuse) as other, pytest.raises(OSError) as raised:
        other.bind((address, 0))
    assert raised.value.errno == errno.EADDRINUSE


@pytest.mark.usefixtures("no_ports_above_the_range")
@pytest.mark.parametrize("address", ADDRESSES)
def test_port_in_use_is_not_reserved(address: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server((address, 0)) as server:
        narrow = socket_limited_to(server.getsockname()[1], reuse=False)
        monkeypatch.setattr(socket, "socket", lambda: narrow)
        with narrow, pytest.raises(OSError) as raised:
            ReservedPort()
    assert raised.value.errno == errno.EADDRINUSE


@pytest.mark.parametrize("reuse", [False, True])
def test_outgoing_connection_does_not_get_it(reserved: ReservedPort, reuse: bool) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket_limited_to(reserved.number, reuse=reuse) as other,
        pytest.raises(OSError) as raised,
    ):
        other.connect(server.getsockname())
    assert raised.value.errno == errno.EADDRNOTAVAIL


def test_explicit_bind_may_listen_on_it(reserved: ReservedPort) -> None:
    with contextlib.ExitStack() as servers:
        for address in ADDRESSES:
            server = servers.enter_context(socket.create_server((address, reserved.number)))  # with SO_REUSEADDR
            assert server.getsockname()[1] == reserved.number


def test_port_is_outside_the_range_from_which_docker_publishes(monkeypatch: pytest.MonkeyPatch) -> None:
    last = int(ports.EPHEMERAL_RANGE.read_text().split()[1])
    if last > ports.LAST_PORT - 1000:
        pytest.skip("this machine has few or no ports above its ephemeral range")
    first = ReservedPort()
    monkeypatch.setattr(ports.secrets, "choice", lambda _: first.number)
    second = ReservedPort()
    try:
        assert first.number > last
        assert second.number != first.number
        with contextlib.ExitStack() as servers:
            for address in ADDRESSES:
                servers.enter_context(socket.create_server((address, first.number)))
    finally:
        first.release()
        second.release()
