"""Measures what `kill(node, end_session=True)` saves in a suite of failover tests.

    python benchmarks/end_session.py [--tests 20] [--backend process]

Each test starts three nodes with the default session timeout, creates a topic, kills the controller, waits for convergence
and calls `check()`. The suite runs once in each way. A time is that of the whole pytest process, with ZooKeeper's start.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

SUITE = """
import pytest

@pytest.mark.parametrize("number", range({tests}))
def test_failover(kcluster, number):
    kcluster.create_topic("orders", partitions=3, replication_factor=3)
    old = kcluster.controller
    kcluster.kill(old, end_session={end_session})
    kcluster.wait_for_controller(other_than=old)
    kcluster.wait_until_converged()
    kcluster.check()
"""


def measure(tests: int, backend: str, *, end_session: bool) -> float:
    """Returns the elapsed seconds of the suite."""
    command = [sys.executable, "-m", "pytest", "-qx", f"--kc-backend={backend}"]
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "test_suite.py").write_text(SUITE.format(tests=tests, end_session=end_session))
        start_s = os.times().elapsed
        result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
        elapsed_s = os.times().elapsed - start_s
    if f"{tests} passed" not in result.stdout or result.returncode:
        sys.exit(result.stdout + result.stderr)
    return elapsed_s


def main() -> None:
    parser = argparse.ArgumentParser(description="measure failover tests with and without end_session")
    parser.add_argument("--tests", type=int, default=20)
    parser.add_argument("--backend", default="process")
    args = parser.parse_args()
    ended_s = measure(args.tests, args.backend, end_session=True)
    default_s = measure(args.tests, args.backend, end_session=False)
    print(f"backend {args.backend}, {args.tests} tests, load {os.getloadavg()[0]:.1f}")
    print(f"default {default_s:.1f} s, end_session {ended_s:.1f} s, ratio {ended_s / default_s:.2f}")


if __name__ == "__main__":
    main()
