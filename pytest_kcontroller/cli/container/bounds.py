"""Finds the lines of a project's requirements that conflict with this package's own version bounds."""

import re
from collections.abc import Iterator, Sequence

from packaging.markers import UndefinedComparison
from packaging.requirements import InvalidRequirement, Requirement
from packaging.specifiers import SpecifierSet
from packaging.version import InvalidVersion, Version

from pytest_kcontroller.cli.container.layer import PIN
from pytest_kcontroller.cli.container.requirements import name_in_index, of_extras
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.errors import UsageError

_CONTAINER = {"os_name": "posix", "sys_platform": "linux", "platform_system": "Linux"}
"""The values for markers. The default image has this machine's version of Python."""


def check_own_bounds(own: Sequence[str], *layers: Sequence[str]) -> None:
    """Raises UsageError for a constraint that conflicts with the `own` requirements, and so cannot apply.

    A requirement gets a note. So does a constraint on a package that the project lists and that only an extra needs, because
    the project's tests may need that version and never use the extra.
    """
    bounds = {name_in_index(line): line for line in own}
    lines = [line for layer in layers for line in layer]
    requested = {name_in_index(line) for line in lines if not line.startswith(PIN)}
    essential = set(map(name_in_index, of_extras("")))
    notes = []
    for line in lines:
        text = re.split(r"\s+--", line.removeprefix(PIN))[0]  # without options, such as --hash
        name = name_in_index(text)
        if name not in bounds or not _conflicts(text, bounds[name]):
            continue
        needs = f"pytest-kcontroller needs `{bounds[name]}`"
        hint = "allow such a version" if name in essential else "allow such a version, or choose fewer --extras"
        if line.startswith(PIN) and (name in essential or name not in requested):
            raise UsageError(f"the runner cannot apply the constraint `{text}`, because {needs}", hint=hint)
        notes.append(f"keeping your requirement `{text}`, although {needs}\n  -> {hint}")
    for note in dict.fromkeys(notes):
        print_note(note)


def _conflicts(line: str, own: str) -> bool:
    bounds = Requirement(own).specifier
    try:
        requirement = Requirement(line)
        wanted = requirement.specifier
        versions = list(_border_versions(wanted, bounds))
        applies = requirement.marker is None or requirement.marker.evaluate(_CONTAINER)
    except InvalidRequirement, InvalidVersion, UndefinedComparison:
        return False  # pip expands or rejects the line
    if not applies:
        return False
    both = wanted & bounds
    return bool(both) and not any(both.contains(version, prereleases=True) for version in versions)


def _border_versions(wanted: SpecifierSet, bounds: SpecifierSet) -> Iterator[Version]:
    """Yields versions at and above each border. If the two ranges overlap, one of these is in both.

    For a mere exclusion such as `!=2.11.0`, it assumes no patch release, without which pip would leave the bounds.
    """
    only_excludes = all(clause.operator == "!=" for clause in wanted)
    for clause in wanted & bounds:
        version = Version(clause.version.removesuffix(".*"))
        yield version
        yield Version(f"{version.major + 1}")
        yield Version(f"{version.major}.{version.minor + 1}")
        if not only_excludes:
            yield Version(f"{version.base_version}.0.0.1")
