"""Every example and template names a Python on which the package installs."""

import re
import tomllib

from packaging.specifiers import SpecifierSet
from pages import ROOT

FOLDERS = ("docs", "pytest_kcontroller/cli/scaffold/templates")
PYTHON = re.compile(r"""(?:python:|python-version: *["']?|\bpython|--python[ =]|requires-python = ">=)(3\.\d+)""")


def test_the_python_of_every_example_is_supported():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    supported = SpecifierSet(project["requires-python"])
    files = [ROOT / "README.md", *(file for folder in FOLDERS for file in (ROOT / folder).rglob("*") if file.is_file())]
    named = set()
    for file in files:
        if "__pycache__" not in file.parts:
            named |= {(file.name, version) for version in PYTHON.findall(file.read_text(errors="replace"))}
    assert {"devcontainer.json", "Dockerfile", "gitlab-ci.yml", "chaos.yml", "ci.yml.tmpl"} <= dict(named).keys()
    assert [(name, version) for name, version in sorted(named) if version not in supported] == []
