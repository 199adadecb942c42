"""A campaign waits for the progress of a consumer that prints nothing, and reads its sink with a command."""

import asyncio
import json
import shutil
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner.run import Options, run_once
from kcontroller_chaos.search import StoredRun
from kcontroller_chaos.search import run as run_all

pytestmark = pytest.mark.slow

PROGRAMS = Path(__file__).parents[2] / "data" / "programs"
CAMPAIGN = """
campaign = {{name = "ledger", {times}}}
cluster = {{nodes = 1, session_timeout_ms = 15000}}
topics = [{{name = "orders"}}]
{faults}

[[workload]]
kind = "produce"
value = "order {{n}}"
rate = 10

[[workload]]
kind = "command"
command = "{{python}} ledger_service.py {{bootstrap}} {flags}"
expect = [{{source = "orders", {sink}}}]
catch_up_s = {catch_up_s}
"""
DATABASE = """
[[workload]]
kind = "command"
command = "{python} ledger_database.py {port}"
ready = "log:listening"
"""
READY = 'ready = "command:test -s ledger"'
LEDGER = 'command = "cat ledger"'
CUT = '{id = "cut", kind = "partition", mode = "client", reset = true, target = "node:0", at_s = 0, duration_s = 0.5}'
KILL = 'id = "kill", kind = "kill", target = "workload:command-0", duration_s = 0.1'
ONE_CUT = f"faults = [{CUT}]"
CUT_AND_KILL = f'faults = [{CUT}, {{{KILL}, when = "healed:cut"}}]'
KILL_DURING_LATENCY = f"""faults = [
    {CUT},
    {{id = "delay", kind = "latency", mode = "client", target = "node:0", when = "healed:cut", until = "healed:kill"}},
    {{{KILL}, when = "observed:delay"}},
]"""
GENERATED_KILLS = """
[generator]
faults = ["kill"]
targets = ["workload:command-0"]
every_s = [0.3, 0.4]
lasting_s = [0.1, 0.1]
heal_before_end_s = 0
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    for program in PROGRAMS.glob("ledger_*.py"):
        shutil.copy(program, tmp_path)
    monkeypatch.chdir(tmp_path)


def run(flags, faults=ONE_CUT, *, sink=LEDGER, catch_up_s=30, times="duration_s = 1", more=""):
    text = CAMPAIGN.format(flags=flags, faults=faults, sink=sink, catch_up_s=catch_up_s, times=times) + more
    campaign = parse_campaign(text.encode(), Path("ledger.toml"))
    return asyncio.run(run_once(campaign, 1, Options(out=Path("runs").absolute())))


def replay(directory):
    for name in ("ledger", "offset"):
        Path(name).unlink()
    (replayed,) = run_all(StoredRun.load(directory, out=Path("replays").absolute()).spec)
    return replayed


def finding(result, verdict, invariant="expected-messages-arrive"):
    """Returns the message of the invariant, which must be the only one with the run's verdict."""
    assert result.verdict == verdict, result.error or result.details["parts"]
    (entry,) = (entry for entry in result.details["invariants"] if entry["verdict"] == verdict)
    assert entry["name"] == invariant
    return entry["seen"]


def assert_held(result):
    assert result.verdict == "held", result.error or result.details["parts"]


def times_us(directory, kind, key="fault"):
    return {event[key]: event["t_us"] for event in read_history(directory / "history").of(kind)}


def booked_us(directory):
    """Returns when the run first saw each line of the ledger."""
    steps = read_history(directory / "history").operations()
    (read,) = (step for step in steps if step["type"] == "ok" and step.get("topic") == "command-0-sink-0")
    return read["logs"][0]["seen_us"]


def test_a_restart_does_not_hide_a_hang():
    result = run("hangs", CUT_AND_KILL, catch_up_s=1, more=READY)

    seen = finding(result, "violated")
    assert "stalled" in seen
    assert "ledger_service.py" in seen
    assert "logs/command-0-" in seen
    (entry,) = (entry for entry in result.details["invariants"] if entry["verdict"] == "violated")
    assert entry["witness"]["t_us"] < times_us(result.path, "fault.asked")["kill"]


def test_faults_wait_for_a_slow_starter_and_its_database_stops_last():
    sink = f'{LEDGER}, where = "[02468]$"'

    result = run("slow-start even database={port:command-1}", sink=sink, more=DATABASE)

    assert_held(result)
    records = result.details["records"]
    assert 0 < records["expected"] < records["acknowledged"]
    assert min(booked_us(result.path)) < times_us(result.path, "fault.asked")["cut"]
    stopping_us = times_us(result.path, "workload.stopping", "workload")
    assert stopping_us["command-0"] < stopping_us["command-1"]


def test_a_line_that_the_sink_lacks_is_lost():
    result = run("lossy", catch_up_s=1, more=READY)

    seen = finding(result, "violated")
    assert "lost 1 message: the output of `cat ledger` lacks" in seen
    assert "orders-0 offset 4" in seen


@pytest.mark.exhaustive
def test_a_service_holds_while_it_works_off_a_backlog_in_its_database():
    result = run("slow database={port:command-1}", catch_up_s=3, times="duration_s = 8", more=DATABASE)

    assert_held(result)
    steps = read_history(result.path / "history").operations()
    last_order_us = max(step["t_us"] for step in steps if step["f"] == "produce")
    assert max(booked_us(result.path)) > last_order_us + 3_000_000
    assert result.details["figures"]["consumer_lag"] > 20


@pytest.mark.exhaustive
def test_a_sink_that_cannot_be_read_is_unknown():
    result = run("", sink='command = "cat misspelt"', catch_up_s=1, times="duration_s = 1, overtime_s = 10")

    seen = finding(result, "unknown")
    assert "exited with status 1" in seen
    assert "misspelt" in seen


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the crash must come first, and no trigger names it")
def test_a_crash_before_any_fault_is_violated():
    result = run("crashes", ONE_CUT.replace("at_s = 0", "at_s = 5"), times="duration_s = 6")

    assert result.verdict == "violated", result.error
    (entry,) = (entry for entry in result.details["invariants"] if entry["name"] == "applications-stay-up")
    assert entry["verdict"] == "violated"
    assert "the ledger is full" in entry["seen"]
    crashed_us = times_us(result.path, "workload.crashed", "workload")["command-0"]
    assert crashed_us < times_us(result.path, "fault.asked")["cut"]


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the generator chooses the times")
def test_a_generated_restart_that_still_waits_at_the_end_is_skipped():
    result = run("", GENERATED_KILLS, times="duration_s = 4")

    assert_held(result)
    skipped = [fault["why"] for fault in result.details["faults"] if fault["status"] == "skipped"]
    assert 0 < len(skipped) < len(result.details["faults"])
    assert any("command-0 had not worked again" in why for why in skipped)


@pytest.mark.exhaustive
def test_a_restart_that_is_planned_during_a_fault_does_not_wait():
    result = run("hangs", KILL_DURING_LATENCY)

    assert_held(result)
    assert times_us(result.path, "fault.applied")["kill"] < times_us(result.path, "fault.healed")["delay"]


@pytest.mark.exhaustive
def test_a_replay_finds_the_hang_again_unless_an_earlier_release_stored_the_schedule():
    result = run("hangs", CUT_AND_KILL, catch_up_s=8)
    assert "stalled" in finding(result, "violated")
    assert replay(result.path).verdict == "violated"

    metadata = json.loads((result.path / "run.json").read_text())
    del metadata["defaults"]["restarts_wait"]
    (result.path / "run.json").write_text(json.dumps(metadata))
    assert replay(result.path).verdict == "held"
