"""Lets a child process, or a command that the user copies, import the same plugins as this process."""

import importlib
import importlib.metadata
import importlib.util
import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path

from pytest_kcontroller import shell
from pytest_kcontroller.plugin import copies, importing
from pytest_kcontroller.plugin.importing import PATH_VARIABLE, ROOT_VARIABLE, is_conftest
from pytest_kcontroller.plugin.installed import entry_points
from pytest_kcontroller.utils.best_effort import best_effort


def child_environment() -> dict[str, str]:
    """Returns the environment that passes this process's import path, as absolute paths, to a child process."""
    entries = dict.fromkeys(str(Path(entry).absolute()) for entry in sys.path)
    return {
        PATH_VARIABLE: os.pathsep.join(entries),
        ROOT_VARIABLE: str(importing.root()),
        copies.PINS_VARIABLE: json.dumps(copies.pins(entries), sort_keys=True),
    }


def other_copy_notes(modules: Sequence[str] = ()) -> list[str]:
    """Returns a note for each imported plugin of which the current directory has a different copy."""
    names = [point.module for point in entry_points()]
    names += [name for name in modules if not is_conftest(name)]
    notes = []
    for name in dict.fromkeys(names):
        with best_effort():
            if difference := copies.differing_copy(name, importing.current_directory()):
                used, other = difference
                notes.append(
                    f"the plugin {name} runs {used}, which differs from {other}; to run that copy: pip install -e ."
                )
    return notes


def shell_command(command: Sequence[str], modules: Sequence[str], variables: Mapping[str, str] | None = None) -> str:
    """Formats a command for a shell, prefixed with `variables` and with those that it needs to import `modules`."""
    here = importing.current_directory()
    needed = {**_conftest_variables(list(filter(is_conftest, modules)), here), **(variables or {})}
    if pythonpath := _pythonpath(tuple(modules), here):
        needed = {"PYTHONPATH": pythonpath, **needed}
    return shell.join(command, needed)


def _conftest_variables(conftests: Sequence[str], here: Path) -> dict[str, str]:
    """Returns the variables with which a command in `here` finds the files, and whatever pytest let them import."""
    if not conftests:
        return {}
    importing.extend_path()
    automatic = {str(importing.outermost(importing.conftest_file(name)).parent) for name in conftests}
    known = {*_default_path(), *automatic, str(Path(sys.executable).parent)}
    entries = [entry for entry in child_environment()[PATH_VARIABLE].split(os.pathsep) if entry not in known]
    root = importing.root()
    variables = {ROOT_VARIABLE: "" if root == here else str(root), PATH_VARIABLE: os.pathsep.join(entries)}
    directories = [*entries, *sorted(automatic)]
    pinned = {name: place for name, place in copies.pins(directories).items() if place in directories}
    pinned.pop("conftest", None)  # imported by its path
    if pinned:
        variables[copies.PINS_VARIABLE] = json.dumps(pinned, sort_keys=True)
    return {name: value for name, value in variables.items() if value}


@cache
def _default_path() -> list[str]:
    """Returns the import path of a fresh interpreter."""
    command = [sys.executable, "-P", "-c", "import sys; print(*sys.path, sep='\\n')"]
    return subprocess.run(command, capture_output=True, text=True, errors="replace", check=False).stdout.splitlines()


@cache
def _pythonpath(modules: tuple[str, ...], here: Path) -> str:
    """Returns the PYTHONPATH with which a command in `here` finds all the modules, or "" if it needs none."""
    names = sorted({name.partition(".")[0] for name in modules if not is_conftest(name)})
    if not names:
        return ""
    program = "import importlib.util as u, sys; print(*[n for n in sys.argv[1:] if u.find_spec(n) is None])"
    probe = subprocess.run([sys.executable, "-P", "-c", program, *names], capture_output=True, text=True, check=False)
    importing.extend_path()
    found = filter(None, map(importlib.util.find_spec, probe.stdout.split()))
    places = [place for spec in found for place in spec.submodule_search_locations or filter(None, [spec.origin])]
    folders = [str(Path(place).parent) for place in places]  # a namespace package has several paths and no file
    folders = [folder for folder in folders if folder != str(here)]  # on PYTHONPATH, it would shadow packages
    if not folders:
        return ""
    existing = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    return os.pathsep.join(dict.fromkeys([*folders, *existing]))
