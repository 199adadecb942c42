"""Where the embedded server deliberately differs from the real one."""

import socket
import subprocess
import sys

import psutil
import pytest

from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.timing import scaled
from tests.tools.toxiproxy_servers import (
    QUIET_S,
    REAL,
    Server,
    Upstream,
    embedded,
    real,
    silent,
    toxicity_pattern,
    toxicity_pattern_for_seed,
)


@pytest.mark.parametrize(
    ("kind", "attributes"),
    [("latency", {"latency": 1}), ("bandwidth", {"rate": 1_000_000}), ("slicer", {"average_size": 4000})],
)
def test_stalled_reader_applies_backpressure_and_loses_nothing(
    upstream: Upstream, kind: str, attributes: dict[str, int]
) -> None:
    """The real server hangs here, because a toxic change waits for stalled links (Shopify/toxiproxy#159)."""
    with embedded() as server:
        check_backpressure(
            server, upstream, {"name": "t", "type": kind, "stream": "upstream", "attributes": attributes}
        )


def check_backpressure(server: Server, upstream: Upstream, toxic: dict[str, object]) -> None:
    config = {"name": "p", "upstream": upstream.address, "listen": "127.0.0.1:0"}
    proxy = server.call("POST", "/proxies", config).json()
    near, far = upstream.connect(proxy["listen"])
    near.settimeout(QUIET_S)
    sent = 0
    block = b"".join(number.to_bytes(4, "big") for number in range(16_384))
    with pytest.raises(TimeoutError):
        while sent < 200 * 2**20:
            sent += near.send(block[sent % len(block) :])
    for change in (toxic, {"name": "n", "type": "noop", "stream": "upstream"}):
        assert server.call("POST", "/proxies/p/toxics", change).status_code == 200
    for name in ("n", "t"):
        assert server.call("DELETE", f"/proxies/p/toxics/{name}").status_code == 204
    got = bytearray()
    while len(got) < sent:
        chunk = far.recv(2**20)
        assert chunk, f"{len(got)} of {sent} bytes"
        got += chunk
    assert bytes(got) == (block * (sent // len(block) + 1))[:sent]


@pytest.mark.parametrize(
    ("average", "variation"), [(0, 0), (1, -1), (-1, 0), (10, 12), (0, 2), (-1, 2)], ids=lambda number: str(number)
)
def test_rejects_slicer_that_crashes_the_real_server(upstream: Upstream, average: int, variation: int) -> None:
    toxic = {"type": "slicer", "attributes": {"average_size": average, "size_variation": variation}}
    with embedded() as server:
        server.call("POST", "/proxies", {"name": "p", "upstream": upstream.address, "listen": "127.0.0.1:0"})
        message = "slicer needs average_size + size_variation >= 1 and size_variation <= average_size + 1"
        server.fails(400, f"bad request body: {message}", "POST", "/proxies/p/toxics", toxic)
        assert server.call("GET", "/proxies/p/toxics").json() == []


def test_negative_rate_blocks_data_instead_of_crashing(upstream: Upstream) -> None:
    with embedded() as server:
        config = {"name": "p", "upstream": upstream.address, "listen": "127.0.0.1:0"}
        listen = server.call("POST", "/proxies", config).json()["listen"]
        toxic = {"type": "bandwidth", "stream": "upstream", "attributes": {"rate": -1}}
        assert server.call("POST", "/proxies/p/toxics", toxic).status_code == 200
        silent(*upstream.connect(listen))


def test_a_proxy_with_a_slash_in_its_name_is_shown_and_deleted() -> None:
    """The real server creates such a proxy but cannot route requests to it."""
    with embedded() as server:
        config = {"name": "a/b", "upstream": "127.0.0.1:1", "listen": "127.0.0.1:0"}
        assert server.call("POST", "/proxies", config).status_code == 201
        assert server.call("GET", "/proxies/a%2Fb").json()["name"] == "a/b"
        assert server.call("DELETE", "/proxies/a%2Fb").status_code == 204
        assert server.call("GET", "/proxies").json() == {}


def test_rejected_update_changes_nothing() -> None:
    """The real server keeps the attributes that precede the invalid one."""
    with embedded() as server:
        server.call("POST", "/proxies", {"name": "p", "upstream": "127.0.0.1:1", "listen": "127.0.0.1:0"})
        toxic = server.call("POST", "/proxies/p/toxics", {"type": "latency", "attributes": {"latency": 1}}).json()
        for change in ({"attributes": {"latency": 5, "jitter": "x"}}, {"attributes": {"latency": 5}, "toxicity": "x"}):
            assert server.call("PATCH", "/proxies/p/toxics/latency_downstream", change).status_code == 400
            assert server.call("GET", "/proxies/p/toxics").json() == [toxic]


def test_populate_accepts_a_large_body() -> None:
    with embedded() as server:
        entry = {"name": "p", "upstream": "127.0.0.1:1", "listen": "127.0.0.1:0", "unknown": "x" * 3_000_000}
        assert server.call("POST", "/populate", [entry]).status_code == 201


@pytest.mark.slow
def test_toxicity_depends_on_the_seed() -> None:
    first, again, other = map(toxicity_pattern_for_seed, (7, 7, 8))
    assert first == again != other
    assert {".", "L"} == set(first)


@pytest.mark.exhaustive
def test_reset_can_set_a_new_seed(upstream: Upstream) -> None:
    with embedded("--seed", "7") as server:
        client = ToxiproxyClient(f"http://{server.host}:{server.port}")
        for query, seed in (("?seed=8", 8), ("", 8), ("?seed=7", 7)):
            client.call("POST", f"/reset{query}")
            assert toxicity_pattern(client, upstream) == toxicity_pattern_for_seed(seed)
        server.fails(400, "seed must be a number, not 'x'", "POST", "/reset?seed=x")
        client.close()


@pytest.mark.parametrize(
    "options", [(), ("--strict",), pytest.param(None, marks=pytest.mark.slow)], ids=["ours", "strict", "real"]
)
def test_affected_connections_stay_the_same_unless_strict(upstream: Upstream, options: tuple[str, ...] | None) -> None:
    """The real server re-evaluates a toxic's toxicity when another toxic is added after it."""
    if options is None and REAL is None:
        pytest.skip("no real toxiproxy server")
    with real() if options is None else embedded(*options) as server:
        proxy = {"name": "p", "upstream": upstream.address, "listen": "127.0.0.1:0"}
        listen = server.call("POST", "/proxies", proxy).json()["listen"]
        limit = {"type": "limit_data", "stream": "upstream", "toxicity": 0.5, "attributes": {"bytes": 1}}
        server.call("POST", "/proxies/p/toxics", limit)
        spared = [pair for pair in [upstream.connect(listen) for _ in range(40)] if not is_affected(*pair)]
        assert 0 < len(spared) < 40
        server.call("POST", "/proxies/p/toxics", {"type": "noop", "stream": "upstream"})
        assert any(is_affected(*pair) for pair in spared) == (options != ())
        assert ("Logger" in server.call("GET", "/proxies/p").json()) == (options != ())


def is_affected(near: socket.socket, far: socket.socket) -> bool:
    """Returns whether the connection closes after one byte."""
    near.sendall(b"xy")
    return far.recv(1) + far.recv(1) == b"x"


def test_a_disabled_proxy_keeps_its_ephemeral_port_until_it_is_deleted() -> None:
    with embedded() as server:
        config = {"name": "p", "listen": "127.0.0.1:0", "upstream": "127.0.0.1:1"}
        port = int(server.call("POST", "/proxies", config).json()["listen"].rpartition(":")[2])
        descriptors = psutil.Process(server.process.pid).num_fds
        before = descriptors()
        for _ in range(2):
            server.call("PATCH", "/proxies/p", {"enabled": False})
            with socket.socket() as other, pytest.raises(OSError, match="Address already in use"):
                other.bind(("127.0.0.1", port))
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.1", port))
        assert server.call("PATCH", "/proxies/p", {"enabled": True}).json()["listen"] == f"127.0.0.1:{port}"
        server.call("PATCH", "/proxies/p", {"enabled": False})
        server.call("DELETE", "/proxies/p")
        assert descriptors() == before - 1


def test_port_in_use_is_a_one_line_error() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        command = [sys.executable, "-m", "pytest_kcontroller.infra.toxiproxy", "--port", str(port)]
        result = subprocess.run(command, capture_output=True, text=True, timeout=scaled(30), check=False)
    assert result.returncode == 6
    assert result.stderr.startswith(f"cannot listen on 127.0.0.1:{port}: ")
    assert len(result.stderr.splitlines()) == 1
