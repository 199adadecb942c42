"""Reads and deletes the sequential znodes with which brokers notify the controller."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from pytest_kcontroller.controller.fences import fence_of_notifications
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.zookeeper.session import Delete
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError


@asynccontextmanager
async def notifications[T](term: Term, parent: str, decode: Callable[[bytes, str], T]) -> AsyncIterator[list[T]]:
    """Yields the decoded children of `parent` in order, and deletes them when the block ends, even on failure.

    Renews the watch on `parent`. An unreadable child is reported and deleted too, because nothing will rewrite it.
    """
    paths = await _watch(term, parent)
    try:
        yield [read for read in await _read(term, paths, decode) if read is not None]
    finally:
        await _delete(term, paths)


async def delete_notifications(term: Term, parent: str) -> None:
    """Deletes all notifications unread. Used at failover, which reloads the state anyway."""
    await _delete(term, await _watch(term, parent))


async def _watch(term: Term, parent: str) -> list[str]:
    children = await term.store.children(parent, watch=True)
    return [f"{parent}/{name}" for name in sorted(children.names)] if children else []


async def _read[T](term: Term, paths: list[str], decode: Callable[[bytes, str], T]) -> list[T | None]:
    decoded: list[T | None] = []
    for path, node in zip(paths, await term.store.get_many(paths), strict=True):
        try:
            decoded.append(None if node is None else decode(node.data, path))
        except CorruptZnodeError as error:
            term.skipped.unreadable(error, node)
    return decoded


async def _delete(term: Term, paths: list[str]) -> None:
    if paths:
        await term.store.write_each([Delete(path) for path in paths], fence=fence_of_notifications(term.context))
