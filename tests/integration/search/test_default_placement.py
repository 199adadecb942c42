"""The default placement uses racks if every broker has one, and a stored run keeps the placement that it had."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary, StoredRun

pytestmark = pytest.mark.simulated

CAMPAIGN = """
[campaign]
name = "outage"
duration_s = 10

[cluster]
nodes = [11, 12, 21, 22]
racks = { 11 = "a", 12 = "a", 21 = "b", 22 = "b" }
session_timeout_ms = 1000

[[topics]]
name = "logs"
partitions = 4
replication_factor = 2

[[workload]]
kind = "admin"
action = "request_create_topic"
at_s = 0.3
topic = "orders"
partitions = 8
replication_factor = 2

[[faults]]
kind = "kill"
target = "rack:b"
at_s = 2
duration_s = 6

[thresholds]
max_leaderless_partition_s = 12
"""


@pytest.mark.parametrize(
    ("chosen", "recorded", "verdict"),
    [
        (None, "rack-aware", Outcome.HELD),
        ("rack-aware", "rack-aware", Outcome.HELD),
        ("striped", "striped", Outcome.VIOLATED),
    ],
)
def test_a_run_records_and_replays_its_strategy(
    chosen: str | None, recorded: str, verdict: Outcome, tmp_path: Path
) -> None:
    original = run(tmp_path, chosen)
    assert original.verdict == verdict and original.directory is not None and original.details is not None
    assert json.loads((original.directory / "run.json").read_text())["assignment"] == recorded
    assert bool(original.details["plugin_calls"]) == (chosen == "rack-aware")
    stored, replayed = (
        StoredRun.load(original.directory),
        search.replay(original.directory, out=tmp_path, executor=InProcessExecutor()),
    )
    assert stored.reproduced_by(replayed) and not stored.first_difference(replayed)


@pytest.mark.exhaustive
def test_shrinking_keeps_the_former_default(tmp_path: Path) -> None:
    """Earlier releases recorded `striped` for a campaign that chose no strategy."""
    directory = run(tmp_path, "striped").directory
    assert directory is not None
    exported = search.shrink(directory, out=tmp_path, executor=InProcessExecutor()).exported
    assert exported is not None and exported.assignment == "striped"


def run(directory: Path, assignment: str | None) -> RunSummary:
    (directory / "c.toml").write_text(CAMPAIGN)
    spec = RunSpec.from_file(directory / "c.toml", backend="sim", out=directory, assignment=assignment)
    (summary,) = InProcessExecutor().run([spec])
    return summary
