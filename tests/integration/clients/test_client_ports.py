"""A broker that is down refuses a client's connection, unless the client is cut off from it."""

import socket

import pytest

from pytest_kcontroller import KCluster


@pytest.mark.kcontroller(nodes=1, session_timeout_ms=3000, backend="process")
def test_a_dead_broker_refuses_connections(kcluster: KCluster) -> None:
    address = kcluster.bootstrap_servers
    host, port = address.split(":")

    def is_refused() -> bool:
        try:
            socket.create_connection((host, int(port))).close()
        except ConnectionRefusedError:
            return True
        except ConnectionResetError:  # the proxy stopped listening during the handshake
            pass
        return False

    assert not is_refused()
    kcluster.kill(0)
    kcluster.wait_until(is_refused)

    kcluster.net.cut("client", 0)
    assert not is_refused()
    kcluster.net.heal()
    assert is_refused()
    kcluster.net.reset("client", 0)
    assert is_refused()

    kcluster.restart(0)
    assert kcluster.bootstrap_servers == address
    assert not is_refused()
