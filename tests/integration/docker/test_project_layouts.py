"""However a project is laid out and installed, nodes in containers run the code that local nodes run."""

import os
import re
import site
import subprocess
import sys
import venv
from pathlib import Path

import pytest

from tests.tools.generated_projects import LAYOUTS
from tests.tools.required import require_from_ci_group
from tests.tools.tiers import exhaustive_except

PYPROJECT = """
[project]
name = "kct-shop"
version = "1"
{entry_point}

[tool.setuptools]
packages = ["{module}"]
package-dir = {{{mapping}}}
package-data."*" = ["*.txt"]
"""
PACKAGE = """
import importlib.metadata, pathlib
WEIGHT = int(pathlib.Path(__file__).with_name("weight.txt").read_text())
"""
HOOKS = """
import pathlib
import {module} as shop
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Last(RankingSelector):
    name = "last"

    def rank(self, partition, broker):
        from {module}.order import SIGN
        pathlib.Path(shop.__file__).with_name("weight.txt").open("{mode}").close()
        pathlib.Path(__file__).with_name("cordoned.txt").open("{named_mode}").close()
        cordoned = pathlib.Path(__file__).with_name("cordoned.txt").read_text()
        return str(broker) in cordoned, SIGN * shop.WEIGHT * broker

@hookimpl
def kcontroller_leader_selectors():
    return [Last]
"""
TEST = """
import pathlib, pytest

CORDONED = pathlib.Path("{cordoned}")

@pytest.mark.kcontroller(selectors=dict(reassigned="last"))
def test_leader(kcluster):
    def elect(topic):
        kcluster.create_topic(topic, assignment={{0: [0, 1, 2]}})
        kcluster.wait_until_converged()
        kcluster.reassign(topic, 0, [1, 2])
        kcluster.wait_until(lambda: kcluster.leader(topic) in (1, 2))
        print("the leader is", kcluster.leader(topic))

    elect("before")
    CORDONED.write_text("2")
    elect("edited")
    pathlib.Path("next").write_text("1")
    pathlib.Path("next").replace(CORDONED)
    elect("replaced")
    CORDONED.write_text("")
"""
POETRY_PYPROJECT = """
[project]
name = "kct-shop"
version = "1"
requires-python = ">=3.15"
scripts.kct-shop = "kct_shop:main"
entry-points.kcontroller.shop = "kct_shop.hooks"
"""
CELLS = [
    *(f"{layout}-editable-{way}" for layout in LAYOUTS for way in ("conftest", "option", "entry")),
    "flat-absent-conftest",
    "src-absent-conftest",
    "flat-absent-option",
    "namespace-absent-option",
    "flat-installed-conftest",
    "src-installed-conftest",
    "src-installed-option",
    "namespace-installed-entry",
]
"""The layout, how the project is installed, and how its plugin is loaded."""


@pytest.fixture
def python(tmp_path):
    """Runs Python in the project, in a new environment that also has this one's packages."""
    venv.create(tmp_path / "shop/.venv", symlinks=True)
    (packages,) = tmp_path.glob("shop/.venv/lib/*/site-packages")
    (packages / "outer.pth").write_text(f"import site; site.addsitedir({site.getsitepackages()[0]!r})")

    def python(*arguments):
        command = [tmp_path / "shop/.venv/bin/python", "-P", "-m", *arguments]
        variables = os.environ | {"PYTEST_ADDOPTS": ""}
        ran = subprocess.run(command, cwd=tmp_path / "shop", env=variables, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return ran.stdout

    return python


def create_project(cell, project, python):
    """Writes and installs the project. Returns the directory of its package."""
    layout, install, way = cell.split("-")
    module, package, mapping = LAYOUTS[layout]
    hooks = "tests/conftest.py" if way == "conftest" else f"{package}/hooks.py"
    cordoned = Path(hooks).with_name("cordoned.txt")
    named = cordoned
    if install == "installed" and way != "conftest":
        (packages,) = project.glob(".venv/lib/*/site-packages")
        named = packages.joinpath(*module.split("."), cordoned.name)
    settings = ["[pytest]", f"kc_node_requirements = {named}"]
    if install == "absent":
        settings.append("pythonpath = . src")
    if way == "option":
        settings.append(f"kc_plugins = {module}.hooks")
    entry_point = f'entry-points.kcontroller.shop = "{module}.hooks"' if way == "entry" else ""
    version = "" if install == "absent" else "VERSION = importlib.metadata.version('kct-shop')"
    named_mode = "r" if way == "conftest" else "a"
    files = {
        "pyproject.toml": PYPROJECT.format(module=module, mapping=mapping, entry_point=entry_point),
        "pytest.ini": "\n".join(settings),
        f"{package}/__init__.py": PACKAGE + version,
        f"{package}/order.py": "SIGN = -1",
        f"{package}/weight.txt": "2",
        hooks: HOOKS.format(module=module, mode="r" if install == "installed" else "a", named_mode=named_mode),
        cordoned: "",
        "tests/test_leader.py": TEST.format(cordoned=named),
    }
    for name, text in files.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    if install != "absent":
        require_from_ci_group("setuptools>=70.1")
        python(
            "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "-e." if install == "editable" else "."
        )
    return project / package


@pytest.mark.exhaustive
@pytest.mark.parametrize("cell", exhaustive_except(CELLS, "flat-editable-entry"))
def test_docker_agrees_with_process_before_and_after_an_edit(cell, python, in_containers, tmp_path):
    package = create_project(cell, tmp_path / "shop", python)

    def leaders(backend):
        output = python("pytest", "-s", f"--kc-backend={backend}", f"--kc-zookeeper-image={in_containers}")
        return re.findall(r"the leader is (\d)", output)

    assert leaders("docker") == leaders("process") == ["2", "1", "2"]
    (package / "order.py").write_text("SIGN = 1")
    assert leaders("docker") == leaders("process") == ["2" if "installed" in cell else "1", "1", "2"]


@pytest.mark.exhaustive
def test_docker_runs_a_project_that_poetry_installed(python, in_containers, tmp_path):
    project = tmp_path / "shop"
    create_project("src-absent-entry", project, python)
    (project / "pyproject.toml").write_text(POETRY_PYPROJECT)
    venv.create(tmp_path / "poetry", symlinks=True)
    pip = [sys.executable, "-m", "pip", "--python", tmp_path / "poetry/bin/python"]
    subprocess.run([*pip, "install", "--quiet", "--no-compile", "poetry>=2,<3"], check=True)
    variables = os.environ | {"VIRTUAL_ENV": str(project / ".venv"), "POETRY_CACHE_DIR": str(tmp_path / "cache")}
    subprocess.run([tmp_path / "poetry/bin/poetry", "install"], cwd=project, env=variables, check=True)
    assert (project / ".venv/bin/kct-shop").is_file()

    output = python("pytest", "-s", "-opythonpath=", "--kc-backend=docker", f"--kc-zookeeper-image={in_containers}")
    assert re.findall(r"the leader is (\d)", output) == ["2", "1", "2"]
