"""Which of a project's files a conftest.py takes into the node image.

An imported module wins over a file of the same name, so no other test may use these module names.
"""

import pytest

from pytest_kcontroller.cluster.hosts.docker.contents import REQUIREMENTS_VARIABLE, dependency_files
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout
from pytest_kcontroller.plugin.importing import ROOT_VARIABLE


@pytest.fixture
def copied(tmp_path, monkeypatch):
    """Writes a project, and returns the names of the files that the plugins need."""

    def copied(files, *plugins):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        monkeypatch.setenv(ROOT_VARIABLE, str(tmp_path))
        monkeypatch.syspath_prepend(tmp_path / "lib")
        monkeypatch.syspath_prepend(tmp_path / "site-packages")
        found = plan_layout(plugins).files
        return {file.relative_to(tmp_path).as_posix() for name, file in found.items() if ".dist-info/" not in name}

    return copied


def test_imports_are_followed_through_the_project(copied):
    needed = {
        "conftest.py": "import os, pytest, kcontroller_plugins, image_sibling",
        "image_sibling.py": "def rank():\n    from image_namespace import weights",
        "lib/image_namespace/weights.py": "import image_sibling\nfrom . import broken",
        "lib/image_namespace/broken.py": "def",
        "nested/conftest.py": "",
    }
    others = dict.fromkeys(["test_it.py", "other/conftest.py", "lib/image_namespace/unused.py"], "")
    assert copied(needed | others, "conftest.py", "nested/conftest.py") == needed.keys()


def test_package_comes_with_its_data_but_without_hidden_files(copied):
    needed = {
        "suite/__init__.py": "import image_first",
        "suite/weights.csv": "",
        "suite/data/zones/east.json": "",
        "suite/rules.py": "import image_second",
        "suite/inner/__init__.py": "",
        "suite/inner/conftest.py": "from ..rules import Rule",
        "image_first.py": "",
        "image_second.py": "",
    }
    others = {"suite/.env": "", "suite/__pycache__/rules.pyc": ""}
    assert copied(needed | others, "suite/inner/conftest.py") == needed.keys()


def test_package_in_which_pytest_runs_comes_without_other_directories(copied, tmp_path, monkeypatch):
    (tmp_path / "suite").mkdir()
    monkeypatch.chdir(tmp_path / "suite")
    needed = dict.fromkeys(["suite/__init__.py", "suite/conftest.py", "suite/a/__init__.py", "suite/a/data/b"], "")
    assert copied(needed | {"suite/runs/run.json": ""}, "suite/conftest.py") == needed.keys()


def test_required_code_stays_beside_the_conftest(copied, tmp_path, monkeypatch):
    """A conftest.py may find these files through `__file__`, without an import."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "./rules weights.py numpy env:ZONE mounted.json")
    package = dict.fromkeys(["rules/__init__.py", "rules/data/east.json"], "")
    mounted = dict.fromkeys(["conftest.py", "weights.py", "mounted.json"], "")
    assert copied(package | mounted, "conftest.py") == package.keys()
    assert plan_layout(["conftest.py"]).mounts.shows(tmp_path / "weights.py")


def test_unused_copy_does_not_replace_an_installed_module(copied):
    files = {"conftest.py": "import image_twice", "site-packages/image_twice.py": "", "lib/image_twice.py": ""}
    assert copied(files, "conftest.py") == {"conftest.py"}


@pytest.mark.slow
def test_conftest_implies_pytest():
    assert {"pytest/__init__.py", "iniconfig/__init__.py"} <= dependency_files(["a/conftest.py"]).keys()
