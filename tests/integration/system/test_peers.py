"""Faults on the links between the nodes of a user's program, and the relay that lets the harness observe them."""

from __future__ import annotations

import asyncio
import socket
import sys
from collections.abc import AsyncIterator, Awaitable, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller import KSystem, KSystems
from pytest_kcontroller.cluster.capabilities import PEERS
from pytest_kcontroller.cluster.nodes.program.kind import ProbeTransport
from pytest_kcontroller.cluster.nodes.program.peer_relay import NO_LINGER, PROBE_MARKER, PeerRelay
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import ApiVersionsRequest
from tests.tools.noop_faults import observed_without_injection

TALK = Path(__file__).parents[2] / "data" / "programs" / "talk.py"
COMMAND = [sys.executable, TALK, "{zk}", "{id}", "{peers}", "{peer:0}"]
BUILTIN = [one for kind in load_catalogue(installed=False).kinds.values() for one in kind.classes]
ON_LINKS = {one.kind: one for one in reversed(BUILTIN) if PEERS in one.needs}
"""The first mode of each fault kind, which affects all links of the node."""

TOGETHER: Sequence[Sequence[tuple[str, int, Mapping[str, Any]]]] = (
    (
        ("bandwidth", 0, {"peer": 1}),
        ("slicer", 1, {"peer": 2, "direction": "from-node"}),
        ("limit_data", 2, {"peer": 0, "direction": "to-node"}),
    ),
    (
        ("timeout", 0, {"peer": 1, "direction": "from-node"}),
        ("slow_close", 1, {"peer": 2, "direction": "to-node"}),
        ("latency", 2, {"peer": 0, "delay_ms": 800, "jitter_ms": 100}),
    ),
    (
        ("partition", 0, {"peer": 1, "direction": "to-node", "reset": False}),
        ("flap", 1, {"peer": 2, "direction": "from-node", "reset": False}),
        ("reset", 2, {"mode": "control", "peer": 0}),
    ),
    (("partition", 0, {"mode": "majority"}),),
    (("partition", 1, {"mode": "all", "reset": False}),),
)
"""The faults in each group use different node pairs, so they can run together."""


def assert_link_faults_are_observed(system: KSystem) -> None:
    """On three nodes of talk.py, no-op faults are not observed, and every kind of link fault is."""
    for node in system.nodes:
        for other in {*system.nodes} - {node}:
            system.wait_for_message(node, hears=other)
    assert observed_without_injection(system.backend, [*ON_LINKS.values()]) == []
    for faults in TOGETHER:
        injected = [system.chaos.inject(kind, target=f"node:{node}", **given) for kind, node, given in faults]
        for fault in injected:
            assert fault.observed(), fault.name
        for fault in injected:
            fault.heal()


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


class EchoProgram:
    """A stand-in for the user's program. It records the data of each connection and how the connection ended."""

    def __init__(self, greeting: bytes = b"") -> None:
        self.connections: asyncio.Queue[tuple[bytes, str]] = asyncio.Queue()
        self._greeting = greeting

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Reads to the end, then echoes the data in upper case."""
        writer.write(self._greeting)
        data, how = b"", "ended"
        try:
            while more := await reader.read(100_000):
                data += more
        except ConnectionResetError:
            how = "broke"
        self.connections.put_nowait((data, how))
        if data == b"break":
            reset_at_close(writer)
        else:
            writer.write(data.upper())
        writer.close()


def reset_at_close(writer: asyncio.StreamWriter) -> None:
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)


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


async def exchange(address: Address, *pieces: bytes) -> bytes:
    """Sends the pieces and returns the whole response."""
    reader, writer = await asyncio.open_connection(address.host, address.port)
    try:
        for piece in pieces:
            writer.write(piece)
            await writer.drain()
        writer.write_eof()
        return await reader.read()
    finally:
        writer.close()


def run_with_timeout(work: Awaitable[None]) -> None:
    async def limited() -> None:
        async with within(scaled(10)):
            await work

    asyncio.run(limited())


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
