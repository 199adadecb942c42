"""`--plugin` finds a module in the current directory, whose files never shadow installed modules."""

import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

PLUGIN = """
from pytest_kcontroller.hookspecs import hookimpl

class Never:
    name = "never"

    def select(self, partition, reason):
        return None

@hookimpl
def kcontroller_leader_selectors():
    return [Never]
"""
CAMPAIGN = """
[campaign]
name = "short"
duration_s = 1

[cluster]
selectors = { reassigned = "never" }

[[topics]]
name = "t"
partitions = 1
replication_factor = 1
"""
UNKNOWN = 4
"""The exit status of a run without faults."""


@pytest.fixture
def project(tmp_path: Path) -> Path:
    for folder in ("chaos", "plugins", "reports"):
        (tmp_path / folder).mkdir()
    for module in ("selectors", "random", "json", "argparse", "kazoo", "pluggy", "pytest_kcontroller"):
        (tmp_path / f"{module}.py").write_text("raise SystemExit('shadowed')")
    (tmp_path / "mine.py").write_text(PLUGIN)
    (tmp_path / "plugins" / "inner.py").write_text(PLUGIN)
    (tmp_path / "short.toml").write_text(CAMPAIGN)
    return tmp_path


def kcontroller(directory: Path, arguments: str) -> tuple[int, str]:
    command = [Path(sys.executable).with_name("kcontroller"), *arguments.split()]
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False, timeout=scaled(300))
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(("backend", "plugin"), [("sim", "plugins.inner"), exhaustive("process", "mine")])
def test_run_and_replay(project: Path, backend: str, plugin: str) -> None:
    status, output = kcontroller(project, f"campaign run short.toml --backend {backend} --plugin {plugin}")
    assert status == UNKNOWN, output
    assert "PYTHONPATH" not in output
    (stored,) = project.glob("runs/**/run.json")
    status, output = kcontroller(project, f"replay {stored.parent}")
    assert status == UNKNOWN, output


def test_catalogue(project: Path) -> None:
    status, output = kcontroller(project, "selectors --plugin mine")
    assert status == 0 and "never" in output, output


def test_plugin_named_like_a_standard_module(project: Path) -> None:
    status, output = kcontroller(project, "selectors --plugin selectors")
    assert status == 2 and "rename selectors.py" in output, output
