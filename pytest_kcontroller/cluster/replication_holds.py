"""Keeps nodes from replicating: cuts their outgoing data links, and notifies the built-in leaders.

A link has one toxic of each type and direction, so a hold and another cut would replace and heal each other. While a
link is held, the other `timeout` toxics are therefore kept here, and the release puts them in place.
"""

from collections.abc import Awaitable, Callable

from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.cluster.contract import DATA_PLANE, Cluster
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.model.toxics import TIMEOUT, Toxic, cut_toxics

Link = tuple[str, str, str]


class ReplicationHolds:
    """The holds of one cluster.

    `notify` sends the ids of all held nodes to its built-in nodes. `discard` drops the data that a link's cut has stopped.
    """

    def __init__(
        self,
        cluster: Cluster,
        notify: Callable[[tuple[int, ...]], Awaitable[None]],
        discard: Callable[[Link], Awaitable[None]],
    ) -> None:
        self._cluster = cluster
        self._notify = notify
        self._discard = discard
        self.nodes: tuple[int, ...] = ()
        self._deferred: dict[Link, dict[str, Toxic]] = {}
        """For each held link, the `timeout` toxics that it has apart from the hold, by name."""

    async def hold(self, node: int) -> None:
        self.nodes += (node,)
        await self._notify(self.nodes)
        for peer in self._cluster.all_nodes:
            await self.cut_links_to(peer)

    async def cut_links_to(self, peer: int) -> None:
        """Cuts the data link from each held node to `peer`, which may be about to join."""
        for node in self.nodes:
            link = (str(node), str(peer), DATA_PLANE)
            if node == peer or link in self._deferred:
                continue
            before = await self._cluster.link_state(*link)
            try:
                await self._cluster.cut(*link)
            finally:  # even a cut that fails halfway must be released
                self._deferred[link] = {toxic.name: toxic for toxic in before.toxics if toxic.type == TIMEOUT}

    async def release(self, node: int) -> None:
        self.nodes = tuple(other for other in self.nodes if other != node)
        links = [link for link in self._deferred if link[0] == str(node)]
        for link in links:
            deferred = self._deferred.pop(link)
            await self._discard(link)
            for toxic in cut_toxics():
                if toxic.name in deferred:
                    await self._cluster.impair(*link, deferred[toxic.name])
                else:
                    await self._cluster.restore(*link, toxic)
        await self._notify(self.nodes)

    def covers(self, link: Link) -> bool:
        return link in self._deferred

    def defer(self, link: Link, toxic: Toxic, *, present: bool) -> bool:
        """Postpones adding or removing a toxic until the release, if that would affect a hold. Returns whether it did."""
        if toxic.type != TIMEOUT or not self.covers(link):
            return False
        if present:
            self._deferred[link][toxic.name] = toxic
        else:
            self._deferred[link].pop(toxic.name, None)
        return True

    def without_hold(self, link: Link, toxics: tuple[Toxic, ...]) -> tuple[Toxic, ...]:
        """Returns the toxics that the link would have without a hold, given those that it has."""
        if not self.covers(link):
            return toxics
        others = [toxic for toxic in toxics if toxic.type != TIMEOUT]
        return (*others, *self._deferred[link].values())

    def check_stoppable(self, node: int) -> None:
        """Raises NotOnThisBackend if the node is a held Kafka broker."""
        if node in self.nodes and not self._cluster.has(REPORTS):
            raise NotOnThisBackend(
                f"node {node} cannot stop gracefully during hold_replication({node}): "
                "Kafka sends ControlledShutdown over the links that the hold cuts",
                hint="stop the node before the hold, or kill it",
            )
