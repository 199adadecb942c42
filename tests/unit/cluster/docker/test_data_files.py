"""The project's data files reach a node through a mount, and stay out of its image."""

import shutil
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.hosts.docker.contents import REQUIREMENTS_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.data_files import refresh_copy, release_copy, take_copy
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout, without_data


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
    assert layout.copied == [package]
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


def test_package_in_a_named_directory_is_not_copied(package, monkeypatch):
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, ". kct_data/table.csv")
    layout = plan()
    assert layout.copied == []
    assert list(layout.read_only) == [str(package.parent)]
    assert list(layout.writable) == [str(package)]


def test_named_directory_is_writable_only_beside_or_in_a_plugin(package, tmp_path, monkeypatch):
    Path("logs").mkdir()
    Path("etc/zones").mkdir(parents=True)
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "logs etc/zones kct_data/certs")
    layout = plan()
    assert list(layout.writable) == [str(tmp_path / "logs"), str(package / "certs")]
    assert list(layout.read_only) == [str(tmp_path / "etc/zones")]


@pytest.mark.parametrize("name", ["calls.log", "kct_data/table.csv"])
def test_named_file_is_writable_only_beside_or_in_a_plugin(name, package, tmp_path, monkeypatch):
    file = tmp_path / name
    file.touch()
    Path("etc").mkdir()
    Path("etc/zones").touch()
    Path("etc/alias").symlink_to(file)
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, f"{name} etc/zones etc/alias")
    layout = plan()
    assert layout.links[str(file)] == f"{layout.writable[str(file.parent)]}/{file.name}"
    assert list(layout.read_only) == [str(tmp_path / "etc")]


def test_named_file_beside_a_plugin_is_writable_in_a_named_directory(package, tmp_path, monkeypatch):
    Path("calls.log").touch()
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "calls.log .")
    layout = plan()
    assert layout.writable[str(tmp_path)] == str(tmp_path)
    assert layout.read_only == {}


def test_resolved_named_file_keeps_its_named_neighbours(package, tmp_path, monkeypatch):
    Path("conf").mkdir()
    Path("conf/policy").touch()
    Path("zones/east").mkdir(parents=True)
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "conf/policy ./zones zones/east")
    links = plan().links
    resolved = Path(links[str(tmp_path / "conf/policy")])
    assert links[str(resolved.parents[1] / "zones")] == str(tmp_path / "zones")
    assert str(resolved.parents[1] / "zones/east") not in links
    assert str(resolved) not in links


def test_named_link_into_a_named_directory_leaves_the_directory_mounted(package, tmp_path, monkeypatch):
    zones = tmp_path / "etc/zones"
    zones.mkdir(parents=True)
    (zones / "east").touch()
    Path("zone").symlink_to("etc/zones/east")
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "etc/zones zone")
    layout = plan()
    assert layout.writable == {str(zones): str(zones)}
    assert layout.read_only == {}
    assert layout.links[str(tmp_path / "zone")] == str(zones / "east")


def test_link_in_a_package_to_a_named_file_is_not_copied(package, tmp_path, monkeypatch):
    Path("cordoned").touch()
    (package / "alias").symlink_to("../cordoned")
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "cordoned")
    assert (refresh(plan()) / "alias").readlink() == tmp_path / "cordoned"


def test_links_in_a_named_directory_reach_data_but_no_program(package, tmp_path, tmp_path_factory, monkeypatch):
    outside = tmp_path_factory.mktemp("outside")
    (outside / "weights").touch()
    (outside / "python").touch(0o755)
    Path("current").symlink_to(package)
    Path("config").mkdir()
    for target in (outside / "weights", outside / "python", Path("../current/table.csv")):
        Path("config", target.name).symlink_to(target)
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "config")
    layout = plan()
    assert layout.read_only.keys() == {str(outside / "weights"), str(package)}
    assert layout.links[str(tmp_path / "current/table.csv")] == f"{layout.read_only[str(package)]}/table.csv"


def test_linked_module_stays_a_link(package, tmp_path):
    Path("kct_linked.py").symlink_to(package / "rules.py")
    layout = plan_layout(["kct_linked"])
    assert layout.links[str(tmp_path / "kct_linked.py")] == str(package / "rules.py")
    assert str(package / "rules.py") in layout.files
