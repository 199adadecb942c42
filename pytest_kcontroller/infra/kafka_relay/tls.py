"""Ends the clients' TLS, and starts it again towards the broker, which still decides whom it accepts."""

import os
import ssl
from asyncio import StreamWriter
from typing import Any, BinaryIO

_CLIENT_AUTH = {"none": ssl.CERT_NONE, "requested": ssl.CERT_OPTIONAL, "required": ssl.CERT_REQUIRED}


class Tls:
    """The TLS of one broker, which clients reach at `host`. The certificates, and the keys beside them, are PEM texts."""

    def __init__(self, host: str, authority: str, server: str, client: str, client_auth: str) -> None:
        self._host = host
        self.server = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cadata=authority)
        self.server.verify_mode = _CLIENT_AUTH[client_auth]
        _load_key(self.server, server)
        self._anonymous = ssl.create_default_context(cadata=authority)
        self._as_user = ssl.create_default_context(cadata=authority)
        _load_key(self._as_user, client)

    def towards_broker(self, client: StreamWriter) -> dict[str, Any]:
        """Returns arguments of `open_connection`. The broker sees the user's certificate only if the client showed it."""
        context = self._as_user if client.get_extra_info("peercert") else self._anonymous
        return {"ssl": context, "server_hostname": self._host}


def _load_key(context: ssl.SSLContext, pem: str) -> None:
    """OpenSSL needs paths. These are pipes, so no kill can leave the key behind."""
    with _piped(pem) as certificate, _piped(pem) as key:
        context.load_cert_chain(f"/dev/fd/{certificate.fileno()}", f"/dev/fd/{key.fileno()}")


def _piped(text: str) -> BinaryIO:
    reader, writer = os.pipe()
    with os.fdopen(writer, "w") as pipe:
        pipe.write(text)
    return os.fdopen(reader, "rb")
