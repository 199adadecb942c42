"""Measures how much a process's resident memory grows over many simulated runs.

    python benchmarks/memory.py [--runs 1000] [--warm-up 200] [--pytest] [--json]

Runs schedules of explore.toml in one worker process, as `kcontroller hunt` does. With `--pytest`, it runs a pytest
session of `kcluster` tests on the `sim` backend instead. The growth then includes the test reports that pytest keeps.
Memory is sampled after the warm-up and again after `--runs` further runs.
"""

from __future__ import annotations

import argparse
import contextlib
import io
import json
import os
import sys
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import psutil

from kcontroller_chaos.search import LocalExecutor, RunSpec

CAMPAIGN = Path(__file__).parents[1] / "chaos" / "campaigns" / "explore.toml"
TESTS = """\
import pytest

@pytest.mark.parametrize("number", range({count}))
def test_failover(kcluster, number):
    kcluster.create_topic("orders", partitions=6, replication_factor=3)
    old = kcluster.controller
    kcluster.kill(old)
    kcluster.wait_for_controller(other_than=old)
    kcluster.restart(old)
    kcluster.wait_until_converged()
"""


def run_schedules(count: int, after_run: Callable[[psutil.Process], None]) -> None:
    spec = RunSpec.from_file(CAMPAIGN, backend="sim", keep=False)
    with LocalExecutor() as executor:
        worker = None
        for _ in executor.run(replace(spec, seed=seed) for seed in range(1, count + 1)):
            children = psutil.Process().children()
            (current,) = (child for child in children if "kcontroller_chaos.search.worker" in child.cmdline())
            if worker not in (None, current):
                sys.exit("the executor replaced its worker, so the measurement is void")
            after_run(worker := current)


def run_tests(count: int, after_run: Callable[[psutil.Process], None]) -> None:
    import pytest

    class Plugin:
        def pytest_runtest_logfinish(self) -> None:
            after_run(psutil.Process())

    with tempfile.TemporaryDirectory() as directory, contextlib.redirect_stdout(io.StringIO()) as output:
        file = Path(directory, "test_memory.py")
        file.write_text(TESTS.format(count=count))
        isolation = [
            "-pno:cacheprovider",
            "-pno:asyncio",
            "-c",
            os.devnull,
            "--rootdir",
            directory,
            f"--basetemp={directory}/tmp",
        ]
        status = pytest.main([*isolation, "-q", "-x", "--kc-backend=sim", str(file)], plugins=[Plugin()])
    if status:
        sys.exit(f"{output.getvalue()}\npytest exited with status {int(status)}")


def main() -> None:
    parser = argparse.ArgumentParser(description="measure memory growth over many simulated runs")
    parser.add_argument(
        "--runs", type=int, default=1000, metavar="N", help="runs after the warm-up (default: %(default)s)"
    )
    parser.add_argument("--warm-up", type=int, default=200, metavar="N", help="warm-up runs (default: %(default)s)")
    parser.add_argument("--pytest", action="store_true", help="run kcluster tests instead of campaign schedules")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    if args.runs < 1 or args.warm_up < 1:
        parser.error("--runs and --warm-up must be at least 1")
    total, finished, samples_mb = args.warm_up + args.runs, 0, list[float]()

    def after_run(process: psutil.Process) -> None:
        nonlocal finished
        finished += 1
        if finished in (args.warm_up, total):
            samples_mb.append(process.memory_info().rss / 1e6)

    (run_tests if args.pytest else run_schedules)(total, after_run)
    warm_mb, end_mb = samples_mb
    unit, growth = "tests" if args.pytest else "schedules", 100 * (end_mb / warm_mb - 1)
    if args.json:
        counts = {"unit": unit, "warm_up": args.warm_up, "runs": args.runs}
        print(json.dumps(counts | {"warm_mb": warm_mb, "end_mb": end_mb, "growth_percent": growth}))
        return
    print(f"{f'after {args.warm_up:,} warm-up {unit}':<34}{warm_mb:7.1f} MB")
    print(f"{f'after {args.runs:,} more':<34}{end_mb:7.1f} MB")
    print(f"{'growth':<34}{growth:7.1f} %")


if __name__ == "__main__":
    main()
