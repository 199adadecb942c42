"""The `command` workload in real campaigns."""

import asyncio
import json
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.invariants import named
from kcontroller_chaos.runner.run import Options, RunResult, run_once

pytestmark = pytest.mark.slow

PROGRAMS = Path(__file__).parents[3] / "data" / "programs"
SYSTEM = f"""
[campaign]
name = "set"
duration_s = 5

[cluster]
nodes = 2

[system]
command = "{{python}} elect.py {{zk}} {{id}} {{session_timeout_ms}}"
directory = {json.dumps(str(PROGRAMS))}

[[workload]]
kind = "command"
command = "{{python}} set_client.py write {{zk}} {{process}}"
final_command = "{{python}} set_client.py read {{zk}} {{dir}}"
env = {{ TOKEN = "secret" }}
processes = 2

[[faults]]
kind = "kill"
target = "node:0"
when = "znode.created:/set/0-1"
duration_s = 1

[[faults]]
kind = "pause"
target = "node:1"
when = "znode.created:/set/1-1"
duration_s = 0.1

[[invariants]]
kind = "no_lost_writes"
"""
BROKERS = """
[campaign]
name = "brokers"
duration_s = 1

[cluster]
nodes = 1

[[workload]]
kind = "command"
command = '''echo '{"type": "ok", "f": "connect", "value": "{bootstrap} {nodes}"}' '''
final_command = "sh -c 'echo no leader >&2; exit 3'"
final_timeout_s = 1

[thresholds]
faults_applied = 0
operations_ok = 0
"""
EXPECTING = """
topics = [{name = "orders", replicas = [[0]]}, {name = "invoices", replicas = [[0]]}, {name = "mails", replicas = [[0]]}]
campaign = {name = "expecting", duration_s = 1}
cluster = {nodes = 1}

[[workload]]
kind = "produce"
topic = "orders"

[[workload]]
kind = "command"
command = "sleep 600"
expect = [{topic = "invoices", source = "orders"}]
ready_s = 0.1
catch_up_s = 0.5

[[workload]]
kind = "command"
command = '''echo '{"type": "ok", "f": "expect", "topic": "mails", "value": 17}' '''
expect = [{topic = "mails"}]
catch_up_s = 0
"""


def run(text: str, out: Path) -> RunResult:
    return asyncio.run(run_once(parse_campaign(text.encode(), Path("c.toml")), 1, Options(out=out)))


def test_two_copies_write_through_a_fault_and_the_final_read_is_retried(tmp_path: Path) -> None:
    result = run(SYSTEM, tmp_path)
    assert result.verdict == "held", (result.error, result.details)
    history = read_history(result.path / "history")
    steps = list(history.operations())
    written = [step for step in steps if (step["type"], step["f"]) == ("ok", "write")]
    assert {(step["process"], step["value"][0]) for step in written} == {(0, "0"), (1, "1")}
    (invoke, read) = [step for step in steps if step.get("final")]  # the failed attempt left nothing
    assert {step["value"] for step in written} <= set(read["value"])
    assert invoke["t_us"] > max(step["t_us"] for step in written)
    assert (result.path / "logs" / "command-0-final-1.log").read_text() == "no leader yet\n"
    assert history.of("workload.started")[0]["arguments"]["env"] == ["TOKEN"]
    assert 'TOKEN = "<secret from $KC_SECRET_TOKEN>"' in (result.path / "campaign.toml").read_text()
    assert result.details is not None
    assert not result.details.get("records")


def test_no_file_of_a_run_has_a_password_from_a_command(tmp_path: Path) -> None:
    text = SYSTEM.partition("[[faults]]")[0].replace("duration_s = 5", "duration_s = 1")
    text = text.replace("[system]", '[system]\nready = "command:true --password made-up"')
    text += '[[invariants]]\nkind = "healthy_after_healing"\ncommand = "{python} -c pass"\n'
    text = text.replace('= "{python}', '= "env DB_PASSWORD=made-up {python}')

    healthy = run(text, tmp_path)
    never_ready = run(text.replace('ready = "command:true', 'ready_s = 2\nready = "command:false'), tmp_path)

    assert not healthy.error
    assert "DB_PASSWORD=... " in never_ready.error
    stored = [file for file in tmp_path.rglob("*") if file.is_file()]
    assert not [file for file in stored if b"made-up" in file.read_bytes()]


def test_a_declared_message_is_lost_but_not_the_input_of_a_client_that_never_started(tmp_path: Path) -> None:
    result = run(EXPECTING, tmp_path)
    assert result.verdict == "violated", result.error
    records = result.details["records"]
    assert records["acknowledged"] > 0
    assert records["expected"] == records["expected_lost"] == 1
    stored = named("expected-messages-arrive").evaluate(read_history(result.path / "history"))
    assert stored["witness"]["violated"] == {"nothing-lost": records["expected"]}


@pytest.mark.exhaustive
def test_a_final_command_that_keeps_failing_is_an_environment_error(tmp_path: Path) -> None:
    result = run(BROKERS, tmp_path)
    assert result.verdict == "environment"
    assert "`final_command` did not succeed within" in result.error
    assert "exited with status 3" in result.error and "no leader" in result.error
    bootstrap, nodes = list(read_history(result.path / "history").operations())[-1]["value"].split()
    assert bootstrap.startswith("127.") and nodes == f"0={bootstrap}"


STARTING = """
topics = [{name = "invoices", replicas = [[0]]}, {name = "mails", replicas = [[0]]}]
campaign = {name = "starting", duration_s = 0.5}
cluster = {nodes = 1}
faults = [{kind = "pause", target = "node:0", at_s = 0, duration_s = 0.1}]

[[workload]]
kind = "command"
command = "sh -c 'sleep 1; touch {dir}/up; exec sleep 600'"
ready = "command:test -e {dir}/up"
ready_s = 5
expect = [{topic = "invoices", messages = ["a"]}]
catch_up_s = 0

[[workload]]
kind = "command"
command = "sleep 600"
expect = [{topic = "mails", messages = ["a"]}]
ready_s = 3
catch_up_s = 0
"""


@pytest.mark.exhaustive
def test_the_schedule_waits_for_a_first_message_until_ready_s(tmp_path: Path) -> None:
    result = run(STARTING, tmp_path)
    history = read_history(result.path / "history")
    assert history.of("fault.asked")[0]["t_us"] > history.of("workload.started")[0]["t_us"] + 3_000_000
    assert result.verdict == "violated", result.error


@pytest.mark.exhaustive
def test_a_client_that_is_never_ready_is_an_environment_error(tmp_path: Path) -> None:
    result = run(STARTING.replace('"command:test -e {dir}/up"\nready_s = 5', '"log:up"\nready_s = 0.1'), tmp_path)
    assert result.verdict == "environment"
    assert "it has not printed a line containing 'up'" in result.error
    [failure] = read_history(result.path / "history").of("run.failed")
    assert (failure["workload"], failure["limit"]) == ("command-0", "ready_s")
