"""Disk faults on the simulator while clients produce and consume."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.cli import main
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

CAMPAIGN = """
[campaign]
name = "disks"
duration_s = 5

[thresholds]
max_records_lost = inf

[cluster]
nodes = 3
log_dirs = {log_dirs}
session_timeout_ms = 1000
config = {{ "replica.high.watermark.checkpoint.interval.ms" = 500 }}

[[topics]]
name = "orders"
partitions = 2
replication_factor = {replicas}
config = {{ {config} }}

[[workload]]
kind = "produce"
idempotent = true

[[workload]]
kind = "consume"

[[faults]]
{fault}
target = "leader-of:orders-0"
at_s = 2
duration_s = 2
"""
LOST, TORN = (f'kind = "power_failure"\nmode = "{mode}"' for mode in ("lost", "torn"))


def run(directory: Path, fault: str, *, replicas: int, log_dirs: int = 1, config: str = "") -> dict[str, Any]:
    """Runs a campaign that must pass, and returns its counts of records."""
    file = directory / "disks.toml"
    file.write_text(CAMPAIGN.format(fault=fault, replicas=replicas, log_dirs=log_dirs, config=config))
    assert main(["campaign", "run", str(file), "--backend", "sim", "--seeds", "1", "--out", str(directory)]) == 0
    (verdicts,) = directory.glob("*/*/verdicts.json")
    records = json.loads(verdicts.read_text())["records"]
    assert records["acknowledged"] > 10
    return records


@pytest.mark.parametrize("log_dirs", [exhaustive(1), 2])
@pytest.mark.parametrize("fault", ['kind = "disk_full"', 'kind = "disk_wipe"', 'kind = "log_dir_failure"', LOST, TORN])
def test_three_replicas_lose_nothing(fault: str, log_dirs: int, tmp_path: Path) -> None:
    assert run(tmp_path, fault, replicas=3, log_dirs=log_dirs)["lost"] == 0


@pytest.mark.parametrize("fault", [LOST, TORN])
def test_a_single_replica_loses_unflushed_records_in_a_power_failure(fault: str, tmp_path: Path) -> None:
    records = run(tmp_path, fault, replicas=1)
    assert records["lost_by_cause"] == {"last-replica-lost-data": records["lost"]}


@pytest.mark.parametrize(
    ("fault", "config"),
    [
        ('kind = "kill"', ""),
        exhaustive('kind = "disk_full"', ""),
        exhaustive('kind = "log_dir_failure"', ""),
        (TORN, '"flush.messages" = 1'),
    ],
)
def test_a_single_replica_keeps_its_records(fault: str, config: str, tmp_path: Path) -> None:
    assert run(tmp_path, fault, replicas=1, config=config)["lost"] == 0


CONTROLLER = """
[campaign]
name = "controller"
duration_s = 6

[cluster]
session_timeout_ms = 1000
config = {{ "min.insync.replicas" = 2 }}

[[topics]]
name = "orders"
replicas = [[0, 1, 2], [1, 2, 0], [2, 0, 1]]

[[workload]]
kind = "produce"
idempotent = true

[[faults]]
{fault}
target = "controller"
at_s = 2
"""


@pytest.mark.parametrize("fault", ['kind = "disk_wipe"', exhaustive(LOST)])
def test_a_controller_that_loses_its_data_restarts_after_the_failover(fault: str) -> None:
    campaign = CONTROLLER.format(fault=fault)
    for summary in InProcessExecutor().run([RunSpec(campaign=campaign, backend="sim", seed=n) for n in range(1, 7)]):
        assert summary.details is not None
        assert (summary.verdict, summary.details["records"]["lost"]) == ("held", 0)


DELAYED_REQUEST = """
[campaign]
name = "delayed"
duration_s = 14

[thresholds]
max_records_lost = inf

[cluster]
session_timeout_ms = 1000
config = { "replica.lag.time.max.ms" = 1000, "replica.fetch.backoff.ms" = 100 }

[[topics]]
name = "orders"
replicas = [[1, 2]]

[[workload]]
kind = "produce"
"""
KIP_903 = (
    'kind = "partition", mode = "data", target = "node:2", at_s = 1, duration_s = 4',
    'kind = "hold_request", request = "AlterPartition", target = "node:0", at_s = 4, duration_s = 7',
    'kind = "partition", mode = "data", target = "node:1", at_s = 6.5, duration_s = 7',
    'kind = "disk_wipe", target = "node:2", at_s = 7, duration_s = 1.5',
    'kind = "kill", target = "node:1", at_s = 10.6, duration_s = 4',
)
"""Node 2 catches up, and is wiped while the request that adds it to the ISR waits. Then the leader dies."""


def test_a_delayed_isr_request_is_a_named_cause() -> None:
    campaign = f"faults = [{', '.join(f'{{ {fault} }}' for fault in KIP_903)}]\n{DELAYED_REQUEST}"
    (summary,) = InProcessExecutor().run([RunSpec(campaign=campaign, backend="sim")])
    assert summary.details is not None, summary.error
    assert (summary.verdict, list(summary.details["records"]["lost_by_cause"])) == ("held", ["delayed-isr-request"])
