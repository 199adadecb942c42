"""Measures the time and CPU that a real cluster needs to become ready.

    python benchmarks/start.py [--nodes 3] [--rounds 5] [--json]

    cold    the first cluster of a process, which starts a fork server, a JVM, proxies and nodes
    alone   like cold, but without the fork server (KCONTROLLER_FORKS=0)
    next    a second cluster in that process, which reuses no ZooKeeper or proxies
    warm    a cluster that reuses ZooKeeper and the proxies of the previous one
    tenth   the tenth warm cluster, typical of a test suite: the JVM has warmed up

A cluster is ready when all nodes are registered and it has converged. CPU seconds include all child processes.
Each round runs in a new process, and the medians are printed.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil

from kcontroller_chaos.backends.process import new_run
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.hosts.infra_pool import InfraPool
from pytest_kcontroller.infra.supervision.processes import leftovers, session_id

KINDS = ("alone", "cold", "next", "warm", "tenth")
TIMEOUT_S = 60.0


def cpu_s() -> float:
    """Returns the CPU seconds of this process and of the running processes that it started."""
    total = sum(os.times()[:4])
    for process in (psutil.Process(child.pid) for child in leftovers() if child.session == session_id()):
        times = process.cpu_times()
        total += times.user + times.system
    return total


async def time_start(directory: Path, nodes: int, pool: InfraPool | None) -> tuple[float, float]:
    run = new_run(ClusterSettings(nodes=nodes), directory, pool)
    loop = asyncio.get_running_loop()
    started_s, started_cpu_s = loop.time(), cpu_s()
    await run.open()
    await run.cluster.wait_until_converged(timeout_s=TIMEOUT_S)
    samples = loop.time() - started_s, cpu_s() - started_cpu_s
    await run.stop()
    run.close()
    return samples


async def rounds(nodes: int) -> dict[str, tuple[float, float]]:
    """Measures each case. Call it in a new process."""
    with tempfile.TemporaryDirectory() as directory:
        if os.environ.get("KCONTROLLER_FORKS") == "0":
            return {"alone": await time_start(Path(directory, "alone"), nodes, None)}
        pool = InfraPool()
        results = {"cold": await time_start(Path(directory, "cold"), nodes, None)}
        results["next"] = await time_start(Path(directory, "next"), nodes, pool)
        results["warm"] = await time_start(Path(directory, "warm"), nodes, pool)
        later = [await time_start(Path(directory, f"warm-{number}"), nodes, pool) for number in range(2, 11)]
        results["tenth"] = later[-1]
        await pool.close()
        return results


def main() -> None:
    parser = argparse.ArgumentParser(description="measure how long a real cluster takes to become ready")
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    parser.add_argument("--one", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.one:
        print(json.dumps(asyncio.run(rounds(args.nodes))))
        return
    samples: dict[str, list[tuple[float, float]]] = {kind: [] for kind in KINDS}
    for _ in range(args.rounds):
        for forks in ("0", "1"):
            command = [sys.executable, __file__, "--one", "--nodes", str(args.nodes)]
            environment = {**os.environ, "KCONTROLLER_FORKS": forks}
            result = subprocess.run(command, env=environment, capture_output=True, text=True, check=True)
            for kind, results in json.loads(result.stdout).items():
                samples[kind].append(results)
    rows = [
        {
            "kind": kind,
            "ready_s": statistics.median(s for s, _ in results),
            "cpu_s": statistics.median(c for _, c in results),
        }
        for kind, results in samples.items()
    ]
    if args.json:
        print(json.dumps({"nodes": args.nodes, "load": os.getloadavg()[0], "rows": rows}))
        return
    print(
        f"{args.nodes} nodes, {args.rounds} rounds, load {os.getloadavg()[0]:.1f}\n\n{'':<8}{'ready s':>8}{'CPU s':>8}"
    )
    for row in rows:
        print(f"{row['kind']:<8}{row['ready_s']:>8.2f}{row['cpu_s']:>8.2f}")


if __name__ == "__main__":
    main()
