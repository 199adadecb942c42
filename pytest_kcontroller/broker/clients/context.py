"""The broker state and services that client request handlers use."""

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.broker.clients.errors import NoSessionError, RejectedError
from pytest_kcontroller.broker.metadata import NO_CONTROLLER
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest, Load
from pytest_kcontroller.model.cluster import Address, Broker, why_not_brokers
from pytest_kcontroller.model.history import BrokerAnsweredClient
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.store import Store

Assign = Callable[[str, AssignmentRequest], Mapping[int, tuple[int, ...]]]
"""Assigns a topic's partitions to brokers. Raises AssignmentError."""


@dataclass(slots=True, kw_only=True)
class ClientContext:
    """The first argument of every client request handler.

    `address_of` returns the address of a node's client proxy, or None to use its registered address. `active` returns
    whether this node is the controller. `draw(n)` returns a random integer in range(n).
    """

    state: BrokerState
    config: Mapping[str, Any]
    address_of: Callable[[int], Address | None]
    active: Callable[[], bool]
    assign: Assign
    draw: Callable[[int], int]
    strategy_needs_config: bool = False
    controllers: Collection[int] = ()
    """The controller-only nodes, which get no replicas."""
    store: Store | None = None
    """The store (the ZooKeeper client) of the current session, if there is one."""
    cluster_id: str = ""
    creating: set[str] = field(default_factory=set)
    """The topics that Metadata requests are creating now."""
    _changed: asyncio.Event = field(default_factory=asyncio.Event)

    def changed(self) -> None:
        """Wakes `wait_until` callers after a possible metadata change."""
        self._changed.set()
        self._changed = asyncio.Event()

    async def wait_until(self, ready: Callable[[], bool], *, timeout_ms: int) -> bool:
        """Waits for the metadata to satisfy `ready()`, like Kafka's purgatory. Returns False on timeout."""
        try:
            async with within(max(0, timeout_ms) / 1000):
                while not ready():
                    await self._changed.wait()
        except TimeoutError:
            return ready()
        return True

    def record_response(self, api: str, znode: str, **holds: object) -> None:
        """Records a successful response, with the content that `znode` must now have."""
        self.state.record(BrokerAnsweredClient(api=api, znode=znode, holds=holds))

    def session_store(self) -> Store:
        """Returns the store (the ZooKeeper client) of the current session. Raises NoSessionError."""
        if self.store is None:
            raise NoSessionError
        return self.store

    def load(self) -> Load:
        """Returns the brokers' load according to the metadata cache.

        A handler calls it once per request and adds the partitions that it creates, since the cache gets them later.
        """
        load = Load()
        topics = self.state.metadata.topics
        load.add_rows((name, number, p.replicas, p.leader) for name in topics for number, p in topics[name].items())
        return load

    def assignable(self, load: Load) -> tuple[AssignableBroker, ...]:
        """Returns the live brokers, sorted by id. Drops all racks if some brokers have none (Kafka's Safe mode)."""
        brokers = [
            broker for _, broker in sorted(self.state.metadata.brokers.items()) if broker.id not in self.controllers
        ]
        racks = all(broker.rack is not None for broker in brokers)
        return tuple(load.broker(broker.id, broker.rack if racks else None) for broker in brokers)

    def reject_controllers(self, assignment: Iterable[Iterable[int]]) -> None:
        """Raises RejectedError if an explicit assignment names a controller-only node."""
        for replicas in assignment:
            if (why := why_not_brokers(replicas, self.controllers)) is not None:
                raise RejectedError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, why)

    def brokers(self) -> list[Broker]:
        """Returns the live brokers, sorted by id, with the addresses for clients."""
        known = self.state.metadata.brokers
        return [
            Broker(id=number, address=self.address_of(number) or broker.address, rack=broker.rack)
            for number, broker in sorted(known.items())
        ]

    @property
    def controller(self) -> int:
        """The controller's id according to the metadata cache, or -1 if it is not live."""
        metadata = self.state.metadata
        return metadata.controller if metadata.live(metadata.controller) else NO_CONTROLLER
