"""The socket code for those traits of macOS that tests/tools/other_systems cannot imitate."""

import asyncio
import errno
import socket
from unittest import mock

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.toxiproxy import proxy
from pytest_kcontroller.infra.toxiproxy.connection import Endpoint
from pytest_kcontroller.infra.zookeeper import ports


def test_a_reservation_holds_no_tcp_socket_and_excludes_another(monkeypatch, request):
    monkeypatch.setattr(ports, "MACOS", True)
    port = ports.ReservedPort()
    request.addfinalizer(port.release)
    with socket.socket() as server:
        server.bind(("127.0.0.1", port.number))
    monkeypatch.setattr(ports, "MACOS_PORTS", [port.number])
    with pytest.raises(EnvironmentFailure, match="no free port"):
        ports.ReservedPort()


def test_the_port_of_a_server_is_not_reserved(monkeypatch):
    monkeypatch.setattr(ports, "MACOS", True)
    with socket.create_server(("127.0.0.1", 0)) as server:
        monkeypatch.setattr(ports, "MACOS_PORTS", [server.getsockname()[1]])
        with pytest.raises(EnvironmentFailure, match="no free port"):
            ports.ReservedPort()


@pytest.mark.parametrize("on_macos", [True, False])
def test_a_disabled_proxy_holds_its_port_except_on_macos(monkeypatch, on_macos):
    monkeypatch.setattr(proxy, "MACOS", on_macos)
    monkeypatch.setattr(proxy, "reserve", mock.Mock())

    async def disable():
        link = proxy.Proxy("link", "127.0.0.1:0", "", mock.Mock(), strict=False)
        await link.start()
        await link.change(link.listen, link.upstream, enabled=False)

    asyncio.run(disable())
    assert proxy.reserve.called is not on_macos


def test_a_connection_that_was_reset_needs_no_options():
    transport = mock.Mock()
    transport.get_extra_info("socket").setsockopt.side_effect = OSError(errno.EINVAL, "Invalid argument")

    async def connect():
        end = Endpoint()
        end.connection_made(transport)
        end.reset_when_closed()

    asyncio.run(connect())
    assert transport.pause_reading.called
