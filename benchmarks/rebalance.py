"""Measures `kcontroller rebalance` on production-sized layouts, with two strategies and a selector.

    python benchmarks/rebalance.py [--brokers 30] [--partitions 5000]
    python benchmarks/rebalance.py --against 1.3.0 [--rounds 3]

The layout is that of layout.py: three racks, and three replicas per partition. Times are those of the whole command.

`--against` measures only the selector's plan for 10,000 partitions. It should take half the CPU time of release 1.3.0.
"""

from __future__ import annotations

import argparse
import json
import resource
import shutil
import subprocess
import sys
import tempfile
import timeit
from pathlib import Path

from command_ratio import PROGRAM, print_ratios
from layout import FIRST_ID, RACKS, describe

DEMOTE = Path(__file__).resolve().parents[1] / "docs/examples/demote/demote.py"
DEMOTE_OPTIONS = ("--plugin", "demote", "--selector", f"demote:brokers=[{FIRST_ID}]")
PLUGIN = """
from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl

class Turns(RankingStrategy):
    name = "turns"

@hookimpl
def kcontroller_assignment_strategies():
    return [Turns]
"""


def main() -> None:
    parser = argparse.ArgumentParser(description="measure the planning of a reassignment")
    for name, default in (("brokers", 30), ("partitions", 5000), ("rounds", 3)):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help="default: %(default)s")
    parser.add_argument("--against", metavar="REV", help="compare the selector's plan with this revision's")
    args = parser.parse_args()
    if args.against:
        compare_selector(args.against, args.brokers, args.rounds)
        return
    changes = {"drain": range(1, args.brokers), "add": range(args.brokers + 1), "replace": range(1, args.brokers + 1)}
    print(f"{'topics':>8}{'change':>9}{'moved':>7}{'CPU (s)':>9}{'wall (s)':>10}")
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "describe.txt"
        for topics in (1, max(1, args.partitions // 20), args.partitions):
            file.write_text("".join(describe(args.brokers, args.partitions, topics)))
            for change, brokers in changes.items():
                moved, cpu_s, wall_s = measure(file, brokers, "--assignment", "fewest-moves")
                print(f"{topics:>8}{change:>9}{moved:>7}{cpu_s:>9.1f}{wall_s:>10.1f}")
        measure_growth(file, args.brokers)
        measure_selector(file, args.brokers)


def measure_growth(file: Path, brokers: int) -> None:
    """Drains a broker with `take_turns`. Ten times the topics should take at most 12 times as long."""
    file.with_name("turns_plugin.py").write_text(PLUGIN)
    times = []
    for topics in (500, 5000):
        file.write_text("".join(describe(brokers, 6 * topics, topics)))
        _, cpu_s, _ = measure(file, range(1, brokers), "--plugin", "turns_plugin", "--assignment", "turns")
        times.append(cpu_s)
        print(f"take_turns, {topics} topics of 6 partitions: {cpu_s:.1f} CPU s")
    print(f"ratio: {times[1] / times[0]:.1f}")


def measure_selector(file: Path, brokers: int) -> None:
    """Orders the replicas for the manual's selector, which has an own rule. Ten times the partitions should take at
    most 12 times as long.
    """
    shutil.copy(DEMOTE, file.parent)
    times = []
    for partitions in (10_000, 100_000):
        file.write_text("".join(describe(brokers, partitions, partitions // 20)))
        _, cpu_s, _ = measure(file, range(brokers), *DEMOTE_OPTIONS)
        times.append(cpu_s)
        print(f"demote, {partitions} partitions: {cpu_s:.1f} CPU s")
    print(f"ratio: {times[1] / times[0]:.1f}")


def compare_selector(revision: str, brokers: int, rounds: int) -> None:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "describe.txt"
        file.write_text("".join(describe(brokers, 10_000, 500)))
        shutil.copy(DEMOTE, directory)
        print_ratios(revision, plan_arguments(file, range(brokers), *DEMOTE_OPTIONS), file.parent, rounds)


def plan_arguments(file: Path, brokers: range, *options: str) -> list[str]:
    arguments = ["rebalance", str(file), *options, "--json"]
    if "--selector" not in options:
        arguments += ["--brokers", ",".join(str(FIRST_ID + n) for n in brokers)]
    return [*arguments, "--racks", ",".join(f"{FIRST_ID + n}={RACKS[n % len(RACKS)]}" for n in brokers)]


def measure(file: Path, brokers: range, *options: str) -> tuple[int, float, float]:
    """Returns the replicas moved, and the CPU and wall-clock seconds."""
    command = [sys.executable, "-c", PROGRAM, *plan_arguments(file, brokers, *options)]
    cpu_s, started = children_cpu_s(), timeit.default_timer()
    output = subprocess.run(command, stdout=subprocess.PIPE, check=True, cwd=file.parent).stdout
    return json.loads(output)["replicas_moved"], children_cpu_s() - cpu_s, timeit.default_timer() - started


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main()
