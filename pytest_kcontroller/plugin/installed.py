"""The entry points of installed plugins.

Reading all distributions is a third of a node's start-up time, so the result is cached until an entry point file
changes.
"""

import importlib.metadata
import os
import sys
from collections import Counter
from collections.abc import Hashable, Iterator
from contextlib import suppress
from functools import lru_cache

GROUP = "kcontroller"


def entry_points() -> tuple[importlib.metadata.EntryPoint, ...]:
    """Returns the entry points of GROUP, sorted by name and value, without importing them."""
    return _read((*_stamps(), *map(id, sys.meta_path)))


def named_entry_points() -> list[tuple[str, importlib.metadata.EntryPoint]]:
    """Returns the entry points by name. A name that two distributions use becomes `DISTRIBUTION:NAME`."""
    points = entry_points()
    count = Counter(point.name for point in points)
    return [
        (entry.name if count[entry.name] == 1 else f"{distribution_of(entry)}:{entry.name}", entry) for entry in points
    ]


def distribution_of(point: importlib.metadata.EntryPoint) -> str:
    return point.dist.name if point.dist is not None else point.value


@lru_cache(maxsize=1)
def _read(_cache_key: Hashable) -> tuple[importlib.metadata.EntryPoint, ...]:
    return tuple(sorted(importlib.metadata.entry_points(group=GROUP), key=lambda point: (point.name, point.value)))


def _stamps() -> Iterator[Hashable]:
    for entry in sys.path:
        for file in _declarations(entry or "."):
            yield file  # even if missing: its distribution shadows a later one of the same name
            with suppress(OSError):
                stat = os.stat(file)  # noqa: PTH116 - pathlib would be most of the cost
                yield stat.st_ino, stat.st_size, stat.st_ctime_ns


def _declarations(entry: str) -> list[str]:
    try:
        names = os.listdir(entry)  # noqa: PTH208 - likewise
    except OSError:  # an archive or a missing directory
        return [entry]
    return [f"{entry}/{name}/entry_points.txt" for name in names if name.lower().endswith(("dist-info", "egg-info"))]
