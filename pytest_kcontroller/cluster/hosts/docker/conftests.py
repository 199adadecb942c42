"""Lists the conftest.py files for the node image, and the project's modules that they import.

These files keep their absolute paths in the image, because module names cannot tell them apart. Imports are read from
the source: that finds those inside functions, and the image does not depend on which tests have run.
"""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterator, Sequence
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker.contents import OWN_PACKAGES, Files, required_code
from pytest_kcontroller.plugin.copies import pins
from pytest_kcontroller.plugin.importing import conftest_file, current_directory, is_conftest, outermost, root

INSTALL_DIRS = ("site-packages", "dist-packages")


def conftest_files(plugins: Sequence[str]) -> Files:
    """Returns the project's files that the conftest.py files among `plugins` need, by their path below `/`."""
    conftests = [conftest_file(plugin) for plugin in plugins if is_conftest(plugin)]
    if not conftests:
        return {}
    modules = _with_imports(conftests)
    files = {*modules, *required_code()}
    for module in modules:
        if module.name == "__init__.py":
            files.update(_package_files(module.parent))
    return {os.path.normpath(file).lstrip("/"): file for file in files}


def _with_imports(conftests: Sequence[Path]) -> set[Path]:
    """Returns the files and the project's modules that they import, directly or not."""
    directories = [Path(entry).absolute() for entry in sys.path if Path(entry).name not in INSTALL_DIRS]
    pinned = pins(sys.path)
    pending: list[Path] = []
    for conftest in conftests:
        directory = outermost(conftest).parent
        directories.append(directory)
        pending += _module_files(directory, conftest.relative_to(directory).with_suffix("").parts)
    found = set[Path]()
    while pending:
        file = pending.pop()
        if file in found:
            continue
        found.add(file)
        for level, parts in _imports(file):
            top = parts[0]
            if level:
                starts = list(file.parents[level - 1 : level])
            elif top in OWN_PACKAGES or top in sys.stdlib_module_names:
                continue
            else:
                starts = [start for start in directories if top not in pinned or pinned[top] == str(start)]
            for start in starts:
                pending += _module_files(start, parts)
    return found


def _imports(file: Path) -> Iterator[tuple[int, list[str]]]:
    """Yields the number of leading dots and the parts of each imported name, which may end with an attribute."""
    try:
        tree = ast.parse(file.read_bytes(), file)
    except (SyntaxError, ValueError):  # compiled or broken: a node reports that if it imports the file
        return
    for statement in ast.walk(tree):
        if isinstance(statement, ast.Import):
            for alias in statement.names:
                yield 0, alias.name.split(".")
        elif isinstance(statement, ast.ImportFrom):
            package = statement.module.split(".") if statement.module else []
            for alias in statement.names:
                yield statement.level, [*package, alias.name]


def _module_files(directory: Path, parts: Sequence[str]) -> Iterator[Path]:
    """Yields the files in `directory` that an import of the dotted name runs."""
    for part in parts:
        for suffix in ("/__init__.py", ".py", *EXTENSION_SUFFIXES):
            file = directory / f"{part}{suffix}"
            if os.access(file, os.R_OK):
                yield file
        directory /= part


def _package_files(package: Path) -> Iterator[Path]:
    """Yields the files of a package, with its subpackages and data directories.

    In a package in which the tests run, other directories are left out: they may hold runs or a virtual environment.
    """
    is_workspace = root().is_relative_to(package) or current_directory().is_relative_to(package)
    for entry in package.iterdir():
        if entry.name.startswith((".", "__pycache__")) or not os.access(entry, os.R_OK):
            continue
        is_data = entry.is_dir() and not entry.is_symlink() and not is_workspace
        if entry.is_file():
            yield entry
        elif is_data or (entry / "__init__.py").is_file():
            yield from _package_files(entry)
