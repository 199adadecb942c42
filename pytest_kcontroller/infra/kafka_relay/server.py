"""The relay's process.

    python -m [this module] SOCKET HISTORY_DIRECTORY RUN_START

Each connection to SOCKET sends one JSON line with a `command`, and gets one line in return.
"""

import asyncio
import json
import signal
import sys
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.kafka_relay.connection import BUFFER_BYTES, Connection
from pytest_kcontroller.infra.kafka_relay.exchange import Relay
from pytest_kcontroller.infra.kafka_relay.tls import Tls
from pytest_kcontroller.infra.kafka_relay.traffic import PERIOD_S
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.history import Record
from pytest_kcontroller.model.history.event import Writer
from pytest_kcontroller.model.request_faults import RequestRule, Treatment
from pytest_kcontroller.runtime.real import RealClock, Recorder, RunStart
from pytest_kcontroller.runtime.timeouts import within


class Server:
    """A bug in a connection ends `run`, so that it never looks like a broken link."""

    def __init__(self, record: Record) -> None:
        self.relay = Relay(record)
        self._connections = set[asyncio.Task[None]]()
        """Nothing else refers to a task while its socket is paused, so it would be collected."""
        self._failure: BaseException | None = None
        self.stopping = asyncio.Event()

    async def run(self) -> None:
        """Records the traffic until `stopping` is set."""
        while not self.stopping.is_set():
            with suppress(TimeoutError):
                async with within(PERIOD_S):
                    await self.stopping.wait()
            self.relay.traffic.flush()
        if self._failure is not None:
            raise self._failure

    async def listen(self, node: int, broker: Address, tls: Tls | None = None) -> asyncio.Server:
        accept = partial(self._accept, node, broker, tls)
        return await asyncio.start_server(accept, "127.0.0.1", 0, limit=BUFFER_BYTES, ssl=tls.server if tls else None)

    def _accept(self, node: int, broker: Address, tls: Tls | None, reader: StreamReader, writer: StreamWriter) -> None:
        async def connect() -> None:
            secure = {} if tls is None else tls.towards_broker(writer)
            with closing(writer), suppress(OSError):
                upstream = await asyncio.open_connection(broker.host, broker.port, limit=BUFFER_BYTES, **secure)
                await Connection(self.relay, node, (reader, writer), upstream).run()

        task = asyncio.create_task(connect())
        self._connections.add(task)
        task.add_done_callback(self._forget)

    def _forget(self, task: asyncio.Task[None]) -> None:
        self._connections.remove(task)
        if not task.cancelled() and task.exception() is not None:
            self._failure = task.exception()
            self.stopping.set()

    async def handle_command(self, reader: StreamReader, writer: StreamWriter) -> None:
        with closing(writer):
            result = await self._execute(json.loads(await reader.readline()))
            writer.write(f"{json.dumps(result)}\n".encode())

    async def _execute(self, command: dict[str, Any]) -> object:
        match command:
            case {"command": "listen", "node": node, "broker": broker, "plaintext": plaintext, "tls": tls}:
                self.relay.causes.brokers[node] = Address.parse(plaintext)
                listener = await self.listen(node, Address.parse(broker), Tls(**tls) if tls else None)
                return listener.sockets[0].getsockname()[1]
            case {"command": "configure", "group_session_ms": session_ms}:
                self.relay.traffic.group_session_ms = session_ms
            case {"command": "arm", "rule": fields}:
                self.relay.rules.arm(RequestRule(**fields | {"treatment": Treatment(fields["treatment"])}))
            case {"command": "disarm", "fault": fault}:
                self.relay.rules.disarm(fault)
        self.relay.traffic.flush()  # so that no event mixes the times before and during a fault
        return None


async def serve(socket: str, history: Path, start: RunStart) -> None:
    name = Writer.RELAY.value
    server = Server(Recorder(history / f"{name}.jsonl", name, RealClock(start)))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, server.stopping.set)
    await asyncio.start_unix_server(server.handle_command, socket)
    await server.run()


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], Path(sys.argv[2]), RunStart.decode(sys.argv[3])))
