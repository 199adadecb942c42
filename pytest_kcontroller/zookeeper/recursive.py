"""Fenced recursive deletion of znodes (kafka.zk.KafkaZkClient.deleteRecursive, 3.9)."""

from collections.abc import Sequence

from pytest_kcontroller.zookeeper.session import Delete
from pytest_kcontroller.zookeeper.store import Fence, Store, Written


async def delete_recursively(store: Store, paths: Sequence[str], *, fence: Fence) -> None:
    """Deletes `paths` and their descendants, including those created meanwhile. Missing paths are ignored.

    The deletion uses several multis and is not atomic. If it raises FencedError, the next controller finishes it.
    """
    while paths:
        levels = await _levels(store, paths)
        if not levels:
            return
        ops = [Delete(path) for level in reversed(levels) for path in level]
        results = await store.write_each(ops, fence=fence)
        remaining = {op.path for op, result in zip(ops, results, strict=True) if not isinstance(result, Written)}
        paths = [path for path in paths if path in remaining]  # another client may have recreated a deleted one


async def _levels(store: Store, paths: Sequence[str]) -> list[list[str]]:
    """Returns the existing znodes of the subtrees at `paths`, grouped by depth."""
    levels: list[list[str]] = []
    while paths:
        found: list[str] = []
        below: list[str] = []
        for path, names in zip(paths, await store.children_of(paths), strict=True):
            if names is not None:
                found.append(path)
                below += [f"{path}/{name}" for name in names]
        if found:
            levels.append(found)
        paths = below
    return levels
