"""Projects as common tools create them, each with an invariant, a campaign and two tests."""

import os
import site
import subprocess
import sys
import venv
import zipfile
from pathlib import Path

from tests.tools.required import require_from_ci_group

BIN = Path(sys.executable).parent
TOOLS = {
    "setuptools": ["setuptools"],
    "setuptools-scm": ["setuptools", "setuptools_scm"],
    "uv": ["uv", "uv_build"],
    "uv-no-package": ["uv", "setuptools"],
    "poetry": ["poetry.core"],
    "plugins-new": [],
}
"""The distributions that each kind of project needs."""
RULE = '''
from kcontroller_chaos.checking import SAFETY, Verdict, writes
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

BANNED = "/topics/bad"

class TopicNames(Invariant):
    """No topic has a banned name."""
    name, kind, expected, source = "topic-names", SAFETY, "no banned topic", "policy"

    def check(self, history):
        for write in writes(history):
            if write.path.endswith(BANNED):
                return Verdict.violated(1, seen=write.path, where=write.where, witness=write.witness())
        return Verdict.of(1)

@hookimpl
def kcontroller_invariants():
    return [TopicNames]
'''
CAMPAIGN = """
campaign = {{ name = "{0}", duration_s = 3, seeds = "1" }}
topics = [{{ name = "{0}", partitions = 1, replication_factor = 2 }}]
faults = [{{ kind = "kill", target = "controller", at_s = 0, duration_s = 1 }}]
"""
TESTS = """
import pytest

@pytest.mark.parametrize("topic", ["good", "bad"])
def test_topic(kcluster, topic):
    kcluster.create_topic(topic, partitions=1, replication_factor=1)
    kcluster.check()
"""
PROJECT = '[project]\nname = "acme"\nversion = "0.1.0"\n'
BUILD = '[build-system]\nrequires = {}\nbuild-backend = "{}"\n'
PYPROJECTS = {
    "setuptools": PROJECT + BUILD.format(["setuptools"], "setuptools.build_meta"),
    "setuptools-scm": '[project]\nname = "acme"\ndynamic = ["version"]\n'
    + '[tool.setuptools_scm]\nversion_file = "src/acme/_version.py"\n'
    + BUILD.format(["setuptools", "setuptools-scm"], "setuptools.build_meta"),
    "poetry": PROJECT  # as `poetry new` of Poetry 2.5 writes it
    + '[tool.poetry]\npackages = [{include = "acme", from = "src"}]\n'
    + BUILD.format(["poetry-core>=2.0.0,<3.0.0"], "poetry.core.masonry.api"),
}


def append(file, text):
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a") as stream:
        stream.write(text)


def add_checks(root):
    append(root / "tests/test_topics.py", TESTS)
    for name in ("good", "bad"):
        append(root / f"{name}.toml", CAMPAIGN.format(name))


def create_project(kind, parent):
    for tool in TOOLS[kind]:
        require_from_ci_group(tool)
    root = parent / "acme"
    if kind == "plugins-new":
        subprocess.run([BIN / "kcontroller", "plugins", "new", "acme"], cwd=parent, check=True)
        append(root / "acme_selector.py", RULE)
    elif kind == "uv-no-package":
        run_uv(parent, "init", "--no-package", "acme")
        append(root / "rules.py", RULE)
        append(root / "conftest.py", "from rules import kcontroller_invariants")
    else:
        if kind == "uv":
            run_uv(parent, "init", "--package", "acme")
        entry_point = '[project.entry-points.kcontroller]\nacme = "acme"\n'
        append(root / "pyproject.toml", PYPROJECTS.get(kind, "") + entry_point)
        append(root / ("acme.py" if kind == "setuptools" else "src/acme/__init__.py"), RULE)
    add_checks(root)
    if kind == "setuptools-scm":
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.invalid"]
        for words in ("init", "add .", "commit -m Start", "tag v2.3.0"):
            subprocess.run([*git, *words.split()], cwd=root, check=True)
    return root


def run_uv(folder, *words):
    options = ["--offline", "--no-cache", "--python", sys.executable]
    subprocess.run([BIN / "uv", *words, *options], cwd=folder, check=True)


def create_environment(folder):
    """Creates a virtual environment that extends this one, and returns the variables that activate it."""
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/*/site-packages")
    append(packages / "outer.pth", f"import site; site.addsitedir({site.getsitepackages()[0]!r})")
    for name in ("kcontroller", "pytest"):
        append(folder / "bin" / name, "#!/usr/bin/env python3\n" + (BIN / name).read_text())
        (folder / "bin" / name).chmod(0o755)
    return os.environ | {"PATH": f"{folder / 'bin'}:{BIN}:{os.environ['PATH']}"}


def write_wheel(folder, name, files=None, version=1):
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / f"{name}-{version}-py3-none-any.whl"
    metadata = {
        f"{name}-{version}.dist-info/METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        f"{name}-{version}.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{name}-{version}.dist-info/RECORD": "",
    }
    with zipfile.ZipFile(path, "w") as wheel:
        for file, text in (metadata | (files or {})).items():
            wheel.writestr(file, text)
    return path
