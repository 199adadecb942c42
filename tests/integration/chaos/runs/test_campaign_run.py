"""`kcontroller campaign run` with real ZooKeeper, nodes and proxies."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from pytest_kcontroller.infra.timing import scaled
from tests.tools.campaign_command import SMOKE, campaign, only_run, verdicts
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

CAMPAIGNS = Path(__file__).parents[4] / "chaos" / "campaigns"
PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]


def fencing(run: Path) -> str:
    root = CAMPAIGNS.parents[1]
    command = [sys.executable, "-m", "tests.tools.zklog", "--fencing", str(run)]
    return subprocess.run(command, capture_output=True, text=True, check=True, cwd=root, timeout=scaled(60)).stdout


@pytest.mark.slow
def test_smoke_holds_and_every_fault_is_observed(tmp_path: Path) -> None:
    done = campaign(SMOKE, "--seeds", 1, out=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    value = verdicts(only_run(tmp_path))
    assert [part["verdict"] for part in value["parts"].values()] == ["held"] * 5
    assert sorted(fault["id"] for fault in value["faults"]) == ["expiry-natural", "expiry-server", "kill", "pause"]
    assert all(fault["observed_us"] for fault in value["faults"])
    assert len(value["elections"]) >= 5, "the first one, and one after each fault on the controller"


@pytest.mark.exhaustive
def test_a_deposed_controller_is_fenced(tmp_path: Path) -> None:
    done = campaign(CAMPAIGNS / "zombie.toml", "--seeds", 1, out=tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr
    output = fencing(only_run(tmp_path))
    assert "refused -103 epoch 1 after 2" in output
    assert "ACCEPTED" not in output


@pytest.fixture(scope="module")
def unfenced(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    """The directory and the output of a violated run. Its campaign file no longer exists."""
    folder = tmp_path_factory.mktemp("unfenced")
    shutil.copy(CAMPAIGNS / "zombie.toml", folder)
    done = campaign("zombie.toml", "--seeds", 1, "--mutant", "KAFKA-6082", out=folder / "runs")
    assert done.returncode == 1, done.stdout + done.stderr
    (folder / "zombie.toml").unlink()
    return only_run(folder / "runs"), done.stdout


@pytest.mark.slow
def test_witness_names_the_unfenced_write(unfenced: tuple[Path, str]) -> None:
    run, output = unfenced
    (violated,) = [i for i in verdicts(run)["invariants"] if i["name"] == "no-stale-epoch-write"]
    witness = violated["witness"]
    assert witness["path"].startswith("/brokers/topics/late/partitions/")
    assert (witness["epoch"], witness["newest_epoch"]) == (1, 2)
    accepted = [line.split()[0] for line in fencing(run).splitlines() if "ACCEPTED" in line]
    assert witness["zxid"] in accepted, "an independent log reader finds the same write"
    assert witness["zxid"] in output


@pytest.mark.exhaustive
def test_a_violated_run_is_replayed_from_its_directory_alone(unfenced: tuple[Path, str]) -> None:
    run, output = unfenced
    folder = run.parents[2]
    assert f"to reproduce: kcontroller replay {run.relative_to(folder)}" in output
    again = run_kcontroller("replay", run.relative_to(folder), "--out", "again", cwd=folder)
    assert again.returncode == 1, again.stdout + again.stderr
    assert "the verdict reproduced 1 of 1 times: violated" in again.stdout
    assert "witness: " in again.stdout
    assert "no-stale-epoch-write" in again.stdout
    replay = only_run(folder / "again")
    assert (replay / "schedule.jsonl").read_bytes() == (run / "schedule.jsonl").read_bytes()
    assert json.loads((replay / "run.json").read_text())["campaign"]["file"] == "zombie.toml"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "backend"),
    [
        exhaustive("session_expiry:natural", "process"),
        ("session_expiry:server", "sim"),
        ("kill", "sim"),
        ("pause", "sim"),
    ],
)
def test_noop_fault_is_detected(fault: str, backend: str, tmp_path: Path) -> None:
    """test_every_fault_for_real.py covers the same for every fault on a real cluster."""
    options = ("--seeds", 1, "--noop-fault", fault, "--backend", backend)
    done = campaign(SMOKE, *options, out=tmp_path)
    assert done.returncode == 6, done.stdout + done.stderr
    assert f"({fault})" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["nowhere.toml"], "nowhere.toml"),
        ([SMOKE, "--mutant", "KAFKA-6083"], "KAFKA-6082"),
        ([SMOKE, "--noop-fault", "pause:hard"], "pause"),
        ([SMOKE, "--seeds", "x"], "--seeds"),
        ([SMOKE, "--assignment", "stripes"], "striped"),
    ],
)
def test_rejects_invalid_input_before_starting(arguments: list[object], message: str, tmp_path: Path) -> None:
    done = campaign(*arguments, out=tmp_path / "runs")
    assert done.returncode == 2
    assert message in done.stderr
    assert "Traceback" not in done.stderr
    assert not (tmp_path / "runs").exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    "number", [signal.SIGINT, exhaustive(signal.SIGTERM), exhaustive(signal.SIGHUP), exhaustive(signal.SIGKILL)]
)
@pytest.mark.usefixtures("hangups")
def test_signal_leaves_a_readable_run_and_no_processes(number: signal.Signals, tmp_path: Path) -> None:
    """Ctrl-C, SIGTERM and SIGHUP heal first. After SIGKILL, the supervisors kill the remaining processes."""
    command = [*PROGRAM, "campaign", "run", str(SMOKE), "--seeds", "1", "--out", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        pattern = "*/*/history/engine.jsonl"
        wait_until(lambda: any("fault.applied" in path.read_text() for path in tmp_path.glob(pattern)), process=process)
        children = psutil.Process(process.pid).children(recursive=True)
        os.kill(process.pid, number)
        process.communicate(timeout=scaled(60))
    assert process.returncode == (-number if number == signal.SIGKILL else 130)
    healed = "fault.healed" in (only_run(tmp_path) / "history" / "engine.jsonl").read_text()
    assert healed == (number != signal.SIGKILL)
    assert json.loads((only_run(tmp_path) / "run.json").read_text())["verdict"] == "unknown"
    exited, alive = psutil.wait_procs(children, timeout=scaled(10))
    assert len(exited) >= 5
    assert not alive
    evaluated = (only_run(tmp_path) / "verdicts.json").exists()
    assert evaluated == (number != signal.SIGKILL)
    witness = evaluate_run(only_run(tmp_path))
    assert witness["overall"] == "unknown"
    by_name = {entry["name"]: entry["verdict"] for entry in witness["invariants"]}
    assert by_name["epochs-grow"] == "held", "ZooKeeper's log is there, also after SIGKILL"


CRASHER = """
import os
from pathlib import Path
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl

class Crasher(OfflineSelector):
    name = "crasher"
    def select(self, partition, reason):
        try:
            if partition.topic == "orders":  # not during the preflight check
                Path(__file__).with_name("crashed").touch(exist_ok=False)
                os._exit(3)
        except FileExistsError:  # crash only once, so the other nodes and restarts survive
            pass
        return super().select(partition, reason)

@hookimpl
def kcontroller_leader_selectors():
    return [Crasher()]
"""

CRASH = """
[campaign]
name = "crash"
duration_s = 8
seeds = "1"
[cluster]
session_timeout_ms = 3000
[[topics]]
name = "orders"
partitions = 3
replication_factor = 3
[[faults]]
kind = "kill"
target = "leader-of:orders-0"
at_s = 0
duration_s = 6
"""


@pytest.mark.exhaustive
def test_node_crash_is_a_violation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "crasher_plugin.py").write_text(CRASHER)
    (tmp_path / "crash.toml").write_text(CRASH)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    plugin = ("--plugin", "crasher_plugin", "--selector", "offline=crasher")
    done = campaign(tmp_path / "crash.toml", *plugin, out=tmp_path / "runs")
    assert done.returncode == 1, done.stdout + done.stderr
    assert "exited with status 3" in done.stdout
    assert "overloaded" not in done.stdout


@pytest.mark.exhaustive
def test_reports_trigger_that_never_fires(tmp_path: Path) -> None:
    never = (
        '[campaign]\nname = "never"\nduration_s = 1\nseeds = "1"\n[[faults]]\nkind = "kill"\nwhen = "epoch.changed"\n'
    )
    (tmp_path / "never.toml").write_text(never)
    done = campaign(tmp_path / "never.toml", out=tmp_path / "runs")
    assert done.returncode == 6, done.stdout + done.stderr
    assert "epoch.changed" in done.stdout


def test_missing_java_is_a_usage_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KCONTROLLER_JAVA", "/nonexistent")
    done = campaign(SMOKE, out=tmp_path / "runs")
    assert done.returncode == 2
    assert "KCONTROLLER_JAVA" in done.stderr
    assert not (tmp_path / "runs").exists()
