"""Compares the wall time of `plugins check --scenarios` on two cores with that on one, where it runs serially.

    python benchmarks/plugin_check.py [--rounds 3] [--json | --against 1.3.0] [-- NAME OPTION...]

It needs Linux and two idle cores. The median of the rounds' ratios should be at most 0.65, and all results must be equal.

`--against` compares with another revision instead, on two cores. The target is 0.6 times the wall time of release 1.3.0.
"""

from __future__ import annotations

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from command_ratio import print_ratios

DEFAULT_CHECK = ["least-loaded", "--reason=offline", "--reason=reassigned"]


def time_check(arguments: list[str], cpus: list[int]) -> tuple[float, float, bytes]:
    """Returns the wall time, the CPU time and the result."""
    os.sched_setaffinity(0, cpus)
    command = [
        str(Path(sys.executable).with_name("kcontroller")),
        "plugins",
        "check",
        *arguments,
        "--scenarios",
        "--json",
    ]
    with tempfile.TemporaryDirectory() as out:
        before = os.times()
        result = subprocess.run([*command, "--out", out], stdout=subprocess.PIPE, check=True)
        after = os.times()
    return after.elapsed - before.elapsed, sum(after[:4]) - sum(before[:4]), result.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description="measure what a second core saves `plugins check --scenarios`")
    parser.add_argument("check", nargs="*", default=DEFAULT_CHECK, help="the arguments of a check that holds")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    parser.add_argument("--against", metavar="REV", help="compare with this revision, not with one core")
    args = parser.parse_args()
    cpus = sorted(os.sched_getaffinity(0))
    if len(cpus) < 2:
        sys.exit("this benchmark needs two cores")
    if args.against:
        os.sched_setaffinity(0, cpus[:2])
        with tempfile.TemporaryDirectory() as out:
            command = ["plugins", "check", *args.check, "--scenarios", "--out", out]
            print_ratios(args.against, command, Path(out), args.rounds)
        return
    rounds = []
    for _ in range(args.rounds):
        serial_s, serial_cpu_s, expected = time_check(args.check, cpus[:1])
        parallel_s, parallel_cpu_s, result = time_check(args.check, cpus[:2])
        if result != expected:
            sys.exit("the results on one and on two cores differ")
        rounds.append(
            {
                "serial_s": serial_s,
                "parallel_s": parallel_s,
                "serial_cpu_s": serial_cpu_s,
                "parallel_cpu_s": parallel_cpu_s,
                "ratio": parallel_s / serial_s,
            }
        )
    figures = {name: statistics.median(row[name] for row in rounds) for name in rounds[0]}
    figures["load"] = os.getloadavg()[0]
    print(json.dumps(figures) if args.json else "\n".join(f"{name:<16}{value:.2f}" for name, value in figures.items()))


if __name__ == "__main__":
    main()
