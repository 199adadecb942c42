"""JBOD on the simulator: a broker survives one failed log directory, and halts when all have failed."""

import json
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, NoReturn

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.history.read import History, read_history
from pytest_kcontroller.broker.log_dir import LogDirFailedError, LogDirs
from pytest_kcontroller.cli import main
from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.cluster.sim.cluster import SimCluster
from pytest_kcontroller.zookeeper.znodes import parse_state_path
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

SIMULATED = backends.simulated()
CAMPAIGN = """
[campaign]
name = "jbod"
duration_s = 8

[cluster]
nodes = 3
log_dirs = 2
session_timeout_ms = 1000
config = { "replica.high.watermark.checkpoint.interval.ms" = 300 }

[[topics]]
name = "orders"
partitions = 6
replication_factor = 3
"""
FAULT = """
[[faults]]
kind = "log_dir_failure"
target = "leader-of:orders-0"
at_s = 1
duration_s = 2
"""
BOTH = """
[[faults]]
id = "first"
kind = "log_dir_failure"
target = "node:1"
directory = 1
at_s = 1
duration_s = 4

[[faults]]
id = "last"
kind = "log_dir_failure"
target = "node:1"
when = "observed:first"
after_ms = 500
duration_s = 2
"""


def run_campaign(directory: Path, faults: str, *more: str, campaign: str = CAMPAIGN) -> int:
    file = directory / "jbod.toml"
    file.write_text(campaign + faults)
    out = str(directory / "runs")
    return main(["campaign", "run", str(file), "--backend", SIMULATED.name, "--seeds", "1", "--out", out, *more])


def history_of(directory: Path) -> History:
    (run,) = (directory / "runs").glob("*/*/run.json")
    return read_history(run.parent / "history")


def evidence(history: History) -> dict[str, Any]:
    """Maps each observed fault to its evidence."""
    return {event["fault"]: event["evidence"] for event in history.events if event["kind"] == "fault.observed"}


def leaders(history: History) -> list[int]:
    """Returns the successive leaders of orders-0."""
    states = [
        json.loads(op["data"])["leader"]
        for txn in history.txns
        for op in txn.get("ops") or ()
        if op.get("data") and str(parse_state_path(op.get("path", ""))) == "orders-0"
    ]
    return [leader for before, leader in zip([None, *states], states, strict=False) if leader != before]


def test_leader_moves_while_its_broker_stays_up(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_campaign(tmp_path, FAULT) == 0, capsys.readouterr()
    history = history_of(tmp_path)
    (asked,) = [event for event in history.events if event["kind"] == "fault.asked"]
    observed = evidence(history)["fault-0"]
    assert observed["directory"] == "log-dir-0"
    assert "orders-0" in observed["partitions"]
    first, second, *_ = leaders(history)
    assert first == asked["node"] != second
    (exited,) = [event for event in history.events if event["kind"] == "process.exited" and event["t_us"] < 9_000_000]
    assert (exited["node"], exited["status"]) == (first, 0)  # stopped by healing
    assert exited["t_us"] >= asked["t_us"] + 2_000_000
    (last,) = [event for event in history.events if event["kind"] == "zk.tree"]
    assert {len(partition["isr"]) for partition in last["partitions"]} == {3}


def test_noop_fault_is_not_observed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_campaign(tmp_path, FAULT, "--noop-fault", "log_dir_failure") == 6
    assert "not observed: fault-0 (log_dir_failure)" in capsys.readouterr().out


def test_broker_halts_when_its_last_directory_fails(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_campaign(tmp_path, BOTH) == 0, capsys.readouterr()
    observed = evidence(history_of(tmp_path))
    assert observed["first"]["directory"] == "log-dir-1"
    assert observed["last"]["status"] == 1
    assert observed["last"]["file"].startswith("log-dir-0/")


def test_healing_the_only_directory_restarts_the_broker(tmp_path: Path) -> None:
    assert run_campaign(tmp_path, FAULT, campaign=CAMPAIGN.replace("log_dirs = 2", "log_dirs = 1")) == 0
    (last,) = [event for event in history_of(tmp_path).events if event["kind"] == "zk.tree"]
    assert {len(partition["isr"]) for partition in last["partitions"]} == {3}


def halts_with_one_left(monkeypatch: pytest.MonkeyPatch) -> None:
    """Injects a bug: the broker halts after reporting a failed directory, although another one is healthy."""
    notify_failures = LogDirs.notify_failures

    async def notify_and_halt(self: LogDirs, notify: Callable[[], Awaitable[bool]]) -> NoReturn:
        async def halt_after_notify() -> bool:
            assert await notify()
            raise LogDirFailedError("another log directory is healthy")

        await notify_failures(self, halt_after_notify)

    monkeypatch.setattr(LogDirs, "notify_failures", notify_and_halt)


def test_halt_with_a_live_directory_violates_nodes_stay_up(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    halts_with_one_left(monkeypatch)
    assert run_campaign(tmp_path, FAULT.replace("leader-of:orders-0", "node:1")) == 1
    assert "nodes-stay-up: node 1 exited with status 1" in capsys.readouterr().out


def test_halt_of_a_node_without_reports_fails_verify_active(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    halts_with_one_left(monkeypatch)
    monkeypatch.setattr(SimCluster, "capabilities", tuple(one for one in SimCluster.capabilities if one is not REPORTS))
    assert run_campaign(tmp_path, FAULT.replace("leader-of:orders-0", "node:1")) == 6
    assert "not-lasting: node 1 has halted despite healthy log directories: log-dir-1" in capsys.readouterr().out


TWO_OF_THREE = """
[[faults]]
id = "first"
kind = "log_dir_failure"
target = "node:1"
directory = 0
at_s = 1
duration_s = 5

[[faults]]
id = "second"
kind = "log_dir_failure"
target = "node:1"
directory = 1
at_s = 1.4
duration_s = 3
"""


@pytest.mark.parametrize("at", ["at_s = 1.4", 'when = "observed:first"'])
def test_node_without_reports_needs_each_failure_observed_first(
    at: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(SimCluster, "capabilities", tuple(one for one in SimCluster.capabilities if one is not REPORTS))
    campaign = CAMPAIGN.replace("log_dirs = 2", "log_dirs = 3").replace("300", "2000")
    run_campaign(tmp_path, TWO_OF_THREE.replace("at_s = 1.4", at), campaign=campaign)
    observed, output = evidence(history_of(tmp_path)), capsys.readouterr().out
    if at.startswith("when"):
        assert observed["first"]["zxid"] < observed["second"]["zxid"]
    else:
        assert observed.keys() == {"first"}
        assert "not injected: second (log_dir_failure): node 1 has not yet reported the log directory" in output


@pytest.mark.parametrize("kind", ["log_dir_failure", exhaustive("disk_full"), "kill"])
@pytest.mark.parametrize("duration_s", [0.7, 4])  # healed before or after the first fault
def test_healing_reverts_only_its_own_fault(
    kind: str, duration_s: float, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    first = FAULT.replace("leader-of:orders-0", "node:1").replace("duration_s = 2", "duration_s = 3")
    second = first.replace("log_dir_failure", kind).replace("at_s = 1", "at_s = 2")
    assert run_campaign(tmp_path, first + second.replace("duration_s = 3", f"duration_s = {duration_s}")) == 0, (
        capsys.readouterr()
    )
    steps = [
        (event["kind"], event["fault"]) for event in history_of(tmp_path).events if event["kind"].startswith("fault.")
    ]
    healed = [fault for kind, fault in steps if kind == "fault.healed"]
    assert healed == (["fault-1", "fault-0"] if duration_s < 1 else ["fault-0", "fault-1"])


@pytest.mark.parametrize(
    "kind",
    ["disk_full", exhaustive("disk_wipe"), 'power_failure"\nmode = "torn', exhaustive('power_failure"\nmode = "lost')],
)
def test_other_disk_faults_affect_all_directories(
    kind: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_campaign(tmp_path, FAULT.replace("log_dir_failure", kind)) == 0, capsys.readouterr()
    assert evidence(history_of(tmp_path)).keys() == {"fault-0"}


@pytest.mark.parametrize("count", [1, 2])
def test_optional_fault_on_a_missing_directory_is_skipped(
    count: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    campaign = CAMPAIGN.replace("log_dirs = 2", f"log_dirs = {count}")
    rare = "[vary.disks]\nfew = { weight = 1000 }\nmany = { cluster.log_dirs = 6 }\n"
    assert run_campaign(tmp_path, FAULT + "directory = 5\nif_possible = true\n" + rare, campaign=campaign) == 4
    (skipped,) = [event for event in history_of(tmp_path).events if event["kind"] == "fault.skipped"]
    assert skipped["why"] == f"node {skipped['node']} has no such log directory: it has {count}, numbered from 0"
    capsys.readouterr()


@pytest.mark.parametrize(
    ("before", "after", "output"),
    [
        ("at_s = 1\n", "at_s = 1\ndirectory = 2\n", "`faults.directory`: the cluster's nodes have log_dirs = 2"),
        ("at_s = 1\n", "at_s = 1\ndirectory = -2\n", "directory"),
        ("log_dirs = 2", "log_dirs = 0", "log_dirs"),
    ],
)
def test_invalid_directory_is_rejected_before_the_run(
    before: str, after: str, output: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "bad.toml"
    file.write_text((CAMPAIGN + FAULT).replace(before, after))
    assert main(["campaign", "run", str(file), "--backend", SIMULATED.name, "--out", str(tmp_path / "runs")]) == 2
    assert output in capsys.readouterr().err
    assert not (tmp_path / "runs").exists()
