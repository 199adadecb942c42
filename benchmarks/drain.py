"""Measures the CPU time and the peak memory of a rehearsed drain.

    python benchmarks/drain.py [--partitions 6000 ...] [--brokers 6] [--batch-size 50] [--against REVISION] [--rounds 1]

Follows docs/2-other-uses/draining.md. `kcontroller rebalance` plans the drain of the last broker. The measured
`kcontroller campaign run` executes that plan on `sim` while a rack fails, and stores the run.

CPU time includes the worker process, and memory is the peak resident size of the largest process. With `--against`, the
two revisions take turns. Each figure is the lowest of its rounds.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from layout import FIRST_ID, RACKS, describe
from revisions import ROOT, environment_of, worktree

KCONTROLLER = (sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())")
PARTITIONS_PER_TOPIC = 20
CAMPAIGN = """
[campaign]
name = "drain"
duration_s = 15

[cluster]
layout = "layout.txt"
racks = {{ {racks} }}

[[workload]]
kind = "admin"
action = "execute_plan"
plan = "plan.json"
batch_size = {batch_size}
at_s = 1

[[faults]]
kind = "kill"
target = "rack:a"
at_s = 3
duration_s = 8

[thresholds]
faults_applied = 0  # a small plan is complete before the fault
"""


class Cost(NamedTuple):
    cpu_s: float
    peak_mib: float


def prepare(folder: Path, brokers: int, partitions: int, batch_size: int) -> None:
    """Writes the layout, the plan and the campaign."""
    topics = max(1, partitions // PARTITIONS_PER_TOPIC)
    (folder / "layout.txt").write_text("".join(describe(brokers, partitions, topics)))

    racks = ",".join(f'{FIRST_ID + n}="{RACKS[n % len(RACKS)]}"' for n in range(brokers))
    (folder / "drain.toml").write_text(CAMPAIGN.format(racks=racks, batch_size=batch_size))

    staying = f"{FIRST_ID}-{FIRST_ID + brokers - 2}"
    options = ["--assignment", "fewest-moves", "--brokers", staying, "--racks", racks.replace('"', "")]
    command = [*KCONTROLLER, "rebalance", "layout.txt", *options, "-o", "plan.json"]
    subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)


def cost_of(campaign: Path, tree: Path) -> Cost:
    """Runs one seed of the campaign with the packages of `tree`."""
    folder = campaign.parent
    command = [*KCONTROLLER, "campaign", "run", campaign.name, "--backend", "sim", "--seeds", "1"]
    output = folder / "output.txt"
    with output.open("w") as stdout:
        process = subprocess.Popen(command, cwd=folder, env=environment_of(tree), stdout=stdout)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        sys.exit(f"{output.read_text()}\nthe campaign exited with status {process.returncode}")
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


def measure(folder: Path, trees: dict[str, Path], rounds: int) -> dict[str, Cost]:
    costs: dict[str, list[Cost]] = {name: [] for name in trees}
    for _ in range(rounds):
        for name, tree in trees.items():
            costs[name].append(cost_of(folder / "drain.toml", tree))
    return {name: lowest(measured) for name, measured in costs.items()}


def lowest(costs: list[Cost]) -> Cost:
    return Cost(min(cost.cpu_s for cost in costs), min(cost.peak_mib for cost in costs))


def report(partitions: int, costs: dict[str, Cost], against: str | None) -> None:
    print(f"{partitions:,} partitions")
    for name, cost in costs.items():
        print(f"  {name:<12}{cost.cpu_s:8.1f} CPU s{cost.peak_mib:8,.0f} MiB")
    if against is not None:
        cpu = costs["now"].cpu_s / costs[against].cpu_s
        memory = costs["now"].peak_mib / costs[against].peak_mib
        print(f"  {'ratio':<12}{cpu:8.2f}      {memory:8.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description="measure the CPU time and the peak memory of a rehearsed drain")
    parser.add_argument("--partitions", type=int, nargs="+", default=[6000], metavar="N", help="default: 6000")
    for name, default in (("brokers", 6), ("batch-size", 50), ("rounds", 1)):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help="default: %(default)s")
    parser.add_argument("--against", metavar="REVISION", help="also measure this revision or release")
    args = parser.parse_args()
    if args.brokers <= len(RACKS):
        parser.error(f"needs more than {len(RACKS)} brokers")
    if min(args.batch_size, args.rounds, *args.partitions) < 1:
        parser.error("--partitions, --batch-size and --rounds must be at least 1")

    with ExitStack() as stack:
        trees = {"now": ROOT}
        if args.against is not None:
            trees[args.against] = stack.enter_context(worktree(args.against))
        for partitions in args.partitions:
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            prepare(folder, args.brokers, partitions, args.batch_size)
            report(partitions, measure(folder, trees, args.rounds), args.against)


if __name__ == "__main__":
    main()
