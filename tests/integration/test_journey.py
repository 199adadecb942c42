"""A user's way from `plugins new` to the report, outside the checkout: first with a correct selector, then with a bug."""

import html
import json
import os
import subprocess
import sys

import pytest

from tests.tools import toxiproxy_servers
from tests.tools.programs import run_kcontroller, run_pytest
from tests.tools.required import skip_or_fail
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

MODULE = "my_rule_selector.py"
GENERATED_RULE = "return partition.assignment.replicas.index(broker)"
CORRECT_RULE = "return -partition.assignment.replicas.index(broker)"
BROKEN_RULE = "return partition.isr[len(partition.isr)]"

TEST = """
import pytest


@pytest.mark.kcontroller(nodes=3, selectors={{"offline": "my-rule"}})
def test_failover(kcluster):
    kcluster.create_topic("orders", assignment={{0: (0, 1, 2)}})
    kcluster.kill(0, end_session=True)
    kcluster.wait_until(lambda: kcluster.leader("orders") in (1, 2))
    assert kcluster.leader("orders") == {successor}
"""

CAMPAIGN = """
[campaign]
name = "journey"
duration_s = 60

[cluster]
nodes = 3
session_timeout_ms = 4000
selectors = { offline = "my-rule" }

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[faults]]
id = "cut"
kind = "partition"
mode = "all"
target = "leader-of:orders-0"
at_s = 0
duration_s = 8

[[faults]]
kind = "session_expiry"
mode = "server"
target = "controller"
when = "healed:cut"
"""


class Project:
    """A generated project. It is installed into a folder of its own, and not into the environment of the tests."""

    def __init__(self, directory):
        assert run_kcontroller("plugins", "new", "my-rule", "--kind", "selector", cwd=directory).returncode == 0
        self.path = directory / "my-rule"
        self.site = directory / "site"
        self.generated = (self.path / MODULE).read_text()
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        self.env["PYTHONPATH"] = str(self.site)
        (self.path / "journey.toml").write_text(CAMPAIGN)

    def install(self, rule):
        with_own_rule = self.generated.replace("candidates[0]", "candidates[-1]")
        (self.path / MODULE).write_text(with_own_rule.replace(GENERATED_RULE, rule))
        options = ["--quiet", "--upgrade", "--no-index", "--no-build-isolation", "--target", self.site]
        subprocess.run([sys.executable, "-m", "pip", "install", *options, self.path], check=True)

    def run(self, program, *arguments, status):
        ran = program(*arguments, cwd=self.path, env=self.env)
        output = ran.stdout + ran.stderr
        assert ran.returncode == status, output
        return output

    def assert_shows_the_bug(self, output):
        line = self.generated.partition(GENERATED_RULE)[0].count("\n") + 1
        assert f'{MODULE}", line {line}' in output or f"{MODULE}:{line}" in output, output
        assert "IndexError" in output, output


@pytest.fixture
def real_toxiproxy():
    if toxiproxy_servers.REAL is None:
        skip_or_fail("go", "KCONTROLLER_TOXIPROXY_SERVER does not name the real toxiproxy server")
    with toxiproxy_servers.real() as server:
        yield f"http://{server.host}:{server.port}"


@pytest.mark.parametrize("also_on_docker", [False, exhaustive(True)])
def test_each_step_passes_and_then_shows_the_line_of_a_planted_bug(request, tmp_path, real_toxiproxy, also_on_docker):
    project = Project(tmp_path)
    backends = [["--kc-backend=sim"]]
    if also_on_docker:
        image = request.getfixturevalue("in_containers")
        backends.append(["--kc-backend=docker", f"--kc-zookeeper-image={image}"])
    campaign = ("campaign", "run", "journey.toml", "--backend", "process", "--toxiproxy", real_toxiproxy)

    project.install(CORRECT_RULE)
    (project.path / "test_failover.py").write_text(TEST.format(successor=2))
    for options in backends:
        assert "1 passed" in project.run(run_pytest, "test_failover.py", *options, status=0)
    assert "2 of 2 faults applied" in project.run(run_kcontroller, *campaign, "--seeds", "1", status=0)

    project.install(BROKEN_RULE)
    project.assert_shows_the_bug(project.run(run_pytest, "-x", "test_contract.py", status=1))
    # The built-in selector takes over and elects broker 1, so only the plugin's error can fail this test.
    (project.path / "test_failover.py").write_text(TEST.format(successor=1))
    for options in backends:
        project.assert_shows_the_bug(project.run(run_pytest, "test_failover.py", *options, status=1))
    project.assert_shows_the_bug(project.run(run_kcontroller, *campaign, "--seeds", "2", status=1))

    (file,) = project.path.glob("runs/journey/*-seed-1/run.json")
    versions = json.loads(file.read_text())["versions"]
    assert versions["toxiproxy"].endswith(real_toxiproxy.removeprefix("http://"))

    project.run(run_kcontroller, "report", "runs/journey", "-o", "report", status=0)
    project.assert_shows_the_bug(html.unescape((project.path / "report/report.html").read_text()))
