"""Lists the conftest.py files for the node image, and the project's modules that they import.

These files keep their absolute paths in the image, because module names cannot tell them apart. Imports are read from
the source: that finds those inside functions, and the image does not depend on which tests have run.
"""

import ast
import os
import sys
from collections.abc import Iterator, Sequence, Set
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, OWN_PACKAGES, SITE_DIRS, Files
from pytest_kcontroller.plugin.importing import conftest_file, current_directory, is_conftest, outermost, root


def conftest_files(plugins: Sequence[str], libraries: Set[Path] = frozenset()) -> tuple[Files, list[str]]:
    """Returns the project's files that the conftest.py files among `plugins` need, by their path below `/`.

    Also returns the directories to import them from, because a node lacks the import hooks of editable installs.
    No import is followed into `libraries`, which the image already has.
    """
    conftests = [conftest_file(plugin) for plugin in plugins if is_conftest(plugin)]
    if not conftests:
        return {}, []
    installs = [set(contents.recorded_files(found).values()) for found in contents.project_distributions()]
    modules, places = with_imports(conftests, set[Path]().union(*installs) - libraries)
    files = {*modules, *contents.project_metadata(modules).values()}
    files.update(*(install for install in installs if install & modules))
    for module in modules:
        if module.name == "__init__.py":
            files.update(_package_files(module.parent))
    found = {str(file): file for file in files}
    directories = []
    for location, name in places.items():
        below = [file for file in files if f"{file}/".startswith(f"{location}/")]
        directory = import_directory(location, name)
        if directory is None:
            found |= {f"{INSTALL_DIR}/{name}/{file.relative_to(location)}": file for file in below}
        elif below:
            directories.append(directory)
    return {os.path.normpath(name).lstrip("/"): file for name, file in found.items()}, directories


def import_directory(location: Path, name: str) -> str | None:
    """Returns the entry of the import path that leads to a location. None: an editable install has renamed it."""
    return str(location.parents[name.count("/")]) if str(location).endswith(f"/{name}") else None


def with_imports(starts: Sequence[Path], installed: Set[Path] = frozenset()) -> tuple[set[Path], dict[Path, str]]:
    """Returns the files and the project's modules that they import, directly or not.

    Also returns the `locations` of the imported top-level names, and of the members of namespace packages.
    """
    directories = list[str]()
    pending: list[Path] = []
    for module in starts:
        directory = outermost(module).parent
        directories.append(str(directory))
        pending += _module_files(directory, module.relative_to(directory).with_suffix("").parts)
    own = set(pending) | installed
    found = set[Path]()
    places: dict[Path, str] = {}
    while pending:
        file = pending.pop()
        is_library = file not in own and any(part in SITE_DIRS for part in file.parts)
        if file in found or is_library:
            continue
        found.add(file)
        for level, (top, *rest) in _imports(file):
            if level:
                for start in file.parents[level - 1 : level]:
                    pending += _module_files(start, [top, *rest])
            elif top not in OWN_PACKAGES and top not in sys.stdlib_module_names:
                for depth, spec in enumerate(contents.locate_through_namespaces([top, *rest], directories)):
                    for location, name in locations(spec):
                        pending += filter(os.path.isfile, (location, location / "__init__.py"))
                        pending += _module_files(location, rest[depth:])
                        if depth == 0 or places.keys().isdisjoint(location.parents):
                            places[location] = name
    return found, places


def locations(spec: ModuleSpec) -> Iterator[tuple[Path, str]]:
    """Yields a package's directories or a module's file, each with the path that an import looks for."""
    name = spec.name.replace(".", "/")
    if spec.submodule_search_locations:
        for directory in spec.submodule_search_locations:
            yield Path(directory).absolute(), name
    elif spec.origin and spec.has_location:
        file = Path(spec.origin).absolute()
        yield file, name + "".join(file.suffixes)


def _imports(file: Path) -> Iterator[tuple[int, list[str]]]:
    """Yields the number of leading dots and the parts of each imported name, which may end with an attribute."""
    try:
        tree = ast.parse(file.read_bytes(), file)
    except SyntaxError, ValueError:  # compiled or broken: a node reports that if it imports the file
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
