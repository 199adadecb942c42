"""The hint for a node whose container exited while it loaded a plugin."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from pytest_kcontroller.cluster.hosts.docker.layout import Layout
from pytest_kcontroller.cluster.hosts.docker.machine import ContainerMachine
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode, Mounts
from pytest_kcontroller.cluster.hosts.docker.node_view import NodeView


@pytest.mark.parametrize("error", ["Read-only file system", "No such file or directory", "No module named 'shop'"])
@pytest.mark.parametrize(("plugin", "suggests_a_module"), [("tests/conftest.py", True), ("policy", False)])
def test_only_a_conftest_gets_the_hint_to_move_its_hooks(plugin, suggests_a_module, error, tmp_path):
    log = tmp_path / "node-0.log"
    log.write_text(f"cannot import the plugin {plugin}: {error}")
    machine = object.__new__(ContainerMachine)  # the hint reads only the log and the view, so it needs no engine
    machine._view = NodeView(Layout(mounts=Mounts({Path("/shop/etc"): Mode.READ_ONLY})))
    hint = machine.start_hint(SimpleNamespace(log=log, builtin=True))
    assert hint.index("kc_node_requirements = .") < hint.index("--kc-node-requirements")
    assert hint.endswith("the nodes mount:\n  /shop/etc (read-only)")
    assert ("move the hooks to a module in kc_plugins" in hint) == suggests_a_module
    assert hint.startswith("a node can write only to") == (error == "Read-only file system")
