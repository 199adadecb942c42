"""Faults on the links between the nodes of a user's program, and the relay that lets the harness observe them."""

import asyncio
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from pytest_kcontroller import KSystems
from pytest_kcontroller.cluster.nodes.program.kind import ProbeTransport
from pytest_kcontroller.cluster.nodes.program.peer_relay import PROBE_MARKER, PeerRelay
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import ApiVersionsRequest
from tests.tools.echo_program import EchoProgram, exchange, reset_at_close, run_with_timeout
from tests.tools.node_programs import TALK, assert_link_faults_are_observed

COMMAND = [sys.executable, TALK, "{zk}", "{id}", "{peers}", "{peer:0}"]


@pytest.mark.slow
@pytest.mark.kcontroller(backends=["process"])
def test_link_faults_between_programs_are_observed(kc_system: KSystems) -> None:
    system = kc_system(COMMAND, nodes=3, ready="port")
    message = system.wait_for_message(1)
    hosts = [message["peers"][name].rpartition(":")[0] for name in "012"]
    assert hosts == ["127.2.2.1", "127.0.0.1", "127.2.2.3"], "proxies, and where it listens itself"
    assert message["first"] == message["peers"]["0"]
    assert_link_faults_are_observed(system)

    joined = system.add_node()
    for other in system.nodes[:-1]:
        system.wait_for_message(joined, hears=other)
    system.net.cut(joined, 0)
    system.wait_for_message(joined, lost=0)
    system.net.heal()
    with pytest.raises(
        EnvironmentFailure, match=rf"node {joined} is connected directly to node 1 at {message['peers']['1']}, "
    ):
        system.net.cut(joined, 1)
    system.net.heal()
    before = len(system.messages(0))
    system.restart(0)
    system.wait_for_message(0, hears=joined, since=before)
    system.check()


# --- the relay by itself


@asynccontextmanager
async def relayed(program: EchoProgram) -> AsyncIterator[Address]:
    """Yields the address of a relay in front of the program."""
    listening = await asyncio.start_server(program.serve, "127.0.0.1", 0)
    target = Address(*listening.sockets[0].getsockname()[:2])
    relay = await PeerRelay(Address("127.0.0.1", 0), target).start()
    try:
        yield Address(*relay.sockets[0].getsockname()[:2])
    finally:
        relay.close()
        listening.close()
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})


@pytest.mark.parametrize(
    "pieces", [[b"hello"], [PROBE_MARKER[:3], b"hello"], [PROBE_MARKER[:-1] + b"?"], [b"x" * 1_000_000]]
)
def test_relay_forwards_data_unchanged(pieces: list[bytes]) -> None:
    async def run() -> None:
        async with relayed(program := EchoProgram()) as address:
            assert await exchange(address, *pieces) == b"".join(pieces).upper()
            assert await program.connections.get() == (b"".join(pieces), "ended")

    run_with_timeout(run())


def test_a_program_may_speak_first() -> None:
    async def run() -> None:
        async with relayed(EchoProgram(b"welcome\n")) as address:
            reader, writer = await asyncio.open_connection(address.host, address.port)
            assert await reader.readline() == b"welcome\n"
            writer.close()

    run_with_timeout(run())


def test_a_reset_is_passed_on_to_either_side() -> None:
    async def run() -> None:
        async with relayed(program := EchoProgram()) as address:
            with pytest.raises(ConnectionResetError):
                await exchange(address, b"break")
            assert await program.connections.get() == (b"break", "ended")
            _, writer = await asyncio.open_connection(address.host, address.port)
            writer.write(b"half of")
            await writer.drain()
            reset_at_close(writer)
            writer.close()
            assert (await program.connections.get())[1] == "broke"

    run_with_timeout(run())


def test_relay_serves_probes_without_involving_the_program() -> None:
    async def run() -> None:
        async with relayed(program := EchoProgram()) as address:
            client = RequestClient(ProbeTransport(), address)
            assert (await client.request(ApiVersionsRequest())).error_code == 0
            client.close()
            assert await exchange(address) == b""
            assert await exchange(address, PROBE_MARKER[:3]) == b"", "a marker that limit_data truncated"
            assert await exchange(address, PROBE_MARKER[:3], PROBE_MARKER[3:] + b"\xff\xff\xff\xff") == b"", (
                "no frame: it is closed"
            )
            assert program.connections.empty()
            assert await exchange(address, b"is anybody there?") == b"IS ANYBODY THERE?"
            assert program.connections.qsize() == 1

    run_with_timeout(run())
