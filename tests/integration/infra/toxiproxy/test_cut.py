"""A cut without `reset` does what a real packet drop does. One script runs against the proxies and against nftables."""

import asyncio
import os
import select
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any

import pytest

from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.proxy.operations import ProxyOperations
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.toxiproxy.connection import NO_LINGER
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Direction, cut_toxics, streams_of
from tests.tools.namespaces import joined_namespaces
from tests.tools.tiers import exhaustive_except
from tests.tools.toxiproxy_servers import QUIET_S, REAL, Server, Upstream, embedded, exactly, passes, read_all, real

LIMIT_S = 30.0
"""TCP retransmits with a growing pause."""
CLIENT_TIMEOUT_S = 1.0
DIRECTIONS = ("both", "upstream", "downstream")
CLOSED = b"<closed>"


@dataclass
class Network:
    """A server's listener, the way to it, and the fault."""

    listener: socket.socket
    new_socket: Callable[[], socket.socket]
    address: tuple[str, int]
    cut: Callable[[Direction], None]
    heal: Callable[[], None]


@contextmanager
def proxied(server: Server, upstream: str) -> Iterator[tuple[Address, Callable[[Direction], None], Callable[[], None]]]:
    """Yields the address of a proxy, and the functions that cut and heal it as a cluster does."""
    with closing(ToxiproxyClient(f"http://{server.host}:{server.port}")) as client, asyncio.Runner() as runner:
        proxies = ProxyOperations(client)

        def cut(direction: Direction) -> None:
            for toxic in cut_toxics(direction, reset=False) * 2:  # adding a toxic is idempotent
                runner.run(proxies.impair("p", toxic))
            reported = [(toxic["type"], toxic["stream"]) for toxic in runner.run(proxies.toxics("p"))]
            assert reported == [("cut", stream) for stream in streams_of(direction)]

        def heal() -> None:
            runner.run(proxies.heal("p"))
            assert client.call("GET", "/proxies/p/toxics") == []

        yield runner.run(proxies.create("p", listen="127.0.0.1:0", upstream=Address.parse(upstream))), cut, heal


@contextmanager
def through_proxy(server: Server) -> Iterator[Network]:
    listener = socket.create_server(("127.0.0.1", 0))
    with listener, proxied(server, f"127.0.0.1:{listener.getsockname()[1]}") as (address, cut, heal):
        yield Network(listener, socket.socket, (address.host, address.port), cut, heal)


@contextmanager
def through_nftables() -> Iterator[Network]:
    with joined_namespaces() as (client, server), server.socket() as listener:
        listener.bind((server.host, 0))
        listener.listen()

        def cut(direction: Direction) -> None:
            for stream in streams_of(direction):
                (server if stream == "upstream" else client).drop_incoming()

        def heal() -> None:
            server.accept_incoming()
            client.accept_incoming()

        yield Network(listener, client.socket, listener.getsockname(), cut, heal)


def is_ready(end: socket.socket, timeout_s: float, event: int = select.POLLIN) -> bool:
    poll = select.poll()
    poll.register(end, event)
    return bool(poll.poll(timeout_s * 1000))


def receive(end: socket.socket, count: int, timeout_s: float) -> bytes:
    """Returns what arrives until there are `count` bytes or the time is over. A close or a reset reads as CLOSED."""
    got = b""
    while len(got) < count and is_ready(end, timeout_s):
        try:
            more = end.recv(100)
        except ConnectionError:
            more = b""
        if not more:
            return got + CLOSED
        got += more
    return got


SENT = {
    "data from the client": ("upstream", b"one two"),
    "data from the server": ("downstream", b"one two"),
    "close by the client": ("upstream", b"last" + CLOSED),
    "close by the server": ("downstream", b"last" + CLOSED),
    "reset by the server": ("downstream", CLOSED),
}
"""What the script does to the connections that exist before the cut: the direction, and what must arrive."""


def run_script(network: Network, direction: Direction) -> dict[str, Any]:
    """Returns what both ends see during a cut and after it."""
    seen: dict[str, Any] = {}
    limit_s = scaled(LIMIT_S)
    network.listener.settimeout(limit_s)
    with ExitStack() as stack:

        def start_connecting() -> socket.socket:
            client = stack.enter_context(network.new_socket())
            client.setblocking(False)
            client.connect_ex(network.address)
            client.settimeout(limit_s)
            return client

        def accept() -> socket.socket:
            server = stack.enter_context(network.listener.accept()[0])
            server.settimeout(limit_s)
            return server

        senders, receivers = {}, {}
        for name, (stream, _) in SENT.items():
            client, server = start_connecting(), accept()
            passes(client, server)
            passes(server, client)
            senders[name], receivers[name] = (client, server) if stream == "upstream" else (server, client)

        network.cut(direction)
        for name, sender in senders.items():
            if name.startswith("data"):
                sender.sendall(b"one ")
                sender.sendall(b"two")
                continue
            if name.startswith("close"):
                sender.sendall(b"last")
            else:
                sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)
            sender.close()
        impatient, patient = start_connecting(), start_connecting()
        if is_ready(impatient, QUIET_S, select.POLLOUT):  # only a proxy completes the connect
            impatient.sendall(b"abandoned")
        seen["new connections get"] = receive(impatient, 1, scaled(CLIENT_TIMEOUT_S)) + receive(patient, 1, 0)
        seen["the server sees a new connection"] = is_ready(network.listener, 0)
        impatient.close()
        during = {
            name: receive(receivers[name], len(data), 0 if stream in streams_of(direction) else limit_s)
            for name, (stream, data) in SENT.items()
        }

        network.heal()
        with suppress(ConnectionError):  # a lost reset is not sent again until data arrives
            receivers["reset by the server"].sendall(b"?")
        for name, (_, data) in SENT.items():
            seen[name] = during[name], receive(receivers[name], len(data) - len(during[name]), limit_s)
        for name in ("data from the client", "data from the server"):
            passes(receivers[name], senders[name])
        patient.sendall(b"patient")
        requests = [receive(accept(), len(b"patient"), limit_s)]
        while b"patient" not in requests or is_ready(network.listener, QUIET_S):
            requests.append(receive(accept(), len(b"patient"), limit_s))
        seen["new connections deliver"] = sorted(requests)
    return seen


def expected(direction: Direction) -> dict[str, Any]:
    cut = streams_of(direction)
    return {name: (b"", data) if stream in cut else (data, b"") for name, (stream, data) in SENT.items()} | {
        "new connections get": b"",
        "the server sees a new connection": False,
        "new connections deliver": [b"patient"],
    }


@pytest.mark.parametrize("direction", DIRECTIONS)
def test_nothing_crosses_a_cut_and_healing_delivers_in_order(direction: Direction) -> None:
    with embedded() as server, through_proxy(server) as network:
        assert run_script(network, direction) == expected(direction)


@pytest.mark.slow
@pytest.mark.parametrize("direction", exhaustive_except(DIRECTIONS, "both"))
def test_a_real_packet_drop_looks_the_same(direction: Direction) -> None:
    with through_nftables() as network:
        assert run_script(network, direction) == expected(direction)


@pytest.mark.slow
@pytest.mark.skipif(not REAL, reason="no real toxiproxy server")
@pytest.mark.parametrize("direction", exhaustive_except(DIRECTIONS, "both"))
def test_the_real_server_differs_only_for_new_connections(direction: Direction) -> None:
    with real() as server, through_proxy(server) as network:
        seen = run_script(network, direction)
    abandoned, patient = seen.pop("new connections deliver")
    assert abandoned.startswith(b"abandon") and patient == b"patient"
    assert seen | {"new connections deliver": [patient]} == expected(direction) | {
        "the server sees a new connection": True
    }


def test_a_client_that_sends_and_closes_at_once_is_delivered_after_the_cut(upstream: Upstream) -> None:
    with embedded() as server, proxied(server, upstream.address) as (address, cut, heal):
        cut("both")
        with socket.create_connection((address.host, address.port)) as client:
            client.send(b"message", socket.MSG_MORE)  # in one packet with the close, however busy the machine is
        heal()
        assert read_all(upstream.accept()) == b"message"


def test_much_data_waits_without_loss(upstream: Upstream) -> None:
    data = os.urandom(1_000_000)
    with embedded() as server, proxied(server, upstream.address) as (address, cut, heal):
        old, old_far = upstream.connect(str(address))
        cut("both")
        with socket.create_connection((address.host, address.port)) as new:
            for client in (old, new):
                client.setblocking(False)
            sent = [client.send(data) for client in (old, new)]
            heal()
            for far, count in zip((old_far, upstream.accept()), sent, strict=True):
                assert exactly(far, count) == data[:count]


def test_a_cut_hides_that_the_target_is_down() -> None:
    with socket.socket() as reserved, embedded() as server:
        reserved.bind(("127.0.0.1", 0))
        with proxied(server, f"127.0.0.1:{reserved.getsockname()[1]}") as (address, cut, heal):
            cut("both")
            with socket.create_connection((address.host, address.port)) as client:
                assert receive(client, 1, QUIET_S) == b""
                heal()
                assert receive(client, 1, scaled(LIMIT_S)) == CLOSED
