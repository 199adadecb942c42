"""Pulls and builds with a failing credential store. The SDK is real, and the engine gives scripted responses."""

import base64
import json
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from pytest_kcontroller.cluster.hosts.docker import image
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import pull

docker = pytest.importorskip("docker")
pytestmark = pytest.mark.simulated

STORES = {
    "expired": "echo 'please log in again'; exit 1",
    "garbled": "echo 'no JSON'",
    "working": """echo '{"Username": "user", "Secret": "secret"}'""",
}
FAILING = ["expired", "garbled", "not-installed"]


class Engine(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        login = self.headers.get("X-Registry-Auth") or self.headers.get("X-Registry-Config")
        self.server.logins.append(json.loads(base64.urlsafe_b64decode(login)) if login else {})
        data = json.dumps(self.server.progress).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n")
        self.wfile.write(b"%x\r\n%s\r\n0\r\n\r\n" % (len(data), data))

    def do_GET(self):
        self.wfile.write(b'HTTP/1.0 200 OK\r\n\r\n{"Id": "sha256:1"}')


@pytest.fixture
def engine():
    with HTTPServer(("127.0.0.1", 0), Engine) as server:
        server.logins = []
        server.progress = {"stream": "done"}
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def client(store, engine, tmp_path, monkeypatch):
    for name, script in STORES.items():
        program = tmp_path / f"docker-credential-{name}"
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
    (tmp_path / "config.json").write_text(json.dumps({"credsStore": store}))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("no_proxy", "*")
    with closing(docker.DockerClient(f"tcp://127.0.0.1:{engine.server_port}", version="1.48")) as client:
        yield client


@pytest.mark.parametrize("store", [*FAILING, "working"])
def test_a_build_sends_no_login(client, engine):
    image._build(client, "node:1", [])
    assert engine.logins == [{}]


@pytest.mark.parametrize("store", ["working"])
@pytest.mark.parametrize("progress", [{"error": "no space"}, {"errorDetail": {"message": "no space"}}])
def test_a_failed_build_step_is_reported(client, engine, progress):
    engine.progress = progress
    with pytest.raises(EnvironmentFailure, match="cannot build the node image: no space"):
        image._build(client, "node:1", [])


@pytest.mark.parametrize("store", FAILING)
def test_a_public_image_is_pulled_without_a_login(client, engine):
    assert pull(client, "public:1").id == "sha256:1"
    assert engine.logins == [{}]


@pytest.mark.parametrize("store", ["working"])
def test_a_pull_sends_a_working_login(client, engine):
    pull(client, "private:1")
    assert [login["Username"] for login in engine.logins] == ["user"]


@pytest.mark.parametrize("store", ["expired"])
def test_a_denied_pull_names_the_failure_of_the_store(client, engine):
    engine.progress = {"errorDetail": {"message": "access denied"}}
    with pytest.raises(docker.errors.APIError) as raised:
        pull(client, "private:1")
    assert raised.value.explanation.startswith("access denied; no login was sent")
    assert "please log in again" in raised.value.explanation
