"""A TCP relay to ZooKeeper that can block traffic and lets an observer read it.

The `zookeeper` fixture blocks traffic to let a session expire. Observers track the sessions of nodes (cluster/) and of
programs behind `zk_proxy` (infra/zk_proxy).
"""

import asyncio
from collections.abc import Callable

from pytest_kcontroller.infra.zookeeper.access import PLAIN, Access, Streams
from pytest_kcontroller.infra.zookeeper.four_letter_words import NOT_SERVING
from pytest_kcontroller.model.cluster import Address

LOOPBACK = "127.0.0.1"


class ConnectionObserver:
    """Observes one relayed connection. This base class does nothing."""

    def from_client(self, data: bytes) -> None:
        """Called with data from the client, before it is forwarded."""

    def from_server(self, data: bytes) -> None:
        """Called with data from ZooKeeper, before it is forwarded."""

    async def wait_passable(self) -> None:
        """Awaited before each chunk is forwarded, in either direction."""

    def end(self) -> None:
        """Called when the connection has closed."""


class Relay:
    """Listens on a free port of `host` and forwards connections to `target`.

    `observer` creates an observer for each connection. If `access` has TLS, the relay adds it; clients connect in plain
    text. `standalone` means that `target` is the only server; clients are then kept off it while it restarts.
    """

    def __init__(
        self,
        target: Address,
        observer: Callable[[], ConnectionObserver] = ConnectionObserver,
        *,
        access: Access = PLAIN,
        host: str = LOOPBACK,
        standalone: bool = False,
    ) -> None:
        self._standalone = standalone
        self._host = host
        self._target = target
        self._observer = observer
        self._access = access
        self._open = asyncio.Event()
        self._open.set()
        self._rejecting = False
        self._target_down = False
        self._server: asyncio.Server | None = None
        self._connections: list[asyncio.Task[None]] = []

    async def start(self) -> Address:
        self._server = await asyncio.start_server(self._accept, self._host, 0)
        host, port = self._server.sockets[0].getsockname()[:2]
        return Address(host, port)

    def cut(self) -> None:
        """Blocks traffic in both directions. Connections stay open, and new ones are accepted."""
        self._open.clear()

    def reject_connections(self) -> None:
        """Closes all connections, and new ones on arrival, so that clients fail over to another server."""
        self._rejecting = True
        for connection in self._connections:
            connection.cancel()

    def heal(self) -> None:
        """Reverts `cut` and `reject_connections`. Blocked data is delivered."""
        self._rejecting = False
        self._open.set()

    async def stop(self) -> None:
        if self._server is not None:
            self._server.close()
        connections = list(self._connections)
        for connection in connections:
            connection.cancel()
        await asyncio.gather(*connections, return_exceptions=True)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        if self._rejecting:
            writer.close()
            return
        self._connections.append(task)
        observer = self._observer()
        try:
            await self._open.wait()
            try:
                target_reader, target_writer = await self._connect()
            except OSError:
                return
            pumps = [
                asyncio.ensure_future(self._pump(reader, target_writer, observer, observer.from_client)),
                asyncio.ensure_future(self._pump(target_reader, writer, observer, observer.from_server)),
            ]
            try:
                await asyncio.gather(*pumps)
            except OSError:
                pass
            finally:
                for pump in pumps:
                    pump.cancel()
                target_writer.close()
        except asyncio.CancelledError:
            pass  # only this class cancels the task, and asyncio would log the error
        finally:
            self._connections.remove(task)
            writer.close()
            observer.end()

    async def _connect(self) -> Streams:
        """Connects to the server. Raises OSError if it is down, or is standalone and has not finished restarting.

        A starting server closes its clients' connections. For a few milliseconds, a standalone one fails to do so, and
        never responds on them either (ZOOKEEPER-5051). Such a client would wait until its session has expired.
        A restart is noticed only if a connection failed while the server was down.
        """
        try:
            if self._standalone and self._target_down:
                await self._check_serving()
            self._target_down = False
            return await self._access.open(self._target)
        except OSError:
            self._target_down = True
            raise

    async def _check_serving(self) -> None:
        reader, writer = await self._access.open(self._target)
        try:
            writer.write(b"srvr")
            if await reader.readline() == NOT_SERVING:
                raise ConnectionRefusedError(f"{self._target} does not serve clients yet")
        finally:
            writer.close()

    async def _pump(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        observer: ConnectionObserver,
        notify: Callable[[bytes], None],
    ) -> None:
        """Forwards one direction. End of file closes both directions, as ZooKeeper's protocol expects."""
        while data := await reader.read(65536):
            notify(data)
            await self._open.wait()
            await observer.wait_passable()
            writer.write(data)
            await writer.drain()
        await self._open.wait()
        raise ConnectionResetError("one end has closed")
