"""A mirror's login follows a redirect within its server, and Maven checks what it downloads."""

import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from pytest_kcontroller.infra.jvm.fetchers import Maven
from pytest_kcontroller.infra.jvm.mirror import Mirror, is_same_server


class Handler(BaseHTTPRequestHandler):
    """Redirects /to/URL to URL. Any other path responds with the login that it got."""

    def do_GET(self):
        redirects = self.path.startswith("/to/")
        self.send_response(301 if redirects else 200)
        self.send_header("Location", self.path.removeprefix("/to/"))
        self.end_headers()
        self.wfile.write(self.headers.get("Authorization", "").encode())

    def log_message(self, *_): ...


@contextmanager
def serving():
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()
            thread.join()


def test_only_the_mirrors_server_gets_the_login(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serving() as own, serving() as other:
        mirror = Mirror(own, "reader", "made-up")
        login = mirror.read("file", 10)
        assert login.startswith(b"Basic ")
        assert mirror.read(f"to/{own}to/{own}file", 10) == login
        assert mirror.read(f"to/{other}file", 10) == b""
        assert mirror.read(f"to/{other}to/{other}file", 10) == b""


@pytest.mark.parametrize(
    ("source", "target", "same"),
    [
        ("https://mirror/a", "https://MIRROR:443/b", True),
        ("http://mirror/a", "https://mirror/a", True),
        ("https://mirror/a", "http://mirror/a", False),
        ("https://mirror/a", "https://files.mirror/a", False),
    ],
)
def test_a_server_is_a_scheme_a_host_and_a_port(source, target, same):
    assert is_same_server(source, target) == same


@pytest.mark.parametrize("mirror", [None, Mirror("file:///repository/", "", "")])
def test_maven_is_told_to_refuse_a_wrong_checksum(tmp_path, mirror):
    command, _ = Maven(Path("mvn")).prepare(["org.example:library:1"], tmp_path, mirror)
    assert "--strict-checksums" in command
