"""A test that no tier would run fails in any step that collects it."""

import pytest

from tests.docs.pages import ROOT
from tests.tools.programs import run_pytest

INI = f"""
[pytest]
testpaths = tests/unit
pythonpath = "{ROOT}"
markers =
    fast
    slow
    sessions
"""


@pytest.mark.parametrize(
    ("folder", "marker", "has_tier"),
    [
        ("integration", "kcontroller(backends=['sim'])", False),
        ("integration", "kcontroller(backends=['sim', 'process'])", True),
        ("integration", "kcontroller(backend='sim')", True),
        ("integration", "fast", False),
        ("unit", "sessions", False),
        ("integration", "sessions", True),
    ],
)
def test_only_a_test_in_no_tier_fails(folder, marker, has_tier, tmp_path):
    (tmp_path / "pytest.ini").write_text(INI)
    (tmp_path / "conftest.py").write_text("pytest_plugins = ['tests.tools.tiers']")
    file = tmp_path / "tests" / folder / "test_it.py"
    file.parent.mkdir(parents=True)
    file.write_text(f"import pytest\n@pytest.mark.{marker}\ndef test_it(): pass")
    ran = run_pytest("tests", "-m", "not fast", cwd=tmp_path)
    assert ran.returncode == (0 if has_tier else 1), ran.stdout + ran.stderr
    assert ("belongs to no tier" in ran.stdout) != has_tier
