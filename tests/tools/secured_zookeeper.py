"""A real ZooKeeper with authentication: mutual TLS (certificates created by openssl) and SASL digest."""

import subprocess
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from pytest_kcontroller.infra.zookeeper.ports import ReservedPort
from pytest_kcontroller.model.cluster import Address

USERS = {"alice": "in-wonderland", "bob": "builder"}
PROVIDER = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
STRICT = ("enforce.auth.enabled=true", "enforce.auth.schemes=sasl")
TLS_PORT = "secureClientPort"


@dataclass(frozen=True)
class Certificates:
    """PEM files. A client needs `ca`, `cert` and `key`; `server` holds the server's certificate and key."""

    ca: Path
    cert: Path
    key: Path
    server: Path


def make_certificates(directory: Path) -> Certificates:
    """Creates self-signed certificates for the server (127.0.0.1) and a client. Each side trusts the other's."""
    server_cert, server_key = _pair(directory, "server", "-addext", "subjectAltName=IP:127.0.0.1")
    cert, key = _pair(directory, "client")
    both = directory / "server-with-key.pem"
    both.write_text(server_cert.read_text() + server_key.read_text())
    return Certificates(server_cert, cert, key, both)


def _pair(directory: Path, name: str, *extra_arguments: str) -> tuple[Path, Path]:
    cert, key = directory / f"{name}.pem", directory / f"{name}.key"
    files = ("-out", str(cert), "-keyout", str(key))
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", f"/CN={name}"]
    subprocess.run([*command, *files, *extra_arguments], check=True, capture_output=True, timeout=scaled(60))
    return cert, key


async def start_secured(directory: Path, certificates: Certificates, *config: str) -> tuple[EmbeddedZooKeeper, Address]:
    """Returns the server, whose `address` is plaintext, and its TLS address. `config` holds extra zoo.cfg lines."""
    port = ReservedPort()
    jaas = directory / "jaas.conf"
    users = " ".join(f'user_{user}="{password}"' for user, password in USERS.items())
    jaas.write_text(f"Server {{ org.apache.zookeeper.server.auth.DigestLoginModule required {users}; }};")
    lines = (
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
        f"{TLS_PORT}={port.number}",
        "secureClientPortAddress=127.0.0.1",
        f"ssl.keyStore.location={certificates.server}",
        f"ssl.trustStore.location={certificates.cert}",
        "ssl.clientAuth=need",
        PROVIDER,
    )
    try:
        server = await EmbeddedZooKeeper.start(
            directory / "zookeeper",
            log=directory / "zookeeper.log",
            config=(*lines, *config),
            jvm=(f"-Djava.security.auth.login.config={jaas}",),
        )
    finally:
        port.release()
    return server, Address("127.0.0.1", port.number)
