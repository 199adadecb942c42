"""Times one `kcontroller` command of a given checkout."""

from __future__ import annotations

import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from compare import KCONTROLLER, children_cpu_s
from revisions import environment_of


@dataclass(frozen=True, slots=True)
class Timed:
    cpu_s: float
    """Includes the worker processes."""
    elapsed_s: float
    output: str


def kcontroller(tree: Path, folder: Path, *arguments: str, status: int = 0) -> Timed:
    """Runs the command in `folder` with the packages of `tree`. Exits unless it has this status."""
    command = [sys.executable, "-P", "-c", KCONTROLLER, *arguments]
    environment = environment_of(tree)
    environment.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed package has its bytecode
    cpu_s = children_cpu_s()
    started_s = time.perf_counter()  # noqa: TID251 - a benchmark measures real time
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    elapsed_s = time.perf_counter() - started_s  # noqa: TID251
    if done.returncode != status:
        sys.exit(f"kcontroller {' '.join(arguments)}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return Timed(children_cpu_s() - cpu_s, elapsed_s, done.stdout)
