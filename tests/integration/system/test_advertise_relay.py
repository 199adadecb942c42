"""The advertise relay by itself, and how it finds the source of a connection."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, closing, contextmanager
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.nodes.program.advertise_relay import MAX_DROPPED, AdvertiseRelay
from pytest_kcontroller.cluster.nodes.program.route_table import NodeAddresses, RouteTable
from pytest_kcontroller.cluster.nodes.program.sources import SourceFinder
from pytest_kcontroller.cluster.nodes.program.tunnel import LENGTH, PORT
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from pytest_kcontroller.model.cluster import Address
from tests.tools.echo_program import EchoProgram, exchange, reset_at_close, run_with_timeout

CONNECT = """
import socket, sys
connection = socket.socket(socket.{family})
connection.connect(("{host}", int(sys.argv[1])))
sys.stdin.read()
"""


@contextmanager
def connected_child(script: str) -> Iterator[tuple[int, Address, Address]]:
    """Yields the pid of a shell whose child has connected, and the two ends of the connection."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        remote = Address(*server.getsockname())
        command = ["sh", "-c", '"$@"; true', "sh", sys.executable, "-c", script, str(remote.port)]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as shell:
            server.settimeout(30)
            connection, local = server.accept()
            with connection:
                yield shell.pid, Address(*local), remote


@pytest.mark.parametrize(("family", "host"), [("AF_INET", "127.0.0.1"), ("AF_INET6", "::ffff:127.0.0.1")])
def test_the_source_is_the_node_whose_descendant_has_the_socket(family: str, host: str) -> None:
    """Java connects to an IPv4 address with an IPv6 socket."""
    finder = SourceFinder()
    with connected_child(CONNECT.format(family=family, host=host)) as (root, local, remote):
        assert finder.find(local, remote, {root: 7}) == 7
        assert finder.find(local, remote, {root: 8}) == 8
        assert finder.find(local, remote, {}) == "client"
    assert finder.find(local, remote, {root: 7}) == "closed"


class Setup:
    """This process is node 0. Its link to node 1 has no proxy, so it leads straight to node 1's relay."""

    def __init__(self, directory: Path, listen: Address, advertised: Address, relay: Address) -> None:
        self.advertised, self._file = advertised, directory / "routes"
        nodes = {1: NodeAddresses(relay, (listen,), (advertised,))}
        self.table = RouteTable(nodes, roots={os.getpid(): 0}, proxies={(0, 1): relay})
        self.publish()
        self.relay = AdvertiseRelay(lambda: RouteTable.read(self._file))

    def publish(self) -> None:
        self.table.write(self._file)

    def send_and_close(self, data: bytes) -> None:
        """Blocks the event loop, so the connection is closed before the relay sees it."""
        with socket.create_connection((self.advertised.host, self.advertised.port)) as connection:
            connection.sendall(data)


@asynccontextmanager
async def relayed(directory: Path, program: EchoProgram | None) -> AsyncIterator[Setup]:
    with ExitStack() as stack:
        ports = [ReservedPort() for _ in range(3)]
        for port in ports:
            stack.callback(port.release)
        setup = Setup(directory, *(Address("127.0.0.1", port.number) for port in ports))
        servers = await setup.relay.start()
        if program is not None:
            servers.append(await asyncio.start_server(program.serve, "127.0.0.1", ports[0].number))
        for server in servers:
            stack.enter_context(closing(server))
        yield setup
    await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})


@pytest.mark.parametrize("roots", [{os.getpid(): 0}, {}], ids=["peer", "client"])
def test_greetings_half_closes_and_resets_pass(tmp_path: Path, roots: dict[int, int]) -> None:
    async def scenario() -> None:
        program, data = EchoProgram(b"hello "), b"ab" * 200_000
        async with relayed(tmp_path, program) as setup:
            setup.table.roots = roots
            setup.publish()
            assert await exchange(setup.advertised, data) == b"hello " + data.upper()
            assert await program.connections.get() == (data, "ended")
            reader, writer = await asyncio.open_connection(setup.advertised.host, setup.advertised.port)
            assert await reader.readexactly(6) == b"hello "
            reset_at_close(writer)
            writer.transport.abort()
            assert await program.connections.get() == (b"", "broke")

    run_with_timeout(scenario())


def test_a_frame_is_passed_on_in_pieces_and_a_link_that_closes_in_it_is_a_reset(tmp_path: Path) -> None:
    """This is what `slicer` and `limit_data` do to a link."""

    async def scenario() -> None:
        program = EchoProgram()
        async with relayed(tmp_path, program) as setup:
            relay = setup.table.nodes[1].relay
            _, link = await asyncio.open_connection(relay.host, relay.port)
            for byte in PORT.pack(0) + LENGTH.pack(10) + b"part":
                link.write(bytes([byte]))
                await asyncio.sleep(0.01)
            link.close()
            assert await program.connections.get() == (b"part", "broke")

    run_with_timeout(scenario())


def test_a_target_that_is_not_listening_resets_the_connection(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with relayed(tmp_path, None) as setup:
            reader, writer = await asyncio.open_connection(setup.advertised.host, setup.advertised.port)
            with closing(writer), pytest.raises(ConnectionResetError):
                await reader.read()

    run_with_timeout(scenario())


def test_slow_close_delays_a_half_close(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with relayed(tmp_path, EchoProgram()) as setup:
            setup.table.impaired[0, 1] = {"upstream": 0.1, "downstream": 0.2}
            setup.publish()
            start_s = asyncio.get_running_loop().time()
            assert await exchange(setup.advertised, b"a") == b"A"
            assert asyncio.get_running_loop().time() - start_s >= 0.3

    run_with_timeout(scenario())


def test_a_connection_of_unknown_source_is_delivered_only_without_faults(tmp_path: Path) -> None:
    async def scenario() -> None:
        program = EchoProgram()
        async with relayed(tmp_path, program) as setup:
            setup.send_and_close(b"before")
            assert await program.connections.get() == (b"before", "ended")
            setup.table.impaired[2, 1] = {}
            setup.publish()
            for _ in range(MAX_DROPPED + 1):
                setup.send_and_close(b"during")
            assert "6 connections to advertised addresses sent data and closed" in str(await setup.relay.stopped)
        assert program.connections.empty()

    run_with_timeout(scenario())


def test_a_node_that_connects_while_it_is_launched_is_not_taken_for_a_client(tmp_path: Path) -> None:
    async def scenario() -> None:
        program = EchoProgram(b"hello")
        async with relayed(tmp_path, program) as setup:
            setup.table.roots, setup.table.launching = {}, 1
            setup.publish()
            response = asyncio.ensure_future(exchange(setup.advertised))
            await asyncio.sleep(0.2)
            assert not response.done()
            setup.table.roots, setup.table.launching = {os.getpid(): 0}, 0
            setup.publish()
            assert await response == b"hello"

    run_with_timeout(scenario())
