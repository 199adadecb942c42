"""The project's data files reach a node through a mount, and stay out of its image."""

from pathlib import Path

import pytest

from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, REQUIREMENTS_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.data_files import data_volumes, without_data


@pytest.fixture
def files(tmp_path, monkeypatch):
    names = ["suite/__init__.py", "suite/certs/client.key", "plain/__init__.py", "site-packages/library/table.csv"]
    for name in names:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    return {name: tmp_path / name for name in names}


def test_only_installed_packages_take_data_into_the_image(files):
    assert files.keys() - without_data(files).keys() == {"suite/certs/client.key"}


def test_package_with_data_is_mounted_as_a_private_copy(files, tmp_path):
    files["suite/rotated.log"] = tmp_path / "absent"
    files["suite/link"] = link = tmp_path / "suite/link"
    link.symlink_to("../plain/__init__.py")
    volumes = data_volumes(files, files, tmp_path / "copy", ())
    assert set(volumes.values()) == {"/suite", f"{INSTALL_DIR}/suite"}
    assert (tmp_path / "copy").stat().st_mode & 0o777 == 0o700
    for source in map(Path, volumes):
        assert (source / "link").read_text() == "plain/__init__.py"
        assert (source / "certs/client.key").stat().st_mode & 0o777 == 0o444


def test_package_in_a_named_directory_is_not_mounted_twice(files, tmp_path, monkeypatch):
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, str(tmp_path))
    project = {str(path).lstrip("/"): path for path in files.values()}
    assert data_volumes({}, project, tmp_path / "copy", ()) == {}
