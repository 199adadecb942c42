"""Measures how the cost of a simulated campaign grows with its duration.

    python benchmarks/long_run.py [--seconds 600] [--seeds 3] [--produce] [--json]

For each seed, one process runs, stores and evaluates a campaign with generated faults: for a tenth of `--seconds`, for
all of it, and for a tenth again. The ratio of the long runs' CPU seconds to the short runs' should be at most 13.
`--produce` adds a workload. Brokers then read ever longer logs at each restart, which raises the ratio.
"""

from __future__ import annotations

import argparse
import gc
import json
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

from kcontroller_chaos import backends
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run

CAMPAIGN = """
[campaign]
name = "long"
duration_s = {duration_s}
[cluster]
nodes = 5
session_timeout_ms = 1000
[[topics]]
name = "orders"
partitions = 6
replication_factor = 3
[generator]
faults = ["kill", "pause", "partition:all", "graceful_stop", "session_expiry:natural", "latency:zookeeper"]
max_concurrent = 2
"""
PRODUCE = """
[[workload]]
kind = "produce"
topic = "orders"
rate = 1
"""


def cpu_s(campaign: str, duration_s: float, seed: int) -> float:
    text = campaign.format(duration_s=duration_s)
    gc.collect()
    with tempfile.TemporaryDirectory() as directory:
        spec = RunSpec(campaign=text, backend=backends.simulated().name, seed=seed, out=Path(directory))
        started_s = time.process_time()
        (summary,) = run(spec, executor=InProcessExecutor())
        spent_s = time.process_time() - started_s
    if summary.verdict != "held":
        print(f"{duration_s:g} s, seed {seed}: {summary.verdict}", file=sys.stderr)
    return spent_s


def main() -> None:
    parser = argparse.ArgumentParser(description="compare the CPU time of a long and a short simulated campaign")
    parser.add_argument("--seconds", type=int, default=600, help="duration of the long campaign (default: %(default)s)")
    parser.add_argument("--seeds", type=int, default=3, metavar="N", help="number of seeds (default: %(default)s)")
    parser.add_argument("--produce", action="store_true", help="also produce one record per second")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()

    campaign = CAMPAIGN + PRODUCE if args.produce else CAMPAIGN
    cpu_s(campaign, 10, seed=0)  # warm up imports and caches
    short_s, long_s = [], []
    for seed in range(1, args.seeds + 1):
        short_s.append(cpu_s(campaign, args.seconds / 10, seed))
        long_s.append(cpu_s(campaign, args.seconds, seed))
        short_s.append(cpu_s(campaign, args.seconds / 10, seed))

    figures = {
        "short_cpu_s": statistics.mean(short_s),
        "long_cpu_s": statistics.mean(long_s),
        "ratio": statistics.mean(long_s) / statistics.mean(short_s),
        "load": os.getloadavg()[0],
    }
    print(json.dumps(figures) if args.json else "\n".join(f"{name:<16}{value:.3f}" for name, value in figures.items()))


if __name__ == "__main__":
    main()
