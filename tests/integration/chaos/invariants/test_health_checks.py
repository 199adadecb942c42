"""`healthy_after_healing` with real commands, in campaigns and in tests."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner.run import Options, RunResult, run_once
from kcontroller_chaos.znode_invariants import healthy_after_healing
from pytest_kcontroller.errors import EnvironmentFailure, InvariantError, NotOnThisBackend, UsageError
from pytest_kcontroller.infra.supervision.processes import state_of
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

KCONTROLLER = Path(sys.executable).with_name("kcontroller")
PROGRAMS = Path(__file__).parents[3] / "data" / "programs"
CORRECT = f"{{python}} {PROGRAMS / 'broker_health.py'} {{zk}} {{bootstrap}}"
HANGS = "sh -c 'setsid sleep 1000 & echo $$ $! > pids; echo waiting; wait'"
"""Its child leaves the process group."""
BROKERS = """
[campaign]
name = "health"
duration_s = 1

[cluster]
nodes = 2
session_timeout_ms = 6000

[[faults]]
kind = "graceful_stop"
target = "node:1"
at_s = 0
"""
SERVICE = f"""
[campaign]
name = "health"
duration_s = 3

[cluster]
nodes = 2

[system]
command = "{{python}} elect.py {{zk}} {{id}} {{session_timeout_ms}}"
directory = {json.dumps(str(PROGRAMS))}

[[workload]]
kind = "command"
command = "{{python}} set_client.py write {{zk}} {{process}}"

[[faults]]
kind = "pause"
target = "node:0"
when = "znode.created:/set/0-1"
duration_s = 0.1
"""
AWAITS_WRITE = """
import sys
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1])
client.start()
sys.exit(not client.exists("/set/0-2"))
"""


def entry(command: str, more: str = "") -> str:
    return f'\n[[invariants]]\nkind = "healthy_after_healing"\ncommand = {json.dumps(command)}\n{more}\n'


def run(text: str, directory: Path, backend: str = "process") -> RunResult:
    campaign = parse_campaign(text.encode(), Path("health.toml"))
    return asyncio.run(run_once(campaign, 1, Options(out=directory / "runs", backend=backend)))


def health_of(result: RunResult) -> dict[str, dict]:
    return {found["name"]: found for found in result.details["invariants"] if found["name"].startswith("healthy-")}


def pids_in(directory: Path) -> list[int]:
    file = directory / "pids"
    return [int(pid) for pid in file.read_text().split()] if file.exists() else []


def check_restart(backend: str, directory: Path) -> None:
    """The second script fails once a broker has restarted. The third is the first again, with a secret.

    The fourth fails only from its third attempt on.
    """
    text = BROKERS + entry(CORRECT) + entry(CORRECT + " {dir}", 'within_s = 6\nid = "stale"')
    text += entry(CORRECT, 'env = { API_TOKEN = "made-up-token" }')
    text += entry("sh -c 'echo >> {dir}/tries; test $(wc -l < {dir}/tries) -lt 3'", 'within_s = 1\nid = "late"')

    result = run(text, directory, backend)

    assert result.verdict == "violated", result.error or result.details["parts"]
    health = health_of(result)
    assert {name: found["verdict"] for name, found in health.items()} == {
        "healthy-after-healing": "held",
        "healthy-after-healing(2)": "held",
        "healthy-after-healing(stale)": "violated",
        "healthy-after-healing(late)": "violated",
    }
    assert health["healthy-after-healing(late)"]["where"].startswith("at the end, although it had passed")
    seen = health["healthy-after-healing(stale)"]["seen"]
    assert seen.endswith("it exited with status 1, and printed: broker 1 has restarted")
    assert evaluate_run(result.path) == result.details
    stored = [file for file in result.path.rglob("*") if file.is_file()]
    assert not [file for file in stored if b"made-up-token" in file.read_bytes()]


@pytest.mark.slow
def test_a_script_that_fails_after_a_restart_is_violated_and_a_correct_one_holds(tmp_path):
    check_restart("process", tmp_path)


@pytest.mark.exhaustive
def test_the_same_on_kafka(tmp_path, kafka_release):
    check_restart("kafka", tmp_path)


@pytest.mark.exhaustive
def test_a_script_that_hangs_before_the_first_fault_is_ended_and_no_fault_starts(tmp_path):
    result = run(BROKERS + entry(HANGS, f'within_s = 1\ndirectory = "{tmp_path}"'), tmp_path)

    assert result.verdict == "environment"
    assert "the system was not healthy before the first fault" in result.error
    assert "it was still running, and printed: waiting" in result.error
    assert not read_history(result.path / "history").of("fault.asked")
    assert [state_of(pid) for pid in pids_in(tmp_path)] == [None, None]


@pytest.mark.exhaustive
def test_after_healing_a_hung_attempt_is_retried_and_a_slow_script_is_spared(tmp_path, monkeypatch):
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "1")
    hangs_once = "sh -c 'echo >> {dir}/tries; test $(wc -l < {dir}/tries) != 2 || sleep 1000'"
    text = BROKERS + entry(hangs_once, "within_s = 6") + entry("sleep 2.5", "within_s = 6")

    result = run(text, tmp_path)

    assert [found["verdict"] for found in health_of(result).values()] == ["held", "held"]


@pytest.mark.exhaustive
def test_a_service_holds_and_a_write_during_the_first_check_still_starts_its_fault(tmp_path):
    script = tmp_path / "health.py"
    script.write_text(AWAITS_WRITE)

    result = run(SERVICE + entry(f"{{python}} {script} {{zk}}") + entry("test -f elect.py"), tmp_path)

    assert result.verdict == "held", result.error or result.details["parts"]
    assert [found["verdict"] for found in health_of(result).values()] == ["held", "held"]


@pytest.mark.exhaustive
def test_without_faults_the_second_check_waits_for_the_campaigns_duration(tmp_path):
    text = BROKERS.partition("[[faults]]")[0] + "[thresholds]\nfaults_applied = 0\noperations_ok = 0\n"

    result = run(text + entry("true"), tmp_path)

    first, second, _ = read_history(result.path / "history").of("health.checked")
    assert result.verdict == "held"
    assert second["since_us"] - first["t_us"] >= 1_000_000


@pytest.mark.parametrize("number", [exhaustive(signal.SIGINT), exhaustive(signal.SIGKILL)])
def test_no_process_of_the_script_outlives_an_interrupted_run(tmp_path, number):
    (tmp_path / "health.toml").write_text(BROKERS + entry(HANGS, "within_s = 200"))
    command = [KCONTROLLER, "campaign", "run", "health.toml"]
    with subprocess.Popen(command, cwd=tmp_path) as harness:
        pids = wait_until(lambda: pids_in(tmp_path), process=harness)
        harness.send_signal(number)

    wait_until(lambda: not any(map(state_of, pids)))
    (stored,) = tmp_path.glob("runs/health/*")
    assert evaluate_run(stored)["overall"] == "unknown"


@pytest.mark.exhaustive
def test_a_stall_of_the_host_does_not_use_up_the_time(tmp_path):
    """The first attempt stops the harness for longer than `within_s`, and fails. The second passes."""
    script = "test -f stalled && exit; touch stalled; kill -STOP $HARNESS; sleep 2.5; kill -CONT $HARNESS; exit 1"
    (tmp_path / "health.toml").write_text(BROKERS + entry(f"sh -c '{script}'", "within_s = 2"))
    command = ["sh", "-c", 'HARNESS=$$ exec "$0" campaign run health.toml', KCONTROLLER]

    subprocess.run(command, cwd=tmp_path, env={**os.environ, "KC_TIMEOUT_SCALE": "1"}, check=False)

    (history,) = tmp_path.glob("runs/health/*/history")
    assert read_history(history).of("health.checked")[0]["status"] == 0


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backend="process", nodes=1)
def test_each_check_of_a_test_runs_the_command(kcluster, tmp_path):
    retried = healthy_after_healing("sh -c 'test -f {dir}/tried || ! touch {dir}/tried'")
    kcluster.check(own=[retried, healthy_after_healing(CORRECT)])

    noisy = r"""sh -c 'seq 1000; printf "\033[2J<b>$WORD\377"; exit 127'"""
    with pytest.raises(InvariantError) as failure:
        kcluster.check(own=healthy_after_healing(noisy, "1s", env={"WORD": "down"}))
    assert "999 | 1000 | \\x1b[2J<b>down\N{REPLACEMENT CHARACTER}" in str(failure.value)

    script = tmp_path / "health"
    script.write_text("#!/no/such/interpreter\n")
    script.chmod(0o755)
    with pytest.raises(EnvironmentFailure, match="could not be started: No such file"):
        kcluster.check(own=healthy_after_healing("./health", directory=tmp_path))
    with pytest.raises(UsageError, match="there is no program"):
        kcluster.check(own=healthy_after_healing("./absent"))
    with pytest.raises(UsageError, match="duplicate invariant"):
        kcluster.check(own=healthy_after_healing("true", id="a") + healthy_after_healing("false", id="a"))


@pytest.mark.simulated
@pytest.mark.kcontroller(backend="sim", nodes=1)
def test_a_simulated_test_refuses_it(kcluster):
    with pytest.raises(NotOnThisBackend, match="cannot run a health check"):
        kcluster.check(own=[healthy_after_healing("true")])
