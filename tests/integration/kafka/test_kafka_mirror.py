"""jgo fetches a Kafka release and ZooKeeper, without Maven, from a small mirror on loopback."""

import asyncio
import base64
import hashlib
import os
import signal
import socket
import ssl
import subprocess
import sys
import threading
import zipfile
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit
from xml.etree import ElementTree

import pytest

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.jvm import java
from pytest_kcontroller.infra.jvm.fetchers import Maven
from pytest_kcontroller.infra.jvm.mirror import MIRROR_VARIABLE, Mirror
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
from pytest_kcontroller.infra.kafka.releases import artifacts
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from tests.tools.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

VERSION, LIBRARY = "2.8.2", "org.example:library:1.0"
LOGIN, IN_URL = "anna:s3cr@t", "anna:s3cr%40t"
FETCH = f"""
import asyncio
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
def test_fetch():
    asyncio.run(release_jars("{VERSION}", KafkaJarPaths.of()))
"""


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        server, file = self.server, self.server.root / urlsplit(self.path).path.lstrip("/")
        header, challenge = ("Proxy-Authorization", "Proxy") if server.proxy else ("Authorization", "WWW")
        status, body = (200, file.read_bytes()) if file.is_file() else (404, b"")
        if self.headers[header] != f"Basic {base64.b64encode(LOGIN.encode()).decode()}":
            status, body = 407 if server.proxy else 401, b""
        elif file.suffix == ".jar" and self.command == "GET":
            server.downloading.set()
            server.released.wait()
        self.send_response(status)
        self.send_header(f"{challenge}-Authenticate", 'Basic realm="Company repository"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body if self.command == "GET" else b"")

    do_HEAD = do_GET

    def log_message(self, format: str, *args: object) -> None: ...


class Server(ThreadingHTTPServer):
    """Serves `root` to a client that logs in. With `proxy`, it responds as a proxy in front of such a server."""

    def __init__(self, root: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.root, self.proxy = root, False
        self.downloading, self.released = threading.Event(), threading.Event()
        self.released.set()
        self.address = f"127.0.0.1:{self.server_port}"

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignores clients that were killed or that reject the certificate."""


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name in ("JAVA_HOME", "KCONTROLLER_JAVA", "KCONTROLLER_KAFKA_JARS", "SSL_CERT_FILE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PATH", str(tmp_path / "nothing"))
    monkeypatch.setenv("KCONTROLLER_KAFKA_CACHE", str(tmp_path / "the cache"))
    for artifact in (*artifacts(VERSION), *java._ZOOKEEPER_ARTIFACTS, LIBRARY):
        group, name, version = artifact.split(":")
        folder = tmp_path / "repository" / group.replace(".", "/") / name / version
        folder.mkdir(parents=True)
        needs = f"<dependency>{coordinates(LIBRARY)}<scope>runtime</scope></dependency>" * (artifact != LIBRARY)
        pom = f"<project>{coordinates(artifact)}<dependencies>{needs}</dependencies></project>"
        (folder / f"{name}-{version}.pom").write_text(pom)
        with zipfile.ZipFile(folder / f"{name}-{version}.jar", "w") as jar:
            jar.writestr("name", artifact)
    return tmp_path / "repository"


@pytest.fixture
def server(repository: Path) -> Iterator[Server]:
    with Server(repository) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        yield server
        server.released.set()
        server.shutdown()
        thread.join()


def coordinates(artifact: str) -> str:
    return "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>".format(*artifact.split(":"))


def fetch() -> list[str]:
    return sorted(jar.name for jar in asyncio.run(release_jars(VERSION, KafkaJarPaths.of())).glob("*.jar"))


JARS = ["kafka_2.13-2.8.2.jar", "library-1.0.jar", "slf4j-log4j12-1.7.25.jar"]


def test_https_mirror_with_a_private_authority(server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=mirror -addext subjectAltName=IP:127.0.0.1"
    command = [*request.split(), "-keyout", str(key), "-out", str(certificate)]
    subprocess.run(command, check=True, capture_output=True, env={"PATH": os.defpath})
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    monkeypatch.setenv(MIRROR_VARIABLE, f"https://{IN_URL}@{server.address}")
    with pytest.raises(EnvironmentFailure, match="certificate verify failed"):
        fetch()
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    assert fetch() == JARS


def install_maven(tmp_path, monkeypatch, script):
    maven = tmp_path / "bin" / "mvn"
    maven.parent.mkdir()
    maven.write_text(script)
    maven.chmod(0o755)
    monkeypatch.setenv("PATH", str(maven.parent))


@pytest.mark.parametrize("script", ["#!/bin/sh\nexit 1\n", "#!/no/such/shell\n"])
@pytest.mark.exhaustive
def test_jgo_replaces_a_broken_maven(script, repository, tmp_path, monkeypatch):
    install_maven(tmp_path, monkeypatch, script)
    monkeypatch.setenv(MIRROR_VARIABLE, repository.as_uri())
    assert fetch() == JARS


def test_jgo_does_not_bypass_mavens_mirror(server, tmp_path, monkeypatch):
    install_maven(tmp_path, monkeypatch, "#!/bin/sh\necho stale JAVA_HOME; exit 1\n")
    monkeypatch.delenv(MIRROR_VARIABLE, raising=False)
    monkeypatch.setenv("https_proxy", f"http://{server.address}")  # keeps a wrong request on this machine
    (tmp_path / "conf").mkdir()
    mirror = "<mirror><mirrorOf>*</mirrorOf></mirror>"
    (tmp_path / "conf/settings.xml").write_text(f"<settings><mirrors>{mirror}</mirrors></settings>")
    with pytest.raises(EnvironmentFailure, match=r"stale JAVA_HOME\n  jgo was not tried, because"):
        fetch()


@pytest.mark.exhaustive
def test_second_attempt_reuses_verified_files(server, repository, tmp_path, monkeypatch):
    install_maven(tmp_path, monkeypatch, "#!/bin/sh\necho stale JAVA_HOME; exit 1\n")
    monkeypatch.setenv(MIRROR_VARIABLE, f"http://{IN_URL}@{server.address}")
    last_jar = next(repository.rglob("library-1.0.jar"))
    hidden = last_jar.rename(tmp_path / "hidden")
    with pytest.raises(EnvironmentFailure, match=r"(?s)404.*stale JAVA_HOME"):
        fetch()
    assert KafkaJarPaths.of().installed() == []
    for file in [*repository.rglob("*.jar"), *repository.rglob("*.pom")]:
        file.unlink()
    hidden.rename(last_jar)
    assert fetch() == JARS
    assert not list(KafkaJarPaths.of().cache.glob("*.verified"))


def test_proxy_with_a_password(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    server.proxy = True
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setenv(MIRROR_VARIABLE, f"http://127.0.0.1:{closed.getsockname()[1]}")
        with pytest.raises(EnvironmentFailure, match="Connection refused"):
            fetch()
        monkeypatch.setenv("http_proxy", f"http://{IN_URL}@{server.address}")
        assert fetch() == JARS


@pytest.mark.parametrize(("state", "damage"), [("missing", Path.unlink), ("damaged", lambda jar: os.truncate(jar, 10))])
def test_a_jar_that_breaks_in_the_cache_is_fetched_again_or_named(state, damage, repository, tmp_path, monkeypatch):
    monkeypatch.setenv(MIRROR_VARIABLE, repository.as_uri())
    fetch()
    jar = KafkaJarPaths.of().find(VERSION) / "library-1.0.jar"
    content = jar.read_bytes()
    damage(jar)
    assert fetch() == JARS
    assert jar.read_bytes() == content

    damage(jar)
    next(repository.rglob("library-1.0.pom")).unlink()
    with pytest.raises(EnvironmentFailure, match=rf"library-1\.0\.jar is {state} in .* fetching it again failed"):
        fetch()
    with pytest.raises(EnvironmentFailure, match=rf"cannot run: library-1\.0\.jar is {state}"):
        asyncio.run(release_jars(VERSION, KafkaJarPaths(jars=jar.parent, cache=tmp_path)))


def test_missing_or_truncated_jar_installs_nothing(repository: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(MIRROR_VARIABLE, repository.as_uri())
    jar = next(repository.rglob("library-1.0.jar"))
    jar.write_bytes(jar.read_bytes()[:-30])
    with pytest.raises(EnvironmentFailure, match=r"library-1\.0\.jar is damaged"):
        fetch()
    jar.with_suffix(".pom").unlink()
    with pytest.raises(EnvironmentFailure, match=r"jgo exited with status 1; output:\n.*library-1\.0\.pom: .*No such"):
        fetch()
    assert KafkaJarPaths.of().installed() == []


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@pytest.mark.exhaustive
def test_interrupted_download_under_pytest(
    server: Server, number: signal.Signals, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(MIRROR_VARIABLE, f"http://{IN_URL}@{server.address}/")
    (tmp_path / "test_it.py").write_text(FETCH)
    server.released.clear()
    outside = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    command = [sys.executable, "-m", "pytest", "-c", os.devnull, "-p", "no:cacheprovider", "test_it.py"]
    cache = KafkaJarPaths.of().cache
    with subprocess.Popen(command, cwd=tmp_path, env=outside, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as run:
        assert server.downloading.wait(scaled(60))
        assert not [file for file in cache.rglob("*") if file.is_file() and b"s3cr" in file.read_bytes()]
        run.send_signal(number)
        printed = run.communicate(timeout=scaled(60))[1].decode()
    assert f"fetching Kafka {VERSION} with jgo from http://{server.address}/" in printed
    wait_until(lambda: all(path.is_file() or path.suffix == ".verified" for path in cache.iterdir()))
    server.released.set()
    assert fetch() == JARS


@pytest.mark.parametrize(
    "url", ["http://anna:s3cr3t@{}", "anna:s3cr3t@{}", "http://anna:1/s3cr3t@{}", "http://a:s3cr3t#@{}"]
)
def test_errors_omit_the_password(server: Server, url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(MIRROR_VARIABLE, url.format(server.address))
    with pytest.raises((UsageError, EnvironmentFailure), match=r"401: Unauthorized|is not the URL") as raised:
        fetch()
    assert "s3cr3t" not in str(raised.value)


@pytest.mark.parametrize("name", ["library-1.0.jar", "library-1.0.pom"])
def test_a_wrong_checksum_is_an_error(name: str, repository: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(MIRROR_VARIABLE, repository.as_uri())
    file = next(repository.rglob(name))
    file.with_name(f"{name}.sha1").write_text("0" * 40)
    with pytest.raises(EnvironmentFailure, match=f"{name}: the file does not match its SHA-1 checksum"):
        fetch()
    file.with_name(f"{name}.sha1").write_text(f"{hashlib.sha1(file.read_bytes()).hexdigest().upper()}  {name}\n")
    assert fetch() == JARS


@pytest.mark.parametrize(("no_proxy", "proxied"), [("", True), ("mirror:1", True), ("mirror:8081", False)])
@pytest.mark.exhaustive
def test_maven_gets_the_proxy_in_its_settings(no_proxy, proxied, repository, tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("https_proxy", f"http://{IN_URL}@proxy:3128")
    monkeypatch.setenv("no_proxy", no_proxy)
    _, env = Maven(Path("mvn")).prepare([LIBRARY], tmp_path, Mirror("https://mirror:8081/", "", ""))
    settings = (tmp_path / "settings.xml").read_text()
    proxies = [
        (each.findtext("host"), each.findtext("port")) for each in ElementTree.fromstring(settings).iter("proxy")
    ]
    assert proxies == [("proxy", "3128")] * proxied
    assert ("s3cr@t" in env.values()) == proxied
    assert "s3cr" not in settings


@pytest.mark.exhaustive
def test_zookeeper_is_downloaded_only_if_no_other_source_has_it(repository, tmp_path, monkeypatch) -> None:
    monkeypatch.delenv(java.ZOOKEEPER_HOME, raising=False)
    monkeypatch.setenv(MIRROR_VARIABLE, (tmp_path / "empty").as_uri())
    asyncio.run(java.fetch_zookeeper())
    assert not KafkaJarPaths.of().cache.exists()

    monkeypatch.setitem(sys.modules, "pyspark", None)
    monkeypatch.setattr(java, "DEBIAN", tmp_path)
    assert java.zookeeper_version() == java.ZOOKEEPER_RELEASE  # the check that can skip a test downloads nothing
    with pytest.raises(EnvironmentFailure, match=rf"(?s)cannot fetch ZooKeeper .*{java.ZOOKEEPER_HOME}"):
        asyncio.run(EmbeddedZooKeeper.start(tmp_path / "zk", log=tmp_path / "log"))

    monkeypatch.setenv(MIRROR_VARIABLE, repository.as_uri())
    asyncio.run(java.fetch_zookeeper())
    jars = [jar.name for jar in java.classpath_jars(java.zookeeper_classpath())]
    assert f"zookeeper-{java.ZOOKEEPER_RELEASE}.jar" in jars
    assert KafkaJarPaths.of().installed() == []
