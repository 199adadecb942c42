"""However a project is laid out and installed, nodes in containers run the code that local nodes run."""

import os
import re
import site
import subprocess
import venv

import pytest

from tests.tools.required import require_from_ci_group

PYPROJECT = """
[project]
name = "kct-shop"
version = "1"

[tool.setuptools]
packages = ["kct_shop"]
package-dir = {{{mapping}}}
package-data.kct_shop = ["*.txt"]
"""
LAYOUTS = {"flat": ("kct_shop", ""), "src": ("src/kct_shop", '"" = "src"'), "renamed": ("lib", 'kct_shop = "lib"')}
PACKAGE = """
import importlib.metadata, pathlib
WEIGHT = int(pathlib.Path(__file__).with_name("weight.txt").read_text())
"""
CONFTEST = """
import kct_shop
from kcontroller_plugins import RankingSelector

class Last(RankingSelector):
    name = "last"

    def rank(self, partition, broker):
        from kct_shop.order import SIGN
        return SIGN * kct_shop.WEIGHT * broker

def kcontroller_leader_selectors():
    return [Last]
"""
TEST = """
import pytest

@pytest.mark.kcontroller(selectors={"controlled_shutdown": "last"})
def test_leader(kcluster):
    kcluster.create_topic("t", assignment={0: [0, 1, 2]})
    kcluster.wait_until_converged()
    kcluster.stop(0)
    kcluster.wait_until_converged()
    print("the leader is", kcluster.leader("t"))
"""
VARIANTS = ["flat-absent", "flat-installed", "src-absent", "src-editable", "src-installed", "renamed-editable"]


@pytest.fixture
def python(tmp_path):
    """Runs Python in the project, in a new environment that also has this one's packages."""
    venv.create(tmp_path / "env", symlinks=True)
    (packages,) = tmp_path.glob("env/lib/*/site-packages")
    (packages / "outer.pth").write_text(f"import site; site.addsitedir({site.getsitepackages()[0]!r})")

    def python(*arguments):
        command = [tmp_path / "env/bin/python", "-P", "-m", *arguments]
        variables = os.environ | {"PYTEST_ADDOPTS": ""}
        ran = subprocess.run(command, cwd=tmp_path / "shop", env=variables, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return ran.stdout

    return python


@pytest.mark.parametrize(
    "kind", ["flat-editable", *(pytest.param(kind, marks=pytest.mark.exhaustive) for kind in VARIANTS)]
)
def test_docker_agrees_with_process_before_and_after_an_edit(kind, python, in_containers, tmp_path):
    layout, install = kind.split("-")
    package, mapping = LAYOUTS[layout]
    project = tmp_path / "shop"
    version = "" if install == "absent" else "VERSION = importlib.metadata.version('kct-shop')"
    files = {
        "pyproject.toml": PYPROJECT.format(mapping=mapping),
        "pytest.ini": "[pytest]\npythonpath = . src" if install == "absent" else "",
        f"{package}/__init__.py": PACKAGE + version,
        f"{package}/order.py": "SIGN = -1",
        f"{package}/weight.txt": "2",
        "tests/conftest.py": CONFTEST,
        "tests/test_leader.py": TEST,
    }
    for name, text in files.items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    if install != "absent":
        require_from_ci_group("setuptools>=70.1")
        python(
            "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "-e." if install == "editable" else "."
        )

    def leader(backend):
        output = python("pytest", "-s", f"--kc-backend={backend}", f"--kc-zookeeper-image={in_containers}")
        return re.findall(r"the leader is (\d)", output)

    assert leader("docker") == leader("process") == ["2"]
    (project / package / "order.py").write_text("SIGN = 1")
    assert leader("docker") == leader("process") == ["2" if install == "installed" else "1"]
