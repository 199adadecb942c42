"""Modules that exist twice, as after `pip install .` and an edit.

A child process has its parent's import path in another order, so the parent pins the copy that it uses itself.
"""

import importlib.util
import json
import os
import sys
from collections.abc import Iterable
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path

PINS_VARIABLE = "KCONTROLLER_PLUGIN_PINS"
"""The result of `pins` in the parent process, as JSON."""


def find_module(name: str) -> ModuleSpec | None:
    """Returns the spec of the module that this process has imported under `name`, or would import."""
    try:
        spec = importlib.util.find_spec(name)
    except ImportError, ValueError:
        return None
    return spec if spec is not None and spec.name == name else None


def pins(path: Iterable[str], prefix: str = "") -> dict[str, str]:
    """Maps each module that has another copy on `path` to the directory from which this process imports it."""
    pinned: dict[str, str] = {}
    for name, directories in _directories_by_module(path, prefix).items():
        if len(directories) == 1 and name not in sys.modules:
            continue
        spec = find_module(name)
        if spec is None:
            continue
        if (location := _location(spec)) is not None:
            if directories != {str(location.parent)}:
                pinned[name] = str(location.parent)
        elif name in sys.modules:  # a namespace package
            pinned |= pins(spec.submodule_search_locations or (), f"{name}.")
    return pinned


def _directories_by_module(path: Iterable[str], prefix: str) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for entry in path:
        directory = str(Path(entry).absolute())
        with suppress(OSError):
            for file in os.listdir(directory):  # noqa: PTH208 - pathlib would be most of the cost
                stem = file.removesuffix(".py")
                name = prefix + stem
                if stem.isidentifier() and name not in sys.stdlib_module_names:
                    found.setdefault(name, set()).add(directory)
    return found


def _location(spec: ModuleSpec | None) -> Path | None:
    """Returns a module's file or a package's directory. A namespace package has neither."""
    if spec is None or spec.origin is None or not spec.has_location:
        return None
    file = Path(spec.origin).absolute()
    return file if spec.submodule_search_locations is None else file.parent


def _inherited_pins() -> dict[str, str]:
    return dict(json.loads(os.environ.get(PINS_VARIABLE) or "{}"))


class _PinFinder:
    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        directory = _inherited_pins().get(name)
        return None if directory is None else PathFinder.find_spec(name, [directory])


_FINDER = _PinFinder()


def follow_pins() -> None:
    """Makes this process import the copies that its parent has pinned."""
    if _inherited_pins() and _FINDER not in sys.meta_path:
        sys.meta_path.insert(0, _FINDER)


def differing_copy(module: str, project: Path) -> tuple[Path, Path] | None:
    """Returns a source file of the imported `module` or its package, and a copy in `project` with other content."""
    parts = module.split(".")
    for length in range(1, len(parts) + 1):
        name = ".".join(parts[:length])
        if name in sys.modules and (location := _location(find_module(name))) is not None:
            return _first_difference(location, location.parents[length - 1], project)
    return None


def _first_difference(location: Path, import_root: Path, project: Path) -> tuple[Path, Path] | None:
    files = sorted(location.rglob("*.py")) if location.is_dir() else [location]
    for file in files:
        for directory in (project, project / "src"):
            copy = directory / file.relative_to(import_root)
            with suppress(OSError):
                if copy.read_bytes() != file.read_bytes():
                    return file, copy
    return None
