"""The project's data files reach a node through a mount, and stay out of its image."""

import shutil
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.hosts.docker.data_files import refresh_copy, release_copy, take_copy
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout, without_data
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode


@pytest.fixture
def package(tmp_path, monkeypatch):
    """A namespace package in the current directory."""
    package = tmp_path / "kct_data"
    for name in ("rules.py", "fast.so", ".env", "certs/client.key", "table.csv"):
        (package / name).parent.mkdir(exist_ok=True)
        (package / name).write_text(name)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    return package


def plan():
    return plan_layout(["kct_data.rules"])


def refresh(layout):
    copy = Path("copy").absolute()
    copy.mkdir(exist_ok=True)
    (source,) = refresh_copy(copy, layout, ())
    return Path(source)


def test_only_installed_packages_take_data_into_the_image(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    files = {name: tmp_path / name for name in ("suite/rules.py", "suite/client.key", "site-packages/lib/table.csv")}
    assert files.keys() - without_data(files).keys() == {"suite/client.key"}


def test_copy_keeps_paths_and_modes_and_leaves_compiled_modules_in_the_image(package):
    (package / "link").symlink_to("rules.py")
    (package / "certs/client.key").chmod(0o700)
    layout = plan()
    (package / "table.csv").unlink()
    copy = refresh(layout)
    assert layout.mounts == {package: Mode.COPY}
    assert (copy / "link").read_text() == "rules.py"
    assert (copy / ".env").read_text() == ".env"
    assert (copy / "certs/client.key").stat().st_mode & 0o777 == 0o700
    assert without_data(layout.files)[str((copy / "fast.so").readlink())] == package / "fast.so"


def test_refresh_copies_only_changes_and_drops_what_nodes_wrote(package, tmp_path):
    layout = plan()
    copy = refresh(layout)
    (tmp_path / "first").hardlink_to(copy / "rules.py")
    (package / "table.csv").write_text("edited")
    (package / ".env").unlink()
    (copy / "certs/client.key").write_text("by a node")
    (copy / "cache").mkdir()
    refresh(layout)
    assert (copy / "rules.py").samefile(tmp_path / "first")
    assert (copy / "table.csv").read_text() == "edited"
    assert (copy / "certs/client.key").read_text() == "certs/client.key"
    assert {entry.name for entry in copy.iterdir()} == {"rules.py", "fast.so", "certs", "table.csv"}


def test_a_private_copy_serves_one_cluster_at_a_time():
    first = take_copy()
    second = take_copy()
    assert first != second
    assert first.stat().st_mode & 0o777 == 0o700
    release_copy(first)
    assert take_copy() == first
    shutil.rmtree(first)
    shutil.rmtree(second)
