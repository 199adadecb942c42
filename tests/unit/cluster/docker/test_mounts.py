"""A named path is mounted at its own path, and a change that the nodes cannot see gets a note."""

import os
import sys
from importlib.util import spec_from_file_location
from pathlib import Path
from types import SimpleNamespace

import pytest

from pytest_kcontroller.cluster.hosts.docker import layout as layouts
from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR, REQUIREMENTS_VARIABLE
from pytest_kcontroller.cluster.hosts.docker.layout import plan_layout
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode
from pytest_kcontroller.cluster.hosts.docker.node_view import NodeView
from pytest_kcontroller.infra.docker.containers import ContainerSpec
from pytest_kcontroller.plugin.importing import PATH_VARIABLE, ROOT_VARIABLE

READ_ONLY, WRITABLE, COPY = Mode
PACKAGE = "kct_mounted"


def create(*names):
    for name in names:
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text("")


def replace(name):
    create(f"{name}.next")
    Path(f"{name}.next").replace(name)


@pytest.fixture
def plan(tmp_path, monkeypatch):
    """Returns the layout of an ordinary user's project, the current directory, whose plugin's package has data."""
    (tmp_path / "shop").mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    monkeypatch.setenv(ROOT_VARIABLE, str(tmp_path / "shop"))
    monkeypatch.setattr(os, "getuid", lambda: 1000)
    create(f"{PACKAGE}/__init__.py", f"{PACKAGE}/rules.py", f"{PACKAGE}/table.csv")
    monkeypatch.syspath_prepend(tmp_path / "shop")

    def plan(requirements, plugin=f"{PACKAGE}.rules"):
        monkeypatch.setenv(REQUIREMENTS_VARIABLE, requirements)
        return plan_layout([plugin])

    return plan


def mounts(layout):
    return {os.path.relpath(path): mode for path, mode in layout.mounts.items()}


@pytest.mark.parametrize(
    ("named", "expected"),
    [
        ("etc/zones", {PACKAGE: COPY, "etc": READ_ONLY}),
        ("etc/sub", {PACKAGE: COPY, "etc/sub": READ_ONLY}),
        ("./etc", {PACKAGE: COPY, "etc": WRITABLE}),
        ("./etc etc/zones", {PACKAGE: COPY, "etc": WRITABLE}),
        ("etc/zones calls.log", {PACKAGE: COPY, ".": WRITABLE}),
        ("etc/sub/helper.py", {PACKAGE: COPY, "etc/sub": READ_ONLY}),
        (f"{PACKAGE}/table.csv", {PACKAGE: WRITABLE}),
        (f"./{PACKAGE}", {PACKAGE: COPY}),
        (".", {PACKAGE: WRITABLE, ".": READ_ONLY}),
        (". calls.log", {PACKAGE: WRITABLE, ".": WRITABLE}),
        ("../outside/zones", {PACKAGE: COPY, "../outside/zones": READ_ONLY}),
    ],
)
def test_mounts_and_their_modes(plan, named, expected):
    create("calls.log", "etc/zones", "etc/sub/helper.py", "../outside/zones")
    layout = plan(named)
    assert mounts(layout) == expected
    assert layout.links == {}


def test_a_named_pipe_is_mounted_alone(plan):
    os.mkfifo("agent")
    assert mounts(plan("./agent")) == {PACKAGE: COPY, "agent": READ_ONLY}


def test_a_module_behind_two_links_arrives_beside_a_named_file(plan):
    create("../store/v1/rules.py", "policy.json")
    Path("../store/current").symlink_to("v1")
    Path("kct_linked.py").symlink_to("../store/current/rules.py")
    store = Path("../store").resolve()
    assert plan("policy.json", "kct_linked").links[f"{store}/current/rules.py"] == f"{store}/v1/rules.py"


def test_a_project_that_is_a_package_is_mounted_too(plan):
    create("__init__.py")
    assert COPY not in plan(".").mounts.values()


@pytest.mark.parametrize("name", ["zones", "etc/zones"])
def test_the_home_directory_is_no_project(plan, monkeypatch, name):
    create(name)
    monkeypatch.setenv("HOME", str(Path.cwd()))
    assert mounts(plan(name)).keys() == {PACKAGE, name}


def test_a_named_home_directory_keeps_a_writable_directory(plan, monkeypatch):
    monkeypatch.setenv("HOME", str(Path.cwd()))
    create("store/zones")
    Path(PACKAGE, "zones").symlink_to("../store/zones")
    assert mounts(plan(f". {PACKAGE}/zones"))["store"] is WRITABLE


def install_editable(monkeypatch, name, directory):
    """Makes a package importable only through an import hook, as setuptools does."""
    create(f"{directory}/__init__.py")
    spec = spec_from_file_location(name, Path(directory, "__init__.py").absolute())
    hook = SimpleNamespace(find_spec=lambda wanted, *_: spec if wanted == name else None)
    monkeypatch.setattr(sys, "meta_path", [*sys.meta_path, hook])


def test_a_plugin_can_import_editable_installs_from_a_named_directory(plan, monkeypatch):
    install_editable(monkeypatch, "kct_kept", "src/kct_kept")
    install_editable(monkeypatch, "kct_renamed", "lib")
    Path(PACKAGE, "rules.py").write_text("import kct_kept, kct_renamed")
    layout = plan(".")
    assert str(Path("src").absolute()) in layout.variables[PATH_VARIABLE].split(os.pathsep)
    assert layout.links == {f"{INSTALL_DIR}/kct_renamed": str(Path("lib").absolute())}
    assert mounts(layout) == {PACKAGE: WRITABLE, ".": READ_ONLY}
    assert plan("").links == {}


@pytest.mark.parametrize(("uid", "mode"), [(1000, READ_ONLY), (0, WRITABLE)])
def test_root_can_write_beside_a_named_project_file(plan, monkeypatch, uid, mode):
    create("tests/conftest.py", "tests/zones", "etc/zones", "../outside/zones")
    monkeypatch.setattr(os, "getuid", lambda: uid)
    layout = plan("tests/zones etc/zones ../outside/zones", "tests/conftest.py")
    assert mounts(layout) == {"tests": mode, "etc": mode, "../outside/zones": READ_ONLY}


def test_root_can_write_in_a_named_project_only_beside_a_named_file(plan, monkeypatch):
    create("etc/zones", "store/weights")
    Path("weights").symlink_to("store/weights")
    monkeypatch.setattr(os, "getuid", lambda: 0)
    assert mounts(plan(". etc/zones")) == {PACKAGE: WRITABLE, ".": READ_ONLY, "etc": WRITABLE}


def test_root_can_still_write_where_a_link_adds_a_mount(plan, monkeypatch):
    create("weights", "etc/sub/zones")
    Path("etc/sub/weights").symlink_to("../../weights")
    monkeypatch.setattr(os, "getuid", lambda: 0)
    assert mounts(plan("etc/sub"))["."] is WRITABLE


def test_a_mount_in_place_of_a_copy_is_writable(plan):
    create("tests/__init__.py", "tests/conftest.py", "tests/zones")
    assert mounts(plan("tests/zones", "tests/conftest.py")) == {"tests": WRITABLE}


def test_a_named_link_leads_to_its_target(plan):
    create("etc/zones/east")
    Path("conf").mkdir()
    Path("conf/zone").symlink_to("../etc/zones/east")
    assert mounts(plan("conf/zone")) == {PACKAGE: COPY, "conf": READ_ONLY, "etc/zones": READ_ONLY}


def test_a_link_through_a_swapped_directory_needs_one_mount(plan):
    create("conf/..v1/zone")
    Path("conf/..data").symlink_to("..v1")
    Path("conf/zone").symlink_to("..data/zone")
    assert mounts(plan("conf/zone")) == {PACKAGE: COPY, "conf": READ_ONLY}


def test_a_link_in_a_copy_leads_to_the_named_file(plan):
    create("etc/cordoned")
    alias = Path(PACKAGE, "alias").absolute()
    alias.symlink_to("../etc/cordoned")
    assert plan("etc/cordoned").links == {str(alias): str(alias.resolve())}


def test_links_in_a_named_directory_reach_data_but_no_program(plan):
    create("../outside/weights", "../outside/python", "config/zones")
    Path("../outside/python").chmod(0o755)
    for name in ("weights", "python"):
        Path("config", name).symlink_to(f"../../outside/{name}")
    assert mounts(plan("./config")) == {PACKAGE: COPY, "config": WRITABLE, "../outside/weights": READ_ONLY}
    assert mounts(plan(".")) == {PACKAGE: WRITABLE, ".": READ_ONLY}


def test_links_above_the_limit_get_a_note(plan, monkeypatch):
    monkeypatch.setattr(layouts, "MAX_LINK_MOUNTS", 2)
    create("data/zones", *(f"../cache/{number}" for number in range(5)))
    for number in range(5):
        Path(f"data/{number}").symlink_to(f"../../cache/{number}")
    [note] = NodeView(plan("./data")).notes()
    assert note.startswith("the nodes cannot follow 3 links")
    assert note.endswith(f"name {Path('../cache').resolve()} in the node requirements")
    assert NodeView(plan("./data ../cache")).notes() == []


def test_a_spec_with_many_mounts_fits_in_a_variable():
    paths = [f"/{'cache/' * 30}{os.urandom(16).hex()}" for _ in range(layouts.MAX_LINK_MOUNTS)]
    spec = ContainerSpec(name="node", image="python", read_only={path: path for path in paths})
    assert len(spec.encode()) < 128 * 1024
    assert ContainerSpec.decode(spec.encode()).read_only == spec.read_only


@pytest.mark.parametrize("named", ["", ".", f"{PACKAGE}/table.csv"])
def test_a_linked_subpackage_arrives(plan, named):
    create("../common/__init__.py", "../secrets/key")
    Path(PACKAGE, "common").symlink_to("../../common")
    Path(PACKAGE, "secrets").symlink_to("../../secrets")
    Path(PACKAGE, "itself").symlink_to(".")
    layout = plan(named)
    module = Path(PACKAGE, "common/__init__.py").absolute()
    assert str(module) in layout.files
    assert layout.mounts.mode_at(module) is COPY
    assert [name for name in layout.files if "secrets" in name or "itself/" in name] == []


def test_a_linked_subpackage_of_an_imported_package_arrives(plan):
    create("kct_library/__init__.py", "../common/__init__.py")
    Path("kct_library/common").symlink_to("../../common")
    Path(PACKAGE, "rules.py").write_text("import kct_library.common")
    assert mounts(plan(".")) == {PACKAGE: WRITABLE, ".": READ_ONLY, "kct_library/common": COPY}


def test_a_linked_module_stays_a_link(plan):
    target = Path(PACKAGE, "rules.py").absolute()
    Path("kct_linked.py").symlink_to(target)
    layout = plan("", "kct_linked")
    assert layout.links[str(Path("kct_linked.py").absolute())] == str(target)
    assert str(target) in layout.files


@pytest.mark.parametrize(
    ("named", "changed", "remedy"),
    [
        (f"./{PACKAGE}", f"{PACKAGE}/table.csv", f"{PACKAGE}/table.csv"),
        (f"./{PACKAGE}", f"{PACKAGE}/new.csv", "."),
        ("../outside/zones", "../outside/zones", "../outside"),
        ("../outside/package", "../outside/package/zones", "../outside"),
        ("../outside/package/zones", "../outside/package/zones", "../outside"),
    ],
)
def test_a_missed_change_gets_a_note_with_a_remedy(plan, named, changed, remedy):
    create("../outside/zones", "../outside/package/__init__.py", "../outside/package/zones")
    view = NodeView(plan(named))
    assert view.notes() == []
    replace(changed)
    [note] = view.notes()
    assert note.startswith(str(Path(changed).resolve()))
    assert note.endswith(f"name {Path(remedy).resolve()} in the node requirements")

    view = NodeView(plan(f"{named} {remedy}"))
    replace(changed)
    assert view.notes() == []


def test_a_change_that_the_nodes_see_gets_no_note(plan):
    create("etc/zones", "../outside/zones")
    view = NodeView(plan("etc/zones ../outside/zones"))
    replace("etc/zones")
    Path("../outside/zones").write_text("east")
    assert view.notes() == []


def await_later_file_time(path):
    """Returns once a change would get a later time than the path has. File times advance in ticks."""
    clock = Path("../clock")
    clock.touch()
    while clock.stat().st_ctime_ns <= Path(path).stat().st_ctime_ns:
        clock.touch()


@pytest.mark.parametrize(("named", "file"), [(f"./{PACKAGE}", f"{PACKAGE}/table.csv"), ("../outside/zones",) * 2])
def test_a_file_that_was_moved_aside_and_back_gets_a_note(plan, named, file):
    create("../outside/zones")
    view = NodeView(plan(named))
    await_later_file_time(file)
    backup = Path(file).rename(f"{file}.backup")
    create(file)
    backup.replace(file)
    [note] = view.notes()
    assert note.startswith(str(Path(file).resolve()))


def test_the_note_after_a_chmod_claims_no_rename(plan):
    create("../outside/zones")
    view = NodeView(plan("../outside/zones"))
    await_later_file_time("../outside/zones")
    create("../outside/other")
    Path("../outside/zones").chmod(0o644)
    [note] = view.notes()
    assert "got a new change time while the cluster ran. If it was moved aside and back," in note


def test_an_edit_of_a_mounted_file_gets_no_note(plan):
    create("../outside/zones")
    view = NodeView(plan("../outside/zones"))
    await_later_file_time("../outside/zones")
    create("../outside/other")
    Path("../outside/zones").write_text("east")
    assert view.notes() == []
