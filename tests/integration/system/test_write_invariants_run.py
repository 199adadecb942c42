"""The invariants on writes and deadlines, for a real service whose leader is cut off from ZooKeeper."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.runner.run import Options, run_once

pytestmark = pytest.mark.slow

STORE = Path(__file__).parents[2] / "data" / "programs" / "set_store.py"
FILE = f"""\
[campaign]
name = "set"
duration_s = 10

[cluster]
nodes = 2
session_timeout_ms = 3000

[system]
command = "{{python}} {STORE} serve {{zk}} {{port}} ARGUMENTS"
ready = "port"

[[workload]]
kind = "command"
command = "{{python}} {STORE} write {{nodes}}"
final_command = "{{python}} {STORE} read {{nodes}}"

[[faults]]
id = "cut"
kind = "partition"
mode = "zookeeper"
target = "owner-of:/set/leader"
when = "znode.created:/set/written"
duration_s = 7

[[invariants]]
kind = "no_lost_writes"

[[invariants]]
kind = "one_writer"

[[invariants]]
kind = "failover_within"
path = "/set/leader"
within_s = 10

[[invariants]]
kind = "steps_down_within"
path = "/set/leader"
within_s = 4
"""


@pytest.mark.parametrize(("mode", "verdict"), [("careful", "held"), ("careless", "violated")])
def test_leader_is_cut_off_from_zookeeper(tmp_path: Path, mode: str, verdict: str) -> None:
    storage = tmp_path if mode == "careful" else "{dir}"
    (tmp_path / "c.toml").write_text(FILE.replace("ARGUMENTS", f"{storage}/values {mode}"))
    result = asyncio.run(run_once(load_campaign(tmp_path / "c.toml"), 1, Options(out=tmp_path / "runs")))
    entries = {entry["name"]: entry for entry in result.details["invariants"]}
    assert result.verdict == verdict, result.details
    assert entries["failover-within(/set/leader)"]["verdict"] == "held"
    for name in ("no-lost-writes", "one-writer", "steps-down-within(/set/leader)"):
        assert entries[name]["verdict"] == verdict, entries[name]
        assert verdict == "held" or "fault cut (partition:zookeeper on node" in entries[name]["seen"]
    assert evaluate_run(result.path) == result.details
