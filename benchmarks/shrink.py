"""Measures the CPU time of `kcontroller shrink` on a long run, as a ratio to an earlier revision's.

    python benchmarks/shrink.py [--against 1.3.0] [--seconds 400] [--mutant KAFKA-3143] [--produce] [--rounds 3]

The earlier revision writes the run, which has a fault about every two seconds. The revisions then shrink it in turns.
"""

from __future__ import annotations

import argparse
import json
import statistics
import tempfile
from pathlib import Path

from commands import Timed, kcontroller
from long_run import CAMPAIGN, PRODUCE
from revisions import ROOT, worktree


def write_failing_run(tree: Path, folder: Path, args: argparse.Namespace) -> Path:
    campaign = CAMPAIGN + PRODUCE if args.produce else CAMPAIGN
    (folder / "long.toml").write_text(campaign.format(duration_s=args.seconds))
    options = ["--backend=sim", f"--seeds={args.seed}", f"--mutant={args.mutant}"]
    kcontroller(tree, folder, "campaign", "run", "long.toml", *options, status=1)
    (run,) = (folder / "runs" / "long").iterdir()
    return run


def shrink(tree: Path, run: Path) -> Timed:
    with tempfile.TemporaryDirectory() as folder:
        return kcontroller(tree, Path(folder), "shrink", str(run), "--json")


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--against", default="1.3.0", metavar="REV", help="default: %(default)s")
    parser.add_argument("--seconds", type=int, default=400, help="duration of the run (default: %(default)s)")
    parser.add_argument("--mutant", default="KAFKA-3143", help="the bug that the run shows (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="default: %(default)s")
    parser.add_argument("--produce", action="store_true", help="also produce one record per second")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="default: %(default)s")
    args = parser.parse_args()

    ratios = []
    with worktree(args.against) as earlier, tempfile.TemporaryDirectory() as folder:
        run = write_failing_run(earlier, Path(folder), args)
        for _ in range(args.rounds):
            before = shrink(earlier, run)
            now = shrink(ROOT, run)
            ratios.append(now.cpu_s / before.cpu_s)
            print(f"{args.against}: {before.cpu_s:.1f} CPU s, now: {now.cpu_s:.1f} CPU s", flush=True)

    shrunk = json.loads(now.output)
    is_equal = shrunk["left"] == json.loads(before.output)["left"]
    print(f"{len(shrunk['left'])} of {shrunk['actions']} faults are left: {'the same' if is_equal else 'others'}")
    print(f"median ratio: {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    main()
