"""What differs with Toxiproxy 2.13, on a server that gives its responses."""

import json
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.fixtures.proxy.ktoxiproxy import KProxy
from pytest_kcontroller.infra.proxy.client import TOKEN_VARIABLE, ToxiproxyApiError, ToxiproxyClient

TOXIC = {"name": "t", "type": "bandwidth", "stream": "upstream", "toxicity": 1, "attributes": {"rate": 0}}


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.methods.append(self.command)
        self.send_response(200 if self.headers["Authorization"] == "Bearer made-up" else 401)
        self.end_headers()
        self.wfile.write(json.dumps({"version": self.server.version} if self.path == "/version" else TOXIC).encode())

    do_GET = do_POST = do_DELETE = respond

    def log_message(self, *_): ...


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setenv(TOKEN_VARIABLE, "made-up")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.version = "2.13.0"
        server.methods = []
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def client_of(server):
    return closing(ToxiproxyClient(f"http://127.0.0.1:{server.server_port}"))


def test_the_token_is_sent_and_a_refusal_names_its_variable(server, monkeypatch):
    with client_of(server) as client:
        assert client.call("GET", "/version") == {"version": "2.13.0"}
    monkeypatch.delenv(TOKEN_VARIABLE)
    with client_of(server) as client, pytest.raises(ToxiproxyApiError, match=TOKEN_VARIABLE):
        client.call("GET", "/version")


def test_a_rate_of_0_is_refused_only_where_it_has_no_effect(server):
    with client_of(server) as client:
        proxy = KProxy(client.call, "service")
        with pytest.raises(UsageError, match="no effect"):
            proxy.add_toxic(type="bandwidth", attributes={"rate": 0})
        assert server.methods[-1] == "DELETE"
        with pytest.raises(UsageError, match="no effect"):
            proxy.update_toxic("t", attributes={"rate": 0})
        assert proxy.update_toxic("t", attributes={"rate": 1}).name == "t"
        server.version = "2.12.0"
        assert proxy.add_toxic(type="bandwidth", attributes={"rate": 0}).name == "t"
