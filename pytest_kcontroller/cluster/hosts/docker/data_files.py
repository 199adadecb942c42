"""Keeps the project's data files out of the node image, which outlasts the run and which any user can read.

Nodes mount a copy of each package that has such files. The original may be out of the engine's reach, as in the
runner's image, and its links may lead out of the mount.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from importlib.machinery import all_suffixes
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, SITE_DIRS, Files, settings_paths
from pytest_kcontroller.errors import EnvironmentFailure


def without_data(files: Files) -> Files:
    """Returns the modules, and all files of installed packages."""
    entries = [Path(entry).absolute() for entry in sys.path]
    sites = tuple(f"{entry}/" for entry in entries if entry.name in SITE_DIRS or any(entry.glob("*.dist-info")))
    suffixes = tuple(all_suffixes())
    return {name: path for name, path in files.items() if name.endswith(suffixes) or str(path).startswith(sites)}


def data_volumes(dependencies: Files, project: Files, copy: Path, directories: Sequence[Path]) -> dict[str, str]:
    """Fills `copy`, and maps its parts to their paths in a node, which also uses `directories`."""
    files = {f"{INSTALL_DIR}/{name}": path for name, path in dependencies.items()}
    files |= {f"/{name}": path for name, path in project.items()}
    named = [Path(path) for path in settings_paths()]
    packages = {_package(Path(name), files) for name in files.keys() - without_data(files).keys()}
    targets = [package for package in sorted(packages) if not any(map(package.is_relative_to, named))]
    prefixes = tuple(f"{target}/" for target in targets)
    try:
        copy.mkdir(mode=0o700)
        for directory in (*directories, *(path.parent for path in named)):  # the engine would create them as root
            Path(f"{copy}{directory}").mkdir(parents=True, exist_ok=True)
        for name, path in files.items():
            if f"{name}/".startswith(prefixes):
                _copy_read_only(path, Path(f"{copy}{name}"))
    except OSError as error:
        hint = "make the file readable, or free space in the temporary directory"
        raise EnvironmentFailure(f"cannot copy the project's files for the nodes: {error}", hint=hint) from None
    return {f"{copy}{target}": str(target) for target in targets}


def _package(file: Path, files: Files) -> Path:
    """Returns the outermost package around the file, or else the file."""
    folders = reversed(file.parents)
    return next((top for top in folders if str(top.parent) == INSTALL_DIR or f"{top}/__init__.py" in files), file)


def _copy_read_only(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    with suppress(FileNotFoundError):  # such as a rotated log
        shutil.copy2(source, target)
        target.chmod(0o444)
