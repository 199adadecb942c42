"""Runs infra/kafka_relay, and leads the user's clients through it. The harness's own clients keep a direct proxy."""

import asyncio
import json
from contextlib import closing
from dataclasses import asdict
from pathlib import Path
from typing import Any

from pytest_kcontroller.cluster import capabilities
from pytest_kcontroller.cluster.contract import CLIENT_PLANE
from pytest_kcontroller.cluster.network.child import Child, describe_exit, spawn_locally, start_module
from pytest_kcontroller.cluster.network.links import USER_PLANE
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.kafka.security import Security
from pytest_kcontroller.infra.supervision.fork_server import KAFKA_RELAY
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.request_faults import RequestRule
from pytest_kcontroller.utils.text import int_or_none

STOP_S = 2.0
GROUP_SESSION = "group.consumer.session.timeout.ms"


class ClientRelay(capabilities.ClientRelay):
    _process: Child | None = None

    def __init__(self, context: NodeContext) -> None:
        self._context = context

    @property
    def _socket(self) -> Path:
        return self._context.host.work / "client-relay"

    async def start(self, security: Security) -> None:
        context = self._context
        directory = context.cluster.directory
        log = directory / "logs" / "client-relay.log"
        arguments = [KAFKA_RELAY, str(self._socket), str(directory / "history"), context.run_start.encode()]
        self._process = await start_module(spawn_locally, "the client relay", arguments, log, self._socket.exists)
        context.monitor.watch("the client relay has exited", log.name, describe_exit(self._process))
        if session_ms := int_or_none(str(context.cluster.settings.config.get(GROUP_SESSION))):
            await self._command("configure", group_session_ms=session_ms)
        await context.host.links.separate_clients()
        for node in context.cluster.settings.ids:
            await self.add(node, security)

    async def add(self, node: int, security: Security) -> None:
        links = self._context.host.links
        plaintext = links.listen(node, CLIENT_PLANE)
        broker = links.listen(node, USER_PLANE) if self._context.cluster.settings.is_secure else plaintext
        tls = security.relay_tls(links.client_address(node).host)
        port = await self._command("listen", node=node, broker=broker, plaintext=plaintext, tls=tls)
        await links.lead_clients_to(node, Address("127.0.0.1", port))

    async def arm(self, rule: RequestRule) -> None:
        await self._command("arm", rule=asdict(rule))

    async def disarm(self, fault: str) -> None:
        await self._command("disarm", fault=fault)

    async def _command(self, command: str, **arguments: object) -> Any:
        line = json.dumps({"command": command, **arguments})
        try:
            reader, writer = await asyncio.open_unix_connection(self._socket)
            with closing(writer):
                writer.write(f"{line}\n".encode())
                return json.loads(await reader.readline())
        except (OSError, ValueError) as error:
            raise EnvironmentFailure(f"the client relay does not respond: {error}") from None

    async def stop(self) -> None:
        if self._process is not None:
            await self._process.stop(scaled(STOP_S))
