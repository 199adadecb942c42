"""Diagnoses why a server grants no session.

To a client waiting for a session, a closed port, a full server, a TLS-only server and a proxy without an upstream all
look the same.
"""

import asyncio
import contextlib
import os
import ssl

import psutil

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.access import PLAIN, Access, connect_request
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.utils.text import printable

PROBE_TIMEOUT_S = 1.0
TLS_TIMEOUT_S = 3.0
"""The timeout of a TLS handshake."""
MAX_BYTES = 1024


async def diagnose_no_session(server: Address, access: Access = PLAIN) -> str:
    """Probes the server for a few seconds at most and returns a description of the problem."""
    try:
        greeting = await _exchange(server, PLAIN, b"")
    except OSError as error:
        return f"cannot connect: {error.strerror or 'timed out'}"
    if greeting == b"":
        return (
            "the server closes connections immediately: it is a ZooKeeper at its limit (maxClientCnxns; this process has "
            f"{_count_connections(server)} connections to it), or a proxy without an upstream"
        )
    if access.tls is None:
        if await _speaks_tls(server):
            return "the server requires TLS, which is not configured (set kc_zookeeper_ca, kc_zookeeper_cert)"
    elif (problem := await _tls_problem(server, access)) is not None:
        return problem
    with contextlib.suppress(OSError):
        if state := await _exchange(server, access, b"srvr"):
            return f"the server's response to srvr is: {printable(state.decode(errors='replace').splitlines()[0])}"
        response = await _exchange(server, access, connect_request(10_000))
        if response is None:
            return "the server accepts connections but does not respond"
        if response == b"":
            return "the server closes the connection on a session request"
        return f"the response is not from ZooKeeper: {printable(repr(response[:40]))}"
    return "connections to the server fail"


async def _tls_problem(server: Address, access: Access) -> str | None:
    """Returns why TLS with the server fails, or None if it works."""
    try:
        async with within(scaled(TLS_TIMEOUT_S)):
            reader, writer = await access.open(server)
    except ssl.SSLCertVerificationError as problem:
        return f"the server's certificate is not trusted: {problem.verify_message} (check kc_zookeeper_ca)"
    except OSError, TimeoutError:
        if await _speaks_tls(server):
            return "the server rejects the TLS handshake (set kc_zookeeper_cert to a client certificate that it trusts)"
        return "the server does not use TLS, but kc_zookeeper_ca is set"
    try:  # TLS 1.3 reports a missing client certificate only after the handshake
        async with within(scaled(TLS_TIMEOUT_S)):
            writer.write(b"srvr")
            await reader.read(MAX_BYTES)
    except ssl.SSLError as error:
        reason = (error.reason or "").lower().replace("_", " ")
        return f"the client certificate is missing or was rejected: {reason} (check kc_zookeeper_cert)"
    except OSError, TimeoutError:
        pass
    finally:
        writer.transport.abort()
    return None


async def _exchange(server: Address, access: Access, request: bytes) -> bytes | None:
    """Returns the first bytes of the response: empty on close, None on timeout. Raises OSError if it cannot connect."""
    async with within(scaled(PROBE_TIMEOUT_S)) as connecting:
        reader, writer = await access.open(server)
        connecting.reschedule(None)
    try:
        async with within(scaled(PROBE_TIMEOUT_S)):
            writer.write(request)
            return await reader.read(MAX_BYTES)
    except TimeoutError:
        return None
    except OSError:  # connection reset
        return b""
    finally:
        writer.close()


async def _speaks_tls(server: Address) -> bool:
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    try:
        async with within(scaled(TLS_TIMEOUT_S)):
            _, writer = await asyncio.open_connection(server.host, server.port, ssl=context)
    except ssl.SSLError as failed:  # a demand for a client certificate or another version is still TLS
        return failed.reason not in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "UNEXPECTED_EOF_WHILE_READING")
    except OSError, TimeoutError:
        return False
    writer.transport.abort()
    return True


def _count_connections(server: Address) -> int:
    """Returns the number of connections from this process to the server's port."""
    try:
        connections = psutil.Process(os.getpid()).net_connections("tcp")
    except psutil.Error:
        return 0
    return sum(
        1
        for connection in connections
        if connection.raddr and connection.raddr[1] == server.port and connection.status == "ESTABLISHED"
    )
