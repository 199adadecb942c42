"""Nodes in containers run the hooks of conftest.py files."""

import os

import pytest

from tests.docs.pages import ROOT, blocks
from tests.tools.programs import run_pytest

NESTED = """
import pytest
from kcontroller_plugins import RankingSelector
from pytest_kcontroller.testing import *

from .order import SIGN

class Nested(RankingSelector):
    name = "nested"

    def rank(self, partition, broker):
        from kct_weights import WEIGHT
        return SIGN * WEIGHT * broker

def kcontroller_leader_selectors():
    return [Nested]
"""
NESTED_TEST = """
import pytest

@pytest.mark.kcontroller(nodes=4, selectors={"controlled_shutdown": "nested", "offline": "highest-id"})
@pytest.mark.kcontroller(may_be_unused=["highest-id"])  # the nodes must only load it
def test_leader(kcluster):
    kcluster.create_topic("t", assignment={0: [0, 2, 1, 3]})
    kcluster.wait_until_converged()
    kcluster.stop(0)
    kcluster.wait_until_converged()
    print("the leader is", kcluster.leader("t"))
"""


@pytest.fixture
def project(tmp_path):
    """A directory with the README's files."""
    project = tmp_path / "my project"
    project.mkdir()
    files = [block for block in blocks(ROOT / "README.md") if block.title]
    for file in files:
        (project / file.title).write_text(file.text)
    return project


@pytest.fixture
def run(project, in_containers):
    def run(*arguments, status=0):
        options = ["--kc-backend=docker", f"--kc-zookeeper-image={in_containers}", "--kc-require=docker"]
        ran = run_pytest(*options, "-s", *arguments, cwd=project, env=os.environ | {"PYTEST_ADDOPTS": ""})
        assert ran.returncode == status, ran.stdout + ran.stderr
        return ran.stdout

    return run


def test_the_readmes_test_passes_unchanged(run):
    output = run("test_failover.py")
    assert "1 passed" in output
    assert "selector highest-id (offline): 1 call, 1 differed" in output


@pytest.mark.exhaustive
def test_nested_conftest_in_a_package_follows_an_edit(project, run):
    package = project / "suite" / "checks"
    package.mkdir(parents=True)
    (package / "__init__.py").touch()
    (package / "conftest.py").write_text(NESTED)
    (package / "test_nested.py").write_text(NESTED_TEST)
    (package / "order.py").write_text("SIGN = -1")
    (project / "kct_weights.py").write_text("WEIGHT = 2")
    assert "the leader is 3" in run("suite")

    (package / "order.py").write_text("SIGN = +1")
    assert "the leader is 1" in run("suite", "--kc-plugin=conftest")


@pytest.mark.exhaustive
def test_error_for_a_missing_import_names_the_setting_that_fixes_it(project, run):
    (project / "policy.json").write_text("{}")
    with (project / "conftest.py").open("a") as conftest:
        conftest.write("import pathlib, sortedcontainers\n")
        conftest.write("pathlib.Path(__file__).with_name('policy.json').read_text()\n")
    output = run(status=1)
    assert "the node image lacks the module sortedcontainers" in output
    assert "--kc-node-requirements" in output
    assert "1 passed" in run("--kc-node-requirements=sortedcontainers policy.json")


@pytest.mark.exhaustive
def test_hint_for_a_conftest_that_cannot_run_in_a_node_works(project, run):
    conftest = project / "conftest.py"
    hooks = conftest.read_text()
    opens_log = "import pathlib\npathlib.Path(__file__).parent.joinpath('logs/shop.log').touch()\n"
    (project / "logs").mkdir()
    conftest.write_text(hooks + opens_log)
    assert "move the hooks to a module in kc_plugins" in run(status=1)

    conftest.write_text(opens_log)
    (project / "kct_hooks.py").write_text(hooks)
    assert "1 passed" in run("-o", "kc_plugins=kct_hooks")
