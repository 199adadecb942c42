"""Measures the speed of simulated clusters, and profiles where the time goes.

    python benchmarks/simulation.py [FILE] [--seeds 30] [--json]

Runs and evaluates a campaign's seeds in one process without storing them, as `kcontroller hunt` does. Times are CPU
seconds, which depend less on background load. Some seeds then run again under cProfile, and each function's own time is
summed by component. A built-in function's time counts for its caller.
"""

from __future__ import annotations

import argparse
import cProfile
import gc
import json
import platform
import pstats
import time
from collections import Counter
from pathlib import Path
from unittest import mock

from kcontroller_chaos import backends
from kcontroller_chaos.backends import sim
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run
from kcontroller_chaos.search.garbage import GC_THRESHOLDS

CAMPAIGNS = Path(__file__).parents[1] / "chaos" / "campaigns"
PROFILED = 5
PARTS = (
    ("request codec", ("/pytest_kcontroller/wire/",)),
    ("event loops (scheduler, asyncio)", ("/runtime/scheduler.py", "/asyncio/", "/runtime/nursery.py", "/contextvars")),
    ("network", ("/sim/network.py", "/sim/link.py")),
    ("ZooKeeper and its clients", ("/sim/zookeeper", "/pytest_kcontroller/zookeeper/")),
    ("controller", ("/pytest_kcontroller/controller/", "/kcontroller_plugins/")),
    ("broker and node", ("/pytest_kcontroller/broker/", "/pytest_kcontroller/node/")),
    ("evaluation", tuple(f"/kcontroller_chaos/{name}" for name in ("invariants/", "evaluation/", "checking"))),
    ("history", ("/kcontroller_chaos/history/", "/kcontroller_chaos/search/in_process.py", "/model/history/")),
    ("harness (engine, faults, waits)", ("/kcontroller_chaos/", "/pytest_kcontroller/cluster/", "/sim/")),
)
REST = "other (json, sorting, enum, ...)"
Function = tuple[str, int, str]


def main() -> None:
    parser = argparse.ArgumentParser(description="measure and profile simulated clusters")
    parser.add_argument("file", nargs="?", type=Path, default=CAMPAIGNS / "smoke.toml", metavar="FILE")
    parser.add_argument("--seeds", type=int, default=30, metavar="N", help="number of seeds (default: %(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    spec = RunSpec.from_file(args.file, backend=backends.simulated().name, keep=False)
    campaign, executor = spec.load_campaign(), InProcessExecutor()
    run(spec, [0], executor=executor)  # warm up imports and caches
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
    results = {"python": platform.python_version(), "campaign": campaign.name, "nodes": campaign.cluster.nodes}
    results |= speed(spec, executor, args.seeds)
    results["percent"] = shares(spec, executor)
    if args.json:
        print(json.dumps(results))
        return
    for name, value in results.items():
        if name != "percent":
            print(f"{name:<26}{value:,.1f}" if isinstance(value, float) else f"{name:<26}{value}")
    for part, percent in results["percent"].items():
        print(f"  {part:<42}{percent:5.1f} %")


def speed(spec: RunSpec, executor: InProcessExecutor, seeds: int) -> dict[str, float]:
    started, simulated_s, callbacks = time.process_time(), 0.0, 0
    for seed in range(1, seeds + 1):
        (summary,) = run(spec, [seed], executor=executor)
        simulated_s, callbacks = simulated_s + summary.simulated_us / 1e6, callbacks + summary.callbacks
    cpu_s = time.process_time() - started
    return {
        "schedules": seeds,
        "schedules_per_s": seeds / cpu_s,
        "virtual_s_per_s": simulated_s / cpu_s,
        "virtual_s_per_schedule": simulated_s / seeds,
        "callbacks_per_schedule": callbacks / seeds,
        "callbacks_per_virtual_s": callbacks / simulated_s,
        "us_per_callback": cpu_s / callbacks * 1e6,
    }


def shares(spec: RunSpec, executor: InProcessExecutor) -> dict[str, float]:
    """Returns each component's share of the profiled time, in percent."""
    # A simulation normally runs in another thread, to enforce its time limit. cProfile would not see it there.
    inline = mock.patch.object(
        sim, "simulate_within", lambda _, simulation: (simulation.execute(), simulation.history())
    )
    with inline, cProfile.Profile() as profile:
        run(spec, range(1, PROFILED + 1), executor=executor)
    seconds: Counter[str] = Counter()
    for function, (_, _, own, _, callers) in pstats.Stats(profile).stats.items():  # type: ignore[attr-defined]
        if function[0] != "~" or not callers:
            seconds[part(function)] += own
            continue
        for caller, (_, _, own_for_caller, _) in callers.items():
            seconds[part(caller)] += own_for_caller
    total = sum(seconds.values())
    return {name: 100 * spent / total for name, spent in seconds.most_common()}


def part(function: Function) -> str:
    return next((name for name, paths in PARTS if any(place in function[0] for place in paths)), REST)


if __name__ == "__main__":
    main()
