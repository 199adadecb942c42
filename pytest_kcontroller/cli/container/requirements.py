"""Lists what pip installs in the runner image, as lines of a requirements file. Each function raises UsageError.

This package and the project are never among them, because each call copies their current files.
"""

import importlib.metadata
import re
import tomllib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from pytest_kcontroller.cli.container.entry import Kind
from pytest_kcontroller.cli.container.layer import PIN
from pytest_kcontroller.cli.container.private_sources import (
    declared_indexes,
    index_options,
    mapped_names,
    replaced_names,
    value_at,
)
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cluster.hosts.docker.contents import DISTRIBUTION
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.suggestions import nearest
from pytest_kcontroller.utils.text_files import parse_toml, read_text
from pytest_kcontroller.utils.wording import abridge

_OWN = re.compile(r"(?i)(^|/|egg=)pytest[-_.]kcontroller(-\d|/?$|[.\s\[<>=!~@;#&(])")
_PROJECT = re.compile(r"((-e|--editable)[ =]*)?(file:)?\./?(\[.*\])?")
_NAMED_URL = re.compile(r"[\w.-]+(\[.*?\])?\s*@")
_INCLUDE = re.compile(r"(?:-r|--requirement)[ =]*(.+)")
_CONSTRAIN = re.compile(r"""(?:-c|--constraint)[ =]*["']?(.+?)["']?""")
_EDITABLE_URL = re.compile(r"^(-e|--editable)[ =]*(?=\w+\+)")
_UNREAD_FILES = ("uv.lock", "poetry.lock", "pdm.lock", "pylock.toml", "Pipfile")
_UNREAD_TABLES = (
    "dependency-groups",
    "project.optional-dependencies",
    "tool.poetry.dependencies",
    "tool.poetry.dev-dependencies",
    "tool.poetry.group",
    "tool.poetry.source",
    "tool.uv.dev-dependencies",
    "tool.uv.index",
    "tool.pdm.source",
)


@dataclass(frozen=True, slots=True)
class Package:
    """`lines` build and run the project. It maps the names in `mapped` to other sources. See `Setup` for the rest."""

    kind: Kind
    lines: list[str] = field(default_factory=list)
    mapped: list[str] = field(default_factory=list)
    unread: list[str] = field(default_factory=list)
    has_index: bool = False
    """Whether the project declares an index from which any of its packages may come."""


def of_extras(names: str) -> list[str]:
    """Returns the dependencies of this package with these comma-separated extras."""
    distribution = importlib.metadata.distribution(DISTRIBUTION)
    known = distribution.metadata.get_all("Provides-Extra", [])
    extras = names.replace(",", " ").split()
    for extra in extras:
        if extra not in known:
            raise UsageError(f"there is no extra {extra!r}", where="--extras", hint=nearest(extra, known))
    found = set()
    for needed in map(Requirement, distribution.requires or ()):
        if needed.marker is None or any(needed.marker.evaluate({"extra": extra}) for extra in extras):
            needed.marker = None
            found.add(str(needed))
    return sorted(found)


def of_package(root: Path, listed: Sequence[str] = (), *, own_base: bool = False) -> Package:
    """The constraints among the `listed` lines also apply to the project's dependencies.

    Private sources need the user's `own_base` image, because the default one knows only the public index.
    """
    file = root / "pyproject.toml"
    try:
        tables = tomllib.loads(read_text(file)) if file.exists() else {}
        building = tables.get("build-system", {}).get("requires", ["setuptools>=70.1"])
        running = tables.get("project", {}).get("dependencies", [])
        found = [line for line in building + running if not _is_own(line)]
        mapped = [name for name in mapped_names(tables) if not _is_own(name)]
        needed = {name_in_index(line) for line in running if not _is_own(line)}
        mapped += [name for name in replaced_names(tables) if name in needed]
        indexes = [
            *declared_indexes(tables),
            *_indexes_in_settings(root / "uv.toml", tool="uv"),
            *_indexes_in_settings(root / "Pipfile", tool="pdm"),  # both have the same `[[source]]`
            *index_options(listed, covers_project=needed <= {"", *map(name_in_index, listed)}),
        ]
        unread = _unread(root, tables) + [f"the source of {name}" for name in mapped]
    except (tomllib.TOMLDecodeError, AttributeError, TypeError) as error:
        hint = "correct the file, so that `pip install -e .` works"
        raise UsageError(f"cannot read the dependencies: {error}", where=str(file), hint=hint) from None
    if not own_base:
        _refuse_private_sources(mapped, indexes)
    if any(line.startswith("hatchling") for line in found):
        found.append("editables")  # hatchling declares it only during an editable build
    found += _shared_pins(listed, building)
    builds = "build-system" in tables or (root / "setup.py").exists()
    if not builds and "project" not in tables:
        return Package("loose", [], mapped, unread, bool(indexes))
    opts_out = False in (value_at(tables, "tool.uv.package"), value_at(tables, "tool.poetry.package-mode"))
    is_package = (builds or value_at(tables, "project.entry-points")) and not opts_out
    return Package("package" if is_package else "maybe-package", found, mapped, unread, bool(indexes))


def _indexes_in_settings(file: Path, *, tool: str) -> list[str]:
    """The file has the keys of this tool's table in pyproject.toml."""
    if not file.exists():
        return []
    settings = parse_toml(read_text(file), file)
    return [file.name for _ in declared_indexes({"tool": {tool: settings}})]


def _refuse_private_sources(mapped: Sequence[str], indexes: Sequence[str]) -> None:
    if mapped:
        cause = f"has its own source for {abridge(list(dict.fromkeys(mapped)), limit=10)}"
    elif indexes:
        cause = f"declares its own package index, with {indexes[0]}"
    else:
        return
    raise UsageError(
        f"the project {cause}, but the runner could install an unrelated public package of the same name",
        hint="run in your own environment with --image, or pass a --base whose pip uses your index",
    )


def _shared_pins(listed: Sequence[str], building: list[str]) -> list[str]:
    """Exempts build tools, as pip does. Omits hashes, because pip would then demand one for every package."""
    tools = set(map(name_in_index, building))
    pins = [re.split(r"\s+--hash", line)[0] for line in listed if line.startswith(PIN)]
    return [pin for pin in pins if name_in_index(pin.removeprefix(PIN)) not in tools]


def _unread(root: Path, tables: dict[str, Any]) -> list[str]:
    files = _UNREAD_FILES if "project" in tables else (*_UNREAD_FILES, "setup.py", "setup.cfg")
    found = [name for name in files if (root / name).exists()]
    found += [f"[{name}]" for name in _UNREAD_TABLES if value_at(tables, name)]
    return found + [f"dynamic {name}" for name in value_at(tables, "project.dynamic") if "dependencies" in name]


def unread_files(root: Path, listed: list[str]) -> Iterator[str]:
    """Yields the requirements files that have more than the `listed` lines."""
    for file in sorted([*root.glob("*requirements*.txt"), *root.glob("requirements/*.txt")]):
        with suppress(UsageError):
            if all(line in listed or PIN + line in listed for line in listed_in(file, quiet=True)):
                continue
        yield str(file.relative_to(root))


def name_in_index(line: str) -> str:
    """Returns the name that pip would look up in an index for this line, or "" if there is none."""
    name = re.match(r"\w[\w.-]*", line)
    return canonicalize_name(name[0]) if name and not _NAMED_URL.match(line) else ""


def listed_in(
    file: Path, including: tuple[Path, ...] = (), prefix: str = "", *, quiet: bool = False, allow_cycle: bool = False
) -> list[str]:
    """Returns the lines of a requirements file and of the files that it includes. A constraint starts with PIN."""
    if file.resolve() in including:
        if not allow_cycle:
            raise UsageError("the file includes itself", where=str(file), hint="remove the -r line that names it")
        if not quiet:
            print_note(f"{file}: the file includes itself, and is read once\n  -> remove the line that names it")
        return []
    found = []
    content = re.sub(r"(?m)^\s*#.*", "", read_text(file))  # a comment line has no continuation
    for text in content.replace("\\\n", "").splitlines():
        line = re.sub(r"(^|\s)#.*", "", text).strip()
        if included := _INCLUDE.fullmatch(line):
            found += listed_in(
                file.parent / included[1], (*including, file.resolve()), quiet=quiet, allow_cycle=allow_cycle
            )
        elif included := _CONSTRAIN.fullmatch(line):
            constraints = _constraints_file(file, included[1])
            found += listed_in(constraints, (*including, file.resolve()), PIN, quiet=quiet, allow_cycle=True)
        elif _PROJECT.fullmatch(line) and line.endswith("]"):
            hint = "list their packages in a file, and pass it as --requirements"
            raise UsageError(f"the runner cannot install the extras of `{line}`", where=str(file), hint=hint)
        elif line and not _is_own(line) and not _PROJECT.fullmatch(line):
            line = _EDITABLE_URL.sub("", line)  # a clone would keep the URL's password in the image
            found.append(line if line.startswith("-") else prefix + line)
    return found


def _constraints_file(including: Path, name: str) -> Path:
    """Only a local file can apply to every layer of the image. Errors omit a URL, which may have a password."""
    if "://" in name or "${" in name:
        hint = "save them in a file of the project, and name that after -c; or use --image"
        raise UsageError(
            "the runner cannot apply constraints from a URL or a variable", where=str(including), hint=hint
        )
    file = including.parent / name
    if not file.exists():
        hint = "correct or remove the -c line; or use --image"
        raise UsageError(f"the constraints file {file} does not exist", where=str(including), hint=hint)
    return file


def _is_own(line: str) -> bool:
    """A URL identifies the package only if no name precedes it."""
    named = _NAMED_URL.match(line)
    return _OWN.search(named[0] if named else line) is not None
