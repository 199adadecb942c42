"""Simulated ZooKeeper latency has the same effect as on kazoo: first the connection is lost, then the session."""

import json
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

SLOW = """
[campaign]
name = "slow"
duration_s = 9

[cluster]
nodes = 2
session_timeout_ms = 1000

[[topics]]
name = "t"
replication_factor = 2

[[faults]]
kind = "latency"
mode = "zookeeper"
target = "node:1"
delay_ms = {delay_ms}
at_s = 1
duration_s = 5
"""


@pytest.mark.parametrize(
    ("delay_ms", "states"),
    [
        (150, {"connected"}),
        exhaustive(450, {"connected", "suspended"}),  # the ping response arrives after the next ping is due
        (900, {"connected", "suspended", "expired"}),  # no handshake completes within the session timeout
    ],
)
def test_latency_costs_the_connection_and_then_the_session(tmp_path: Path, delay_ms: int, states: set[str]) -> None:
    (tmp_path / "slow.toml").write_text(SLOW.format(delay_ms=delay_ms))
    command = ("campaign", "run", tmp_path / "slow.toml", "--backend", "sim", "--out", tmp_path)
    done = run_kcontroller(*command, timeout=scaled(60))
    assert done.returncode == 0, done.stdout + done.stderr
    (file,) = tmp_path.glob("slow/*/history/node-1.jsonl")
    events = [json.loads(line) for line in file.read_text().splitlines()]
    assert {event["state"] for event in events if event["kind"] == "zk.state"} == states
