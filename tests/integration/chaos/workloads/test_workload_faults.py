"""Faults on a `command` workload, whose program runs below a shell."""

import asyncio
import json
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner.run import Options, run_once

pytestmark = pytest.mark.slow

PROGRAMS = Path(__file__).parents[3] / "data" / "programs"
CAMPAIGN = f"""
campaign = {{name = "client", duration_s = 8}}
cluster = {{nodes = 1}}
thresholds = {{may_be_unused = ["producers-recover"]}}

[[workload]]
kind = "command"
command = '''sh -c '"$0" waiting_client.py {{process}}; exit 3' {{python}}'''
directory = {json.dumps(str(PROGRAMS))}
processes = 2
ready = "log:waiting"
stop_s = 2

[[workload]]
kind = "command"
command = '''echo '{{"type": "ok", "f": "once"}}' '''
"""
FAULTS = """faults = [
    {id = "kill", kind = "kill", target = "workload:command-0/1", at_s = 0},
    {id = "pause", kind = "pause", target = "workload:command-0", when = "healed:kill", until = "healed:overlap"},
    {id = "overlap", kind = "kill", target = "workload:command-0/0", when = "observed:pause", if_possible = true},
    {id = "stop", kind = "graceful_stop", target = "workload:command-0", when = "healed:pause"},
    {id = "late", kind = "kill", target = "workload:command-1", when = "healed:stop", if_possible = true},
]"""


def run(faults, out, **options):
    campaign = parse_campaign((faults + CAMPAIGN).encode(), Path("c.toml"))
    result = asyncio.run(run_once(campaign, 1, Options(out=out, **options)))
    return result, {fault["id"]: fault for fault in result.details["faults"]}


@pytest.mark.exhaustive
def test_a_client_is_killed_paused_and_stopped(tmp_path):
    result, faults = run(FAULTS, tmp_path)
    assert result.verdict == "held", (result.error, result.details["parts"])
    assert faults["kill"]["evidence"]["statuses"] == [-9]
    assert faults["pause"]["evidence"]["state"] == "T"
    assert "conflicts with the active fault pause" in faults["overlap"]["why"]
    assert "has already exited" in faults["late"]["why"]
    assert "outlived the shell" in (result.path / "logs/command-0-0.log").read_text()

    history = read_history(result.path / "history")
    steps = list(history.operations())
    starts = [step["process"] for step in steps if (step["type"], step["f"]) == ("ok", "start")]
    assert sorted(starts) == [0, 0, 1, 1, 1]
    assert sum(step["type"] == "info" for step in steps) == len(starts)
    assert [event["workload"] for event in history.of("workload.exited")] == ["command-1"]
    timeline = json.loads((result.path / "timeline.json").read_text())
    assert timeline["faults"][0]["workload"] == "workload:command-0/1"


@pytest.mark.exhaustive
def test_no_fault_is_observed_without_its_injection(tmp_path):
    result, faults = run(FAULTS, tmp_path, noop_fault="kill,pause,graceful_stop")
    assert result.verdict == "environment"
    for name in ("kill", "pause", "stop"):
        assert faults[name]["why"].startswith("not-observed: no evidence")
