"""If a plugin exists twice, child processes get the imported copy, and a note names the other."""

import sys

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.plugin.child_processes import child_environment, other_copy_notes
from pytest_kcontroller.plugin.importing import import_plugin

PLUGIN = """
from pytest_kcontroller.hookspecs import hookimpl

@hookimpl
def kcontroller_leader_selectors():
    return []
"""


def forget_modules():
    sys.modules.pop("kct_twice", None)
    sys.modules.pop("kct_twice.inner", None)


@pytest.fixture(params=["kct_twice.py", "kct_twice/__init__.py", "kct_twice/inner.py"])
def file(request, tmp_path, monkeypatch):
    """A file with equal copies in `site`, which is on the import path, and in `src`."""
    for directory in ("site", "src"):
        path = tmp_path / directory / request.param
        path.parent.mkdir(parents=True)
        path.write_text(PLUGIN)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path / "site")
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    yield request.param
    forget_modules()


@pytest.fixture
def module(file):
    return "kct_twice.inner" if "inner" in file else "kct_twice"


def test_imported_copy_is_pinned(file, module, tmp_path, monkeypatch):
    import_plugin(module)
    monkeypatch.syspath_prepend(tmp_path / "src")
    for name, value in child_environment().items():
        monkeypatch.setenv(name, value)
    forget_modules()
    assert import_plugin(module).__file__ == str(tmp_path / "site" / file)


def test_equal_copy_gets_no_note(module):
    import_plugin(module)
    assert other_copy_notes([module]) == []


def test_plugins_list_names_both_copies(file, module, tmp_path, capsys):
    (tmp_path / "src" / file).write_text("edited = True")
    assert main(["plugins", "list", "--plugin", module]) == 0
    printed = capsys.readouterr()
    assert str(tmp_path / "site" / file) in printed.out
    assert f"runs {tmp_path / 'site' / file}, which differs from {tmp_path / 'src' / file}" in printed.err
