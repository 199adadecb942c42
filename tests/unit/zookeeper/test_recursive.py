"""Recursive deletion on a simulated ZooKeeper with concurrent writers."""

from collections.abc import Iterator

import pytest

from pytest_kcontroller.zookeeper.recursive import delete_recursively
from pytest_kcontroller.zookeeper.session import Create, Delete, Multi
from pytest_kcontroller.zookeeper.store import Fence, FencedError
from tests.tools.controller_box import ControllerBox

TREES = [f"/admin/t{number}" for number in range(3)]


@pytest.fixture
def box() -> Iterator[ControllerBox]:
    """A controller that does the deleting, and three trees of 14 znodes."""
    with ControllerBox(brokers=(1,), chunk_ops=10) as box:
        box.start()
        for tree in TREES:
            box.write(Create(tree), *(Create(f"{tree}/{n}") for n in range(12)), Create(f"{tree}/3/below"))
        box.forget()
        yield box


def delete(box: ControllerBox, *paths: str, version: int | None = None) -> None:
    term = box.controller.term
    assert term is not None
    fence = Fence(term.context.epoch_version if version is None else version)
    box.act(delete_recursively(term.store, paths, fence=fence))


def remaining(box: ControllerBox) -> list[str]:
    return [name for name in box.children("/admin") if name.startswith("t")]


def test_deletes_children_first_in_batched_multis(box: ControllerBox) -> None:
    delete(box, *TREES[:2], "/admin/none")
    assert remaining(box) == ["t2"]
    deleted = [str(op.path) for op in box.written() if op.type == "delete"]
    assert len(deleted) == 28
    assert all(deleted.index(path) < deleted.index(path.rpartition("/")[0]) for path in deleted if path.count("/") > 2)
    assert len(box.requests(Multi)) == 3


def test_stale_fence_deletes_nothing(box: ControllerBox) -> None:
    with pytest.raises(FencedError):
        delete(box, *TREES, version=7)
    assert remaining(box) == ["t0", "t1", "t2"]
    assert box.written() == []


def test_tolerates_concurrent_creates_and_deletes(box: ControllerBox) -> None:
    term = box.controller.term
    assert term is not None
    task = box.begin(_delete_with_interference(box, term.context.epoch_version))
    assert task.result() is None
    assert remaining(box) == ["t1", "t2"]


async def _delete_with_interference(box: ControllerBox, version: int) -> None:
    """Deletes a tree while another writer adds one znode and removes another between the scan and the deletion."""
    term = box.controller.term
    assert term is not None
    store, interfered = term.store, []
    children_of = store.children_of

    async def interfering_children_of(paths: list[str]) -> list[tuple[str, ...] | None]:
        found = await children_of(paths)
        if not interfered and not any(found):  # the scan has reached the last level
            interfered.append(True)
            await store.write_all([Create("/admin/t0/5/late"), Delete("/admin/t0/7")])
        return found

    store.children_of = interfering_children_of  # type: ignore[method-assign, assignment]
    await delete_recursively(store, ["/admin/t0"], fence=Fence(version))
    assert interfered
