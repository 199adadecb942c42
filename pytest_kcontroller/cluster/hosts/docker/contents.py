"""Lists the files for the node image: everything that a node imports in this environment.

The files are copied, not installed. The build therefore needs no package index, and nodes run the same code as the
harness, even from a checkout. The image's Python version must match this one.
"""

import importlib.metadata
import importlib.util
import json
import os
import re
import shlex
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from importlib.machinery import ModuleSpec, PathFinder
from importlib.metadata import Distribution
from pathlib import Path, PurePosixPath

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.copies import find_module, pins
from pytest_kcontroller.plugin.importing import PATH_VARIABLE, is_conftest, root
from pytest_kcontroller.plugin.installed import GROUP, entry_points

DISTRIBUTION = "pytest-kcontroller"
EXTRAS = ("toxiproxy",)
"""The package extras in the node image, where the embedded proxy server also runs."""
_OWN_REQUIREMENT = f"{DISTRIBUTION}[{','.join(EXTRAS)}]"
OPTIONAL = ("cramjam",)
"""The distributions of other extras that nodes use. The image has those that are installed."""
OWN_PACKAGES = ("pytest_kcontroller", "kcontroller_plugins", "kcontroller_chaos")
"""This project's packages. They are located by import, since an editable install keeps them elsewhere."""
NOT_NEEDED = ("pytest", "toxiproxy-python")
"""Dependencies that are left out of the image unless the project asks for them. A conftest.py implies pytest."""
REQUIREMENTS_VARIABLE = "KCONTROLLER_NODE_REQUIREMENTS"
VARIABLE_PREFIX = "env:"
INSTALL_DIR = "/opt/kcontroller"
SITE_DIRS = ("site-packages", "dist-packages")

Files = dict[str, Path]
"""Maps a relative path in the image to a local path."""


def requirements() -> tuple[str, ...]:
    """Returns the additional distributions, paths and variables of the project. A path with spaces must be quoted."""
    words = shlex.shlex(os.environ.get(REQUIREMENTS_VARIABLE, ""), posix=True, punctuation_chars=False)
    words.whitespace += ","
    words.whitespace_split = True
    words.commenters = ""
    try:
        return tuple(words)
    except ValueError as error:
        raise UsageError(
            f"cannot parse the node image requirements: {error}", where=f"${REQUIREMENTS_VARIABLE}"
        ) from None


def passed_variables() -> dict[str, str]:
    """Returns the variables that the requirements name as `env:NAME`, if they are set."""
    names = [word.removeprefix(VARIABLE_PREFIX) for word in requirements() if word.startswith(VARIABLE_PREFIX)]
    return {name: os.environ[name] for name in names if name in os.environ}


def _existing_paths() -> list[Path]:
    return [Path(os.path.normpath(path.absolute())) for path in map(Path, requirements()) if path.exists()]


def named_packages() -> list[Path]:
    """Returns the required paths that are Python packages. The project itself counts as a directory."""
    packages = [path for path in _existing_paths() if path.is_dir() and is_code(path)]
    return [package for package in packages if package != root()]


def named_paths() -> list[Path]:
    """Returns the other required files and directories."""
    packages = named_packages()
    return [path for path in _existing_paths() if path not in packages]


def is_code(path: Path) -> bool:
    return path.suffix == ".py" or (path / "__init__.py").is_file()


def dependency_files(plugins: Sequence[str]) -> Files:
    """Returns the files of dependencies, installed plugins, plugin modules and required code. Raises UsageError."""
    names = [point.dist.name for point in entry_points() if point.dist]
    names += [name for name in OPTIONAL if any(importlib.metadata.distributions(name=name))]
    if any(is_conftest(plugin) or plugin.rpartition(".")[2] == "conftest" for plugin in plugins):
        names.append("pytest")
    named_code: Files = {}
    for wanted in requirements():
        if wanted.startswith(VARIABLE_PREFIX):
            if "=" in wanted:
                name = wanted.partition("=")[0]
                hint = f"write {name}, and set the variable in your environment"
                raise UsageError(f"{name} takes no value", where="kc_node_requirements", hint=hint)
        elif os.sep not in wanted and not Path(wanted).exists():
            names.append(wanted)
        elif is_code(Path(wanted)) or not Path(wanted).exists():  # the other paths are mounted
            named_code |= _folder(Path(wanted))
    found: Files = {}
    for distribution in _with_dependencies([_OWN_REQUIREMENT, *names]):
        if _key(distribution.name) == DISTRIBUTION:
            continue
        found |= _files_of(distribution)
    found = _with_imported_copies(found)
    modules = [module for module in plugins if not is_conftest(module)]
    tops = {module.partition(".")[0] for module in modules}
    for top in tops.difference(OWN_PACKAGES):
        found |= _module(top)
    for module in (*modules, *(point.module for point in entry_points())):
        found |= _unlisted_files(module, found)
    if tops:
        found |= project_metadata(set(found.values()))
    return found | named_code


def _unlisted_files(module: str, known: Files) -> Files:
    """Returns the packages around a module that is not among the `known` files."""
    stem = module.replace(".", "/")
    parts = module.split(".")
    found: Files = {}
    if parts[0] in OWN_PACKAGES or any(name.startswith((f"{stem}.", f"{stem}/")) for name in known):
        return found
    for spec in locate_through_namespaces(parts):
        found |= _module(spec.name)
    return found


def essential_names() -> set[str]:
    """Returns the top-level files and directories of this package's dependencies, which relays and proxies import too."""
    names = set[str]()
    for distribution in _with_dependencies([_OWN_REQUIREMENT]):
        names.add(_key(distribution.name).replace("-", "_"))  # an editable install records no module
        names.update(re.findall(r"^[^/,]+", distribution.read_text("RECORD") or "", re.MULTILINE))
    return names


def project_distributions() -> Iterator[Distribution]:
    """Yields the user's distributions: those that were installed from a path or URL, and not from an index."""
    for distribution in importlib.metadata.distributions():
        if distribution.read_text("direct_url.json") and _key(distribution.name) != DISTRIBUTION:
            yield distribution


def project_metadata(files: set[Path]) -> Files:
    """Returns the metadata of the user's distributions that may own one of the files. An editable one lists none."""
    found: Files = {}
    for distribution in project_distributions():
        recorded = recorded_files(distribution)
        if _is_editable(distribution) or files.intersection(recorded.values()):
            found |= {name: path for name, path in recorded.items() if ".dist-info/" in name}
    return found


def _with_imported_copies(files: Files) -> Files:
    """Replaces each installed module of which this process imports another copy."""
    found = dict(files)
    for module in pins(sys.path):
        top = module.partition(".")[0]
        installed = [name for name in found if name == f"{top}.py" or name.startswith(f"{top}/")]
        for name in installed:
            del found[name]
        if installed:
            found |= _module(top)
    return found


def own_files(packages: Sequence[str] = OWN_PACKAGES) -> Files:
    found: Files = {}
    for name in packages:
        found |= _module(name)
    return found


def with_compiled(files: Mapping[str, Path]) -> Files:
    """Adds the cached bytecode of the files, because every node start is a new process."""
    found = dict(files)
    for name, path in files.items():
        if path.suffix == ".py":
            compiled = Path(importlib.util.cache_from_source(str(path)))
            if compiled.is_file():
                found[str(PurePosixPath(name).parent / "__pycache__" / compiled.name)] = compiled
    return found


def _with_dependencies(wanted: Iterable[str]) -> Iterator[Distribution]:
    from packaging.requirements import InvalidRequirement, Requirement

    root = "the node image"
    seen: set[tuple[str, tuple[str, ...]]] = set()
    try:
        pending = [(Requirement(requirement), root) for requirement in wanted]
    except InvalidRequirement as error:
        hint = "name an installed distribution, or an existing path"
        raise UsageError(f"invalid distribution name: {error}", where="kc_node_requirements", hint=hint) from None
    yielded = set[str]()
    while pending:
        requirement, required_by = pending.pop()
        extras = tuple(sorted(requirement.extras))
        name = _key(requirement.name)
        if (name, extras) in seen or (name in NOT_NEEDED and required_by != root):
            continue
        seen.add((name, extras))
        try:
            distribution = importlib.metadata.distribution(requirement.name)
        except importlib.metadata.PackageNotFoundError:
            raise UsageError(
                f"{requirement.name} is not installed here, but {required_by} needs it",
                hint=f"pip install {requirement.name!r}, or leave it out of kc_node_requirements",
            ) from None
        for text in distribution.requires or ():
            needed = Requirement(text)
            marker = needed.marker
            if marker is None or any(marker.evaluate({"extra": extra}) for extra in (*extras, "")):
                pending.append((needed, distribution.name))
        if name not in yielded:
            yielded.add(name)
            yield distribution


def _key(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()


def _files_of(distribution: Distribution) -> Files:
    if distribution.files is None:
        raise UsageError(
            f"{distribution.name} does not list its installed files: there is no RECORD",
            hint="install it with pip, in a virtual environment",
        )
    found = recorded_files(distribution)
    if _is_editable(distribution):
        for name in _editable_names(distribution):
            if name not in sys.stdlib_module_names and locate(name):
                found |= _module(name)
    return found


def recorded_files(distribution: Distribution) -> Files:
    """Returns the files in site-packages, except .pth files, which run code or name directories that the image lacks."""
    site = Path(str(distribution.locate_file("")))
    found: Files = {}
    for file in distribution.files or ():
        name = _relative_name(Path(file), site)
        if ".." not in name.parts and name.suffix not in (".pyc", ".pth") and (site / name).is_file():
            found[name.as_posix()] = site / name
    return found


def _relative_name(file: Path, site: Path) -> Path:
    """Returns a path of RECORD relative to site-packages. Poetry writes absolute ones, which may pass through a link."""
    if not file.is_absolute():
        return file
    start = next((parent for parent in file.parents if parent.resolve() == site.resolve()), site)
    return Path(os.path.relpath(file, start))


def _is_editable(distribution: Distribution) -> bool:
    """Whether the distribution is an editable install, according to the installer's record (PEP 610, PEP 660)."""
    record = json.loads(distribution.read_text("direct_url.json") or "{}")
    return bool(record.get("dir_info", {}).get("editable"))


def _editable_names(distribution: Distribution) -> set[str]:
    """Returns the top-level names of an editable install. Some build backends record only a directory."""
    names = set((distribution.read_text("top_level.txt") or "").split())
    path_files = [file for file in distribution.files or () if file.suffix == ".pth"]
    for line in "\n".join(file.read_text() for file in path_files).splitlines():
        if line.startswith("import "):
            if not names and not distribution.entry_points.select(group=GROUP):
                what = f"{distribution.name} is an editable install whose files cannot be located"
                raise UsageError(what, hint="install it without -e")
        elif line:
            names.update(entry.stem for entry in Path(line).glob("*") if is_code(entry) and entry.name != "setup.py")
            namespace = _key(distribution.name).partition("-")[0]  # acme-rules has acme/rules
            if any(Path(line, namespace).glob("*/__init__.py")):
                names.add(namespace)
    return {name for name in names if "." not in name}


def locate(name: str, directories: Sequence[str] = ()) -> ModuleSpec | None:
    """Finds a top-level module as this process does, with the directories that loading a plugin appends to its path."""
    inherited = filter(None, os.environ.get(PATH_VARIABLE, "").split(os.pathsep))
    return find_module(name) or PathFinder.find_spec(name, [*sys.path, *inherited, *directories])


def locate_through_namespaces(parts: Sequence[str], directories: Sequence[str] = ()) -> Iterator[ModuleSpec]:
    """Finds the namespace packages that begin a dotted name, and the module or package that follows them.

    The import hook of an editable install can add a package that none of the namespace's directories has.
    """
    spec = locate(parts[0], directories)
    for part in parts[1:]:
        if spec is None or spec.origin is not None:
            break
        yield spec
        spec = find_module(f"{spec.name}.{part}")
    if spec is not None:
        yield spec


def _module(name: str) -> Files:
    """Returns the files of a module or package, as this process would import it."""
    spec = locate(name)
    if spec is None:
        raise UsageError(
            f"there is no module {name!r}",
            hint="install it, or put its folder on PYTHONPATH: the node image needs it",
        )
    stem = PurePosixPath(*name.split("."))
    if spec.submodule_search_locations is None:
        files = {} if spec.origin is None else _folder(Path(spec.origin))
        return {str(stem.with_name(file)): path for file, path in files.items()}
    found: Files = {}
    for location in reversed(list(spec.submodule_search_locations)):  # the first one takes precedence
        if Path(location).is_dir():  # an editable install adds a placeholder, and may rename the directory
            found |= {f"{stem}/{file.partition('/')[2]}": path for file, path in _folder(Path(location)).items()}
    return found


def _folder(path: Path) -> Files:
    """Returns a module's file, or all files of a package directory. Raises UsageError."""
    if path.is_file():
        return {path.name: path}
    if not path.is_dir():
        hint = "name an existing path. Spaces and commas separate names, so for such a path, name a directory around it"
        raise UsageError(f"{path} does not exist", where="kc_node_requirements", hint=hint)
    path = Path(os.path.normpath(path.absolute()))
    return {file.relative_to(path.parent).as_posix(): file for file in files_in(path)}


def files_in(directory: Path) -> Iterator[Path]:
    """Yields the files below a directory. It enters a linked directory only if that is a package."""
    for entry in sorted(directory.glob("*")):
        if entry.is_file():
            yield entry
        elif entry.name != "__pycache__" and entry.is_dir() and (not entry.is_symlink() or is_linked_package(entry)):
            yield from files_in(entry)


def is_linked_package(link: Path) -> bool:
    """Whether a link leads to a package. One that leads back to a directory around the link does not count."""
    is_cycle = any(parent.resolve().is_relative_to(link.resolve()) for parent in link.parents)
    return not is_cycle and os.access(link / "__init__.py", os.R_OK)
