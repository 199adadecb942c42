"""Measures what `kcontroller compare` costs beyond its runs. Exits with status 1 above 1.2 times their CPU time.

    python benchmarks/compare.py [--campaign builtin:smoke] [--seeds 50] [--jobs N] [--json]

The baseline is the cheapest way to run the same seeds: one process that simulates both variants without run
directories, on the same number of workers. Both times include start-up. CPU time includes the workers, and depends
less on background load than wall time does.
"""

from __future__ import annotations

import argparse
import json
import resource
import subprocess
import sys
import time

from pytest_kcontroller.runtime.platforms import usable_cpus

LIMIT = 1.2
SELECTORS = ("offline", "least-loaded")
ALONE = """
import sys
from kcontroller_chaos.search import LocalExecutor, RunSpec, run

campaign, seeds, jobs, *selectors = sys.argv[1:]
with LocalExecutor(int(jobs)) as executor:
    for name in selectors:
        spec = RunSpec.from_file(campaign, backend="sim", keep=False, selectors={"offline": name})
        run(spec, range(1, int(seeds) + 1), executor=executor)
"""
KCONTROLLER = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"


def main() -> int:
    parser = argparse.ArgumentParser(description="measure a comparison against its seeds run alone")
    parser.add_argument("--campaign", default="builtin:smoke", help="default: %(default)s")
    parser.add_argument("--seeds", type=int, default=50, metavar="N", help="default: %(default)s")
    parser.add_argument("--jobs", type=int, default=usable_cpus(), metavar="N", help="default: all cores")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    a, b = (f"selectors.offline={name}" for name in SELECTORS)
    alone = measure(ALONE, args.campaign, args.seeds, args.jobs, *SELECTORS)
    compared = measure(
        KCONTROLLER, "compare", args.campaign, "--a", a, "--b", b, "--seeds", f"1..{args.seeds}", "--jobs", args.jobs
    )
    results = {
        clock: {"alone_s": alone[clock], "compare_s": compared[clock], "ratio": compared[clock] / alone[clock]}
        for clock in alone
    }
    if args.json:
        print(json.dumps(results, indent=2))
    else:
        for clock, row in results.items():
            print(
                f"{clock:<4}  alone {row['alone_s']:.1f} s  compare {row['compare_s']:.1f} s  ratio {row['ratio']:.2f}"
            )
    return int(results["cpu"]["ratio"] > LIMIT)


def measure(code: str, *arguments: object) -> dict[str, float]:
    cpu_s, wall_s = children_cpu_s(), time.perf_counter()  # noqa: TID251 - a benchmark measures real time
    subprocess.run([sys.executable, "-P", "-c", code, *map(str, arguments)], stdout=subprocess.DEVNULL, check=True)
    return {"cpu": children_cpu_s() - cpu_s, "wall": time.perf_counter() - wall_s}  # noqa: TID251


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    sys.exit(main())
