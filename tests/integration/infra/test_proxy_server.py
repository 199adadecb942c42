"""Choosing the toxiproxy server, and how a run records the choice."""

import asyncio
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.errors import StartError, UsageError
from pytest_kcontroller.infra.docker.leftovers import leftover_containers
from pytest_kcontroller.infra.proxy import server as proxy_server
from pytest_kcontroller.infra.proxy.server import find_server
from pytest_kcontroller.infra.proxy.server_choice import (
    CHOICE_VARIABLE,
    IMAGE,
    URL_VARIABLE,
    ServerChoice,
    configured_server,
)
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.model.cluster import Address
from tests.tools.toxiproxy_servers import embedded


@pytest.fixture(autouse=True)
def no_configured_server(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (CHOICE_VARIABLE, URL_VARIABLE):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("value", "choice"),
    [
        ("embedded", ServerChoice("embedded")),
        ("container", ServerChoice("container", IMAGE)),
        ("container=other:1", ServerChoice("container", "other:1")),
        ("http://127.0.0.1:8474/", ServerChoice("url", "http://127.0.0.1:8474")),
    ],
)
def test_environment_selects_the_server(value: str, choice: ServerChoice, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(CHOICE_VARIABLE, value)
    assert configured_server() == choice


def test_invalid_choice_names_the_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(CHOICE_VARIABLE, "127.0.0.1:8474")
    with pytest.raises(UsageError, match=r"\$KCONTROLLER_TOXIPROXY.*must be embedded, path, container"):
        configured_server()


OLD = """#!{python}
import http.server, sys


class Old(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"2.6.0")


http.server.HTTPServer(("127.0.0.1", int(sys.argv[sys.argv.index("-port") + 1])), Old).serve_forever()
"""


def test_old_server_is_rejected_immediately(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Servers before 2.7 report their version as plain text, and the newest on Docker Hub is 2.1.4."""
    binary = tmp_path / "toxiproxy-server"
    binary.write_text(OLD.format(python=sys.executable))
    binary.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv(CHOICE_VARIABLE, "path")
    monkeypatch.setattr(proxy_server, "START_S", float("inf"))  # the error must not depend on the timeout
    with pytest.raises(
        StartError, match=r"not start: the server is not toxiproxy 2\.7 or newer; it responded '2\.6\.0'"
    ) as old:
        asyncio.run(find_server(tmp_path / "log", 0))
    assert "  -> choose another server with --toxiproxy, pytest's --kc-toxiproxy" in str(old.value)


def test_versions_describes_each_kind_of_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(CHOICE_VARIABLE, "embedded")
    assert proxy_server.versions(configured_server()) == {"toxiproxy": "embedded"}
    with embedded() as server:
        monkeypatch.setenv(CHOICE_VARIABLE, f"http://user:secret@{server.host}:{server.port}")
        assert proxy_server.versions(configured_server()) == {"toxiproxy": f"2.12.0 at {server.host}:{server.port}"}
    assert proxy_server.versions(configured_server()) == {"toxiproxy": f"at {server.host}:{server.port}"}
    monkeypatch.setenv(CHOICE_VARIABLE, "container=some:1")
    assert proxy_server.versions(configured_server()) == {"toxiproxy": "container of some:1"}
    binary = tmp_path / "toxiproxy-server"
    binary.write_text("#!/bin/sh\necho toxiproxy-server version 2.9.0\n")
    binary.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv(CHOICE_VARIABLE, "path")
    assert proxy_server.versions(configured_server()) == {"toxiproxy": f"toxiproxy-server 2.9.0 at {binary}"}


def own_containers() -> list[str]:
    """Returns this process's toxiproxy containers."""
    return [leftover.name for leftover in leftover_containers() if f"-toxiproxy-{session_id()}-" in leftover.name]


@pytest.mark.exhaustive
def test_a_server_in_a_container(image_with_toxiproxy: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(CHOICE_VARIABLE, f"container={image_with_toxiproxy}")

    async def cut() -> None:
        links = await Links.start({0: (Address("127.0.0.1", 1),)}, log=tmp_path / "log", seed=0)
        try:
            await links.cut("0", "zookeeper", "zk")
            assert {toxic["type"] for toxic in await links.toxics("0", "zookeeper", "zk")} == {"timeout"}
            assert len(own_containers()) == 1
        finally:
            await links.stop()

    asyncio.run(cut())
    assert own_containers() == []


def test_unavailable_image_is_a_start_error(
    zookeeper_image: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(CHOICE_VARIABLE, "container=127.0.0.1:1/no-such-image:1")  # a closed port
    with pytest.raises(StartError, match=r"toxiproxy did not start: the image .* cannot be pulled"):
        asyncio.run(find_server(tmp_path / "log", 0))
    assert own_containers() == []
