"""Finds the versions of the plugins, which a run stores."""

import hashlib
import importlib
import importlib.metadata
import importlib.util
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from pytest_kcontroller.plugin.importing import import_plugin, is_conftest
from pytest_kcontroller.plugin.installed import named_entry_points


def versions(modules: Sequence[str] = ()) -> dict[str, str]:
    """Returns the version of each plugin that is not built in.

    This is the version of its distribution, else the module's `__version__`, else `sha256:` and a short hash of its
    file.
    """
    return dict(_versions(tuple(modules)))


@cache
def _versions(modules: tuple[str, ...]) -> dict[str, str]:
    """Returns plugin versions. Cached, because it scans all distributions and imported modules do not change."""
    found = {}
    for name, point in named_entry_points():
        found[name] = "unknown" if point.dist is None else f"{point.dist.name} {point.dist.version}"
    for name in modules:
        candidates = () if is_conftest(name) else importlib.metadata.distributions()
        owner = next((dist for dist in candidates if _provides(dist, name.partition(".")[0])), None)
        found[name] = f"{owner.name} {owner.version}" if owner else _version_of(name)
    return dict(sorted(found.items()))


def _provides(dist: importlib.metadata.Distribution, top: str) -> bool:
    """Like `packages_distributions`, which is ten times slower because it creates a path for each installed file."""
    declared = (dist.read_text("top_level.txt") or "").split()
    files = f"\n{dist.read_text('RECORD') or ''}"
    return top in declared if declared else f"\n{top}/" in files or f"\n{top}.py," in files


def _version_of(name: str) -> str:
    module = import_plugin(name)
    if isinstance(version := getattr(module, "__version__", None), str):
        return version
    if (file := getattr(module, "__file__", None)) is None:
        return "unknown"
    source = Path(file).read_bytes().replace(b"\r\n", b"\n")  # git converts line endings on Windows
    return f"sha256:{hashlib.sha256(source).hexdigest()[:16]}"
