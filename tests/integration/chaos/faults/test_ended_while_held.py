"""A fault inside a node's process ends with that process, and then counts as healed."""

import json
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from tests.tools.tiers import exhaustive

CAMPAIGN = """
[campaign]
name = "ended"
duration_s = 10
seeds = "1"

[cluster]
session_timeout_ms = 6000

[[faults]]
id = "held"
{fault}
target = "controller"
at_s = 0
duration_s = {held_s}

[[workload]]
kind = "admin"
action = "create_topic"
topic = "late"
at_s = 1

[[faults]]
id = "dead"
kind = "kill"
target = "controller"
when = "observed:held"
after_ms = 500
duration_s = 4
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "backend", "held_s"),
    [
        ('kind = "hold"', "sim", 4),
        exhaustive('kind = "hold"', "process", 4),
        ('kind = "stall"\nmode = "controller-events"', "sim", 4),
        ('kind = "stall"\nmode = "controller-events"', "sim", 7),
        ('kind = "clock_jump"', "sim", 4),
        ('kind = "clock_jump"', "sim", 7),
        exhaustive('kind = "clock_jump"', "process", 4),
    ],
)
def test_fault_is_healed_if_its_node_is_killed(fault: str, backend: str, held_s: int, tmp_path: Path) -> None:
    """This also holds if the node has restarted by then."""
    file = tmp_path / "ended.toml"
    file.write_text(CAMPAIGN.format(fault=fault, held_s=held_s))
    status = main(["campaign", "run", str(file), "--backend", backend, "--out", str(tmp_path / "runs")])
    (path,) = tmp_path.glob("runs/ended/*/verdicts.json")
    verdicts = json.loads(path.read_text())
    faults = {fault["id"]: (fault["status"], fault["why"]) for fault in verdicts["faults"]}
    assert faults == {"held": ("healed", ""), "dead": ("healed", "")}
    assert (verdicts["overall"], status) == ("held", 0)


@pytest.mark.slow
def test_a_hold_ends_with_a_node_that_stops_gracefully(tmp_path: Path) -> None:
    file = tmp_path / "ended.toml"
    file.write_text(CAMPAIGN.format(fault='kind = "hold"', held_s=9).replace('"kill"', '"graceful_stop"'))
    assert main(["campaign", "run", str(file), "--backend", "sim", "--out", str(tmp_path / "runs")]) == 0


@pytest.mark.slow
def test_the_late_release_of_an_earlier_hold_does_not_count(tmp_path: Path) -> None:
    """In this seed, one hold is healed and the next one armed while their node is suspended at a crash point."""
    options = ["--backend", "sim", "--seeds", "151500228", "--out", str(tmp_path)]
    assert main(["campaign", "run", "builtin:explore", *options]) == 0
