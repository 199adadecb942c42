"""A write loses its response, and the session reconnects to a follower that has not applied the write yet."""

import asyncio
from collections.abc import Coroutine, Iterator
from typing import Any, TypeVar

import pytest

from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.broker.clients.znodes import change, create_topic, mark_for_deletion
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.sim.zookeeper.server import SimZooKeeper
from pytest_kcontroller.sim.zookeeper.session import SimConnector
from pytest_kcontroller.zookeeper.session import Create, Delete, Multi, Node, Request, WriteOp
from pytest_kcontroller.zookeeper.store import Fence, Store, Written

T = TypeVar("T")

LAG_US = 1_000_000
"""Longer than a reconnection takes."""
PLAN = "/admin/reassign_partitions"
TOPIC = "/brokers/topics/t"
CONFIG = "/config/topics/t"
MARKER = "/admin/delete_topics/t"


class Ensemble:
    """`store` is connected to a lagging follower, and `other` to the leader."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._server = SimZooKeeper(scheduler, NamedRng(1))
        self._loop = scheduler.process("clients")
        self._server.link("follower").follow(LAG_US)
        self.store = self._open("follower")
        self.other = self._open("leader")
        self.run(self.store.ensure_paths(["/controller_epoch", "/admin/delete_topics", "/brokers/topics", CONFIG]))

    def _open(self, link: str) -> Store:
        connector = SimConnector(self._server, self._loop, timeout_ms=30_000, link=link)
        return self.run(Store.open(connector, lambda store, event: None))

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        return self._scheduler.run_until_complete(self._loop.create_task(work))

    def read(self, path: str) -> Node | None:
        return self.run(self.other.get(path))

    def lose_response(self, write: Coroutine[Any, Any, T], meanwhile: list[WriteOp]) -> T:
        """Returns the result of `write`, whose first multi loses its response. The other store applies `meanwhile`."""
        applied = asyncio.Event()

        def on_request(link: str, request: Request, done: bool) -> None:
            if done and isinstance(request, Multi):
                self._server.on_request = None
                self._server.link(link).reset(0, 0)
                applied.set()

        async def interfere() -> None:
            await applied.wait()
            await self.other.write_all(meanwhile)

        self._server.on_request = on_request
        interference = self._loop.create_task(interfere())
        result = self.run(write)
        interference.result()
        return result


@pytest.fixture
def ensemble() -> Iterator[Ensemble]:
    with Scheduler() as scheduler:
        yield Ensemble(scheduler)


def test_a_delete_spares_the_next_plan(ensemble: Ensemble) -> None:
    ensemble.run(ensemble.store.write_all([Create(PLAN, b"old")]))

    delete = ensemble.store.write_each([Delete(PLAN, 0)], fence=Fence(0))
    results = ensemble.lose_response(delete, [Create(PLAN, b"new")])

    assert results == [Written(-1)]
    assert ensemble.read(PLAN).data == b"new"


def test_a_creation_does_not_bring_back_a_deleted_topic(ensemble: Ensemble) -> None:
    with pytest.raises(RejectedError, match="marked for deletion meanwhile"):
        ensemble.lose_response(create_topic(ensemble.store, "t", b"ours"), [Delete(TOPIC), Delete(CONFIG)])

    assert ensemble.read(TOPIC) is None


def test_a_deletion_does_not_mark_the_next_topic(ensemble: Ensemble) -> None:
    ensemble.run(ensemble.store.write_all([Create(TOPIC)]))
    mark = mark_for_deletion(ensemble.store, "t", ensemble.read(TOPIC).stat.czxid)

    ensemble.lose_response(mark, [Delete(TOPIC), Delete(MARKER), Create(TOPIC)])

    assert ensemble.read(MARKER) is None


def test_a_change_does_not_copy_old_data_into_a_recreated_znode(ensemble: Ensemble) -> None:
    ensemble.run(ensemble.store.write_all([Create(TOPIC, b"old")]))
    append = change(ensemble.store, TOPIC, lambda znode: znode.data + b"+")

    ensemble.lose_response(append, [Delete(TOPIC), Create(TOPIC, b"new")])

    assert ensemble.read(TOPIC).data == b"new+"
