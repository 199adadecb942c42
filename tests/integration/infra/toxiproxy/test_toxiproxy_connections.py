"""How a proxy handles connections, without toxics and while toxics change."""

import contextlib
import os
import selectors
import signal
import socket
import threading
from typing import Any

import pytest
import requests

from pytest_kcontroller.infra.timing import scaled
from tests.tools.toxiproxy_servers import LIMIT_S, QUIET_S, Server, Upstream, passes, read_all


def test_disable_ends_connections_with_eof_on_both_sides(proxy: Any, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    passes(near, far)
    proxy.disable()
    assert near.recv(1) == b""
    assert far.recv(1) == b""
    with pytest.raises(ConnectionRefusedError):
        upstream.connect(proxy.listen)
    proxy.enable()
    passes(*upstream.connect(proxy.listen))


def test_a_dead_upstream_accepts_and_closes(client: Any, upstream: Upstream) -> None:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        proxy = client.create(upstream=f"127.0.0.1:{probe.getsockname()[1]}", name="dead")
        host, _, port = proxy.listen.rpartition(":")
        with socket.create_connection((host, int(port)), scaled(LIMIT_S)) as near:
            assert near.recv(1) == b""


def test_concurrent_toxic_changes_keep_byte_order(proxy: Any, server: Server, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    data = b"".join(number.to_bytes(4, "big") for number in range(500_000))

    def change(number: int) -> None:
        with requests.Session() as http:
            http.trust_env = False
            for _ in range(10):
                at = f"http://{server.host}:{server.port}/proxies/p/toxics"
                toxic = {"name": f"t{number}", "type": "latency", "stream": "upstream", "attributes": {"latency": 1}}
                assert http.post(at, json=toxic, timeout=scaled(LIMIT_S)).status_code == 200
                assert http.delete(f"{at}/t{number}", timeout=scaled(LIMIT_S)).status_code == 204

    def send() -> None:
        for at in range(0, len(data), 8192):
            near.sendall(data[at : at + 8192])

    threads = [threading.Thread(target=change, args=(number,)) for number in range(4)] + [threading.Thread(target=send)]
    for thread in threads:
        thread.start()
    got = bytearray()
    while len(got) < len(data):
        chunk = far.recv(65536)
        assert chunk
        got += chunk
    for thread in threads:
        thread.join()
    assert bytes(got) == data


@pytest.mark.slow
def test_hundreds_of_proxies(server: Server, upstream: Upstream) -> None:
    for number in range(300):
        config = {"name": f"p{number}", "listen": f"127.2.{number // 20 + 1}.{number % 20 + 1}:0"}
        assert server.call("POST", "/proxies", config | {"upstream": upstream.address}).status_code == 201
    proxies = server.call("GET", "/proxies").json()
    assert len(proxies) == 300
    pairs = [upstream.connect(proxy["listen"]) for proxy in proxies.values()]
    for near, far in pairs:
        passes(near, far)
    server.call("POST", "/proxies/p7", {"enabled": False})
    names = list(proxies)
    for name, (near, far) in zip(names, pairs, strict=True):
        if name == "p7":
            assert near.recv(1) == b""
        else:
            passes(far, near)


def test_no_byte_is_lost_or_reordered_while_toxics_change(proxy: Any, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    data = b"".join(number.to_bytes(4, "big") for number in range(200_000))
    sender = threading.Thread(target=near.sendall, args=(data,))
    got = bytearray()
    sender.start()
    changes = 0
    while len(got) < len(data):
        if changes < 10 and len(got) >= changes * 50_000:
            if changes % 2:
                proxy.destroy_toxic("latency_upstream")
            else:
                proxy.add_toxic(type="latency", stream="upstream", attributes={"latency": 5, "jitter": 0})
            changes += 1
        chunk = far.recv(65536)
        assert chunk
        got += chunk
    sender.join()
    assert changes == 10
    assert bytes(got) == data


@pytest.mark.parametrize("listen", [None, ":0", "[::]:0", "0.0.0.0:0"])
def test_wildcard_listens_on_one_port_for_ipv4_and_ipv6(server: Server, upstream: Upstream, listen: str | None) -> None:
    config = {"name": "p", "listen": listen, "upstream": upstream.address, "enabled": None}
    reported = server.call("POST", "/proxies", config).json()["listen"]
    assert reported.startswith("[::]:")
    for host in ("127.0.0.1", "[::1]"):
        passes(*upstream.connect(reported.replace("[::]", host)))


def test_host_name_is_reported_as_an_ip_address(server: Server, upstream: Upstream) -> None:
    config = {"name": "p", "listen": "localhost:0", "upstream": upstream.address.replace("127.0.0.1", "localhost")}
    reported = server.call("POST", "/proxies", config).json()["listen"]
    assert reported.startswith("127.0.0.1:")
    passes(*upstream.connect(reported))


@pytest.mark.parametrize("path", ["/populate", "/proxies/p"])
def test_same_address_under_another_name_changes_nothing(
    proxy: Any, server: Server, upstream: Upstream, path: str
) -> None:
    near, far = upstream.connect(proxy.listen)
    proxy.add_toxic(type="noop")
    again = {"name": "p", "listen": proxy.listen.replace("127.0.0.1", "localhost"), "upstream": upstream.address}
    assert server.call("POST", path, [again] if path == "/populate" else again).ok
    passes(near, far)
    assert set(proxy.toxics()) == {"noop_downstream"}


@pytest.mark.parametrize("field", ["listen", "upstream"])
def test_changing_an_address_closes_connections_and_keeps_toxics(
    proxy: Any, server: Server, upstream: Upstream, field: str
) -> None:
    near, far = upstream.connect(proxy.listen)
    proxy.add_toxic(type="noop", stream="upstream")
    other = Upstream()
    moved = server.call("PATCH", "/proxies/p", {field: "127.0.0.1:0" if field == "listen" else other.address}).json()
    assert near.recv(1) == far.recv(1) == b""
    assert [toxic["name"] for toxic in moved["toxics"]] == ["noop_upstream"]
    assert (moved["listen"] == proxy.listen) == (field == "upstream")
    passes(*(upstream if field == "listen" else other).connect(moved["listen"]))
    other.close()


def test_invalid_listen_address_leaves_the_proxy_unchanged(proxy: Any, server: Server, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    assert server.call("PATCH", "/proxies/p", {"listen": "nonsense"}).status_code == 500
    passes(near, far)


def test_listen_address_in_use_stops_the_proxy_until_it_is_changed(
    proxy: Any, server: Server, upstream: Upstream
) -> None:
    near, _ = upstream.connect(proxy.listen)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        server.fails(
            500, f"listen tcp {address}: bind: address already in use", "PATCH", "/proxies/p", {"listen": address}
        )
    assert near.recv(1) == b""
    assert server.call("GET", "/proxies/p").json() | {"Logger": {}} == {
        "name": "p",
        "listen": address,
        "upstream": upstream.address,
        "enabled": False,
        "Logger": {},
        "toxics": [],
    }
    server.call("PATCH", "/proxies/p", {"listen": proxy.listen, "enabled": True})
    passes(*upstream.connect(proxy.listen))


def test_replacing_a_proxy_closes_its_connections(proxy: Any, server: Server, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    config = {"name": "p", "listen": proxy.listen, "upstream": "127.0.0.1:1", "enabled": False}
    assert server.call("POST", "/populate", [config]).json()["proxies"][0]["enabled"] is False
    assert near.recv(1) == far.recv(1) == b""
    with pytest.raises(ConnectionRefusedError):
        upstream.connect(proxy.listen)


def test_a_burst_of_200_connections_fits_into_the_backlog(proxy: Any, server: Server) -> None:
    """The server is paused, so it accepts none of them."""
    host, _, port = proxy.listen.rpartition(":")
    clients = [socket.socket() for _ in range(200)]
    server.process.send_signal(signal.SIGSTOP)
    try:
        with selectors.DefaultSelector() as waiting:
            for client in clients:
                client.setblocking(False)
                client.connect_ex((host, int(port)))
                waiting.register(client, selectors.EVENT_WRITE)
            while waiting.get_map():
                ready = waiting.select(scaled(LIMIT_S))
                assert ready, f"{len(waiting.get_map())} of 200 are not connected"
                for key, _ in ready:
                    waiting.unregister(key.fileobj)
    finally:
        server.process.send_signal(signal.SIGCONT)
    assert [client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for client in clients] == [0] * 200
    for client in clients:
        client.close()


def test_only_one_concurrent_create_succeeds(server: Server) -> None:
    statuses: list[int] = []
    config = {"name": "p", "listen": "localhost:0", "upstream": "127.0.0.1:1"}

    def create() -> None:
        with requests.Session() as http:
            http.trust_env = False
            url = f"http://{server.host}:{server.port}/proxies"
            statuses.append(http.post(url, json=config, timeout=scaled(LIMIT_S)).status_code)

    threads = [threading.Thread(target=create) for _ in range(20)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(statuses) == [201] + [409] * 19


@pytest.mark.parametrize("kind", [None, "noop", "latency", "slicer"])
def test_bulk_data_passes_in_both_directions_at_once(proxy: Any, upstream: Upstream, kind: str | None) -> None:
    attributes = {"average_size": 8000, "size_variation": 8000} if kind == "slicer" else {}
    for stream in ("upstream", "downstream") if kind else ():
        proxy.add_toxic(type=kind, stream=stream, attributes=attributes)
    ends = upstream.connect(proxy.listen)
    data = os.urandom(1 << 20) * 16
    senders = [threading.Thread(target=end.sendall, args=(data,)) for end in ends]
    got = [bytearray(), bytearray()]

    def receive(number: int) -> None:
        while len(got[number]) < len(data) and (chunk := ends[number].recv(1 << 18)):
            got[number] += chunk

    receivers = [threading.Thread(target=receive, args=(number,)) for number in (0, 1)]
    for thread in (*senders, *receivers):
        thread.start()
    for thread in (*senders, *receivers):
        thread.join()
    assert bytes(got[0]) == data
    assert bytes(got[1]) == data


def test_half_close_closes_the_whole_connection(proxy: Any, upstream: Upstream) -> None:
    near, far = upstream.connect(proxy.listen)
    near.sendall(b"last")
    near.shutdown(socket.SHUT_WR)
    assert read_all(far) == b"last"
    assert near.recv(1) == b""


def test_delayed_data_arrives_after_a_half_close(proxy: Any, upstream: Upstream) -> None:
    proxy.add_toxic(type="latency", attributes={"latency": 300})
    near, far = upstream.connect(proxy.listen)
    passes(near, far)
    far.sendall(b"answer")
    far.shutdown(socket.SHUT_WR)
    assert read_all(near) == b"answer"


def test_proxy_can_be_disabled_while_a_reader_is_stalled(proxy: Any, upstream: Upstream) -> None:
    near, _ = upstream.connect(proxy.listen)
    near.settimeout(QUIET_S)
    with pytest.raises(TimeoutError):
        while True:
            near.send(bytes(65536))
    proxy.disable()
    near.settimeout(scaled(LIMIT_S))
    with contextlib.suppress(ConnectionResetError):  # the proxy had unread data too
        assert near.recv(1) == b""


def test_connection_opened_under_reset_peer_always_ends_with_rst(proxy: Any, upstream: Upstream) -> None:
    proxy.add_toxic(type="reset_peer", toxicity=0.0)
    near, far = upstream.connect(proxy.listen)
    passes(near, far)
    proxy.disable()
    for end in (near, far):
        with pytest.raises(ConnectionResetError):
            end.recv(1)
