"""Bypass detection where only root may list all connections, as on macOS."""

import asyncio
import socket
import subprocess
import sys
from types import SimpleNamespace

import psutil
import pytest

from pytest_kcontroller.errors import BypassError
from pytest_kcontroller.infra.zk_proxy.bypass import BypassDetector
from pytest_kcontroller.infra.zk_proxy.traffic import Traffic
from pytest_kcontroller.infra.zookeeper.view import WordNotAllowedError
from pytest_kcontroller.model.cluster import Address

pytestmark = pytest.mark.simulated

CLIENT = "import socket, sys; kept = [socket.create_connection(('127.0.0.1', port)) for port in sys.argv[1:]]; input()"


def deny(kind):
    raise psutil.AccessDenied


async def without_cons():
    raise WordNotAllowedError("cons")


def test_a_process_with_both_connections_is_found(monkeypatch):
    monkeypatch.setattr(psutil, "net_connections", deny)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_server(("127.0.0.1", 0)) as proxy:
        direct, proxied = Address(*server.getsockname()), Address(*proxy.getsockname())
        view = SimpleNamespace(members=[direct], connections=without_cons)
        detector = BypassDetector(Traffic(), view, "/kc", [proxied], tuple)
        command = [sys.executable, "-c", CLIENT, str(direct.port), str(proxied.port)]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as client, server.accept()[0], proxy.accept()[0]:
            with pytest.raises(BypassError, match=f"process {client.pid}, which uses the proxy, is also connected"):
                asyncio.run(detector.check("the proxy is cut"))
            client.communicate(b"\n")
