"""Copying installed distributions into the node image."""

import json
import sys
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.hosts.docker.contents import REQUIREMENTS_VARIABLE, dependency_files, requirements
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout
from pytest_kcontroller.errors import UsageError


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


def install(site: Path, name: str, files: dict[str, str], *, editable: bool = False, record: bool = True) -> None:
    dist_info = f"{name.replace('-', '_')}-1.dist-info"
    url = {"url": "file:///x", "dir_info": {"editable": editable}}
    files = {
        **files,
        f"{dist_info}/METADATA": f"Name: {name}\nVersion: 1\n",
        f"{dist_info}/direct_url.json": json.dumps(url),
    }
    for file, text in files.items():
        (site / file).parent.mkdir(exist_ok=True)
        (site / file).write_text(text)
    if record:
        (site / dist_info / "RECORD").write_text("".join(f"{file},,\n" for file in files))


def wanted(monkeypatch: pytest.MonkeyPatch, text: str) -> set[str]:
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, text)
    return {*dependency_files(())}


@pytest.mark.slow
def test_pth_file_alone_does_not_mark_an_editable_install(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    code = site / "code" / "edited"
    code.mkdir(parents=True)
    (code / "__init__.py").write_text("")
    monkeypatch.syspath_prepend(code.parent)
    install(site, "kc-hooked", {"kc_hooked.py": "", "kc_hooked.pth": "import kc_hooked\n"})
    install(site, "kc-edited", {"kc_edited.pth": f"{code.parent}\n"}, editable=True)
    install(site, "kc-found", {"__editable__.kc_found.pth": "import finder\n"}, editable=True)
    assert "kc_hooked.py" in wanted(monkeypatch, "kc-hooked")
    assert "edited/__init__.py" in wanted(monkeypatch, "kc-edited")
    with pytest.raises(UsageError, match="whose files cannot be located"):
        wanted(monkeypatch, "kc-found")


def test_editable_install_with_an_import_hook(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (site / "kc_flat.py").touch()
    files = {"__editable__.kc_flat.pth": "import finder\n", "kc_flat-1.dist-info/top_level.txt": "kc_flat\n"}
    install(site, "kc-flat", files, editable=True)
    assert "kc_flat.py" in wanted(monkeypatch, "kc-flat")


def test_editable_install_gives_the_copy_that_is_imported(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The runner replaces the directory that the install recorded."""
    for name in ("old/kc_moved.py", "old/kc_deleted.py", "new/kc_moved.py"):
        (site / name).parent.mkdir(exist_ok=True)
        (site / name).touch()
    install(site, "kc-moved", {"kc_moved.pth": str(site / "old")}, editable=True)
    monkeypatch.syspath_prepend(site / "new")
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "kc-moved")
    files = dependency_files(())
    assert files["kc_moved.py"] == site / "new/kc_moved.py"
    assert "kc_deleted.py" not in files


def test_variable_with_a_value_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(UsageError, match="env:ZONE takes no value"):
        wanted(monkeypatch, "env:ZONE=a")


@pytest.mark.slow
def test_pytest_is_included_only_on_request(monkeypatch: pytest.MonkeyPatch) -> None:
    assert "pytest/__init__.py" not in wanted(monkeypatch, "")
    assert "pytest/__init__.py" in wanted(monkeypatch, "pytest")


def test_path_may_contain_spaces(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "numpy>=1,'/my project/rules'\n./it")
    assert requirements() == ("numpy>=1", "/my project/rules", "./it")


@pytest.mark.parametrize(
    ("text", "message"),
    [("!!", "invalid distribution name"), ("kc-bare", "there is no RECORD"), ("'x", "cannot parse")],
)
def test_rejects_a_requirement_that_cannot_be_copied(
    site: Path, monkeypatch: pytest.MonkeyPatch, text: str, message: str
) -> None:
    install(site, "kc-bare", {}, record=False)
    with pytest.raises(UsageError, match=message):
        wanted(monkeypatch, text)


@pytest.mark.parametrize("recorded_lib", ["lib", "lib64"])
def test_absolute_paths_in_a_record(recorded_lib: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`poetry install` writes such a RECORD for the project itself, with its console scripts."""
    site = tmp_path / "lib/site-packages"
    script = tmp_path / "bin/kc-ops"
    module = tmp_path / "src/kc_ops.py"
    for directory in (site, script.parent, module.parent):
        directory.mkdir(parents=True)
    script.touch()
    module.touch()
    (tmp_path / "lib64").symlink_to("lib")
    entry_points = "kc_ops-1.dist-info/entry_points.txt"
    files = {"kc_ops.pth": str(module.parent), entry_points: "[kcontroller]\nops = kc_ops"}
    install(site, "kc-ops", files, editable=True)
    record = site / "kc_ops-1.dist-info/RECORD"
    rows = [f"{tmp_path}/{recorded_lib}/site-packages/{row}" for row in record.read_text().splitlines()]
    record.write_text("\n".join([*rows, f"{script},,"]))
    monkeypatch.syspath_prepend(site)
    monkeypatch.syspath_prepend(module.parent)

    layout = plan_layout(())
    assert layout.libraries[entry_points] == site / entry_points
    assert script not in layout.libraries.values()
    assert layout.files == {str(module): module}
    assert layout.mounts == {}


def test_entry_point_in_an_editable_namespace_package(site: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    module = site / "src/kc_acme/rules.py"
    module.parent.mkdir(parents=True)
    module.touch()
    monkeypatch.syspath_prepend(site / "src")
    files = {"team.pth": str(site / "src"), "team-1.dist-info/entry_points.txt": "[kcontroller]\nteam = kc_acme.rules"}
    install(site, "team", files, editable=True)
    assert plan_layout(()).files[str(module)] == module


@pytest.mark.slow
def test_no_import_is_followed_into_a_library_of_the_image(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Conda's packages have a direct_url.json, as the user's own do."""
    site = tmp_path / "site-packages"
    install(site, "kc-library", {"kc_library.py": "import kc_optional"})
    install(site, "kc-optional", {"kc_optional.py": ""})
    monkeypatch.syspath_prepend(site)
    conftest = tmp_path / "conftest.py"
    conftest.write_text("import kc_library")
    assert site / "kc_optional.py" in plan_layout([str(conftest)]).files.values()
    monkeypatch.setenv(REQUIREMENTS_VARIABLE, "kc-library")
    assert site / "kc_optional.py" not in plan_layout([str(conftest)]).files.values()


@pytest.mark.parametrize("by_conftest", [False, True])
def test_package_that_an_import_hook_adds_to_a_namespace(by_conftest, tmp_path, monkeypatch):
    """The namespace has no directory, as in an editable install by setuptools."""
    module = tmp_path / "src/kc_hooked/rules/__init__.py"
    module.parent.mkdir(parents=True)
    module.touch()
    for spec in (ModuleSpec("kc_hooked", None, is_package=True), spec_from_file_location("kc_hooked.rules", module)):
        monkeypatch.setitem(sys.modules, spec.name, module_from_spec(spec))
    conftest = tmp_path / "conftest.py"
    conftest.write_text("from kc_hooked import rules")

    layout = plan_layout([str(conftest) if by_conftest else "kc_hooked.rules"])
    assert layout.files[str(module)] == module
    assert str(tmp_path / "src") in layout.variables["KCONTROLLER_PLUGIN_PATH"]
