"""Decides where a node finds each file: libraries are in INSTALL_DIR, and the project's files keep their paths."""

import os
import re
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from importlib.machinery import all_suffixes
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.conftests import conftest_files, import_directory, with_imports
from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, SITE_DIRS, Files
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode, Mounts, follow, is_in_project, is_within, link_targets
from pytest_kcontroller.plugin.child_processes import child_environment
from pytest_kcontroller.plugin.importing import PATH_VARIABLE

COMPILED_DIR = "/opt/kcontroller-linked/compiled"
"""Holds the compiled modules of the copied packages."""
MAX_LINK_MOUNTS = 1000
_SHARED_OBJECT = re.compile(r"\.so(\.\d+)*$")


@dataclass(slots=True)
class Layout:
    """The files of a built-in node. The keys of `files` and `links` are absolute paths in the node."""

    libraries: Files = field(default_factory=dict)
    """The files of the image below INSTALL_DIR."""
    files: Files = field(default_factory=dict)
    """The project's files, for the image and the copies."""
    links: dict[str, str] = field(default_factory=dict)
    mounts: Mounts = field(default_factory=Mounts)
    skipped_links: list[Path] = field(default_factory=list)
    """The targets of the links in named directories that exceeded MAX_LINK_MOUNTS."""
    variables: dict[str, str] = field(default_factory=dict)


def plan_layout(plugins: Sequence[str]) -> Layout:
    """Returns the layout for these plugins and the node requirements. Raises UsageError."""
    layout = Layout()
    modules = _place_dependencies(layout, contents.dependency_files(plugins))
    imported, directories = conftest_files(plugins, set(layout.libraries.values()))
    layout.files |= {f"/{name}": path for name, path in imported.items()}
    named = contents.named_paths()
    directories += _follow_named_imports(layout, plugins)
    if layout.files or named:
        layout.variables = _import_variables([*modules, *named], directories)
    data = layout.files.keys() - without_data(layout.files).keys()
    for package in sorted({_package(Path(name), layout.files, modules) for name in data}):
        if not is_within(package, named) and not is_within(package.resolve(), named):
            layout.mounts[package] = Mode.COPY
    _keep_module_links(layout, modules)
    _mount_named(layout, named, modules)
    _remove_second_instances(layout, named)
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


def _follow_named_imports(layout: Layout, plugins: Sequence[str]) -> list[str]:
    """Makes the modules that plugins import from named directories importable. Returns their import path.

    A mount is not enough: a node lacks the import hooks of editable installs, and a link may lead out of the mount.
    """
    named = [*contents.named_packages(), *filter(Path.is_dir, contents.named_paths())]
    stems = [plugin.replace(".", "/") for plugin in plugins] if named else []
    endings = tuple(f"/{stem}{suffix}" for stem in stems for suffix in (".py", "/__init__.py"))
    modules = [path for name, path in layout.files.items() if name.endswith(endings)]
    imported, places = with_imports(modules)
    layout.files |= {str(file): file for file in imported if is_within(file, named) and file.resolve() != file}
    directories = []
    for location, name in places.items():
        if not location.exists() or not is_within(location, named):
            continue
        if directory := import_directory(location, name):
            directories.append(directory)
        elif not any(Path(file).is_relative_to(f"{INSTALL_DIR}/{name}") for file in layout.files):
            layout.links[f"{INSTALL_DIR}/{name}"] = str(location)
    return directories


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
            if follow(module) != real:  # a mounted directory shows the original link, which may lead to another
                layout.links[str(follow(module))] = str(real)


def _mount_named(layout: Layout, named: Sequence[Path], modules: Sequence[Path]) -> None:
    """Mounts the named paths, and the targets of their links. A plugin may write to the data in or beside its package."""
    directories = list(filter(Path.is_dir, named))
    for directory in directories:
        layout.mounts[directory] = Mode.WRITABLE if _is_near_plugin(directory, modules) else Mode.READ_ONLY
    for package in filter(Path.is_dir, modules):
        if is_within(package, directories):
            layout.mounts[package] = Mode.WRITABLE

    installed = {*layout.libraries.values(), *(path for name, path in layout.files.items() if name != str(path))}
    data = [path for path in named if path.is_file() and not contents.is_code(path)]
    for file in data:
        if file in installed or _is_near_plugin(file, modules):
            _mount_file(layout, file, Mode.WRITABLE)
    for path in named:
        if path.is_file():
            _mount_file(layout, path, Mode.READ_ONLY)
        elif not path.is_dir():  # such as a socket
            layout.mounts.add(path, Mode.READ_ONLY)

    limit = len(layout.mounts) + MAX_LINK_MOUNTS
    for directory in directories:
        for target in link_targets(directory, may_leave_project=_is_near_plugin(directory, modules)):
            if len(layout.mounts) < limit:
                _mount_file(layout, target, Mode.READ_ONLY)
            elif not layout.mounts.shows(target):
                layout.skipped_links.append(target)


def _is_near_plugin(path: Path, modules: Sequence[Path]) -> bool:
    return any(path.parent == module.parent or module in path.parents for module in modules)


def _mount_file(layout: Layout, file: Path, mode: Mode) -> None:
    """Mounts a file. In the project, it mounts the directory, because a file's mount does not follow a rename."""
    real = file.resolve()
    if not is_in_project(real.parent):
        if layout.mounts.shows(real.parent):
            layout.mounts.add(real.parent, mode)
        layout.mounts.add(file, mode)
        return
    if is_in_project(file.parent):
        layout.mounts.add(file.parent, Mode.WRITABLE if _can_write_beside(layout, file) else mode)
    elif file != real:
        layout.links[str(file)] = str(real)
    target = follow(file) if file.is_symlink() else real
    if target.resolve() != real:  # `..` in a linked directory, which is a plain one in the node
        layout.links[str(target)] = str(real)
        target = real
    if target != file:
        _mount_file(layout, target, mode)


def _can_write_beside(layout: Layout, file: Path) -> bool:
    """Whether the file's directory must be writable: it replaces a copy, or the image's own, in which root can write."""
    mode = layout.mounts.mode_at(file.parent)
    if os.getuid() == 0 and (mode is None or file in contents.named_paths()):
        return True
    return mode is Mode.COPY


def _remove_second_instances(layout: Layout, named: Sequence[Path]) -> None:
    """Leaves a mounted or named file in neither the image nor a copy. Another path to it becomes a link."""
    by_real_path = {path.resolve(): path for path in named}
    for name, source in list(layout.files.items()) if named else ():
        path = Path(name)
        real = source.resolve()
        if layout.mounts.shows(path):
            del layout.files[name]
        elif layout.mounts.mode_at(path) in (Mode.READ_ONLY, Mode.WRITABLE):  # a link leads out of the mount
            link = next(part for part in (path, *path.parents) if layout.mounts.shows(part.parent))
            layout.mounts[link] = Mode.COPY
        elif original := next((part for part in (real, *real.parents) if part in by_real_path), None):
            del layout.files[name]
            layout.links[name] = str(by_real_path[original] / real.relative_to(original))
    for name, source in layout.libraries.items():
        if source in named:
            layout.links[f"{INSTALL_DIR}/{name}"] = str(source)


def _link_shared_objects(layout: Layout) -> None:
    """Leaves compiled modules in the image, because the copy may be on a `noexec` mount."""
    for name in list(layout.files):
        if _SHARED_OBJECT.search(name) and layout.mounts.mode_at(Path(name).parent) is Mode.COPY:
            layout.files[f"{COMPILED_DIR}{name}"] = layout.files.pop(name)
            layout.links[name] = f"{COMPILED_DIR}{name}"
