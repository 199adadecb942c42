"""Entry points are remembered, and never longer than they are true."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.plugin.installed import entry_points
from pytest_kcontroller.plugin.manager import load_plugins, prepare_plugins


def install(folder: Path, module: str | None) -> None:
    (metadata := folder / "team-1.dist-info").mkdir(parents=True, exist_ok=True)
    (metadata / "METADATA").write_text("Name: team\nVersion: 1\n")
    if module is not None:
        (metadata / "entry_points.txt").write_text(f"[kcontroller]\nteam = {module}\n")


def of_team() -> list[str]:
    return [point.value for point in entry_points() if point.name == "team"]


def test_another_directory_without_distributions_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As the first of a fork's path is."""
    install(tmp_path / "site", "first")
    monkeypatch.syspath_prepend(tmp_path / "site")
    read = entry_points()
    sys.path.insert(0, str(tmp_path))
    assert read
    assert entry_points() is read


def test_every_change_is_seen(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(site := tmp_path / "site")
    monkeypatch.syspath_prepend(before := tmp_path / "before")
    assert of_team() == []
    install(site, "first")
    assert of_team() == ["first"]
    install(site, "written_again")
    assert of_team() == ["written_again"]
    install(before, None)
    assert of_team() == []
    monkeypatch.syspath_prepend(archive := shutil.make_archive(str(site), "zip", site))
    assert of_team() == ["written_again"]
    Path(archive).unlink()
    assert of_team() == []


def test_what_is_prepared_has_nothing_of_others_and_is_used_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(tmp_path, "kct_prepared_for")
    (tmp_path / "kct_prepared_for.py").write_text(
        "from pytest_kcontroller.hookspecs import hookimpl\n"
        "class Theirs: name = 'theirs'\n"
        "@hookimpl\n"
        "def kcontroller_leader_selectors(): return [Theirs]\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    prepare_plugins()
    assert "kct_prepared_for" not in sys.modules
    assert {"offline", "theirs"} <= {*load_plugins().selectors.names}
    del sys.modules["kct_prepared_for"]
    assert "theirs" not in load_plugins(installed=False).selectors.names
