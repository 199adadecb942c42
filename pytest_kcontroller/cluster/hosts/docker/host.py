"""Starts and stops a cluster's infrastructure in Docker."""

import asyncio
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from pytest_kcontroller.cluster.base import NodeTable, gather_all
from pytest_kcontroller.cluster.hosts.base import Host, HostConfig, Machine, started
from pytest_kcontroller.cluster.hosts.docker.data_files import refresh_copy, release_copy, take_copy
from pytest_kcontroller.cluster.hosts.docker.faults import ContainerFaults
from pytest_kcontroller.cluster.hosts.docker.image import node_image
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout
from pytest_kcontroller.cluster.hosts.docker.machine import ContainerMachine
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode
from pytest_kcontroller.cluster.hosts.docker.network import PEER_RELAYS, PYTHON, ContainerLinks, ContainerNetwork
from pytest_kcontroller.cluster.hosts.docker.node_view import WHERE_NODES_WRITE, NodeView
from pytest_kcontroller.cluster.hosts.local import short_temp_dir
from pytest_kcontroller.cluster.network.child import Child
from pytest_kcontroller.cluster.network.session_relays import SessionRelays
from pytest_kcontroller.infra.docker.locality import not_local_error, require_local_engine
from pytest_kcontroller.infra.docker.network import Network
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.jvm.java import check_zookeeper_version
from pytest_kcontroller.infra.supervision.directories import new_directory
from pytest_kcontroller.infra.zookeeper.container import CLIENT_PORT, DEFAULT_IMAGE
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from pytest_kcontroller.plugin.importing import current_directory, is_conftest
from pytest_kcontroller.plugin.installed import entry_points
from pytest_kcontroller.runtime.plugin_guard import run_in_thread


class DockerHost(Host):
    """Runs everything in containers. Each cluster has its own network, so nothing is reused."""

    containers = True
    python = PYTHON

    def __init__(self) -> None:
        super().__init__()
        self._bridge: Network | None = None
        self._network: ContainerNetwork | None = None
        self._machines = NodeTable[ContainerMachine]()
        self._view: NodeView | None = None
        """None if the nodes run a user's program."""
        self._copy: Path | None = None
        self._has_conftest = False

    @property
    def network(self) -> ContainerNetwork:
        return started(self._network, "network")

    async def start(self, config: HostConfig) -> None:
        await run_in_thread(require_local_engine, grace_s=0)
        settings = config.settings
        logs = config.logs
        self._work = work = new_directory(short_temp_dir())
        # Only built-in nodes need a conftest's hooks.
        plugins = tuple(plugin for plugin in settings.plugins if settings.program is None or not is_conftest(plugin))
        self._has_conftest = any(map(is_conftest, plugins))
        layout = await run_in_thread(partial(plan_layout, plugins), grace_s=0)
        if settings.program is None:
            self._view = NodeView(layout)
        if self._view is not None and layout.mounts.with_mode(Mode.COPY):
            self._copy = take_copy()
            used = (work, config.directory.absolute(), current_directory())
            # Not in a thread, which could still write after a cancelled start.
            self._view.copies = refresh_copy(self._copy, layout, used)
        build = partial(node_image, layout)
        building = asyncio.create_task(run_in_thread(build, grace_s=0), name="build the image")
        try:
            self._bridge = await Network.start(log=logs / "network.log")
        except asyncio.CancelledError:
            building.cancel()
            raise
        finally:
            image = await building
        nodes = settings.possible_ids
        self._network = network = ContainerNetwork(
            bridge=self._bridge,
            image=image,
            nodes=nodes,
            published=settings.nodes,
            disks=nodes if config.sized_disks else (),
            work=work,
            directory=config.directory,
        )
        places = network.zookeeper_addresses(settings.zookeeper)
        proxies: list[tuple[SupervisedContainer, str]] = []

        async def start_zookeeper() -> None:
            self._zookeeper = await Ensemble.start(
                settings.zookeeper,
                settings.zookeeper_image or DEFAULT_IMAGE,
                work / "zookeeper",
                logs=logs,
                cleanup=work,
                txn_log=config.zookeeper_log,
                places=places,
            )

        async def start_relays() -> None:
            servers = ",".join(f"{place.ip}:{CLIENT_PORT}" for place in places)
            spawn = network.spawn_session_relays
            self._relays = await SessionRelays.start(nodes, servers, directory=work, logs=logs, spawn=spawn)

        async def start_proxies() -> None:
            proxies.append(await network.start_proxies(settings.seed))

        try:
            await gather_all([start_zookeeper(), start_relays(), start_proxies()])
            if not proxies[0][0].container.pid_is_local:
                raise not_local_error()
        except BaseException:
            for process, _ in proxies:
                await process.stop()
            raise
        ends = {node: self.relays.addresses[node] for node in settings.ids}
        self._links = await ContainerLinks(
            ends, network, *proxies[0], relayed=config.relayed, data_links=config.data_links
        ).create_proxies()
        check_zookeeper_version(await self.zookeeper.version())

    def machine(self, node: int) -> Machine:
        self._machines[node] = ContainerMachine(node, self.network, self.relays.pid, self._view)
        return self._machines[node]

    def notes(self) -> list[str]:
        return [] if self._view is None else self._view.notes()

    def describe_mounts(self) -> str | None:
        if self._view is None or not (self._view.layout.files or self._view.layout.mounts or entry_points()):
            return None
        first = "move a conftest.py's hooks to a module in kc_plugins, " if self._has_conftest else ""
        return (
            f"{self._view.describe_mounts()}\n"
            f"-> if a plugin lacks a file: {self._view.advise_on_file()}\n"
            f"-> if it cannot write: {WHERE_NODES_WRITE}, so {first}create the file there and name it"
        )

    async def spawn_peer_relays(self, name: str, arguments: Sequence[str], log: Path) -> Child:
        spec = self.network.spec("peer-relays", PEER_RELAYS, command=(PYTHON, "-m", *arguments))
        return await SupervisedContainer.start(name, spec, log=log)

    def providers(self) -> Sequence[object]:
        return (ContainerFaults(self.network, self._machines),)

    async def stop(self, keep_log_in: Path | None) -> None:
        try:
            await super().stop(keep_log_in)
        finally:
            if self._bridge is not None:
                await self._bridge.stop()
        if self._copy is not None:
            release_copy(self._copy)
            self._copy = None
