"""No module imports a test module. What tests share belongs in tests/tools or in a conftest.py."""

import re
from pathlib import PurePath

import pytest
from rules import ROOT, sources

IMPORT = re.compile(r"from [\w.]+ import (?:\([^)]*\)|[\w, *]+)|import [\w., ]+|import_module\([^)]*\)")
"""Matches the text, not the syntax tree, so that it also finds imports in the programs that tests run."""


def imports_of_test_modules(texts):
    """Returns (file, module) for each import of a test module among `texts`."""
    modules = {PurePath(name).stem for name in texts}
    found = []
    for name, text in texts.items():
        imported = re.findall(r"\btest_\w+", "\n".join(IMPORT.findall(text)))
        found += [(name, module) for module in imported if module in modules]
    return found


def test_no_module_imports_a_test_module():
    texts = sources(ROOT / "tests", ROOT / "benchmarks")
    own = {name: text for name, text in texts.items() if not name.startswith("tests/data/")}
    assert imports_of_test_modules(own) == [], "move what they share to tests/tools"


@pytest.mark.parametrize(
    "text",
    [
        "from tests.unit.test_shared import build",
        "from .test_shared import build",
        "from test_shared import *",
        "from tests.unit import (\n    builders,\n    test_shared,\n)",
        "import os, tests.unit.test_shared as shared",
        "importlib.import_module('tests.unit.test_shared')",
        r"PROGRAM = 'import os\nfrom tests.unit.test_shared import build'",
    ],
)
def test_each_form_of_import_is_found(text):
    texts = {"tests/unit/test_shared.py": "", "tests/tools/user.py": text}
    assert imports_of_test_modules(texts) == [("tests/tools/user.py", "test_shared")]


@pytest.mark.parametrize("text", ["from test_generated import build", "import os  # as in test_shared.py"])
def test_a_generated_module_and_a_mention_are_allowed(text):
    assert imports_of_test_modules({"tests/unit/test_shared.py": "", "tests/tools/user.py": text}) == []
