"""The one user of a cluster with `security`: its password, and the authority that issues the certificates."""

from __future__ import annotations

import base64
import hashlib
import hmac
import secrets
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from pytest_kcontroller.masking import add_secret

if TYPE_CHECKING:
    import trustme

USER = "app"
SCRAM_MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")
MECHANISMS = ("PLAIN", *SCRAM_MECHANISMS)
SCRAM_ITERATIONS = 4096


class KeyPair(NamedTuple):
    """Both are in PEM format."""

    key: str
    certificate: str


class Credentials:
    """They are new for each cluster, and are masked in logs and messages."""

    @cached_property
    def password(self) -> str:
        password = secrets.token_hex(16)
        add_secret(password)
        return password

    @cached_property
    def _authority(self) -> trustme.CA:
        import trustme

        return trustme.CA()

    @property
    def authority_certificate(self) -> str:
        return self._authority.cert_pem.bytes().decode()

    def issue(self, name: str) -> KeyPair:
        """`name` is an address or a user. Kafka reads only keys in PKCS #8, which trustme does not write."""
        from cryptography.hazmat.primitives import serialization

        leaf = self._authority.issue_cert(name, common_name=name)
        key = serialization.load_pem_private_key(leaf.private_key_pem.bytes(), password=None)
        pem = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        return KeyPair(pem.decode(), leaf.cert_chain_pems[0].bytes().decode())

    def salted(self, mechanism: str) -> str:
        """Returns the user's SCRAM credential as ZooKeeper stores it (RFC 5802; Kafka's ScramCredentialUtils)."""
        digest = mechanism.removeprefix("SCRAM-").replace("-", "").lower()
        salt = secrets.token_bytes(16)
        salted = hashlib.pbkdf2_hmac(digest, self.password.encode(), salt, SCRAM_ITERATIONS)
        parts = {
            "salt": salt,
            "stored_key": hashlib.new(digest, hmac.digest(salted, b"Client Key", digest)).digest(),
            "server_key": hmac.digest(salted, b"Server Key", digest),
        }
        fields = [f"{name}={base64.b64encode(value).decode()}" for name, value in parts.items()]
        return ",".join([*fields, f"iterations={SCRAM_ITERATIONS}"])
