"""Servers for tests: the embedded toxiproxy, the real one (KCONTROLLER_TOXIPROXY_SERVER: its binary), and an upstream."""

import asyncio
import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from typing import Any

import pytest
import requests

from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from tests.tools.waiting import wait_until

REAL = os.environ.get("KCONTROLLER_TOXIPROXY_SERVER")
LIMIT_S = 10.0
QUIET_S = 0.3
"""How long to wait before concluding that no data arrives."""


class Server:
    """A toxiproxy server with a raw HTTP client."""

    def __init__(self, host: str, port: int, process: subprocess.Popen[bytes]) -> None:
        self.host, self.port, self.process = host, port, process
        self.http = requests.Session()
        self.http.trust_env = False

    def call(self, method: str, path: str, body: object | None = None, **more: Any) -> requests.Response:
        url = f"http://{self.host}:{self.port}{path}"
        return self.http.request(method, url, json=body, timeout=scaled(LIMIT_S), **more)

    def fails(self, status: int, message: str, method: str, path: str, body: object | None = None) -> None:
        response = self.call(method, path, body)
        assert (response.status_code, response.json()) == (status, {"error": message, "status": status})
        assert response.headers["Content-Type"] == "text/plain; charset=utf-8"


def _embedded(*options: str) -> tuple[subprocess.Popen[bytes], int]:
    command = [sys.executable, "-m", "pytest_kcontroller.infra.toxiproxy", "--port", "0", *options]
    process = subprocess.Popen(command, stdout=subprocess.PIPE)
    assert process.stdout is not None
    return process, int(json.loads(process.stdout.readline())["address"].rpartition(":")[2])


def _real(binary: str) -> tuple[subprocess.Popen[bytes], int]:
    held = ReservedPort()
    port = held.number
    process = subprocess.Popen([binary, "-host", "127.0.0.1", "-port", str(port)], stdout=subprocess.DEVNULL)

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    try:
        wait_until(listens, process=process)
    finally:
        held.release()
    return process, port


@contextmanager
def _serving(process: subprocess.Popen[bytes], port: int) -> Iterator[Server]:
    server = Server("127.0.0.1", port, process)
    try:
        yield server
        process.terminate()
        process.wait(scaled(LIMIT_S))
    finally:
        server.http.close()
        process.kill()
        process.wait()
        if process.stdout is not None:
            process.stdout.close()


def embedded(*options: str) -> AbstractContextManager[Server]:
    return _serving(*_embedded(*options))


def real() -> AbstractContextManager[Server]:
    assert REAL is not None
    return _serving(*_real(REAL))


class Upstream:
    """Accepts connections and hands them to the test."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._listener.settimeout(scaled(LIMIT_S))
        self._open: list[socket.socket] = []
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"

    def connect(self, listen: str) -> tuple[socket.socket, socket.socket]:
        """Both ends of a new connection through a proxy."""
        host, _, port = listen.rpartition(":")
        near = socket.create_connection((host.strip("[]"), int(port)), scaled(LIMIT_S))
        self._open.append(near)
        return near, self.accept()

    def accept(self) -> socket.socket:
        far = self._listener.accept()[0]
        far.settimeout(scaled(LIMIT_S))
        self._open.append(far)
        return far

    def close(self) -> None:
        for end in [*self._open, self._listener]:
            end.close()


def passes(source: socket.socket, sink: socket.socket, data: bytes = b"data") -> None:
    source.sendall(data)
    assert exactly(sink, len(data)) == data


def exactly(sink: socket.socket, length: int) -> bytes:
    """Reads `length` bytes. MSG_WAITALL does not wait on a socket with a timeout."""
    got = b""
    while len(got) < length:
        chunk = sink.recv(length - len(got))
        assert chunk, "end of stream"
        got += chunk
    return got


def read_all(sink: socket.socket) -> bytes:
    """Reads until the end of the stream."""
    got = b""
    while chunk := sink.recv(65536):
        got += chunk
    return got


def silent(source: socket.socket, sink: socket.socket) -> None:
    source.sendall(b"lost")
    before = sink.gettimeout()
    sink.settimeout(QUIET_S)
    with pytest.raises(TimeoutError):
        sink.recv(1)
    sink.settimeout(before)


def toxicity_pattern(client: ToxiproxyClient, upstream: Upstream) -> str:
    """Returns which of 24 connections a toxic with toxicity 0.5 affects ("L") or not (".")."""
    config = {"name": "drawn", "upstream": upstream.address, "listen": "127.0.0.1:0"}
    listen = client.call("POST", "/proxies", config)["listen"]
    client.call("POST", "/proxies/drawn/toxics", {"type": "limit_data", "stream": "upstream", "toxicity": 0.5})
    found = ""
    for _ in range(24):
        near, far = upstream.connect(listen)
        near.sendall(b"x")
        found += "." if far.recv(1) else "L"
    client.call("DELETE", "/proxies/drawn")
    return found


def toxicity_pattern_for_seed(seed: int) -> str:
    """Returns the `toxicity_pattern` of a new server with this seed."""
    with embedded("--seed", str(seed)) as server, closing(Upstream()) as upstream:
        return toxicity_pattern(ToxiproxyClient(f"http://{server.host}:{server.port}"), upstream)


def clock() -> float:
    loop = asyncio.new_event_loop()
    try:
        return loop.time()
    finally:
        loop.close()
