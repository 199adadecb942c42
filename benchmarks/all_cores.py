"""Measures `hunt` and `campaign run` without `--jobs`, as ratios to an earlier revision's. Use an idle machine.

    python benchmarks/all_cores.py [--against 1.3.0] [--campaign builtin:explore] [--seeds 2 30] [--rounds 3]

With many seeds, the ratio of elapsed times should approach one over the number of cores. With few, it should be 1.
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
from pathlib import Path

from commands import Timed, kcontroller
from revisions import ROOT, worktree

from pytest_kcontroller.runtime.platforms import usable_cpus


def measure(tree: Path, command: list[str]) -> Timed:
    with tempfile.TemporaryDirectory() as folder:
        return kcontroller(tree, Path(folder), *command)


def print_ratios(earlier: Path, command: list[str], rounds: int) -> None:
    turns = [(measure(earlier, command), measure(ROOT, command)) for _ in range(rounds)]
    elapsed = statistics.median(now.elapsed_s / before.elapsed_s for before, now in turns)
    cpu = statistics.median(now.cpu_s / before.cpu_s for before, now in turns)
    print(f"elapsed {elapsed:.2f}  CPU {cpu:.2f}  {' '.join(command)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--against", default="1.3.0", metavar="REV", help="default: %(default)s")
    parser.add_argument("--campaign", default="builtin:explore", help="default: %(default)s")
    parser.add_argument("--seeds", type=int, nargs="+", default=[2, 30], metavar="N", help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="default: %(default)s")
    args = parser.parse_args()

    print(f"{usable_cpus()} cores")
    with worktree(args.against) as earlier:
        for tree in (earlier, ROOT):  # writes the bytecode
            measure(tree, ["hunt", args.campaign, "--max-runs=1"])
        for seeds in args.seeds:
            run = ["campaign", "run", args.campaign, "--backend=sim", f"--seeds=1..{seeds}"]
            hunt = ["hunt", args.campaign, f"--max-runs={seeds}", "--max-seconds=3600"]
            print_ratios(earlier, run, args.rounds)
            print_ratios(earlier, hunt, args.rounds)


if __name__ == "__main__":
    main()
