"""Measures how the CPU time of a suite grows with its tests, if they share a cluster and each calls `check()`.

    python benchmarks/shared_cluster.py [--backend sim] [--suites deleted kept faults] [--against REV] [--json]

Each test creates a topic of 6 partitions, writes records and checks the cluster. In `deleted` it then deletes the topic,
in `kept` it does not, and in `faults` it also restarts a node. The figures are the CPU seconds of pytest and the children
that it waits for, with start-up. 100 tests should take at most 12 times as much as 10.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from revisions import ROOT, environment_of, worktree
from unused_plugin import children_cpu_s

SUITES = ("deleted", "kept", "faults")
TESTS = """
import pytest


@pytest.mark.parametrize("number", range({count}))
def test_records_survive(kcluster_module, kc_names, number):
    cluster = kcluster_module
    topic = kc_names.topic("orders")
    cluster.create_topic(topic, partitions=6, replication_factor=3)
    cluster.produce(topic, ["a", "b", "c"])
    if {suite!r} == "faults":
        node = cluster.nodes[number % 3]
        cluster.stop(node)
        cluster.restart(node)
    cluster.wait_until_converged()
    cluster.check(nothing_lost=True)
    if {suite!r} != "kept":
        cluster.delete_topic(topic)
"""


def time_suite(tree: Path, backend: str, suite: str, count: int) -> float:
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "pytest.ini").write_text("[pytest]\n")
        Path(directory, "test_shared.py").write_text(TESTS.format(suite=suite, count=count))
        command = [sys.executable, "-m", "pytest", "-qx", f"--kc-backend={backend}"]
        started_s = children_cpu_s()
        result = subprocess.run(
            command, cwd=directory, env=environment_of(tree), capture_output=True, text=True, check=False
        )
        if result.returncode:
            raise SystemExit(result.stdout + result.stderr)
        return children_cpu_s() - started_s


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--backend", default="sim")
    parser.add_argument("--suites", nargs="+", choices=SUITES, default=SUITES)
    parser.add_argument("--tests", type=int, nargs=2, default=(10, 100), metavar=("FEW", "MANY"))
    parser.add_argument("--against", metavar="REV", help="also measure this revision of the repository")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()

    rows: dict[str, dict[str, float]] = {}
    with ExitStack() as stack:
        trees = {"now": ROOT}
        if args.against:
            trees["before"] = stack.enter_context(worktree(args.against))
        for tree in trees.values():
            time_suite(tree, args.backend, "deleted", 1)  # writes the bytecode
        for suite in args.suites:
            for when, tree in trees.items():
                few_s, many_s = (time_suite(tree, args.backend, suite, count) for count in args.tests)
                rows[f"{suite}, {when}"] = {"few_cpu_s": few_s, "many_cpu_s": many_s, "ratio": many_s / few_s}

    if args.json:
        print(json.dumps(rows))
        return
    print(f"{'':<18}" + "".join(f"{count:>6} tests" for count in args.tests) + f"{'ratio':>12}")
    for name, row in rows.items():
        print(f"{name:<18}" + "".join(f"{value:>12.1f}" for value in row.values()))


if __name__ == "__main__":
    main()
