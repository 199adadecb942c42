"""Runs a ZooKeeper server in a container that is removed with its owner."""

import asyncio
import secrets
import signal
import stat
from dataclasses import dataclass, replace
from pathlib import Path
from signal import Signals
from typing import Self

from kazoo.security import make_digest_acl_credential

from pytest_kcontroller.errors import EnvironmentFailure, StartError
from pytest_kcontroller.infra.docker.containers import Container, ContainerSpec
from pytest_kcontroller.infra.docker.locality import LOCAL, Locality
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.infra.zookeeper.ports import INIT_TICKS, SYNC_TICKS, TICK_MS, EnsembleMember, ReservedPort
from pytest_kcontroller.infra.zookeeper.server import JVM_OPTIONS, SNAP_COUNT, SUPER_DIGEST, SUPERUSER, ZooKeeper
from pytest_kcontroller.model.cluster import MAX_SESSION_MS, Address

DEFAULT_IMAGE = "zookeeper:3.9"
CLIENT_PORT = 2181
FILES = "version-2"
"""The subdirectory for ZooKeeper's snapshots and logs. Only it is mounted, as the image takes ownership of mounts."""


@dataclass(frozen=True, slots=True)
class NetworkAddress:
    """An address in a Docker network."""

    network: str
    ip: str


class ContainerZooKeeper(ZooKeeper):
    """One server in a container. Use `start` for a standalone server; an Ensemble constructs and launches its own."""

    def __init__(
        self,
        image: str,
        directory: Path,
        *,
        log: Path,
        cleanup: Path | None = None,
        txn_log: Path | None = None,
        member: EnsembleMember | None = None,
        network: NetworkAddress | None = None,
        locality: Locality = LOCAL,
        superuser: str = "",
    ) -> None:
        """`member` is None for a standalone server. If this process dies, `cleanup` (default: `directory`) is removed.

        With `network`, the container joins that Docker network and also publishes its port. Otherwise ensemble members
        use the host network, because they cannot advertise published ports to each other. Unless the engine shares
        this machine's files, an archive carries the data over a restart, and the transaction log cannot be read.
        """
        directory = directory.absolute()
        data = directory / "data" / FILES
        log_data = data if txn_log is None else txn_log.absolute() / FILES
        self._port = None if member is None or network is not None else ReservedPort()
        port = CLIENT_PORT if self._port is None else self._port.number
        host = "" if self._port is None else "127.0.0.1"
        super().__init__(Address("127.0.0.1", port), log_data, log, data)
        self._directories = (data, log_data)
        volumes = {str(log_data): f"/datalog/{FILES}", str(data): f"/data/{FILES}"}  # one mount if the paths are equal
        self._archive = None if locality.shares_files else data.with_suffix(".tar")
        self._spec = ContainerSpec(
            name="",
            image=image,
            image_option="--kc-zookeeper-image, or --zookeeper-image for kcontroller",
            port=port,
            interface=locality.interface,
            host=locality.host,
            host_network=self._port is not None,
            network="" if network is None else network.network,
            ip="" if network is None else network.ip,
            environment=_environment(port, member, one_directory=log_data == data, host=host, superuser=superuser),
            volumes={} if self._archive else volumes,
            archives={str(self._archive): f"/data/{FILES}"} if self._archive else {},
            cleanup=(str(cleanup or directory),),
        )
        self._container: Container | None = None

    @classmethod
    async def start(cls, image: str, directory: Path, *, log: Path, txn_log: Path | None = None) -> Self:
        """Like EmbeddedZooKeeper.start. `image` must accept the variables of the official `zookeeper` image.

        Pulls the image if necessary. Raises StartError if there is no engine or image, the container exits, or its
        files are not visible on this machine.
        """
        server = cls(image, directory, log=log, txn_log=txn_log)
        try:
            await server.launch()
            await server.wait_serving()
        except BaseException:
            await server.stop()
            raise
        return server

    @property
    def name(self) -> str:
        return self._spec.name

    @property
    def _shell_command(self) -> str:
        return self._spec.shell_command

    async def _launch(self) -> None:
        await self._wait_archived()
        for mounted in self._directories:
            _make_mount(mounted)
        self._spec = replace(self._spec, name=f"kcontroller-zookeeper-{session_id()}-{secrets.token_hex(4)}")
        self._container = await Container.start(self._spec, log=self.log)
        await self._container.wait_running("ZooKeeper", log=self.log, command=self._shell_command)
        if not self._spec.host_network:
            self.address = self._container.address
            self._spec = replace(self._spec, published=self.address.port)  # a restart keeps the port

    async def _wait_archived(self) -> None:
        """Keeps a restarted server from starting without its data."""
        if self._archive is None or self._container is None:
            return
        await self._container.stop()
        if not self._archive.exists():
            what = "ZooKeeper cannot restart, because its container was removed before its data was saved"
            raise EnvironmentFailure(what, where=self.name, hint="stop a server with zookeeper.kill")

    async def wait_serving(self) -> None:
        loop = asyncio.get_running_loop()
        began = loop.time()
        await super().wait_serving()
        if self._archive is None:
            self._check_files(loop.time() - began)

    @property
    def _current_process(self) -> object:
        return self._container

    async def _wait_ended(self) -> tuple[object, str]:
        assert self._container is not None
        container = self._container
        await container.wait_ended()
        return container, self._exit_reason() or "its container was removed"

    def _exit_reason(self) -> str | None:
        if self._container is None:
            return None
        if self._container.error is not None:
            return self._container.error[0]
        status = self._container.returncode
        return None if status is None else f"the container exited with status {status}"

    def _remedy(self) -> str:
        if self._container is None or self._container.error is None:
            return ""
        return self._container.error[1]

    async def signal(self, number: Signals) -> None:
        if self._container is not None:
            await self._container.signal(number)

    def process_state(self) -> str | None:
        return None if self._container is None or self._exit_reason() is not None else self._container.state()

    def _check_files(self, seconds: float) -> None:
        snapshots = self._directories[0]
        if not any(snapshots.iterdir()):  # a server writes its first snapshot or epoch before it serves clients
            raise StartError(
                "ZooKeeper",
                phase=f"its files are not in {snapshots}",
                seconds=seconds,
                log=self.log,
                command=self._shell_command,
                hint="invariants read the transaction log, so the Docker engine must share this machine's directories",
            )

    async def _stop(self) -> None:
        if self._container is not None:
            await self._container.stop()
        if self._port is not None:
            self._port.release()

    async def _kill(self) -> None:
        if self._container is not None:
            await self._container.signal(signal.SIGKILL)
            await self._container.wait_ended()
            await self._container.stop()


def _make_mount(directory: Path) -> None:
    """Creates a directory to mount. The image changes its owner but not its group, so we can still remove it."""
    if not directory.is_dir():
        directory.mkdir(parents=True)
        directory.chmod(directory.stat().st_mode | stat.S_IRWXG)


def _environment(
    port: int, member: EnsembleMember | None, *, one_directory: bool, host: str, superuser: str
) -> dict[str, str]:
    """Returns the variables of the official image. `host` is the address to accept clients on, or empty for all."""
    extra = [f"minSessionTimeout={2 * TICK_MS}", f"maxSessionTimeout={MAX_SESSION_MS}", f"snapCount={SNAP_COUNT}"]
    ensemble = {}
    if member is not None:
        extra += [f"clientPort={port}", *([f"clientPortAddress={host}"] if host else [])]
        ensemble = {
            "ZOO_MY_ID": str(member.number),
            "ZOO_SERVERS": " ".join(member.peers),
            "ZOO_INIT_LIMIT": str(INIT_TICKS),
            "ZOO_SYNC_LIMIT": str(SYNC_TICKS),
        }
    user, password = (superuser or SUPERUSER).split(":")
    options = [option for option in JVM_OPTIONS if not option.startswith(SUPER_DIGEST)]
    options.append(f"{SUPER_DIGEST}={make_digest_acl_credential(user, password)}")
    return {
        "ZOO_TICK_TIME": str(TICK_MS),
        "ZOO_MAX_CLIENT_CNXNS": "0",
        "ZOO_ADMINSERVER_ENABLED": "false",
        "ZOO_4LW_COMMANDS_WHITELIST": "*",
        "ZOO_CFG_EXTRA": " ".join(extra),
        "JMXDISABLE": "true",  # else zkServer.sh opens a JMX port on all interfaces
        "JVMFLAGS": " ".join((*options, "-Xmx256m")),
        **({"ZOO_DATA_LOG_DIR": "/data"} if one_directory else {}),
        **ensemble,
    }
