"""Closes another client's ZooKeeper session by resuming it with its id and password.

ZooKeeper logs such a closeSession with a client's cxid, whereas a session that expires has cxid 0. This module writes
jute records directly, because a full client would start pinging and retrying in the other client's session.
"""

import asyncio
import contextlib
from collections.abc import Sequence

from kazoo.protocol.serialization import CloseInstance, Connect, int_int_struct

from pytest_kcontroller.errors import EnvironmentFailure, SessionEndedError
from pytest_kcontroller.infra.zookeeper.access import PLAIN, Access, connect_request, frame, read_frame
from pytest_kcontroller.infra.zookeeper.server import find_serving
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within

XID = 2**31 - 1
"""A server matches a commit to a pending request by session and xid, so the close must not share one with the owner."""
RETRY_S = 0.01


async def close_session(
    server: Address,
    session_id: int,
    password: bytes,
    *,
    timeout_s: float,
    access: Access = PLAIN,
    peers: Sequence[Address] = (),
) -> None:
    """Closes a session. Raises EnvironmentFailure if it has already ended, or after `timeout_s`.

    Resuming a session makes ZooKeeper close its previous connection (ZooKeeperServer.processConnectRequest,
    CLIENT_RECONNECT). The owner then resumes it too, and may be faster than the closeSession. In that case this
    connection closes without a response, and the attempt is repeated.

    A server that is cut off from its ensemble also closes the connection. A repeated attempt may use one of `peers`.
    """
    where = f"session {session_id:#x} at {server}"
    retried = False
    try:
        async with within(timeout_s):
            while True:
                try:
                    resumed = await _resume_and_close(server, session_id, password, access)
                except asyncio.IncompleteReadError:
                    retried = True
                    await asyncio.tasks.sleep(RETRY_S)
                    others = [peer for peer in peers if peer != server]
                    server = await find_serving([server, *others], access=access)
                    continue
                if not resumed and not retried:
                    raise SessionEndedError("the session had already ended", where=where)
                return
    except TimeoutError:
        raise EnvironmentFailure(f"could not close the session within {timeout_s:g} s", where=where) from None
    except OSError as error:
        raise EnvironmentFailure(f"could not close the session: {error}", where=where) from None


async def can_resume(
    server: Address, session_id: int, password: bytes, *, timeout_s: float, access: Access = PLAIN
) -> bool:
    """Returns whether the session can be resumed, which disconnects its owner. Raises EnvironmentFailure on timeout."""
    where = f"session {session_id:#x} at {server}"
    try:
        async with within(timeout_s):
            while True:
                with contextlib.suppress(asyncio.IncompleteReadError, ConnectionResetError):
                    reader, writer = await access.open(server)
                    try:
                        writer.write(connect_request(10_000, session_id, password))
                        response, _ = Connect.deserialize(await read_frame(reader), 0)
                        return response.time_out > 0
                    finally:
                        writer.transport.abort()
                await asyncio.tasks.sleep(RETRY_S)  # the owner was faster; see close_session
    except TimeoutError:
        raise EnvironmentFailure(
            f"could not check within {timeout_s:g} s whether the session is alive", where=where
        ) from None
    except OSError as error:
        raise EnvironmentFailure(f"could not check whether the session is alive: {error}", where=where) from None


async def _resume_and_close(server: Address, session_id: int, password: bytes, access: Access) -> bool:
    """Resumes and closes a session, pipelining both requests to beat the owner. Returns False if there is no such
    session.

    Raises IncompleteReadError if the connection closes before the response; the close may have succeeded anyway.
    """
    reader, writer = await access.open(server)
    close = frame(int_int_struct.pack(XID, CloseInstance.type))
    sasl = access.identity if access.identity is not None and access.identity.scheme == "sasl" else None
    try:
        writer.write(connect_request(10_000, session_id, password) + (b"" if sasl else close))
        response, _ = Connect.deserialize(await read_frame(reader), 0)
        if response.time_out <= 0:
            return False
        if sasl is not None:  # the server may require authentication first (enforce.auth.schemes)
            await sasl.authenticate((reader, writer))
            writer.write(close)
        await read_frame(reader)
        return True
    except ConnectionResetError as reset:  # like end of file, but the server left some data unread
        raise asyncio.IncompleteReadError(b"", None) from reset
    finally:
        writer.close()
