"""A run generates and stores the schedule for the session timeout that its service negotiates."""

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.history.rundir import RunDirectory
from pytest_kcontroller.cli import main

SERVICE = """
import signal, sys
from kazoo.client import KazooClient
KazooClient(sys.argv[1], timeout=30).start()
signal.pause()
"""
CAMPAIGN = """
[campaign]
name = "paced"
duration_s = 11

[cluster]
nodes = 1

[system]
command = "{python} service.py {zk}"

[generator]
faults = ["pause"]
targets = ["random"]
heal_before_end_s = 0
"""


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the generator chooses the times, which are what is tested")
def test_the_run_stores_the_schedule_for_the_negotiated_timeout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "service.py").write_text(SERVICE)
    file = tmp_path / "paced.toml"
    file.write_text(CAMPAIGN)
    campaign = load_campaign(file)
    expected = build_schedule(campaign, 1, session_timeout_ms=30_000)
    assert expected != build_schedule(campaign, 1)

    assert main(["campaign", "run", str(file), "--seeds", "1", "--out", str(tmp_path / "runs")]) == 0

    run = RunDirectory(next(tmp_path.glob("runs/*/*/run.json")).parent)
    assert run.read_run()["schedule"] == expected.facts
    assert Schedule.load(run.schedule, campaign).actions == expected.actions
    assert len(read_history(run.history).of("fault.applied")) == len(expected.actions)
