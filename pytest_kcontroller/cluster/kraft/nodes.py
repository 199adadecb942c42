"""Kafka 4's brokers as nodes, and their one KRaft controller, which takes ZooKeeper's place and is no node.

A broker reaches the controller over its `zk` link. It looks up the controller's name in its hosts file, so the address
that the controller advertises leads to that link too.
"""

from pathlib import Path

from pytest_kcontroller.cluster.contract import DATA_PLANE
from pytest_kcontroller.cluster.hosts.base import Machine
from pytest_kcontroller.cluster.kraft.host import KraftHost
from pytest_kcontroller.cluster.kraft.settings import check_kraft_settings
from pytest_kcontroller.cluster.network.child import describe_exit
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.nodes.kafka.nodes import INTER_BROKER, KafkaNodes
from pytest_kcontroller.cluster.nodes.kafka.routes import write_hosts
from pytest_kcontroller.infra.jvm.environment import jvm_environment
from pytest_kcontroller.infra.kafka.broker import JVM
from pytest_kcontroller.infra.kafka.inspection import java_for
from pytest_kcontroller.infra.kafka.kraft import KraftSettings
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID, DIRECTORY, SEGMENTS
from pytest_kcontroller.infra.kafka.storage import format_storage
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.model.security import has_sasl

CONTROLLER_NAME = "kafka-controller"
MAX_HEARTBEAT_MS = 2000
HEARTBEATS_PER_SESSION = 4.5
"""Both are Kafka's defaults."""


class KraftNodes(KafkaNodes):
    settings_kind = KraftSettings
    _host: KraftHost
    _controller: Supervised | None = None

    def __init__(self, context: NodeContext) -> None:
        check_kraft_settings(context.cluster.settings)
        super().__init__(context)
        self._planes = {INTER_BROKER: DATA_PLANE}
        self.earlier_sessions: dict[int, int] = {}
        """How many sessions each node had before its current process."""

    async def start_helpers(self) -> None:
        """Starts the controller."""
        directory = self._host.work / "controller"
        hosts = directory / "hosts"
        settings = KraftSettings(
            id=CONTROLLER_ID,
            zookeeper="",
            directory=directory,
            config=self._controller_config(),
            version=self._source.value,
            java=java_for(self._source),
            classpath=f"{self._jars}/*",
            jvm=(*JVM, f"-Djdk.net.hosts.file={hosts}"),
        )
        settings.write()
        hosts.write_text(f"127.0.0.1 localhost {CONTROLLER_NAME}\n", encoding="ascii")
        password = self.security.credentials.password if has_sasl(self._settings.security) else None
        await format_storage(settings, self._overrides, password)

        name = "the KRaft controller"
        log = self._directory / "logs" / "controller.log"
        self._controller = await Supervised.start(
            name, settings.command, log=log, cwd=directory, env=jvm_environment(), cleanup=[directory]
        )
        self._context.monitor.watch(f"{name} has exited", log.name, describe_exit(self._controller))
        await super().start_helpers()

    async def stop_helpers(self) -> None:
        """Keeps only the segments of the controller's log, which are the run's evidence."""
        if self._controller is not None:
            await self._controller.kill()
        await super().stop_helpers()
        directory = self._directory / DIRECTORY
        for path in set(directory.rglob("*")) - set(directory.glob(SEGMENTS)):
            if path.is_file():
                path.unlink()

    async def _create_scram_user(self) -> None:
        """The controller's log has had it from the start."""

    def _follow_internal_topics(self) -> None:
        """Kafka 4 places replicas on fenced brokers too, so its internal topics need no help."""

    def _write_hosts(self, machine: Machine, joining: int) -> Path:
        links = self._host.links
        (link,) = links.to_zookeeper(machine.node)
        return write_hosts(links, machine, self._ids_with(joining), f"{link.host} {CONTROLLER_NAME}")

    def _config(self, node: int) -> dict[str, str]:
        config = self._quorum_config() | super()._config(node)
        config["listener.security.protocol.map"] += ",CONTROLLER:PLAINTEXT"
        return config | {"process.roles": "broker"}

    def _controller_config(self) -> dict[str, str]:
        """The controller gets the user's settings too, because it applies the defaults of topics."""
        address = self._host.controller
        log_directory = str(self._directory / DIRECTORY)
        own = {
            "process.roles": "controller",
            "listeners": f"CONTROLLER://{address}",
            "advertised.listeners": f"CONTROLLER://{CONTROLLER_NAME}:{address.port}",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT",
            "log.dirs": log_directory,
        }
        return self._quorum_config() | self._overrides | own

    def _quorum_config(self) -> dict[str, str]:
        timeout_ms = self._settings.session_timeout_ms
        return {
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": f"{CONTROLLER_ID}@{CONTROLLER_NAME}:{self._host.controller.port}",
            "broker.session.timeout.ms": str(timeout_ms),
            "broker.heartbeat.interval.ms": str(min(MAX_HEARTBEAT_MS, round(timeout_ms / HEARTBEATS_PER_SESSION))),
        }

    def _begin_sessions(self, node: int) -> None:
        self.earlier_sessions[node] = len(self._host.read_image().sessions[node])
