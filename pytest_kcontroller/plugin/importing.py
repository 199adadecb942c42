"""Imports a plugin that a setting names: a module name, or the path of a conftest.py.

Directories are only appended to the import path, so a project's files never shadow installed packages.
"""

import hashlib
import importlib
import importlib.util
import os
import sys
from importlib.machinery import PathFinder
from pathlib import Path
from types import ModuleType

from pytest_kcontroller.plugin.copies import follow_pins

PATH_VARIABLE = "KCONTROLLER_PLUGIN_PATH"
"""Extra import paths for plugins in a child process, so that it finds the same modules as its parent."""
ROOT_VARIABLE = "KCONTROLLER_PLUGIN_ROOT"
"""The directory where the path of a conftest.py starts, if that is not the current directory."""
CONFTEST = "conftest.py"

conftest_modules: dict[Path, ModuleType] = {}
"""The imported conftest.py files. The pytest plugin adds pytest's own modules, so that no file runs twice."""
pytest_root = ""
"""pytest's rootdir, if pytest runs in this process. It applies while a test has removed `ROOT_VARIABLE`."""


def is_conftest(plugin: str) -> bool:
    """Whether a plugin is named by the path of a conftest.py. Module names cannot tell these files apart."""
    return Path(plugin).name == CONFTEST


def current_directory() -> Path:
    """Returns the current directory, or `/` if it has been deleted."""
    try:
        return Path.cwd()
    except FileNotFoundError:
        return Path("/")


def root() -> Path:
    return current_directory() / os.environ.get(ROOT_VARIABLE, pytest_root)


def conftest_file(plugin: str) -> Path:
    return Path(os.path.normpath(root() / plugin))


def import_plugin(plugin: str) -> ModuleType:
    extend_path()
    if is_conftest(plugin):
        file = conftest_file(plugin)
        if file not in conftest_modules:
            conftest_modules[file] = _import_conftest(file)
        return conftest_modules[file]
    top = plugin.partition(".")[0]
    here = str(current_directory())
    if top and PathFinder.find_spec(top, [here]) and not _is_installed(plugin):
        _append(here)
    return importlib.import_module(plugin)


def module_name(plugin: str) -> str:
    """Returns the name that the plugin's module has, or will have once it is imported."""
    if not is_conftest(plugin):
        return plugin
    extend_path()
    file = conftest_file(plugin)
    return conftest_modules[file].__name__ if file in conftest_modules else _conftest_name(file)


def extend_path() -> None:
    follow_pins()
    for entry in filter(None, os.environ.get(PATH_VARIABLE, "").split(os.pathsep)):
        _append(entry)


def outermost(file: Path) -> Path:
    """Returns the top-level package that contains the file, or the file itself if it is in no package."""
    while file.parent.name.isidentifier() and (file.parent / "__init__.py").is_file():
        file = file.parent
    return file


def _is_installed(module: str) -> bool:
    """Whether the import path has the module's package. A namespace package counts only if the module is in it."""
    top, *rest = module.split(".")
    if getattr(sys.modules.get(top), "__file__", None):
        return True
    spec = importlib.util.find_spec(top)
    if spec is None or spec.origin is not None or not rest:
        return spec is not None
    return PathFinder.find_spec(rest[0], list(spec.submodule_search_locations or ())) is not None


def _append(entry: str) -> None:
    if entry not in sys.path:
        sys.path.append(entry)


def _top_file(file: Path) -> Path:
    return file if (top := outermost(file)) == file else top / "__init__.py"


def _conftest_name(file: Path) -> str:
    """Returns the file's usual module name, or a unique one if the usual name would import another file."""
    top = outermost(file)
    if top.stem in sys.modules:
        origin = getattr(sys.modules[top.stem], "__file__", None)
    else:
        spec = PathFinder.find_spec(top.stem, [*sys.path, str(top.parent)])
        origin = spec and spec.origin
    is_free = origin == str(_top_file(file))
    first = top.stem if is_free else f"{top.stem}_{hashlib.sha256(os.fsencode(top)).hexdigest()[:8]}"
    return ".".join([first, *file.with_suffix("").parts[len(top.parts) :]])


def _import_conftest(file: Path) -> ModuleType:
    """Imports the file within its package. As under pytest, it can import the modules beside it or beside its package."""
    if not file.is_file():
        raise FileNotFoundError(f"{file} does not exist")
    name = _conftest_name(file)
    _append(str(outermost(file).parent))
    if (first := name.partition(".")[0]) not in sys.modules:
        spec = importlib.util.spec_from_file_location(first, _top_file(file))
        assert spec is not None and spec.loader is not None
        sys.modules[first] = module = importlib.util.module_from_spec(spec)
        try:
            spec.loader.exec_module(module)
        except BaseException:
            del sys.modules[first]
            raise
    return importlib.import_module(name)
