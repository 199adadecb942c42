"""A lagging follower of a real ensemble exposes a service that acts on a stale read."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.runner.run import Options, run_once

pytestmark = pytest.mark.slow

SERVICE = Path(__file__).parents[2] / "data" / "programs" / "take_numbers.py"
CAMPAIGN = f"""\
[campaign]
name = "stale-read"
duration_s = 5

[cluster]
nodes = 3
zookeeper = 3
session_timeout_ms = 10000

[system]
command = "{{python}} {SERVICE} {{zk}} {{id}} ARGUMENTS"

[[faults]]
kind = "lagging_follower"
target = "node:0"
lag_ms = 400
when = "znode.changed:/app/counter"
duration_s = 4

[[invariants]]
kind = "value_never_decreases"
path = "/app/counter"
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(("mode", "verdict"), [("no-sync", "violated"), ("sync", "held")])
def test_only_sync_protects_a_read_from_a_lagging_follower(tmp_path, mode, verdict):
    file = tmp_path / "campaign.toml"
    file.write_text(CAMPAIGN.replace("ARGUMENTS", f"{tmp_path}/lock {mode}"))

    result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path / "runs")))

    verdicts = {entry["name"]: entry["verdict"] for entry in result.details["invariants"]}
    assert verdicts["value-never-decreases(/app/counter)"] == verdict, result.details
    assert result.verdict == verdict, result.details
