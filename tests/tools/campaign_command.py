"""Runs `kcontroller campaign run` in a separate process, and reads the run directory."""

import json
import subprocess
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

SMOKE = Path(__file__).parents[1] / "data/campaigns/smoke_for_busy_hosts.toml"


def campaign(*arguments: object, out: Path) -> subprocess.CompletedProcess[str]:
    command = ["campaign", "run", *map(str, arguments), "--out", out.name]  # a relative path, as users pass it
    return run_kcontroller(*command, timeout=scaled(120), cwd=out.parent)


def only_run(out: Path) -> Path:
    (run,) = out.glob("*/*")
    return run


def verdicts(run: Path) -> dict[str, Any]:
    value: dict[str, Any] = json.loads((run / "verdicts.json").read_text())
    return value
