"""Decides where a node finds each file: libraries are in INSTALL_DIR, and the project's files keep their paths."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from importlib.machinery import all_suffixes
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.conftests import conftest_files
from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, SITE_DIRS, Files
from pytest_kcontroller.plugin.child_processes import child_environment
from pytest_kcontroller.plugin.importing import PATH_VARIABLE, current_directory, root

LINKED_DIR = "/opt/kcontroller-linked"
"""Holds the targets of the symbolic links in a node."""
_SHARED_OBJECT = re.compile(r"\.so(\.\d+)*$")


@dataclass(slots=True)
class Layout:
    """The files of a built-in node. The keys of `files` and `links` are absolute paths in the node."""

    libraries: Files = field(default_factory=dict)
    """The files of the image below INSTALL_DIR."""
    files: Files = field(default_factory=dict)
    """The project's files."""
    links: dict[str, str] = field(default_factory=dict)
    copied: list[Path] = field(default_factory=list)
    """The packages that have data files. Nodes mount a copy of each."""
    read_only: dict[str, str] = field(default_factory=dict)
    """Bind mounts, from the local path to the path in the node."""
    writable: dict[str, str] = field(default_factory=dict)
    variables: dict[str, str] = field(default_factory=dict)


def plan_layout(plugins: Sequence[str]) -> Layout:
    """Raises UsageError."""
    layout = Layout()
    modules = _place_dependencies(layout, contents.dependency_files(plugins))
    imported, directories = conftest_files(plugins, set(layout.libraries.values()))
    layout.files |= {f"/{name}": path for name, path in imported.items()}
    named = [Path(path) for path in contents.settings_paths()]
    if layout.files or named:
        layout.variables = _import_variables([*modules, *named], directories)
    data = layout.files.keys() - without_data(layout.files).keys()
    packages = {_package(Path(name), layout.files, modules) for name in data}
    layout.copied = [package for package in sorted(packages) if not _is_within(package, named)]
    _keep_module_links(layout, modules)
    for path in dict.fromkeys([*named, *_link_targets(named, modules)]):
        _mount_named(layout, path, named, modules)
    for source, _ in layout.read_only.items() & layout.writable.items():  # a path in a node has only one mount
        del layout.read_only[source]
    _link_neighbours(layout, named)
    _link_aliases(layout, named)
    _link_shared_objects(layout)
    return layout


def without_data(files: Files) -> Files:
    """Returns the modules, and all files of installed packages."""
    entries = [Path(entry).absolute() for entry in sys.path]
    sites = tuple(f"{entry}/" for entry in entries if entry.name in SITE_DIRS or any(entry.glob("*.dist-info")))
    suffixes = tuple(all_suffixes())
    return {
        name: path
        for name, path in files.items()
        if name.endswith(suffixes) or str(path).startswith(sites) or _SHARED_OBJECT.search(name)
    }


def _place_dependencies(layout: Layout, dependencies: Files) -> list[Path]:
    """Returns the top-level modules and packages that keep their paths."""
    essential = contents.essential_names()
    modules: dict[Path, None] = {}
    for name, path in dependencies.items():
        top = name.partition("/")[0]
        source = os.path.normpath(path.absolute())
        directory = source.removesuffix(f"/{name}")
        if directory.endswith(SITE_DIRS) or top in essential:
            layout.libraries[name] = path
        elif directory == source:  # an editable install has renamed it
            layout.files[f"{INSTALL_DIR}/{name}"] = path
        else:
            layout.files[source] = path
            modules[Path(f"{directory}/{top}")] = None
    in_image = without_data(layout.libraries)
    with_data = {name.partition("/")[0] for name in layout.libraries.keys() - in_image.keys()}
    for name, path in layout.libraries.items():
        if name.partition("/")[0] in with_data:
            layout.files[f"{INSTALL_DIR}/{name}"] = path
    layout.libraries = in_image
    return list(modules)


def _import_variables(modules: Sequence[Path], directories: Sequence[str]) -> dict[str, str]:
    """PYTHONPATH puts the modules before the base image's own copies, also in a plugin's child processes."""
    parents = dict.fromkeys(str(module.parent) for module in modules)
    early = [parent for parent in parents if not _shadows_standard_library(Path(parent))]
    variables = child_environment()
    variables[PATH_VARIABLE] = os.pathsep.join([variables[PATH_VARIABLE], *directories, *parents])
    variables["PYTHONPATH"] = os.pathsep.join([INSTALL_DIR, *early])
    return variables


def _shadows_standard_library(directory: Path) -> bool:
    return any(entry.stem in sys.stdlib_module_names and contents.is_code(entry) for entry in directory.glob("*"))


def _package(file: Path, files: Files, modules: Sequence[Path]) -> Path:
    """Returns the outermost package around the file, or else the file."""
    for folder in reversed(file.parents):
        if folder in modules or str(folder.parent) == INSTALL_DIR or f"{folder}/__init__.py" in files:
            return folder
    return file


def _keep_module_links(layout: Layout, modules: Sequence[Path]) -> None:
    """Lets a top-level module that is a symbolic link resolve its `__file__`."""
    for module in modules:
        real = module.resolve()
        if module.is_symlink() and module.is_file() and real.suffix == ".py":
            del layout.files[str(module)]
            layout.files[str(real)] = real
            layout.links[str(module)] = str(real)


def _link_targets(named: Sequence[Path], modules: Sequence[Path]) -> Iterator[Path]:
    """Yields the files to which the symbolic links in named directories lead.

    Only a plugin's links may leave the project, and not to a program, which could replace the image's Python.
    """
    for directory in filter(Path.is_dir, named):
        for link in filter(os.path.islink, directory.rglob("*")):
            if not os.access(link, os.R_OK) or not link.is_file():
                continue
            in_project = _is_in_project(link.resolve())
            if in_project:
                yield link.resolve()
            is_plugin_data = _is_near_plugin(directory, modules) and not os.access(link, os.X_OK)
            target = Path(os.path.normpath(link.parent / link.readlink()))  # may be another link
            if (in_project or is_plugin_data) and target.is_file() and not _is_within(target, named):
                yield target


def _is_near_plugin(path: Path, modules: Sequence[Path]) -> bool:
    return any(path.parent == module.parent or module in path.parents for module in modules)


def _is_in_project(path: Path) -> bool:
    return _is_within(path, [root(), current_directory()])


def _mount_named(layout: Layout, path: Path, named: Sequence[Path], modules: Sequence[Path]) -> None:
    """Makes a mount the only instance of a named file or directory."""
    for name, source in list(layout.files.items()):
        if f"{source}/".startswith(f"{path}/"):
            del layout.files[name]
            if name != str(source):
                layout.links[name] = str(source)
    for name, source in layout.libraries.items():
        if source == path:
            layout.links[f"{INSTALL_DIR}/{name}"] = str(path)
    if path.is_file():
        is_in_moved_package = any(
            name.startswith(f"{INSTALL_DIR}/") and target == str(path) for name, target in layout.links.items()
        )
        belongs_to_plugin = is_in_moved_package or _is_near_plugin(path, modules)
        _mount_file(layout, path, named, writable=belongs_to_plugin and path in named)
    elif path.is_dir() and _is_near_plugin(path, modules):
        layout.writable[str(path)] = str(path)  # a plugin may write to it through `__file__`
    else:
        layout.read_only[str(path)] = str(path)
        layout.writable |= {
            str(module): str(module) for module in modules if path in module.parents and module.is_dir()
        }


def _mount_file(layout: Layout, path: Path, named: Sequence[Path], *, writable: bool) -> None:
    """Prefers the file's directory, because a mount of the file itself keeps the old content after a rename."""
    mounts = layout.writable if writable else layout.read_only
    real = path.resolve()
    directory = str(real.parent)
    in_project = _is_in_project(real)
    is_mounted = _is_within(path.parent, named) and (real == path or in_project)
    is_target_mounted = _is_within(real.parent, named)
    if writable and is_target_mounted:
        layout.writable[directory] = directory
    if is_mounted:
        return
    if not in_project:
        mounts[str(path)] = str(path)
    elif is_target_mounted:  # a directory has only one mount
        layout.links[str(path)] = str(real)
    else:
        mounts[directory] = f"{LINKED_DIR}/named{directory}"
        layout.links[str(path)] = f"{LINKED_DIR}/named{real}"


def _link_neighbours(layout: Layout, named: Sequence[Path]) -> None:
    """Lets a relative path lead from a resolved named file, which is below LINKED_DIR, to the other named paths."""
    mounts = layout.read_only | layout.writable
    moved = [Path(source) for source, target in mounts.items() if source != target]
    for path in named:
        if moved and not _is_within(path.parent, [*moved, *named]):
            layout.links[f"{LINKED_DIR}/named{path}"] = str(path)


def _link_aliases(layout: Layout, named: Sequence[Path]) -> None:
    """Leaves no copy of a named data file that a package has under another path, through a symbolic link."""
    if not named:
        return
    mounts = {os.path.realpath(path): path for path in named}
    for name in layout.files.keys() - without_data(layout.files).keys():
        real = os.path.realpath(layout.files[name])
        for source, mount in mounts.items():
            if f"{real}/".startswith(f"{source}/"):
                del layout.files[name]
                layout.links[name] = f"{mount}{real.removeprefix(source)}"
                break


def _link_shared_objects(layout: Layout) -> None:
    """Leaves compiled modules in the image, because the copy may be on a `noexec` mount."""
    for name in list(layout.files):
        if _SHARED_OBJECT.search(name) and _is_within(Path(name).parent, layout.copied):
            target = f"{LINKED_DIR}/compiled{name}"
            layout.files[target] = layout.files.pop(name)
            layout.links[name] = target


def _is_within(path: Path, directories: Sequence[Path]) -> bool:
    return any(map(path.is_relative_to, directories))
