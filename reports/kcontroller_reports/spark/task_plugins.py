"""The code that a task needs on a Spark worker: what must be installed there, and the local plugins that are sent."""

import hashlib
import importlib.metadata
import importlib.util
import sys
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path

from pytest_kcontroller import __version__
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin import importing
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.versions import versions

OWN_PACKAGES = ("pytest_kcontroller", "kcontroller_plugins", "kcontroller_chaos", "kcontroller_reports")
MAX_BYTES = 16 * 1024 * 1024
"""The limit for local plugins, which travel with every task."""


def installed(distributions: Sequence[str]) -> dict[str, str]:
    """Returns the version of this package, of each entry point plugin, and of those `distributions` that exist here."""
    found = {"pytest-kcontroller": _build()} | {f"the plugin {name}": version for name, version in versions().items()}
    for name in distributions:
        try:
            found[f"the plugin package {name}"] = importlib.metadata.version(name)
        except importlib.metadata.PackageNotFoundError:
            continue
    return found


def differences(driver: Mapping[str, str], worker: Mapping[str, str]) -> list[str]:
    """Compares two results of `installed`. An extra plugin counts too, because its invariants would change verdicts."""
    return [
        f"{name} is {worker.get(name, 'missing')} there and {driver.get(name, 'missing')} on the driver"
        for name in sorted({*driver, *worker})
        if driver.get(name) != worker.get(name)
    ]


@cache
def _build() -> str:
    """The version with a hash of the source, since all builds between two releases have the same version."""
    digest = hashlib.sha256()
    for package in OWN_PACKAGES:
        for folder in _locations(package):
            for file in sorted(folder.rglob("*.py")):
                digest.update(file.read_bytes())
    return f"{__version__} (source {digest.hexdigest()[:12]})"


def collect(plugins: Sequence[str]) -> tuple[list[str], dict[str, bytes]]:
    """Returns the distributions that provide installed plugins, and the files of the others by relative path.

    A local plugin takes along its top-level package, and the imported modules that are beside it. Raises UsageError.
    """
    load_plugins(plugins)
    owners = importlib.metadata.packages_distributions() if plugins else {}
    distributions: set[str] = set()
    tops: dict[Path, Path] = {}  # a module or package, and its directory in the task
    for plugin in plugins:
        if importing.is_conftest(plugin):
            top = importing.outermost(importing.conftest_file(plugin))
            if Path(plugin).is_absolute() or not top.parent.is_relative_to(importing.root()):
                hint = "run from a directory above it and give its relative path, or use a module"
                raise UsageError(f"the plugin {plugin} cannot be sent to Spark's workers", hint=hint)
            tops[top] = top.parent.relative_to(importing.root())
        elif (name := plugin.partition(".")[0]) in OWN_PACKAGES:
            continue
        elif name in owners:
            distributions.add(owners[name][0])
        else:
            tops |= dict.fromkeys(_locations(name), Path())
    folders = {top.parent: target for top, target in tops.items()}
    for name in list(sys.modules) if tops else ():
        if name.isidentifier() and name not in (*OWN_PACKAGES, "__main__") and name not in owners:
            tops |= {top: folders[top.parent] for top in _locations(name) if top.parent in folders}
    return sorted(distributions), _read(tops)


def _locations(name: str) -> list[Path]:
    """The file of a top-level module, or the directories of a package."""
    try:
        spec = importlib.util.find_spec(name)
    except ValueError:  # a module that was created in memory
        return []
    if spec is None:
        return []
    places = spec.submodule_search_locations or ([spec.origin] if spec.has_location and spec.origin else [])
    return [Path(place).absolute() for place in places]


def _read(tops: Mapping[Path, Path]) -> dict[str, bytes]:
    files: dict[str, bytes] = {}
    size = 0
    for top, target in sorted(tops.items()):
        try:
            for file in _files(top):
                if (size := size + file.stat().st_size) > MAX_BYTES:
                    what = f"local plugins are too large to send to Spark's workers: over {MAX_BYTES >> 20} MiB"
                    raise UsageError(what, where=str(top), hint="install the plugin here and on the workers")
                files[str(target / file.relative_to(top.parent))] = file.read_bytes()
        except OSError as error:
            raise UsageError(f"cannot be read: {error.strerror}", where=str(error.filename)) from None
    return files


def _files(path: Path) -> Iterator[Path]:
    if path.is_file():
        yield path
    elif path.is_dir():
        for child in sorted(path.iterdir()):
            if child.name != "__pycache__" and not child.name.startswith("."):
                yield from _files(child)
