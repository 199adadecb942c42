"""Entry points are cached, and the cache is never stale."""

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


def team_entry_points() -> list[str]:
    return [point.value for point in entry_points() if point.name == "team"]


def test_path_entry_without_distributions_keeps_the_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A forked process has such an entry at the start of its path."""
    install(tmp_path / "site", "first")
    monkeypatch.syspath_prepend(tmp_path / "site")
    read = entry_points()
    sys.path.insert(0, str(tmp_path))
    assert read
    assert entry_points() is read


def test_every_change_invalidates_the_cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(site := tmp_path / "site")
    monkeypatch.syspath_prepend(before := tmp_path / "before")
    assert team_entry_points() == []
    install(site, "first")
    assert team_entry_points() == ["first"]
    install(site, "written_again")
    assert team_entry_points() == ["written_again"]
    install(before, None)
    assert team_entry_points() == []
    monkeypatch.syspath_prepend(archive := shutil.make_archive(str(site), "zip", site))
    assert team_entry_points() == ["written_again"]
    Path(archive).unlink()
    assert team_entry_points() == []


def test_prepared_manager_has_no_third_party_plugins_and_is_used_once(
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
