"""What Python imports under `kcontroller runner --image`. A virtual environment serves as the image."""

import json
import subprocess
import sysconfig
import venv

import pytest

from pytest_kcontroller.cli.container import import_path
from pytest_kcontroller.cli.container.entry import PATH_FILE
from tests.tools.runner_projects import PROJECT, append
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("editable", [True, exhaustive(False)])
def test_the_copy_replaces_the_project_and_nothing_else(tmp_path, editable):
    copy = tmp_path / "copy"
    venv.create(tmp_path / "venv", symlinks=True)
    (site,) = tmp_path.glob("venv/lib/*/site-packages")
    append(copy / "pyproject.toml", PROJECT)
    for name in ("src/acme.py", "libs/rules/rules.py", "helpers.py", "docker.py"):
        append(copy / name, "print('copy')")
    for name in ("acme", "rules", "docker"):
        append(site / f"{name}.py", "print('image')")
        append(site / f"{name}-1.dist-info/METADATA", f"Name: {name}")
        append(site / f"{name}-1.dist-info/RECORD", f"{name}.py,,")
    append(site / "rules-1.dist-info/direct_url.json", json.dumps({"url": "file:///app/libs/rules", "dir_info": {}}))
    if editable:
        append(tmp_path / "app/src/deleted.py", "print('image')")
        (site / "acme.py").rename(tmp_path / "app/src/acme.py")
        append(site / "project.pth", str(tmp_path / "app/src"))

    def output(program):
        command = [tmp_path / "venv/bin/python", "-I", "-c", program]
        return subprocess.run(command, cwd=copy, stdout=subprocess.PIPE, text=True, check=False).stdout.strip()

    module = f"runpy.run_path({import_path.__file__!r})"
    output(f"import pathlib, runpy; {module}['prefer_copy']('/absent', pathlib.Path({str(site / PATH_FILE)!r}))")
    expected = {"acme": "copy", "rules": "copy", "docker": "image", "helpers": "", "deleted": ""}
    assert {name: output(f"import {name}") for name in expected} == expected


@pytest.mark.parametrize(("folder", "has_note"), [("src", False), ("lib", True)])
def test_a_project_that_the_copy_cannot_replace_gets_a_note(tmp_path, monkeypatch, capsys, folder, has_note):
    site = tmp_path / "site"
    append(site / "acme-1.dist-info/METADATA", "Name: acme")
    append(site / "acme-1.dist-info/top_level.txt", "acme")
    append(tmp_path / "copy/pyproject.toml", PROJECT)
    append(tmp_path / "copy" / folder / "acme.py", "")
    monkeypatch.chdir(tmp_path / "copy")
    monkeypatch.delenv("PYTHONPATH", raising=False)
    with monkeypatch.context() as patch:
        patch.setattr("sys.path", [str(site), sysconfig.get_path("stdlib")])
        import_path.prefer_copy("/absent", site / PATH_FILE)
    assert ("no module of acme" in capsys.readouterr().err) == has_note
