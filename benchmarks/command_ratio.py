"""Times a `kcontroller` command in this checkout and in another revision, in turns."""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from revisions import ROOT, environment_of, worktree

PROGRAM = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"


class Times(NamedTuple):
    cpu_s: float
    """Includes the child processes."""
    elapsed_s: float


def print_ratios(revision: str, arguments: Sequence[str], directory: Path, rounds: int) -> None:
    """Prints each round, and the median ratios. An extra first round caches the bytecode of both checkouts."""
    cpu_ratios = []
    elapsed_ratios = []
    with worktree(revision) as old_tree, tempfile.TemporaryDirectory() as bytecode:
        for tree in (old_tree, ROOT):
            _time_command(tree, arguments, directory, bytecode)
        for _ in range(rounds):
            old = _time_command(old_tree, arguments, directory, bytecode)
            new = _time_command(ROOT, arguments, directory, bytecode)
            print(f"CPU {old.cpu_s:.1f} s to {new.cpu_s:.1f} s, elapsed {old.elapsed_s:.1f} s to {new.elapsed_s:.1f} s")
            cpu_ratios.append(new.cpu_s / old.cpu_s)
            elapsed_ratios.append(new.elapsed_s / old.elapsed_s)
    cpu = statistics.median(cpu_ratios)
    elapsed = statistics.median(elapsed_ratios)
    print(f"ratio to {revision}: CPU {cpu:.2f}, elapsed {elapsed:.2f}; load {os.getloadavg()[0]:.1f}")


def _time_command(tree: Path, arguments: Sequence[str], directory: Path, bytecode: str) -> Times:
    environment = environment_of(tree) | {"PYTHONPYCACHEPREFIX": bytecode}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    command = [sys.executable, "-c", PROGRAM, *arguments]
    before = os.times()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True, cwd=directory, env=environment)
    after = os.times()
    return Times(sum(after[:4]) - sum(before[:4]), after.elapsed - before.elapsed)
