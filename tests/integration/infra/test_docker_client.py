"""Choosing an engine and pulling images, against a mock engine: a real one cannot be made to fail a pull halfway."""

import hashlib
import json
import socketserver
import tempfile
import threading
from http.server import BaseHTTPRequestHandler

import pytest

from pytest_kcontroller.cluster.hosts.docker.image import image_name
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.container_supervisor import get_image
from pytest_kcontroller.infra.docker.containers import ContainerSpec, engine

pytest.importorskip("docker")

DISK_FULL = "write /var/lib/docker/tmp/GetImageBlob: no space left on device"


class FullEngine(BaseHTTPRequestHandler):
    """An engine that has no images and no disk space."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path.endswith("/version"):
            self.respond(200, {"ApiVersion": "1.41", "Version": "mock"})
        else:
            self.respond(404, {"message": "No such image"})

    def do_POST(self):
        self.respond(200, {"status": "Pulling fs layer"}, {"errorDetail": {"message": DISK_FULL}, "error": DISK_FULL})

    def respond(self, status, *messages):
        self.send_response(status)
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Connection", "close")
        self.end_headers()
        for chunk in [*(json.dumps(message).encode() for message in messages), b""]:
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))

    def log_message(self, *arguments):
        pass


@pytest.fixture
def mock_url():
    with (
        tempfile.TemporaryDirectory() as short,  # the path of a socket is limited to about 100 bytes
        socketserver.UnixStreamServer(f"{short}/engine.sock", FullEngine) as server,
    ):
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield f"unix://{server.server_address}"
        server.shutdown()
        thread.join()


@pytest.fixture
def use_context(tmp_path, monkeypatch):
    """Does what `docker context create` and `docker context use` do."""

    def use(url):
        meta = tmp_path / "contexts" / "meta" / hashlib.sha256(b"mine").hexdigest() / "meta.json"
        meta.parent.mkdir(parents=True)
        meta.write_text(json.dumps({"Name": "mine", "Metadata": {}, "Endpoints": {"docker": {"Host": url}}}))
        (tmp_path / "config.json").write_text('{"currentContext": "mine"}')

    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    monkeypatch.delenv("DOCKER_CONTEXT", raising=False)
    return use


def test_the_engine_of_the_current_context_is_used(use_context, mock_url):
    use_context(mock_url)
    with engine() as client:
        assert client.version()["Version"] == "mock"


def test_an_unreachable_context_is_named_in_the_error(use_context, tmp_path):
    use_context(f"unix://{tmp_path}/none.sock")
    with pytest.raises(EnvironmentFailure, match="cannot connect to the Docker engine") as caught, engine():
        pass
    assert caught.value.where.endswith(f"{tmp_path}/none.sock")


def test_docker_host_takes_precedence_over_the_context(use_context, mock_url, tmp_path, monkeypatch):
    use_context(f"unix://{tmp_path}/none.sock")
    monkeypatch.setenv("DOCKER_HOST", mock_url)
    with engine() as client:
        assert client.version()["Version"] == "mock"


def test_a_failed_pull_reports_the_engines_reason(use_context, mock_url, tmp_path):
    use_context(mock_url)
    with engine() as client, (tmp_path / "status").open("wb") as status:
        with pytest.raises(EnvironmentFailure, match=f"cannot be pulled: {DISK_FULL}"):
            get_image(client, ContainerSpec(name="n", image="zookeeper:3.9"), status.fileno())
        with pytest.raises(EnvironmentFailure, match=f"cannot build the node image: {DISK_FULL}"):
            image_name(client, [])
