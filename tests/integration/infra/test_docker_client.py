"""Choosing an engine and pulling images, against a mock engine: a real one cannot be made to fail a pull halfway."""

import hashlib
import json
import shutil
import socketserver
import ssl

import pytest

from pytest_kcontroller.cluster.hosts.docker.image import image_name
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.container_supervisor import get_image
from pytest_kcontroller.infra.docker.containers import ContainerSpec, engine
from tests.tools.mock_engine import VERSION, MockEngine, on_unix_socket, serving
from tests.tools.secured_zookeeper import make_certificates

pytest.importorskip("docker")

CONTEXT_ID = hashlib.sha256(b"mine").hexdigest()
DISK_FULL = "write /var/lib/docker/tmp/GetImageBlob: no space left on device"


class FullEngine(MockEngine):
    """An engine that has no images and no disk space."""

    def do_GET(self):
        if self.path.endswith("/version"):
            self.respond(200, VERSION)
        else:
            self.respond(404, {"message": "No such image"})

    def do_POST(self):
        self.respond(200, {"status": "Pulling fs layer"}, {"errorDetail": {"message": DISK_FULL}, "error": DISK_FULL})


@pytest.fixture
def mock_url():
    with on_unix_socket(FullEngine) as url:
        yield url


@pytest.fixture
def use_context(tmp_path, monkeypatch):
    """Does what `docker context create` and `docker context use` do."""

    def use(url):
        meta = tmp_path / "contexts" / "meta" / CONTEXT_ID / "meta.json"
        meta.parent.mkdir(parents=True)
        endpoint = {"Host": url, "SkipTLSVerify": False}
        meta.write_text(json.dumps({"Name": "mine", "Metadata": {}, "Endpoints": {"docker": endpoint}}))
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


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    if shutil.which("openssl") is None:
        pytest.skip("needs openssl to create a certificate")
    return make_certificates(tmp_path_factory.mktemp("certificates"))


@pytest.fixture
def tls_url(certificates):
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates.cert)
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_cert_chain(certificates.server)
    server = socketserver.TCPServer(("127.0.0.1", 0), FullEngine)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    with serving(server):
        yield f"tcp://127.0.0.1:{server.server_address[1]}"


@pytest.fixture(params=["variables", "context"])
def cert_path(request, tls_url, certificates, use_context, tmp_path, monkeypatch):
    """Chooses the TLS engine, and returns the directory with the client's certificates."""
    directory = tmp_path / "contexts" / "tls" / CONTEXT_ID / "docker"
    directory.mkdir(parents=True)
    for name in ("ca", "cert", "key"):
        shutil.copy(getattr(certificates, name), directory / f"{name}.pem")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    if request.param == "context":
        use_context(tls_url)
    else:
        monkeypatch.setenv("DOCKER_HOST", tls_url)
        monkeypatch.setenv("DOCKER_TLS_VERIFY", "1")
        monkeypatch.setenv("DOCKER_CERT_PATH", str(directory))
    return directory


@pytest.mark.parametrize("variable", ["REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"])
def test_a_ca_bundle_does_not_replace_the_engines_ca(variable, cert_path, certificates, monkeypatch):
    monkeypatch.setenv(variable, str(certificates.cert))
    with engine() as client:
        assert client.version()["Version"] == "mock"


def test_an_engine_that_its_ca_does_not_verify_is_rejected(cert_path, certificates, tls_url):
    shutil.copy(certificates.cert, cert_path / "ca.pem")
    with pytest.raises(EnvironmentFailure, match="CERTIFICATE_VERIFY_FAILED") as caught, engine():
        pass
    assert caught.value.where == tls_url
    assert "ca.pem" in caught.value.hint
