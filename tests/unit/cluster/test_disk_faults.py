"""Failing and repairing a real directory."""

from pathlib import Path

import pytest

from pytest_kcontroller.cluster.nodes import disk_faults
from pytest_kcontroller.errors import EnvironmentFailure


@pytest.fixture
def failed(tmp_path: Path) -> Path:
    path = tmp_path / "log-dir-0"
    path.mkdir()
    (path / "file").write_text("x")
    disk_faults.fail(path)
    return path


def recreate(path: Path, monkeypatch: pytest.MonkeyPatch, *, times: int) -> None:
    """Simulates a writer that recreates the directory just before each repair attempt."""
    clear, calls = disk_faults._clear, []

    def _clear(cleared: Path) -> None:
        clear(cleared)
        calls.append(cleared)
        if len(calls) <= times:
            path.mkdir()
            (path / "other").write_text("y")

    monkeypatch.setattr(disk_faults, "_clear", _clear)


def test_repair_retries_after_a_concurrent_write(failed: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    recreate(failed, monkeypatch, times=3)
    disk_faults.repair(failed)
    assert [file.name for file in failed.iterdir()] == ["file"]
    disk_faults.repair(failed)


def test_repair_fails_if_a_writer_never_stops(failed: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    recreate(failed, monkeypatch, times=disk_faults.TRIES)
    with pytest.raises(EnvironmentFailure, match=r"log-dir-0: cannot repair the directory: Directory not empty"):
        disk_faults.repair(failed)
