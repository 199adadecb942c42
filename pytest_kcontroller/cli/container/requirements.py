"""Lists what pip installs in the runner image, as lines of a requirements file. Each function raises UsageError.

This package and the project are never among them, because each call copies their current files.
"""

from __future__ import annotations

import importlib.metadata
import re
import tomllib
from pathlib import Path

from packaging.requirements import Requirement

from pytest_kcontroller.cluster.hosts.docker.contents import DISTRIBUTION
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.suggestions import nearest
from pytest_kcontroller.model.text_files import read_text

_OWN = re.compile(r"(?i)(^|/|egg=)pytest[-_.]kcontroller(-\d|/?$|[.\s\[<>=!~@;#&(])")
_PROJECT = re.compile(r"((-e|--editable)[ =]*)?(file:)?\./?(\[.*\])?")
_NAMED_URL = re.compile(r"[\w.-]+(\[.*?\])?\s*@")
_INCLUDE = re.compile(r"(?:-r|--requirement)[ =]*(.+)")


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


def of_package(root: Path) -> list[str] | None:
    """Returns what the project needs to be built and to run, or None if it is not a package."""
    file = root / "pyproject.toml"
    try:
        tables = tomllib.loads(read_text(file)) if file.exists() else {}
        building = tables.get("build-system", {}).get("requires", ["setuptools>=70.1"])
        running = tables.get("project", {}).get("dependencies", [])
        found = [line for line in building + running if not _is_own(line)]
    except (tomllib.TOMLDecodeError, AttributeError, TypeError) as error:
        hint = "correct the file, so that `pip install -e .` works"
        raise UsageError(f"cannot read the dependencies: {error}", where=str(file), hint=hint) from None
    if any(line.startswith("hatchling") for line in found):
        found.append("editables")  # hatchling declares it only during an editable build
    is_package = "project" in tables or "build-system" in tables or (root / "setup.py").exists()
    return found if is_package else None


def listed_in(file: Path, including: tuple[Path, ...] = ()) -> list[str]:
    """Returns the lines of a requirements file and of the files that it includes."""
    if file.resolve() in including:
        raise UsageError("the file includes itself", where=str(file), hint="remove the -r line that names it")
    found = []
    for text in read_text(file).replace("\\\n", "").splitlines():
        line = re.sub(r"(^|\s)#.*", "", text).strip()
        if included := _INCLUDE.fullmatch(line):
            found += listed_in(file.parent / included[1], (*including, file.resolve()))
        elif _PROJECT.fullmatch(line) and line.endswith("]"):
            hint = "list their packages in a file, and pass it as --requirements"
            raise UsageError(f"the runner cannot install the extras of `{line}`", where=str(file), hint=hint)
        elif line and not _is_own(line) and not _PROJECT.fullmatch(line):
            found.append(line)
    return found


def _is_own(line: str) -> bool:
    """A URL identifies the package only if no name precedes it."""
    named = _NAMED_URL.match(line)
    return _OWN.search(named[0] if named else line) is not None
