"""A campaign's Kafka client is the system under test: it must stay up, and produce again."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.runner.run import Options, run_once
from kcontroller_chaos.search import StoredRun
from kcontroller_chaos.search import run as run_all
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

SERVICE = Path(__file__).parents[2] / "data" / "programs" / "orders_service.py"
CAMPAIGN = """
campaign = {name = "orders", duration_s = 1}
cluster = {nodes = 1, session_timeout_ms = 15000}
topics = [{name = "orders"}, {name = "inbox"}]
"""
RESTART = 'faults = [{kind = "graceful_stop", target = "node:0", at_s = 0, duration_s = 1}]\n'
LONG_CUT = 'faults = [{kind = "partition", mode = "client", target = "node:0", at_s = 0, duration_s = 31}]\n'
READY = """ready = 'log:"ok", "f": "produce"'\n"""
RELAYS = """expect = [{topic = "orders", source = "inbox"}]
[[workload]]
kind = "produce"
topic = "inbox"
"""


def service(mode):
    return f"{{python}} {SERVICE} {{bootstrap}} {mode}"


def run(out, command, keys=READY, faults=RESTART, campaign=CAMPAIGN, backend="process"):
    text = f'{campaign}{faults}[[workload]]\nkind = "command"\ncommand = {json.dumps(command)}\n{keys}'
    return asyncio.run(
        run_once(parse_campaign(text.encode(), Path("orders.toml")), 1, Options(out=out, backend=backend))
    )


def not_held(result):
    entries = result.details["invariants"]
    return {entry["name"]: entry for entry in entries if entry["verdict"] in ("violated", "unknown")}


def test_a_crash_after_a_fault_is_violated_and_never_holds_without_the_invariant(tmp_path):
    result = run(tmp_path, service("fragile"))

    assert result.verdict == "violated", result.error
    assert "RuntimeError: the broker went away" in not_held(result)["applications-stay-up"]["seen"]
    assert evaluate_run(result.path) == result.details

    spec = StoredRun.load(result.path, out=tmp_path).spec
    earlier = tuple(name for name in spec.invariants if name != "applications-stay-up")
    (replayed,) = run_all(replace(spec, invariants=earlier))
    assert replayed.verdict == "environment"
    assert "exited with status 1" in replayed.error


@pytest.mark.exhaustive
def test_a_shell_loop_restarts_a_service_which_still_gets_sigterm(tmp_path):
    result = run(tmp_path, f"sh -c 'until {service('fragile')}; do sleep 1; done'")

    assert result.verdict == "held", result.error or result.details["parts"]
    log = (result.path / "logs" / "command-0-0.log").read_text()
    assert "the broker went away" in log
    assert log.endswith("flushed\n")
    assert result.details["records"]["duplicates"] == 0


@pytest.mark.exhaustive
@pytest.mark.parametrize("command", ["false", exhaustive("sh -c 'sleep 1; exit 1'")])
def test_an_error_of_a_client_that_never_worked_is_an_environment_error(tmp_path, command):
    result = run(tmp_path, command, keys="")

    assert result.verdict == "environment"
    assert "exited with status 1" in result.error


@pytest.mark.exhaustive
def test_the_first_line_names_the_backend_for_transactions(tmp_path):
    settings = "{'bootstrap.servers': sys.argv[1], 'transactional.id': 'orders'}"
    script = tmp_path / "client.py"
    script.write_text(f"import sys, confluent_kafka\nconfluent_kafka.Producer({settings}).init_transactions(60)")

    result = run(tmp_path, f"{{python}} {script} {{bootstrap}}")

    assert result.verdict == "environment"
    assert "--backend kafka" in result.error.splitlines()[0]


@pytest.mark.parametrize(
    ("mode", "verdict", "seen"),
    [
        ("broken", "violated", "MSG_SIZE_TOO_LARGE"),
        exhaustive("idle", "unknown", "an idle service passes if"),
        exhaustive("quitter", "unknown", "exited with status 0"),
    ],
)
def test_a_producer_that_never_writes_again_does_not_hold(tmp_path, mode, verdict, seen):
    result = run(tmp_path, service(mode), READY + "catch_up_s = 2")

    assert result.verdict == verdict, result.error
    assert seen in not_held(result)["producers-recover"]["seen"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("faults", [RESTART, LONG_CUT], ids=["restart", "long cut"])
@pytest.mark.parametrize("mode", ["steady", "slow", "bursty", "batch", "relay"])
def test_a_correct_service_holds_with_default_settings(tmp_path, mode, faults):
    result = run(tmp_path, service(mode), READY + (RELAYS if mode == "relay" else ""), faults)

    assert result.verdict == "held", result.error or result.details["parts"]


TWO_LEADERS = """
campaign = {name = "orders", duration_s = 3}
cluster = {nodes = 2, session_timeout_ms = 15000}
topics = [{name = "orders", replicas = [[0], [1]]}]
"""


@pytest.mark.exhaustive
@pytest.mark.fixed_times("the client must have written both partitions, and no event shows that")
@pytest.mark.parametrize(("mode", "verdict"), [("impatient", "unknown"), ("batch", "held")])
def test_a_healthy_partition_does_not_show_that_a_job_finished(tmp_path, mode, verdict):
    fault = 'faults = [{kind = "kill", target = "node:1", at_s = 1.5, duration_s = 4}]\n'

    result = run(tmp_path, service(mode), faults=fault, campaign=TWO_LEADERS)

    assert result.verdict == verdict, result.error or result.details["parts"]
    if verdict == "unknown":
        assert "no acknowledgement in orders-1 since" in not_held(result)["producers-recover"]["seen"]


def silent(mode):
    return f"sh -c 'exec {service(mode)} >/dev/null'"


def first_us(result, kind):
    return read_history(result.path / "history").of(kind)[0]["t_us"]


def test_the_faults_wait_for_a_slow_producer_and_not_for_its_database(tmp_path):
    database = '[[workload]]\nkind = "command"\ncommand = "sleep 600"\nready_s = 600\ncatch_up_s = 600\n'

    result = run(tmp_path, f"sh -c 'sleep 2; exec {service('steady')}'", database)

    assert result.verdict == "held", result.error or result.details["parts"]
    steps = read_history(result.path / "history").operations()
    assert next(step["t_us"] for step in steps if step["type"] == "ok") < first_us(result, "fault.asked")


@pytest.mark.exhaustive
def test_the_faults_wait_for_the_first_record_of_a_silent_producer(tmp_path):
    result = run(tmp_path, f"sh -c 'sleep 2; exec {service('steady')} >/dev/null'", "ready_s = 600")

    assert first_us(result, "fault.asked") - first_us(result, "workload.started") > 2_000_000


SHORT_RECORDS = """
campaign = {name = "orders", duration_s = 1}
cluster = {nodes = 1, session_timeout_ms = 15000, config = {"message.max.bytes" = 10000}}
topics = [{name = "orders", replicas = [[0], [0]]}]
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("backend", "command", "verdict"),
    [
        ("process", service("lopsided"), "violated"),
        ("kafka", silent("lopsided"), "violated"),
        ("kafka", silent("steady"), "held"),
    ],
    ids=["steps", "relay", "relay, correct"],
)
def test_a_producer_must_work_again_in_each_partition(tmp_path, backend, command, verdict):
    result = run(tmp_path, command, "catch_up_s = 8", campaign=SHORT_RECORDS, backend=backend)

    [entry] = [entry for entry in result.details["invariants"] if entry["name"] == "producers-recover"]
    assert entry["verdict"] == verdict, result.error or entry
    assert ("failed in orders-1" in entry["seen"]) == (verdict == "violated")


STOP_THEN_KILL = """faults = [
  {id = "stop", kind = "graceful_stop", target = "node:0", at_s = 0, duration_s = 1},
  {kind = "kill", target = "workload:command-0", when = "healed:stop", duration_s = 0.1},
]
"""


@pytest.mark.parametrize(("mode", "verdict"), [("broken", "violated"), exhaustive("steady", "held")])
def test_a_restart_waits_until_the_producer_has_worked_again(tmp_path, mode, verdict):
    result = run(tmp_path, service(mode), "catch_up_s = 2" if mode == "broken" else "", STOP_THEN_KILL)

    assert result.verdict == verdict, result.error or result.details["parts"]
    assert set(not_held(result)) <= {"producers-recover"}
