"""`plugins check --scenarios` runs the scenarios beside the contract, shows their notes, and leaves nothing behind."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.catalogues import plugin_verdict
from tests.tools.waiting import wait_until

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

MODULE = "checked_plugins"
PLUGINS = """
import os
import threading

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl

class Home(RankingSelector):
    name = "home"

    def __init__(self, rack="fra1"):
        self.rack = rack

    def rank(self, partition, broker):
        return partition.brokers.rack(broker) != self.rack

class Hangs(RankingSelector):
    name = "hangs"

    def rank(self, partition, broker):
        while True:
            threading.Event().wait(0.01)

class HangsInScenarios(Hangs):
    name = "hangs-in-scenarios"

    def rank(self, partition, broker):
        return super().rank(partition, broker) if partition.topic == "single" else 0

class Exits(RankingSelector):
    name = "exits"

    def rank(self, partition, broker):
        os._exit(3)

@hookimpl
def kcontroller_leader_selectors():
    return [Home, Hangs, HangsInScenarios, Exits]
"""
CHECK = ["plugins", "check", "--plugin", MODULE, "--scenarios", "--reason=offline"]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / f"{MODULE}.py").write_text(PLUGINS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop(MODULE, None)


@pytest.fixture
def check(monkeypatch, capsys):
    def run(*arguments, cpus=2, status=0):
        monkeypatch.setattr(plugin_verdict, "usable_cpus", lambda: cpus)
        assert main([*CHECK, *arguments]) == status
        return capsys.readouterr().out

    return run


@pytest.mark.exhaustive
def test_notes_precede_the_verdict(check):
    *_, unmatched, idle, verdict = check("home:rack=fra-1", "--rack-names=fra1,ams1").splitlines()

    assert unmatched == "note: option values that match none of the given racks: fra-1"
    assert idle.startswith("note: the policy never acted")
    assert verdict == "held: leader selector home for offline"
    assert not Path("runs").exists()


@pytest.mark.exhaustive
def test_the_result_is_that_of_a_serial_run(check):
    assert check("home", "--json", cpus=3) == check("home", "--json", cpus=1)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "rule", "runs"),
    [("hangs", "time", 1), ("hangs-in-scenarios", "time", 1), ("exits", "exceptions", 0)],
)
def test_a_plugin_that_does_not_return_stops_the_check_early(check, name, rule, runs):
    document = json.loads(check(name, "--limit-s=0.3", "--json", cpus=3, status=1))

    assert [breach["rule"] for breach in document["breaches"]] == [rule]
    kept = [Path(run["directory"]) for run in document["scenarios"]["runs"]]
    assert len(kept) == runs
    assert kept == list(Path("runs").glob("plugins/*"))


@pytest.mark.exhaustive
def test_ctrl_c_leaves_no_process_and_no_directory(tmp_path):
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    command = [str(Path(sys.executable).with_name("kcontroller")), *CHECK, "home"]
    with subprocess.Popen(command, env=os.environ | {"TMPDIR": str(temporary)}) as process:
        wait_until(lambda: list(temporary.glob("kcontroller-scenarios-*/plugins/*")), "a scenario", process=process)
        children = psutil.Process(process.pid).children(recursive=True)
        process.send_signal(signal.SIGINT)

    assert process.returncode == 130
    wait_until(lambda: not any(child.is_running() for child in children), "the workers' exit")
    assert list(temporary.iterdir()) == []
    assert not Path("runs").exists()
