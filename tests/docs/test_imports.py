"""Each name can be imported from the module that the reference gives for it."""

import importlib
import re

from pages import ROOT

import pytest_kcontroller
from pytest_kcontroller import errors

REFERENCE = ROOT / "docs/3-reference"


def test_the_types_of_the_fixtures_are_in_the_package() -> None:
    table = (REFERENCE / "fixtures.md").read_text("utf-8").partition("Import the types from `pytest_kcontroller`")[0]
    types = set(re.findall(r"`([A-Z]\w+)`", table)) - {"KazooClient"}
    assert "KCluster" in types
    assert [name for name in types if not hasattr(pytest_kcontroller, name)] == []


def test_each_exception_is_in_errors_unless_the_reference_names_its_module() -> None:
    text = " ".join((REFERENCE / "pytest.md").read_text("utf-8").split())
    sentence = text.partition("which describes each. Only ")[2].partition(". ")[0]
    elsewhere = set()
    for phrase, module in re.findall(r"(.+?) in `([\w.]+)`", sentence):
        for name in re.findall(r"`(\w+)`", phrase):
            assert hasattr(importlib.import_module(module), name)
            elsewhere.add(name)

    exported = [getattr(pytest_kcontroller, name) for name in pytest_kcontroller.__all__]
    exceptions = [kind for kind in exported if isinstance(kind, type) and issubclass(kind, Exception)]
    in_errors = [kind for kind in exceptions if kind.__name__ not in elsewhere]
    assert pytest_kcontroller.ProduceError in in_errors
    for kind in in_errors:
        assert getattr(errors, kind.__name__) is kind
        assert kind.__name__ in errors.__all__
