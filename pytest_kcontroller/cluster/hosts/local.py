"""The local host: nodes, ZooKeeper, relays and proxies are child processes of the harness."""

import os
import shlex
import shutil
import stat
import sys
import tempfile
from pathlib import Path

import psutil

from pytest_kcontroller.cluster.hosts.base import NO_ZOOKEEPER, Host, HostConfig, Machine, ProcessSpec
from pytest_kcontroller.cluster.hosts.infra_pool import Infra, InfraPool, infra_environment
from pytest_kcontroller.cluster.network.child import Child
from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.cluster.network.session_relays import SessionRelays
from pytest_kcontroller.infra.jvm.java import check_zookeeper_version
from pytest_kcontroller.infra.supervision.directories import new_directory, temporary_name
from pytest_kcontroller.infra.supervision.processes import Supervised, prestart_fork_server
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from pytest_kcontroller.infra.zookeeper.server import LogPosition
from pytest_kcontroller.model.process_states import PAUSED, RUNNING
from pytest_kcontroller.model.topology import MAX_NODE_ID
from pytest_kcontroller.node.control import MAX_SOCKET_PATH_BYTES
from pytest_kcontroller.plugin.child_processes import child_environment
from pytest_kcontroller.plugin.importing import current_directory

MIN_RELAYED_NODES = 5
"""Relays are started for at least this many nodes, so that a larger cluster can reuse them. Each costs a port."""
TRAVERSABLE = 0o711
SHARED_TEMP_VARIABLE = "KCONTROLLER_SHARED_TEMP"
"""Set by `kcontroller runner --docker` to the only directory that the engine sees too."""


def short_temp_dir() -> Path:
    """Returns the temporary directory, or /tmp if a node's control socket path would be too long there."""
    if shared := os.environ.get(SHARED_TEMP_VARIABLE):
        return Path(shared)
    default = Path(tempfile.gettempdir())
    longest = default / temporary_name() / f"node-{MAX_NODE_ID}" / "control"
    return default if len(os.fsencode(longest)) <= MAX_SOCKET_PATH_BYTES or not Path("/tmp").is_dir() else Path("/tmp")


def traversable_directory() -> Path:
    """Creates a temporary directory that every user can traverse but not list, in /tmp if TMPDIR is closed to them."""
    parent = short_temp_dir().resolve()
    closed = not all(folder.stat().st_mode & stat.S_IXOTH for folder in (parent, *parent.parents))
    directory = new_directory(Path("/tmp") if closed and os.access("/tmp", os.W_OK) else short_temp_dir())
    directory.chmod(TRAVERSABLE)
    return directory


def process_state(pid: int) -> str | None:
    """Returns a process's state, as `Machine.state` does. A zombie counts as running until its exit is observed."""
    try:
        return PAUSED if psutil.Process(pid).status() == psutil.STATUS_STOPPED else RUNNING
    except psutil.NoSuchProcess:
        return None


class LocalMachine(Machine):
    """Runs each start of a node under a supervisor. That of a user's program stays until its last process has exited."""

    def __init__(self, node: int, work: Path) -> None:
        super().__init__(node, work)
        self._children: list[Supervised] = []

    @property
    def root_pids(self) -> tuple[int, ...]:
        return tuple(pid for child in self._children if (pid := child.root_pid) is not None)

    async def spawn(self, spec: ProcessSpec) -> Child:
        child = await Supervised.start(
            f"node {self.node}",
            spec.command,
            log=spec.log,
            output=spec.stdout,
            cwd=self._working_directory(spec),
            env=child_environment() if spec.builtin else spec.env,
            cleanup=[self.work],
            forkable=spec.builtin,
            stay=spec.program is not None or spec.cwd is not None,
        )
        self._children = [*(child for child in self._children if child.root_pid is not None), child]
        return child

    def _working_directory(self, spec: ProcessSpec) -> Path | None:
        if spec.builtin:
            return current_directory()  # so that a plugin finds the same files as in this process
        if spec.program is not None:
            return spec.program.cwd
        return spec.cwd or self.work

    def shell_command(self, spec: ProcessSpec) -> str:
        command = shlex.join(spec.command)
        if spec.program is None:
            return command
        variables = [f"{name}={shlex.quote(value)}" for name, value in spec.redacted_env.items()]
        return f"cd {shlex.quote(str(spec.program.cwd))} && {' '.join([*variables, command])}{NO_ZOOKEEPER}"

    def kill(self) -> None:
        for child in self._children:
            child.request_kill()

    async def wait_empty(self) -> None:
        for child in self._children:
            await child.wait()

    def state(self, pid: int) -> str | None:
        return process_state(pid)


class LocalHost(Host):
    """Runs everything on this machine. With a `pool`, it reuses an earlier cluster's infrastructure if it can."""

    containers = False
    python = sys.executable
    _config: HostConfig

    def __init__(self, pool: InfraPool | None = None) -> None:
        super().__init__()
        self._pool = pool
        self._infra: Infra | None = None
        self._released = False
        self._programs: Path | None = None
        """Holds each `{dir}`. It is apart from `work`, which stays closed, because a program may change its user."""

    async def start(self, config: HostConfig) -> None:
        self._config = config
        settings = config.settings
        prestart_fork_server()
        if self._pool is None or (infra := await self._pool.take(settings)) is None:
            await self._start_new(config)
            return
        self._infra = infra
        self._work = infra.work
        self._zookeeper = infra.zookeeper
        self._relays = infra.relays
        self._links = infra.links
        await infra.links.reseed(settings.seed)
        await infra.links.use({node: infra.relays.addresses[node] for node in settings.ids})

    async def _start_new(self, config: HostConfig) -> None:
        settings = config.settings
        logs = config.logs
        environment = infra_environment()
        self._work = work = new_directory(short_temp_dir())
        self._zookeeper = zookeeper = await Ensemble.start(
            settings.zookeeper,
            settings.zookeeper_image,
            work / "zookeeper",
            logs=logs,
            txn_log=config.zookeeper_log,
            peer_proxies=settings.peer_proxies,
        )
        nodes = settings.possible_ids
        nodes += tuple(nodes[-1] + 1 + spare for spare in range(MIN_RELAYED_NODES - settings.nodes))
        nodes = tuple(dict.fromkeys((*nodes, *settings.controller_ids)))
        self._relays = relays = await SessionRelays.start(nodes, zookeeper.connect_string, directory=work, logs=logs)
        ends = {node: relays.addresses[node] for node in settings.all_ids}
        self._links = links = await Links.start(
            ends,
            log=logs / "toxiproxy.log",
            seed=settings.seed,
            by_name=config.by_name,
            relayed=config.relayed,
            data_links=config.data_links,
            secure=settings.is_secure,
        )
        self._infra = Infra(settings.zookeeper_image, environment, zookeeper, relays, links, work)
        check_zookeeper_version(await zookeeper.version())

    def machine(self, node: int) -> Machine:
        if self._config.settings.program is None:
            return LocalMachine(node, self.work / f"node-{node}")
        self._programs = self._programs or traversable_directory()
        machine = LocalMachine(node, self._programs / f"node-{node}")
        machine.work.chmod(TRAVERSABLE)
        return machine

    async def stop(self, keep_log_in: Path | None) -> None:
        try:
            await super().stop(keep_log_in)
        finally:
            if self._programs is not None:
                shutil.rmtree(self._programs, ignore_errors=True)

    @property
    def log_since(self) -> LogPosition | None:
        return None if self._infra is None else self._infra.since

    def export_txn_log(self, to: Path) -> None:
        if not self._released:  # otherwise `stop` has exported it, and the log now belongs to another cluster
            super().export_txn_log(to)

    def export_logs(self) -> None:
        if self._infra is not None:
            self._infra.export_logs(self._config.logs)

    async def _release(self) -> bool:
        if (
            self._pool is not None
            and self._infra is not None
            and await self._pool.release(self._infra, self._config.logs)
        ):
            self._released = True
            self._infra = self._zookeeper = self._relays = self._links = None
        return self._released
