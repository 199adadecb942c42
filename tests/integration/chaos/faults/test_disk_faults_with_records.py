"""Disk faults on the simulator while clients produce and consume."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cli import main

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "disks"
duration_s = 5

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


@pytest.mark.parametrize("log_dirs", [1, 2])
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
        ('kind = "disk_full"', ""),
        ('kind = "log_dir_failure"', ""),
        (TORN, '"flush.messages" = 1'),
    ],
)
def test_a_single_replica_keeps_its_records(fault: str, config: str, tmp_path: Path) -> None:
    assert run(tmp_path, fault, replicas=1, config=config)["lost"] == 0
