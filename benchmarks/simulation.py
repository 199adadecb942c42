"""Measures the speed of simulated clusters, and profiles where the time goes.

    python benchmarks/simulation.py [FILE] [--seeds 30] [--against REVISION [--command]] [--json]

Runs and evaluates a campaign's seeds in one process without storing them, as `kcontroller hunt` does. Times are CPU
seconds, which depend less on background load. Some seeds then run again under cProfile, and each function's own time is
summed by component. A built-in function's time counts for its caller.

`--against` compares with an older revision instead of profiling. The two take turns, one schedule each, so that changes
in load affect both. Both run the older revision's version of FILE, which must be a file of the repository.

`--command` compares the whole of `kcontroller campaign run FILE --backend sim` instead, with a new process for each
seed. Most of that is start-up. Both revisions have cached bytecode.
"""

from __future__ import annotations

import argparse
import cProfile
import json
import platform
import pstats
import resource
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest import mock

from revisions import ROOT, environment_of, worktree

from kcontroller_chaos import backends
from kcontroller_chaos.backends import sim
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run

CAMPAIGNS = ROOT / "chaos" / "campaigns"
WORKER = Path(__file__).with_name("simulation_worker.py")
CURRENT = "current"
PROFILED = 5
PARTS = (
    ("request codec", ("/pytest_kcontroller/wire/",)),
    ("event loops (scheduler, asyncio)", ("/runtime/scheduler.py", "/asyncio/", "/runtime/nursery.py", "/contextvars")),
    ("network", ("/sim/network.py", "/sim/link.py")),
    ("ZooKeeper and its clients", ("/sim/zookeeper", "/pytest_kcontroller/zookeeper/")),
    ("controller", ("/pytest_kcontroller/controller/", "/kcontroller_plugins/")),
    ("broker and node", ("/pytest_kcontroller/broker/", "/pytest_kcontroller/node/")),
    ("audit", ("/kcontroller_chaos/audit/",)),
    (
        "evaluation",
        tuple(f"/kcontroller_chaos/{name}" for name in ("invariants/", "evaluation/", "analysis/", "checking")),
    ),
    ("history", ("/kcontroller_chaos/history/", "/kcontroller_chaos/search/in_process.py", "/model/history/")),
    ("harness (engine, faults, waits)", ("/kcontroller_chaos/", "/pytest_kcontroller/cluster/", "/sim/")),
)
REST = "other (json, sorting, enum, ...)"
Function = tuple[str, int, str]


def main() -> None:
    parser = argparse.ArgumentParser(description="measure and profile simulated clusters")
    parser.add_argument("file", nargs="?", type=Path, default=CAMPAIGNS / "smoke.toml", metavar="FILE")
    parser.add_argument("--seeds", type=int, default=30, metavar="N", help="number of seeds (default: %(default)s)")
    parser.add_argument("--against", metavar="REVISION", help="compare with this revision instead of profiling")
    parser.add_argument("--command", action="store_true", help="with --against: include the command's start-up")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    file = args.file.resolve()
    if args.seeds < 1:
        parser.error("--seeds must be at least 1")
    if args.command and args.against is None:
        parser.error("--command needs --against")
    if args.against is None:
        speeds = measure({CURRENT: ROOT}, file, args.seeds)
        percent = shares(file)
        results = {**speeds[CURRENT], "percent": percent}
        conclusion = [f"  {part:<42}{share:5.1f} %" for part, share in percent.items()]
    else:
        with worktree(args.against) as tree:
            if not (file.is_relative_to(ROOT) and (older_file := tree / file.relative_to(ROOT)).is_file()):
                parser.error(f"{args.against} has no file {args.file}")
            compare = measure_commands if args.command else measure
            speeds = compare({args.against: tree, CURRENT: ROOT}, older_file, args.seeds)
        ratio = speeds[CURRENT]["schedules_per_s"] / speeds[args.against]["schedules_per_s"]
        results = {"revisions": speeds, "ratio": ratio, "cpu_ratio": 1 / ratio}
        conclusion = [f"a schedule takes {1 / ratio:.2f} times the CPU time of {args.against}"]
    if args.json:
        print(json.dumps({"python": platform.python_version(), "campaign": file.stem, **results}))
        return
    print(f"{file.name}, Python {platform.python_version()}")
    print(" " * 26 + "".join(f"{name:>12}" for name in speeds))
    for figure in speeds[CURRENT]:
        print(f"{figure:<26}" + "".join(f"{speed[figure]:>12,.1f}" for speed in speeds.values()))
    print("\n".join(conclusion))


def measure(trees: Mapping[str, Path], file: Path, seeds: int) -> dict[str, dict[str, float]]:
    """Runs each seed with the packages of each tree in turn, and returns the figures of each tree."""
    costs: dict[str, list[Mapping[str, Any]]] = {name: [] for name in trees}
    command, pipe = [sys.executable, str(WORKER), str(file)], subprocess.PIPE
    with ExitStack() as stack:
        workers = {
            name: stack.enter_context(subprocess.Popen(command, env=environment_of(tree), stdin=pipe, stdout=pipe))
            for name, tree in trees.items()
        }
        for seed in range(1, seeds + 1):
            for name, worker in workers.items():
                assert worker.stdin is not None and worker.stdout is not None
                worker.stdin.write(b"%d\n" % seed)
                worker.stdin.flush()
                if not (line := worker.stdout.readline()):
                    sys.exit(f"the worker of the revision {name} failed at seed {seed}")
                costs[name].append(cost := json.loads(line))
                if cost["verdict"] != "held":
                    print(f"{name}, seed {seed}: {cost['verdict']}", file=sys.stderr)
        garbage_s = {name: json.loads(worker.communicate()[0])["cpu_s"] for name, worker in workers.items()}
    return {name: figures(runs, garbage_s[name]) for name, runs in costs.items()}


def measure_commands(trees: Mapping[str, Path], file: Path, seeds: int) -> dict[str, dict[str, float]]:
    """Like `measure`, but runs one command for each seed."""
    for tree in trees.values():
        command_cpu_s(tree, file, 1)  # writes the bytecode
    cpu_s = dict.fromkeys(trees, 0.0)
    for seed in range(1, seeds + 1):
        for name, tree in trees.items():
            cpu_s[name] += command_cpu_s(tree, file, seed)
    return {
        name: {"schedules_per_s": seeds / spent, "ms_per_command": 1000 * spent / seeds}
        for name, spent in cpu_s.items()
    }


def command_cpu_s(tree: Path, file: Path, seed: int) -> float:
    env = environment_of(tree)
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    program = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"
    arguments = ["campaign", "run", str(file), "--backend", backends.simulated().name, "--seeds", str(seed)]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryDirectory() as directory:
        command = [sys.executable, "-c", program, *arguments]
        subprocess.run(command, cwd=directory, env=env, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def figures(runs: Sequence[Mapping[str, Any]], garbage_s: float) -> dict[str, float]:
    cpu_s, simulated_s, callbacks = (sum(one[key] for one in runs) for key in ("cpu_s", "simulated_s", "callbacks"))
    cpu_s += garbage_s
    return {
        "schedules": len(runs),
        "schedules_per_s": len(runs) / cpu_s,
        "virtual_s_per_s": simulated_s / cpu_s,
        "virtual_s_per_schedule": simulated_s / len(runs),
        "callbacks_per_schedule": callbacks / len(runs),
        "callbacks_per_virtual_s": callbacks / simulated_s,
        "us_per_callback": cpu_s / callbacks * 1e6,
    }


def shares(file: Path) -> dict[str, float]:
    """Returns each component's share of the profiled time, in percent."""
    spec, executor = RunSpec.from_file(file, backend=backends.simulated().name, keep=False), InProcessExecutor()
    run(spec, [0], executor=executor)  # warm up imports and caches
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
