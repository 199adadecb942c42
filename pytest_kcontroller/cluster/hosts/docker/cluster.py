"""The backend whose nodes are containers: all else is asked as of the backend `process`."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.cluster.base import MAX_ADDED_NODES, gather_all
from pytest_kcontroller.cluster.capabilities import CONTAINERS, SIZED_DISKS
from pytest_kcontroller.cluster.hosts.docker.image import node_image
from pytest_kcontroller.cluster.hosts.docker.inside import InsideContainers
from pytest_kcontroller.cluster.hosts.docker.network import OWN_PYTHON, Room, RoomLinks
from pytest_kcontroller.cluster.hosts.docker.node import ContainedNode, ContainedProgram, InContainer
from pytest_kcontroller.cluster.network.session_relays import Child, SessionRelays
from pytest_kcontroller.cluster.nodes.builtin import SupervisedNode
from pytest_kcontroller.cluster.nodes.program.cluster import SystemCluster
from pytest_kcontroller.cluster.nodes.program.node import ProgramNode
from pytest_kcontroller.cluster.real.cluster import RealCluster
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.network import Network
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.zookeeper.container import CLIENT_PORT, DEFAULT_IMAGE
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble


class InContainers(InsideContainers, RealCluster):
    """What both have: where nodes, ZooKeeper, relays and proxies are."""

    forks = False
    _network: Network | None = None
    _room_here: Room | None = None

    def __init__(self, *more: Any) -> None:
        super().__init__(*more)
        self.settings = replace(self.settings, zookeeper_image=self.settings.zookeeper_image or DEFAULT_IMAGE)

    @property
    def room(self) -> Room:
        if self._room_here is None:
            raise EnvironmentFailure("the cluster has no network: it was not started")
        return self._room_here

    @property
    def relayed(self) -> range:
        return range(self.settings.nodes + MAX_ADDED_NODES)

    async def _start_zookeeper_and_links(self) -> None:
        logs = self.directory / "logs"
        loop = asyncio.get_running_loop()
        image = loop.run_in_executor(None, partial(node_image, self.settings.plugins))
        try:
            self._network = await Network.start(log=logs / "network.log")
        finally:
            built = await image
        self._room_here = room = Room(
            network=self._network,
            image=built,
            published=self.settings.nodes,
            disks=self.relayed if SIZED_DISKS in self.offers else (),
            work=self._work,
            logs=logs,
        )
        places = room.places(self.settings.zookeeper)
        servers = ",".join(f"{place.ip}:{CLIENT_PORT}" for place in places)
        proxies: list[tuple[SupervisedContainer, str]] = []

        async def zookeeper() -> None:
            self._zookeeper = await Ensemble.start(
                self.settings.zookeeper,
                self.settings.zookeeper_image,
                self._work / "zookeeper",
                logs=logs,
                cleanup=self._work,
                txn_log=self._zookeeper_log,
                places=places,
            )

        async def relays() -> None:
            log = logs / "session-relay.log"
            self._relays = await SessionRelays.start(
                self.relayed, servers, directory=self._work, log=log, run=room.relays
            )

        async def start_proxies() -> None:
            proxies.append(await room.proxies(self.settings.seed))

        try:
            await gather_all([zookeeper(), relays(), start_proxies()])
            _check_local(proxies[0][0])
        except BaseException:
            for process, _ in proxies:
                await process.stop()
            raise
        ends = {node: self.relays.addresses[node] for node in self.nodes_to_start}
        self._links = await RoomLinks(ends, room, *proxies[0], relayed=self.relays_peers).made()

    async def _end_ground(self, keep_log_in: Path | None) -> None:
        try:
            await super()._end_ground(keep_log_in)
        finally:
            if self._network is not None:
                await self._network.stop()

    def container(self, node: int) -> InContainer:
        found = self.process(node)
        assert isinstance(found, InContainer)
        return found


def _check_local(running: SupervisedContainer) -> None:
    """Nodes are signalled and inspected by process id, which would reach an unrelated process if the id is not ours."""
    if not running.container.pid_is_local:
        raise EnvironmentFailure(
            "this backend cannot see the processes of its containers: the Docker engine is in a virtual machine or "
            "on another host, or this program runs in a container",
            hint="run it on the engine's Linux host (in a container: --pid=host --network=host), or use another backend",
        )


class ContainedCluster(InContainers):
    """See RealCluster."""

    offers = (*RealCluster.offers, SIZED_DISKS, CONTAINERS)

    def _new_process(self, node: int) -> SupervisedNode:
        work, keeper = self._work / f"node-{node}", self.relays.pid
        if keeper is None:
            raise EnvironmentFailure("the relays to ZooKeeper, which keep the nodes' disks, have ended")
        settings = self._settings_of(node)
        return ContainedNode(keeper, self.room, settings, self.directory, work, self._exited)

    async def fill_disk(self, node: int) -> None:
        """See capabilities.SizedDisks."""
        await self._contained(node).fill_disk()

    def free_disk(self, node: int) -> None:
        self._contained(node).free_disk()

    def _contained(self, node: int) -> ContainedNode:
        found = self.process(node)
        assert isinstance(found, ContainedNode)
        return found


class ContainedSystem(InContainers, SystemCluster):
    """See SystemCluster: its nodes are containers of the program's image."""

    python = OWN_PYTHON[0]

    async def _run_peer_relays(self, arguments: Sequence[str], log: Path) -> Child:
        return await self.room.peer_relays(arguments, log)

    def _new_program(self, node: int, *more: Any, **named: Any) -> ProgramNode:
        return ContainedProgram(self.room, node, *more, **named)
