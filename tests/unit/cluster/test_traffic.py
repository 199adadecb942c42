"""Attributes the ends of connections to nodes."""

import os
import socket

import pytest

from pytest_kcontroller.cluster.network.sockets import ESTABLISHED, LISTEN, End, Socket, ip_sockets, socket_inodes
from pytest_kcontroller.cluster.nodes.program.traffic import attribute
from tests.tools.required import needs_linux

TIME_WAIT, CLOSE_WAIT = 0x6, 0x8
OWNERS = {10: 0, 11: 0, 20: 1}
"""Inodes 10 and 11 belong to node 0, and 20 to node 1."""
CLIENT: End = ("127.0.0.1", 40000)


def listener(host: str, inode: int = 10) -> Socket:
    return Socket((host, 80), ("0.0.0.0", 0), LISTEN, inode)


@pytest.mark.parametrize(
    ("listeners", "server", "peer"),
    [
        ([listener("127.0.0.1")], "127.0.0.1", 0),
        ([listener("127.0.0.1")], "127.0.0.2", None),
        ([listener("0.0.0.0")], "127.0.0.2", 0),
        ([listener("::")], "127.0.0.1", 0),
        ([listener("::")], "::1", 0),
        ([listener("0.0.0.0")], "::1", None),
        ([listener("0.0.0.0")], "192.0.2.1", None),  # the same port on another machine
        ([listener("0.0.0.0"), listener("127.0.0.2", inode=99)], "127.0.0.2", None),
        ([listener("127.0.0.1"), listener("127.0.0.1", inode=20)], "127.0.0.1", None),  # SO_REUSEPORT
    ],
)
def test_a_connection_that_is_not_accepted_yet_belongs_to_its_listener(
    listeners: list[Socket], server: str, peer: int | None
) -> None:
    sockets = [*listeners, Socket(CLIENT, (server, 80), ESTABLISHED, 20)]
    first = attribute("tcp", sockets, OWNERS, {})[0]
    assert (first.node, first.peer, first.open) == (1, peer, True)


def test_a_closed_connection_has_a_client_only_if_its_address_names_one() -> None:
    sockets = [listener("127.0.0.1"), Socket(("127.0.0.1", 80), CLIENT, TIME_WAIT, 0)]
    assert {(each.node, each.peer, each.open) for each in attribute("tcp", sockets, OWNERS, {})} == {
        (0, None, False),
        (None, 0, False),
    }
    containers = {"172.18.0.20": 0, "172.18.0.21": 1}
    sockets = [listener("0.0.0.0"), Socket(("172.18.0.20", 80), ("172.18.0.21", 40000), TIME_WAIT, 0)]
    found = attribute("tcp", sockets, {}, containers)
    assert [(each.node, each.peer, each.outgoing) for each in found] == [(0, 1, False), (1, 0, True)]


def test_a_socket_whose_peer_has_closed_is_not_open() -> None:
    sockets = [listener("127.0.0.1"), Socket(CLIENT, ("127.0.0.1", 80), CLOSE_WAIT, 20)]
    assert not any(each.open for each in attribute("tcp", sockets, OWNERS, {}))


@pytest.mark.parametrize("host", ["127.0.0.2", "::1", "::ffff:127.0.0.1"])
@needs_linux("reading the socket tables")
def test_the_tables_have_the_sockets_of_this_process(host: str) -> None:
    try:
        server = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    except OSError:
        pytest.skip("this machine has no IPv6")
    with server:
        try:
            server.bind((host, 0))
        except OSError:
            pytest.skip(f"this machine has no address {host}")
        server.listen()
        inode = os.fstat(server.fileno()).st_ino
        (found,) = (each for each in ip_sockets("tcp") if each.inode == inode)
        assert (found.local, found.state) == ((host.removeprefix("::ffff:"), server.getsockname()[1]), LISTEN)
        assert inode in socket_inodes(os.getpid())
