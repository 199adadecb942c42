"""How to connect to ZooKeeper servers: addresses, TLS and authentication."""

import asyncio
import contextlib
import importlib
import importlib.util
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from kazoo.protocol.serialization import SASL, Auth, CloseInstance, Connect, ReplyHeader, int_int_struct, int_struct
from kazoo.security import ACL, OPEN_ACL_UNSAFE, Id

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, UsageError
from pytest_kcontroller.model.cluster import Address

SASL_HOST = "zk-sasl-md5"
"""The server name that ZooKeeper always uses in DIGEST-MD5 (SecurityUtils)."""
AUTH_XID = -4
SESSION_MS = 10_000
ALL = 31
"""All ACL permissions."""
TLS_SHUTDOWN_S = 0.05
"""How long a closed TLS connection waits for the server's close_notify. ZooKeeper sends none, and keeps the connection until
the socket is closed."""


class _Hidden(str):
    """A string whose repr hides it, because kazoo logs credentials at level DEBUG."""

    __slots__ = ()

    def __repr__(self) -> str:
        return "'(hidden)'"


Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass(frozen=True, slots=True)
class Identity:
    """A ZooKeeper user. `digest` is ZooKeeper's own scheme, which accepts any name; `sasl` is DIGEST-MD5."""

    scheme: Literal["digest", "sasl"]
    user: str
    password: str = field(repr=False)

    def __post_init__(self) -> None:
        """Raises MissingExtraError if SASL is not installed."""
        if self.scheme == "sasl" and importlib.util.find_spec("puresasl") is None:
            raise MissingExtraError("SASL", "sasl")

    @property
    def kazoo(self) -> dict[str, Any]:
        """The keyword arguments for KazooClient."""
        if self.scheme == "digest":
            return {"auth_data": [("digest", _Hidden(f"{self.user}:{self.password}"))]}
        return {"sasl_options": {"mechanism": "DIGEST-MD5", "username": self.user, "password": self.password}}

    async def authenticate(self, streams: Streams) -> None:
        """Authenticates on a connection that has a session. Raises EnvironmentFailure if ZooKeeper rejects the user."""
        if self.scheme == "digest":
            await _request(streams, AUTH_XID, Auth(0, "digest", f"{self.user}:{self.password}"))
            return
        client = importlib.import_module("puresasl.client").SASLClient(
            SASL_HOST, service="zookeeper", mechanism="DIGEST-MD5", username=self.user, password=self.password
        )
        challenge = None
        xid = 0
        while not client.complete:
            response = client.process(challenge)
            if client.complete and not response:
                return
            xid += 1
            challenge, _ = SASL.deserialize(await _request(streams, xid, SASL(response or b"")), 0)


async def _request(streams: Streams, xid: int, request: Auth | SASL) -> bytes:
    """Sends an authentication request and returns the body of the response."""
    reader, writer = streams
    writer.write(frame(int_int_struct.pack(xid, request.type) + bytes(request.serialize())))
    response = await read_frame(reader)
    header, offset = ReplyHeader.deserialize(response, 0)
    if header.err:
        raise EnvironmentFailure(f"ZooKeeper rejected the user (error {header.err})")
    return response[offset:]


@dataclass(frozen=True, slots=True)
class Access:
    """TLS settings (None: plain text) and identity. `on_open` is called with the local address of each new connection."""

    tls: ssl.SSLContext | None = None
    identity: Identity | None = None
    on_open: Callable[[Address], None] | None = None

    async def open(self, server: Address) -> Streams:
        """Opens a connection. Raises OSError, or its subclass ssl.SSLError if the TLS handshake fails."""
        shutdown_s = None if self.tls is None else TLS_SHUTDOWN_S
        reader, writer = await asyncio.open_connection(
            server.host, server.port, ssl=self.tls, ssl_shutdown_timeout=shutdown_s
        )
        if self.on_open is not None:
            self.on_open(Address(*writer.get_extra_info("sockname")[:2]))
        return reader, writer

    @property
    def kazoo(self) -> dict[str, Any]:
        """The keyword arguments for KazooClient. They omit TLS, which a relay handles."""
        return {} if self.identity is None else self.identity.kazoo


PLAIN = Access()


async def check_identity(server: Address, access: Access) -> None:
    """Raises EnvironmentFailure if SASL rejects the user, which kazoo would not report. Passes if there is no session."""
    if access.identity is None or access.identity.scheme != "sasl":
        return
    try:
        streams = await access.open(server)
        try:
            streams[1].write(connect_request(SESSION_MS))
            await read_frame(streams[0])
            with contextlib.suppress(asyncio.IncompleteReadError):
                await access.identity.authenticate(streams)
                streams[1].write(frame(int_int_struct.pack(1, CloseInstance.type)))
                await read_frame(streams[0])
                return
            raise EnvironmentFailure("ZooKeeper closed the connection during authentication")
        finally:
            streams[1].transport.abort()
    except OSError, asyncio.IncompleteReadError:
        return


def tls_context(
    ca: Path | None, cert: Path | None = None, key: Path | None = None, password: str | None = None
) -> ssl.SSLContext:
    """Returns a client TLS context; with `ca` None it trusts the system's CAs. Raises UsageError for an unreadable file."""
    try:
        context = ssl.create_default_context(cafile=None if ca is None else str(ca))
    except (OSError, ssl.SSLError) as error:
        raise UsageError(f"cannot read CA certificates: {error}", where=str(ca), hint="use a PEM file") from None
    if cert is not None:
        try:
            context.load_cert_chain(cert, key, lambda: password or "")
        except (OSError, ssl.SSLError) as error:
            where = f"{cert}, {key}" if key else str(cert)
            message = f"cannot read the client certificate and its key: {error}"
            raise UsageError(
                message, where=where, hint="use PEM files, and put the key's password in KC_ZOOKEEPER_KEY_PASSWORD"
            ) from None
    return context


@dataclass(frozen=True, slots=True)
class ZooKeeperTarget:
    """A ZooKeeper server or ensemble, and the path on it that tests may use."""

    members: tuple[Address, ...]
    chroot: str = ""
    """Empty, or an existing path such as `/a/b`."""
    access: Access = PLAIN
    creator_only: bool = False
    """Whether znodes that tests create are restricted to their user (ACL `auth`) instead of open to all."""

    def __str__(self) -> str:
        return f"{self.hosts}{self.chroot}"

    @property
    def hosts(self) -> str:
        return ",".join(map(str, self.members))

    @property
    def acl(self) -> list[ACL]:
        return [ACL(ALL, Id("auth", ""))] if self.creator_only else OPEN_ACL_UNSAFE


def frame(body: bytes | bytearray) -> bytes:
    return bytes(int_struct.pack(len(body)) + body)


async def read_frame(reader: asyncio.StreamReader) -> bytes:
    """Reads one frame. Raises IncompleteReadError if the connection closes, ConnectionError if the peer is not ZooKeeper."""
    (length,) = int_struct.unpack(await reader.readexactly(int_struct.size))
    if length < 0:
        raise ConnectionError(f"the server is not ZooKeeper: it sent a frame length of {length}")
    return await reader.readexactly(length)


def connect_request(timeout_ms: int, session_id: int = 0, password: bytes = b"\0" * 16) -> bytes:
    """Returns the first frame of a connection. `session_id` may be signed or unsigned; 0 requests a new session."""
    signed = session_id - (1 << 64) if session_id >= 1 << 63 else session_id
    return frame(Connect(0, 0, timeout_ms, signed, password, False).serialize())
