"""Diagnosing a server that grants no session: unreachable, full, TLS-only, silent, or not ZooKeeper."""

import asyncio
import shutil
import ssl
import subprocess
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from pytest_kcontroller.infra.zookeeper.diagnosis import diagnose_no_session
from pytest_kcontroller.model.cluster import Address
from tests.tools.tiers import exhaustive

Serve = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


def diagnose(serve: Serve, context: ssl.SSLContext | None = None) -> str:
    """Returns the diagnosis of a server that handles connections with `serve`."""

    async def main() -> str:
        async def served(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            try:
                await serve(reader, writer)
            finally:
                writer.close()

        server = await asyncio.start_server(served, "127.0.0.1", 0, ssl=context)
        async with server:
            return await diagnose_no_session(Address(*server.sockets[0].getsockname()))

    return asyncio.run(main())


async def close(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Closes immediately, like a ZooKeeper at its connection limit or a proxy without an upstream."""


async def stay_silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while await reader.read(100):
        pass


async def speak_http(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.read(100)
    writer.write(b"HTTP/1.1 400 Bad Request\r\n")


async def not_serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    if await reader.read(100) == b"srvr":
        writer.write(b"This ZooKeeper instance is not currently serving requests\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("serve", "expected"),
    [
        (
            close,
            "the server closes connections immediately: it is a ZooKeeper at its limit (maxClientCnxns; this process has",
        ),
        exhaustive(stay_silent, "the server accepts connections but does not respond"),
        (speak_http, "the server's response to srvr is: HTTP/1.1 400 Bad Request"),
        (not_serve, "the server's response to srvr is: This ZooKeeper instance is not currently serving requests"),
    ],
)
def test_diagnosis_describes_the_behaviour(serve: Serve, expected: str) -> None:
    assert diagnose(serve).startswith(expected)


def test_closed_port() -> None:
    assert asyncio.run(diagnose_no_session(Address("127.0.0.1", 1))).startswith("cannot connect: ")


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("openssl") is None, reason="needs openssl to create a certificate")
def test_tls_only_server(tmp_path: Path) -> None:
    command = [
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=x",
        "-keyout",
        "key",
        "-out",
        "pem",
    ]
    subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "pem", tmp_path / "key")
    assert diagnose(stay_silent, context).startswith("the server requires TLS, which is not configured")
