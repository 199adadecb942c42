"""Measures what the plugin adds to a pytest run that does not use it.

    python benchmarks/unused_plugin.py [--rounds 15] [--json]

pytest runs one empty test, in turn with this plugin and with no plugin. The medians of the CPU seconds are printed, and
the median of the rounds' ratios, which should be at most 1.2. A first round, which writes the bytecode, does not count.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
from importlib.metadata import entry_points
from pathlib import Path


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def time_pytest(directory: str, *arguments: str) -> float:
    environment = {**os.environ, "PYTHONDONTWRITEBYTECODE": ""}
    # Autoloading stays on, because pytest then reads the list of this plugin's files, which is part of the cost.
    others = [f"-pno:{each.name}" for each in entry_points(group="pytest11") if each.name != "kcontroller"]
    started_s = children_cpu_s()
    command = [sys.executable, "-m", "pytest", *others, *arguments]
    subprocess.run(command, cwd=directory, env=environment, capture_output=True, check=True)
    return children_cpu_s() - started_s


def main() -> None:
    parser = argparse.ArgumentParser(description="measure what the unused plugin adds to pytest's start-up time")
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "pytest.ini").write_text("[pytest]\n")
        Path(directory, "test_empty.py").write_text("def test_empty():\n    pass\n")
        pairs = [(time_pytest(directory, "-pno:kcontroller"), time_pytest(directory)) for _ in range(args.rounds + 1)]
    figures = {
        "without_cpu_s": statistics.median(without for without, _ in pairs[1:]),
        "with_cpu_s": statistics.median(loaded for _, loaded in pairs[1:]),
        "ratio": statistics.median(loaded / without for without, loaded in pairs[1:]),
        "load": os.getloadavg()[0],
    }
    print(json.dumps(figures) if args.json else "\n".join(f"{name:<16}{value:.3f}" for name, value in figures.items()))


if __name__ == "__main__":
    main()
