"""The hint for a node whose container exited while it loaded a plugin."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from pytest_kcontroller.cluster.hosts.docker.layout import Layout
from pytest_kcontroller.cluster.hosts.docker.machine import ContainerMachine
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode, Mounts
from pytest_kcontroller.cluster.hosts.docker.node_view import NodeView
from pytest_kcontroller.plugin.importing import ROOT_VARIABLE

NAME_THE_PROJECT = "kc_node_requirements = ."
ERRORS = ["Read-only file system", "No such file or directory", "No module named 'kct_shop'"]
SITE = "shop/.venv/lib/site-packages"
FILES = {
    "shop/src/kct_shop/__init__.py": "",
    "common/kct_common.py": "",
    f"{SITE}/kct_yaml/__init__.py": "",
    f"{SITE}/kct_pyyaml-1.dist-info/METADATA": "Name: kct-PyYAML",
    f"{SITE}/kct_pyyaml-1.dist-info/RECORD": "kct_yaml/__init__.py,,",
}


@pytest.fixture
def hint_for(tmp_path, monkeypatch):
    """Returns a function that gives the hint for an error, in a project that contains its virtual environment."""
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    for directory in ("shop/src", "common", SITE):
        monkeypatch.syspath_prepend(tmp_path / directory)
    monkeypatch.setenv(ROOT_VARIABLE, str(tmp_path / "shop"))

    def hint_for(error, plugin="policy", mount=Path("/shop/etc")):
        log = tmp_path / "node-0.log"
        log.write_text(f"cannot import the plugin {plugin}: {error}")
        machine = object.__new__(ContainerMachine)  # the hint reads only the log and the view, so it needs no engine
        machine._view = NodeView(Layout(mounts=Mounts({mount: Mode.READ_ONLY})))
        return machine.start_hint(SimpleNamespace(log=log, builtin=True))

    return hint_for


@pytest.mark.parametrize("error", ERRORS)
@pytest.mark.parametrize(("plugin", "suggests_a_module"), [("tests/conftest.py", True), ("policy", False)])
def test_only_a_conftest_gets_the_hint_to_move_its_hooks(plugin, suggests_a_module, error, hint_for):
    hint = hint_for(error, plugin)
    assert hint.index(NAME_THE_PROJECT) < hint.index("--kc-node-requirements")
    assert hint.endswith("the nodes mount:\n  /shop/etc (read-only)")
    assert ("move the hooks to a module in kc_plugins" in hint) == suggests_a_module
    assert hint.startswith("a node can write only to") == (error == "Read-only file system")


@pytest.mark.parametrize("error", ERRORS)
def test_no_hint_offers_a_project_that_is_mounted(error, hint_for, tmp_path):
    hint = hint_for(error, mount=tmp_path / "shop")
    assert NAME_THE_PROJECT not in hint
    assert (f"add `{tmp_path}/shop/src/kct_shop` to" in hint) == ("kct_shop" in error)


@pytest.mark.parametrize(
    ("module", "remedy"),
    [
        ("kct_yaml", "add `kct-pyyaml` to kc_node_requirements"),
        ("kct_yaml.loader", "add `kct-pyyaml` to kc_node_requirements"),
        ("kct_common", "/common/kct_common.py` to kc_node_requirements"),
        ("kct_absent", "install it here, and add its distribution"),
    ],
)
def test_a_module_from_elsewhere_gets_its_distribution_or_path(module, remedy, hint_for, tmp_path, monkeypatch):
    monkeypatch.setattr("sys.path", [str(tmp_path / SITE), str(tmp_path / "common")])  # a short scan
    hint = hint_for(f"No module named '{module}'")
    assert remedy in hint
    assert NAME_THE_PROJECT not in hint


def test_a_missing_shared_library_is_named(hint_for):
    hint = hint_for("ImportError: libcblas.so.3: cannot open shared object file: No such file or directory")
    assert "lacks the shared library libcblas.so.3. " in hint
    assert NAME_THE_PROJECT not in hint
