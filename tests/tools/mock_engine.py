"""Serves a part of Docker's API, for behaviour that a real engine cannot be made to show here."""

import contextlib
import json
import socketserver
import tempfile
import threading
from http.server import BaseHTTPRequestHandler

VERSION = {"ApiVersion": "1.41", "Version": "mock"}


class MockEngine(BaseHTTPRequestHandler):
    """A subclass handles the requests."""

    protocol_version = "HTTP/1.1"

    def respond(self, status, *messages):
        self.send_response(status)
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Connection", "close")
        self.end_headers()
        for chunk in [*(json.dumps(message).encode() for message in messages), b""]:
            self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))

    def log_message(self, *arguments):
        pass


@contextlib.contextmanager
def serving(server):
    with server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield
        finally:
            server.shutdown()
            thread.join()


@contextlib.contextmanager
def on_unix_socket(handler):
    """Yields the engine's URL."""
    with (
        tempfile.TemporaryDirectory() as short,  # the path of a socket is limited to about 100 bytes
        serving(socketserver.UnixStreamServer(f"{short}/engine.sock", handler)),
    ):
        yield f"unix://{short}/engine.sock"
