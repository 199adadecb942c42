"""Retries and certificate errors, with a loopback repository that gives scripted responses."""

import asyncio
import hashlib
import os
import ssl
import subprocess
import threading
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from jgo.maven import MavenContext

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.jvm import retries
from pytest_kcontroller.infra.jvm.mirror import Mirror
from pytest_kcontroller.infra.jvm.resolver import CheckedResolver

pytestmark = pytest.mark.simulated

POM = "<project></project>"


def response(status, header="Server: test", body=""):
    return f"HTTP/1.0 {status} Status\r\n{header}\r\n\r\n{body}"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.server.failures:
            text = self.server.failures.pop(0)
        else:
            text = self.server.files.get(self.path.partition("/name-1.")[2], self.server.missing)
        self.wfile.write(text.encode())


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("no_proxy", "*")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.failures = []
        server.files = {"pom": response(200, body=POM)}
        server.missing = response(404)
        server.pauses = []
        server.url = f"http://127.0.0.1:{server.server_port}/"
        monkeypatch.setattr(retries, "sleep", server.pauses.append)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def download(server, directory):
    resolver = CheckedResolver(Mirror(server.url, "", ""), directory / "verified")
    context = MavenContext(resolver, directory, local_repos=[], remote_repos={})
    artifact = context.project("group", "name").at_version("1").artifact(packaging="pom")
    return resolver.download(artifact).read_text()


@pytest.mark.parametrize(
    ("failure", "pauses"),
    [
        pytest.param(response(502), [0, 1], id="5xx"),
        pytest.param("", [0, 1], id="dropped"),
        pytest.param(response(200, "Content-Length: 99", "<pro"), [0, 1], id="truncated"),
        pytest.param(response(429, "Retry-After: 7"), [7, 7], id="seconds"),
        pytest.param(response(429, "Retry-After: soon"), [0, 1], id="invalid"),
        pytest.param(response(503, f"Retry-After: {formatdate(0)}"), [0, 1], id="past"),
        pytest.param(response(503, f"Retry-After: {formatdate(2**33)}"), [30, 30], id="future"),
    ],
)
def test_recovers(server, tmp_path, failure, pauses):
    server.failures = [failure] * 2
    assert download(server, tmp_path) == POM
    assert server.pauses == pauses


def test_truncation_without_length_or_checksum(server, tmp_path):
    server.failures = [response(200, body="<project>")]
    assert download(server, tmp_path) == POM


@pytest.mark.parametrize(
    ("status", "retry_after", "pauses"),
    [(503, 0, [0, 1, 2, 4, 8]), (429, 10**20, [30, 30]), (404, 1, []), (401, 1, []), (403, 1, [])],
)
def test_gives_up(server, tmp_path, status, retry_after, pauses):
    server.failures = [response(status, f"Retry-After: {retry_after}")] * 10
    with pytest.raises(SystemExit, match=f"name-1.pom: HTTP Error {status}"):
        download(server, tmp_path)
    assert server.pauses == pauses


@pytest.mark.parametrize("missing", [404, 403])
@pytest.mark.parametrize("rejected", [1, 2, 7, 9])
def test_a_passing_403_does_not_disable_the_checksum(server, tmp_path, missing, rejected):
    server.missing = response(missing)
    server.files["pom.sha1"] = response(200, body=hashlib.sha1(POM.encode()).hexdigest())
    server.failures = [response(200, body=f"altered {POM}"), *[response(403)] * rejected]
    assert download(server, tmp_path) == POM


def test_a_forbidden_checksum_is_an_error(server, tmp_path):
    server.files["pom.sha1"] = response(403)
    with pytest.raises(SystemExit, match="HTTP Error 403"):
        download(server, tmp_path)


def test_an_object_store_needs_no_checksums(server, tmp_path):
    server.missing = response(403)
    assert download(server, tmp_path) == POM


def test_probe_can_leave_a_transient_failure_to_maven(server):
    server.failures = [response(429), response(404)]
    mirror = Mirror(server.url, "", "")
    asyncio.run(mirror.probe("Kafka", "group:name:1", ignore_transient=True))
    with pytest.raises(EnvironmentFailure, match="404"):
        asyncio.run(mirror.probe("Kafka", "group:name:1", ignore_transient=True))


def enable_tls(server, directory, address="127.0.0.1", days=1, constraints="critical,CA:TRUE"):
    """Writes ca.pem, the server's authority, and other.pem, an unrelated one."""
    (directory / "config").write_text("[req]\ndistinguished_name=name\n[name]\n")
    (directory / "extensions").write_text(f"subjectAltName=IP:{address}")
    request = "req -config config -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    authority = f"-addext basicConstraints={constraints} -addext keyUsage=keyCertSign"
    for arguments in (
        f"{request} -x509 -subj /CN=ca {authority} -keyout ca.key -out ca.pem",
        f"{request} -x509 -subj /CN=other -keyout other.key -out other.pem",
        f"{request} -subj /CN=mirror -keyout key -out request",
        f"x509 -req -in request -CA ca.pem -CAkey ca.key -set_serial 1 -days {days} -extfile extensions -out leaf",
    ):
        subprocess.run(["openssl", *arguments.split()], check=True, cwd=directory, env={"PATH": os.defpath})
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "leaf", directory / "key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.url = server.url.replace("http:", "https:")


@pytest.mark.parametrize(
    ("trusted", "certificate", "expected"),
    [
        ("", {}, "issuer certificate; set SSL_CERT_FILE"),
        ("other.pem", {}, "add the certificate authority .* to other.pem"),
        ("missing.pem", {}, "cannot read missing.pem"),
        ("ca.pem", {"days": 0}, "has expired; check this machine's clock"),
        ("ca.pem", {"address": "127.0.0.2"}, "mismatch.*use a host name"),
    ],
)
def test_certificate_error_names_its_cause(server, tmp_path, monkeypatch, trusted, certificate, expected):
    enable_tls(server, tmp_path, **certificate)
    monkeypatch.setenv("SSL_CERT_FILE", trusted)
    with pytest.raises(SystemExit, match=expected):
        download(server, tmp_path)
    assert server.pauses == []


def test_error_names_strict_verification(server, tmp_path, monkeypatch):
    enable_tls(server, tmp_path, constraints="CA:TRUE")
    monkeypatch.setenv("SSL_CERT_FILE", "ca.pem")
    with pytest.raises(SystemExit, match=r"RFC 5280.*install Maven"):
        download(server, tmp_path)
