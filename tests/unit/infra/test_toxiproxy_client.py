"""The client of a toxiproxy server."""

import socket

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.proxy.client import ToxiproxyClient


def test_error_message_omits_the_server_password() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{unused.getsockname()[1]}"
        client = ToxiproxyClient(f"http://me:hidden@{address}/")
        with pytest.raises(EnvironmentFailure, match="no response from toxiproxy") as raised:
            client.call("GET", "/version")
    assert "hidden" not in str(raised.value)
    assert f"GET http://{address}/version" in str(raised.value)
