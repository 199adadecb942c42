"""Relays each node's connections to each ZooKeeper server, and logs the sessions in the connect responses.

    python -m [this module] HOST:PORT[,...] 0,1,2 FILE [HOST]

The relays run in a separate process, so that a busy harness cannot delay the nodes' pings. They listen on HOST, by default
on the loopback. FILE receives JSON lines. The first is `{"listening": [[HOST:PORT, ...], ...]}`, by node and server. Then:

    {"node": 0, "connection": 7, "opened": true}
    {"node": 0, "connection": 7, "session": "0x...", "password": "<hex>", "timeout_ms": 3000}   created or resumed
    {"node": 0, "connection": 7, "refused": true}                                               the session has expired
    {"node": 0, "connection": 7, "closed": true}

Each line also has the number of its `server`. A session's line is written before the node receives the response.
"""

import asyncio
import itertools
import json
import signal
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.zookeeper.handshake import ConnectResponseParser, Granted
from pytest_kcontroller.infra.zookeeper.relay import LOOPBACK, ConnectionObserver, Relay
from pytest_kcontroller.model.cluster import Address


class SessionObserver(ConnectionObserver):
    """Logs the events of one connection through `emit`."""

    def __init__(self, emit: Callable[..., None], node: int, connection: int) -> None:
        self._emit = partial(emit, node=node, connection=connection)
        self._handshake = ConnectResponseParser()
        self._emit(opened=True)

    def from_server(self, data: bytes) -> None:
        match self._handshake.feed(data):
            case None:
                return
            case Granted() as granted:
                self._emit(
                    session=hex(granted.session_id), password=granted.password.hex(), timeout_ms=granted.timeout_ms
                )
            case _:
                self._emit(refused=True)

    def end(self) -> None:
        self._emit(closed=True)


async def serve(zookeeper: list[Address], nodes: list[int], file: Path, host: str) -> None:
    stop = asyncio.Event()
    connections = itertools.count()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    with file.open("a", buffering=1, encoding="utf-8") as lines:

        def emit(**fields: Any) -> None:
            lines.write(json.dumps(fields) + "\n")

        def new_relay(node: int, server: Address) -> Relay:
            emit_for_server = partial(emit, server=zookeeper.index(server) + 1)
            return Relay(
                server,
                lambda: SessionObserver(emit_for_server, node, next(connections)),
                host=host,
                standalone=len(zookeeper) == 1,
            )

        relays = [[new_relay(node, server) for server in zookeeper] for node in nodes]
        emit(listening=[[str(await relay.start()) for relay in node_relays] for node_relays in relays])
        await stop.wait()
        for relay in itertools.chain(*relays):
            await relay.stop()


def main(zookeeper: str, nodes: str, file: str, host: str = LOOPBACK) -> int:
    servers = [Address.parse(server) for server in zookeeper.split(",")]
    asyncio.run(serve(servers, [int(node) for node in nodes.split(",")], Path(file), host))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
