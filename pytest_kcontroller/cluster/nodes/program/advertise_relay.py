"""Listens on the advertised addresses of all nodes, and sends each connection over the link from its source.

    python -m [this module] ROUTE_TABLE_FILE

It prints `{"ready": true}` once it is listening. If it cannot route connections, it prints why and exits with status 1.

    node 0 -> advertised address of node 1 -> proxy of link 0-1 -> relay address of node 1 -> listen address of node 1

This process has both ends of the link (see tunnel.py), and responds to probes in place of peer_relay.py. A connection
from the target itself or from a client goes straight to the listen address.

A connection that its process has already closed has no known source. It is delivered only while no link to the target
has a fault, so that it cannot pass a cut.

Unlike on a real network, a connection to a node that is down is accepted and then reset, and one over a cut link stays
silent. The tunnel adds 2 bytes to each connection and to each chunk of data, which `limit_data` and `bandwidth` count.
"""

import asyncio
import json
import signal
import sys
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

from pytest_kcontroller.cluster.nodes.program.peer_relay import PROBE_MARKER, PROBE_SERVICE, keep_current_task, reset
from pytest_kcontroller.cluster.nodes.program.route_table import RouteTable
from pytest_kcontroller.cluster.nodes.program.sources import Source, SourceFinder
from pytest_kcontroller.cluster.nodes.program.tunnel import PORT, Connection, carry, splice
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.real import SocketStream
from pytest_kcontroller.wire.server import serve

if sys.platform != "win32":
    import resource

LAUNCH_POLL_S = 0.005
MAX_DROPPED = 5
"""How many connections of unknown source may lose their data in a run. A kill can cause one; more are a pattern."""


class AdvertiseRelay:
    def __init__(self, table: Callable[[], RouteTable]) -> None:
        self._table = table
        self._dropped = 0
        self._nodes = table().nodes
        self._finder = SourceFinder()
        self.stopped: asyncio.Future[str | None] = asyncio.get_running_loop().create_future()
        """Its result is the error message, if there is one."""

    def stop(self, error: str | None = None) -> None:
        if not self.stopped.done():
            self.stopped.set_result(error)

    async def start(self) -> list[asyncio.Server]:
        servers = []
        for node, addresses in self._nodes.items():
            servers.append(await self._listen(addresses.relay, partial(self._from_link, node)))
            for port, address in enumerate(addresses.advertised):
                servers.append(await self._listen(address, partial(self._to_advertised, node, port)))
        return servers

    async def _listen(self, address: Address, handle: Callable[[Connection], Awaitable[None]]) -> asyncio.Server:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            keep_current_task()
            try:
                await handle((reader, writer))
            except OSError, EOFError:  # above all, the program is not listening: a reset is closest to a refusal
                reset(writer)
            except EnvironmentFailure as error:
                reset(writer)
                self.stop(f"{error.what} -> {error.hint}")
            finally:
                writer.close()

        return await asyncio.start_server(accept, address.host, address.port, backlog=1024)

    async def _from_link(self, node: int, link: Connection) -> None:
        head = await link[0].readexactly(PORT.size)
        listen = self._nodes[node].listen
        if (port := PORT.unpack(head)[0]) < len(listen):
            await carry(await _connect(listen[port]), link)
        elif head + await link[0].readexactly(len(PROBE_MARKER) - PORT.size) == PROBE_MARKER:
            await serve(SocketStream(*link), PROBE_SERVICE)

    async def _to_advertised(self, target: int, port: int, client: Connection) -> None:
        source, table = await self._source(client[1])
        if source == "closed" and any(end == target for _, end in table.impaired):
            await self._drop(target, client[0])
        elif isinstance(source, int) and source != target:
            link = await _connect(table.proxies[source, target])
            link[1].write(PORT.pack(port))
            await carry(client, link, partial(self._slow_close, source, target))
        else:
            await splice(client, await _connect(self._nodes[target].listen[port]))

    async def _source(self, client: asyncio.StreamWriter) -> tuple[Source, RouteTable]:
        if (peer := client.get_extra_info("peername")) is None:
            raise ConnectionResetError
        while True:
            table = self._table()
            source = self._finder.find(Address(*peer), Address(*client.get_extra_info("sockname")), table.roots)
            if source != "client" or not table.launching:
                return source, table
            while self._table() == table:  # noqa: ASYNC110 - another process writes the table
                await asyncio.sleep(LAUNCH_POLL_S)

    async def _drop(self, target: int, client: asyncio.StreamReader) -> None:
        if not await client.read(1):
            return
        self._dropped += 1
        print(f"dropped a connection to node {target} that was closed before its source was found", flush=True)
        if self._dropped > MAX_DROPPED:
            raise EnvironmentFailure(
                f"during link faults, {self._dropped} connections to advertised addresses sent data and closed at once, "
                "so their source is unknown and they were dropped",
                hint="wait for a response before closing, or use only {peers}",
            )

    async def _slow_close(self, source: int, target: int, stream: str) -> None:
        """Applies `slow_close` to a half-close, which the proxy sees only as data."""
        await asyncio.sleep(self._table().impaired.get((source, target), {}).get(stream, 0))


async def _connect(address: Address) -> Connection:
    return await asyncio.open_connection(address.host, address.port)


async def run(table: Path, kind: type[AdvertiseRelay]) -> str | None:
    relay = kind(partial(RouteTable.read, table))
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, relay.stop)
    await relay.start()
    print(json.dumps({"ready": True}), flush=True)
    return await relay.stopped


def main(kind: type[AdvertiseRelay]) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # connections over a cut link stay open until it heals
    sys.exit(asyncio.run(run(Path(sys.argv[1]), kind)))


if __name__ == "__main__":
    main(AdvertiseRelay)
