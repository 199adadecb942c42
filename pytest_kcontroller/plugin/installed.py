"""The entry points of installed plugins. To read those of all distributions is a third of what a node's start costs, so they
are read again only when a file that declares them has changed."""

from __future__ import annotations

import importlib.metadata
import os
import sys
from collections.abc import Hashable, Iterator
from contextlib import suppress
from functools import lru_cache

GROUP = "kcontroller"


def entry_points() -> tuple[importlib.metadata.EntryPoint, ...]:
    """Those of GROUP, sorted by name and value. None of them is imported."""
    return _read((*_stamps(), *map(id, sys.meta_path)))


@lru_cache(maxsize=1)
def _read(_as_of: Hashable) -> tuple[importlib.metadata.EntryPoint, ...]:
    return tuple(sorted(importlib.metadata.entry_points(group=GROUP), key=lambda one: (one.name, one.value)))


def _stamps() -> Iterator[Hashable]:
    for entry in sys.path:
        for file in _declarations(entry or "."):
            yield file  # also one that is not there: its distribution hides a later one of that name
            with suppress(OSError):
                found = os.stat(file)  # noqa: PTH116 - pathlib would be most of the cost
                yield found.st_ino, found.st_size, found.st_ctime_ns


def _declarations(entry: str) -> list[str]:
    try:
        names = os.listdir(entry)  # noqa: PTH208 - likewise
    except OSError:  # an archive, or nothing
        return [entry]
    return [f"{entry}/{name}/entry_points.txt" for name in names if name.lower().endswith(("dist-info", "egg-info"))]
