"""Runs the real node code, a simulated network and a simulated ZooKeeper in virtual time, determined by one seed."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Self

from pytest_kcontroller.cluster import support
from pytest_kcontroller.cluster.admin.session import TIMEOUT_MS
from pytest_kcontroller.cluster.base import BaseCluster, ClusterSettings, NodeTable
from pytest_kcontroller.cluster.contract import CONTROL_PLANE, DATA_PLANE, ZOOKEEPER, LinkState, NodeSession
from pytest_kcontroller.cluster.sim.capabilities import SimControl, SimCrashPoints, SimDisks, SimFaults
from pytest_kcontroller.cluster.sim.node import SimNode
from pytest_kcontroller.cluster.usage_errors import (
    already_running,
    session_to_close,
)
from pytest_kcontroller.errors import EnvironmentFailure, SessionEndedError, StartError
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Toxic
from pytest_kcontroller.plugin.manager import Plugins
from pytest_kcontroller.runtime.ports import Transport
from pytest_kcontroller.runtime.scheduler import SimLoop
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.sim.link import Link
from pytest_kcontroller.sim.world import World
from pytest_kcontroller.sim.zookeeper.session import SimConnector
from pytest_kcontroller.zookeeper.session import ZkSession

START_S = 30.0
CONTROL_PORT = 9092


class SimCluster(BaseCluster):
    """Implements `contract.Cluster`. Its methods wait in virtual time, so call them from a simulated process."""

    capabilities = support.SIMULATED
    _nodes: NodeTable[SimNode]
    _admin: ZkSession

    def __init__(
        self,
        world: World,
        settings: ClusterSettings,
        directory: Path,
        on_exit: Callable[[int, int], None],
        loop: SimLoop,
        plugins: Plugins | None,
    ) -> None:
        super().__init__(settings, directory, plugins)
        self._world = world
        self._on_exit = on_exit
        self._nodes = NodeTable()  # BaseCluster only reads it
        self._connector = SimConnector(world.zookeeper, loop, timeout_ms=TIMEOUT_MS)
        self.control = SimControl(self._nodes)
        self.disks = SimDisks(self._nodes, settings.log_dirs)
        self.crash_points = SimCrashPoints(world, self._nodes)
        self._providers = (self.control, self.disks, self.crash_points, SimFaults(world, self._nodes))
        self._routes: dict[str, Transport] = {}
        self._data_links = {
            f"{node}/{DATA_PLANE}": str(self._address(str(node), DATA_PLANE)) for node in settings.possible_ids
        }
        self._loop = loop
        self._stopping = False

    @classmethod
    async def start(
        cls,
        world: World,
        settings: ClusterSettings,
        directory: Path,
        *,
        on_exit: Callable[[int, int], None],
        loop: SimLoop,
        plugins: Plugins | None = None,
    ) -> Self:
        """`loop` is the calling simulated process. Raises StartError if a node exits or does not register in time."""
        cluster = cls(world, settings, directory, on_exit, loop, plugins)
        await cluster.renew_admin()
        for node in settings.ids:
            cluster._start_node(node)
        for node in cluster.nodes:
            await cluster.wait_ready(node)
        return cluster

    def _start_node(self, node: int) -> None:
        settings = self.settings.for_node(node, zookeeper="zookeeper:2181", listen=f"node-{node}:{CONTROL_PORT}")
        settings = replace(settings, links=self._data_links, held=self.replication_holds.nodes)
        self._nodes[node] = SimNode(self._world, settings, self._exited)
        self._nodes[node].start(self._plugins)

    async def wait_ready(self, node: int) -> None:
        start_us = self._world.clock.now_us()

        async def check() -> str | None:
            return await self.not_ready_reason(node) if self._nodes[node].alive else None

        limit_s = START_S + self.session_timeout_ms / 1000  # a killed process may still be registered
        try:
            await self.wait_until(f"node {node} is registered", check, timeout_s=limit_s)
        except EnvironmentFailure as error:
            phase = str(error)
        else:
            if self._nodes[node].alive:
                return
            phase = ": ".join(
                filter(None, (f"it exited with status {self._nodes[node].status}", self._nodes[node].reason))
            )
        seconds = (self._world.clock.now_us() - start_us) / 1e6
        log = self.directory / "logs" / f"node-{node}.log"
        hint = "run the same seed again to reproduce it"
        raise StartError(f"node {node}", phase=phase, seconds=seconds, log=log, command="", hint=hint)

    @property
    def admin(self) -> ZkSession:
        return self._admin

    async def renew_admin(self) -> None:
        self._admin = await self._connector.open(lambda event: None)

    # --- processes

    async def add_node(self) -> int:
        node = self._next_node_id()
        await self.replication_holds.cut_links_to(node)
        self._start_node(node)
        await self.wait_ready(node)
        return node

    async def kill(self, node: int) -> int:
        return self._nodes[node].kill()

    async def terminate(self, node: int) -> None:
        self._nodes[node].terminate()

    async def stop_node(self, node: int) -> int:
        process = self._nodes[node]
        process.terminate()

        async def check() -> str | None:
            return "it is still running" if process.alive else None

        await self.wait_until(f"node {node} exits", check, timeout_s=self.stop_s)
        assert process.status is not None
        return process.status

    async def launch(self, node: int) -> None:
        if self._nodes[node].alive:
            raise already_running(node)
        self._nodes[node].start(self._plugins)

    async def restart(self, node: int) -> None:
        await self.launch(node)
        await self.wait_ready(node)

    async def pause(self, node: int) -> None:
        self._nodes[node].pause()

    async def resume(self, node: int) -> None:
        self._nodes[node].resume()

    async def _notify_held(self, held: tuple[int, ...]) -> None:
        for node in self._nodes.values():
            node.set_held(held)

    async def _discard_held_data(self, link: tuple[str, str, str]) -> None:
        """A simulated cut only delays data. Like a proxy at the end of a cut, this closes the link's connections."""
        await self.reset(*link)

    # --- links and sessions

    async def impair(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        link = (source, target, plane)
        if self.replication_holds.defer(link, toxic, present=True):
            return
        if ZOOKEEPER in (source, target):
            self._link_node(source, target).impair_zookeeper(toxic)
        else:
            self._link(source, target, plane).impair(toxic)
        self.on_toxic(link, toxic, True)

    async def restore(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        link = (source, target, plane)
        if await self._put_back_kept(link, toxic):
            return
        if self.replication_holds.defer(link, toxic, present=False):
            return
        self.on_toxic(link, toxic, False)
        if ZOOKEEPER in (source, target):
            self._link_node(source, target).restore_zookeeper(toxic)
        else:
            self._link(source, target, plane).restore(toxic)

    async def link_state(self, source: str, target: str, plane: str) -> LinkState:
        if ZOOKEEPER in (source, target):
            return LinkState(toxics=self._link_node(source, target).zookeeper_link.toxics)
        link = (source, target, plane)
        return LinkState(toxics=self.replication_holds.without_hold(link, self._link(*link).toxics))

    def _link_node(self, source: str, target: str) -> SimNode:
        return self._nodes[int(source if target == ZOOKEEPER else target)]

    def _link(self, source: str, target: str, plane: str) -> Link:
        """Control and client links differ in their source, so only the data plane needs a second link."""
        return self._world.network.link(_machine(source), _machine(target), plane if plane == DATA_PLANE else "")

    def _address(self, node: str, plane: str) -> Address:
        address = Address(_machine(node), CONTROL_PORT)
        return self._world.network.alias(address, plane) if plane == DATA_PLANE else address

    def session(self, node: int) -> NodeSession | None:
        return self._nodes[node].session

    def sessions(self, node: int) -> tuple[NodeSession, ...]:
        return self._nodes[node].sessions

    async def zookeeper_round_trip_us(self, node: int, *, limit_s: float) -> int | None:
        try:
            async with within(limit_s):
                return await self._nodes[node].zookeeper_link.round_trip_us(self._loop)
        except TimeoutError:
            return None

    async def reset(self, source: str, target: str, plane: str) -> None:
        if ZOOKEEPER in (source, target):
            self._link_node(source, target).zookeeper_link.reset()
        else:
            link = self._link(source, target, plane)
            link.disable()
            link.enable()

    def route(self, source: str, target: str, plane: str = CONTROL_PLANE) -> tuple[Transport, Address]:
        if (transport := self._routes.get(source)) is None:
            transport = self._routes[source] = self._world.network.transport(self._loop, _machine(source))
        return transport, self._address(target, plane)

    async def expire_session_server(self, node: int, session_id: int | None = None) -> int:
        session = session_to_close(node, self.session(node), self.sessions(node), session_id)
        try:
            self._world.zookeeper.expire(session.session_id)
        except KeyError:
            raise SessionEndedError(f"the session of node {node} has already ended") from None
        return session.session_id

    def _exited(self, node: int, status: int) -> None:
        if not self._stopping:
            self._on_exit(node, status)

    async def stop(self) -> None:
        """Kills all nodes without recording their exits."""
        self._stopping = True
        for node in self._nodes.values():
            if node.alive:
                node.kill()


def _machine(end: str) -> str:
    return f"node-{end}"
