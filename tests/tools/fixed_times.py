"""Finds faults that a test started at a fixed time on a real backend, where they race whatever is still starting."""

import json
from pathlib import Path

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.schedule import JITTER_US

SHIPPED = frozenset(file.stem for file in (Path(__file__).parents[2] / "chaos/campaigns").rglob("*.toml"))
"""Users run these campaigns as they are, so tests do too."""
REAL = frozenset(backends.NAMES) - {backends.simulated().name}


def faults_at_fixed_times(directory: Path) -> list[str]:
    """Lists them for the runs below `directory`. `at_s = 0` is an event: the cluster has become ready."""
    found = []
    for schedule in sorted(directory.rglob("schedule.jsonl")):
        try:
            run = json.loads(schedule.with_name("run.json").read_bytes())
            name = run["campaign"]["name"]
            if run["backend"] in REAL and name not in SHIPPED:
                actions = map(json.loads, schedule.read_bytes().splitlines())
                found += [
                    f"{name}: {action['id']}"
                    for action in actions
                    if action["what"] == "fault" and (action.get("at_us") or 0) > JITTER_US
                ]
        except OSError, ValueError, LookupError, TypeError:  # many tests damage a run on purpose
            continue
    return found
