"""The hint for a node whose container exited while it loaded a plugin."""

from types import SimpleNamespace

import pytest

from pytest_kcontroller.cluster.hosts.docker.machine import ContainerMachine


@pytest.mark.parametrize("error", ["Read-only file system", "No module named 'shop'"])
@pytest.mark.parametrize(("plugin", "suggests_a_module"), [("tests/conftest.py", True), ("policy", False)])
def test_only_a_conftest_gets_the_hint_to_move_its_hooks(plugin, suggests_a_module, error, tmp_path):
    log = tmp_path / "node-0.log"
    log.write_text(f"cannot import the plugin {plugin}: {error}")
    machine = object.__new__(ContainerMachine)  # the hint reads only the log, so it needs no engine
    hint = machine.start_hint(SimpleNamespace(log=log, builtin=True))
    assert "--kc-node-requirements" in hint
    assert ("move the hooks to a module in kc_plugins, with @hookimpl" in hint) == suggests_a_module
