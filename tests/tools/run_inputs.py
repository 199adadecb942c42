"""Inputs for tests of finding, reading and packing runs."""

import json
import shutil
from pathlib import Path

from kcontroller_chaos.history.upgrade import SCHEMA

STORED = Path(__file__).parents[1] / "data/stored_runs"

FORMAT_1 = (
    '{"format":1,"directory":"smoke/20270105T031702-seed-7",'
    '"run":{"schema":3,"run":"20270105T031702-seed-7","campaign":{"name":"smoke"},"seed":7,"backend":"sim",'
    '"started":"2027-01-05T03:17:02.114Z"},'
    '"verdicts":{"schema":3,"overall":"held","unexpected":"held","ended":true}}\n'
)
"""A line of a shard summary. Every later release must read it, so never change it."""


def stored_run(folder: Path, *, held: bool = True) -> Path:
    """Copies the stored run of the current schema, which violates an invariant, and gives it the folder's name as its id."""
    shutil.copytree(STORED / f"schema-{SCHEMA}", folder)
    changes = {
        "run.json": {"run": folder.name},
        "verdicts.json": {"overall": "held", "unexpected": "held"} if held else {},
    }
    for name, values in changes.items():
        (folder / name).write_text(json.dumps(json.loads((folder / name).read_text()) | values, indent=1))
    return folder
