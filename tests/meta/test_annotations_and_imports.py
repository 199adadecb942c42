"""Annotations can be evaluated, and lazy imports stay out of a user's test process (CONTRIBUTING.md)."""

import importlib
import inspect
import pkgutil
import re
from annotationlib import get_annotations
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = ("pytest_kcontroller", "kcontroller_chaos", "kcontroller_plugins", "kcontroller_reports")
EXPORTS = {
    "pytest_kcontroller/__init__.py",
    "pytest_kcontroller/testing/__init__.py",
    "chaos/kcontroller_chaos/campaign/__init__.py",
}


def definitions(owner, module):
    for member in list(vars(owner).values()):
        member = member.fget if isinstance(member, property) else getattr(member, "__func__", member)
        if (inspect.isfunction(member) or inspect.isclass(member)) and member.__module__ == module:
            yield member
            if inspect.isclass(member) and member is not owner:
                yield from definitions(member, module)


@pytest.mark.slow
def test_inspecting_a_signature_never_fails():
    """mock's autospec, Hypothesis and pluggy do that."""
    problems = []
    for package in map(importlib.import_module, PACKAGES):
        names = [found.name for found in pkgutil.walk_packages(package.__path__, f"{package.__name__}.")]
        for name in (name for name in names if not name.endswith("__main__")):
            for definition in definitions(importlib.import_module(name), name):
                try:
                    get_annotations(definition)
                except (NameError, AttributeError, TypeError) as error:
                    problems.append(f"{name}.{definition.__qualname__}: {error}")
    assert problems == []


def test_only_commands_reports_and_exports_import_lazily():
    files = (file for folder in ("pytest_kcontroller", "chaos", "plugins") for file in (ROOT / folder).rglob("*.py"))
    lazy = {file.relative_to(ROOT).as_posix() for file in files if re.search("^lazy ", file.read_text(), re.MULTILINE)}
    assert {name for name in lazy if not name.startswith("pytest_kcontroller/cli/")} == EXPORTS
