"""The whole suite again and again, until one is red or leaves something: a row for the log in benchmarks/README.md of each.

    make again TIMES=20 WORKERS=6

It looks for what is left by other means than `kcontroller gc`, which is among what is tested. Play it in a clone of its
own, with the variables of CONTRIBUTING.md, and let nobody else use Docker or start clusters meanwhile.
"""

from __future__ import annotations

import argparse
import os
import platform
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from xml.etree import ElementTree

import psutil

from pytest_kcontroller.cluster.timing import scaled

MARK = "KC_AGAIN"
"""In the environment of all that a play starts: tox passes on what begins so."""
END_S = 5.0
"""Supervisors and guards end after their owner."""


def left_by(command: Sequence[str], place: Path) -> tuple[int, list[str]]:
    """Its status, and the processes (so ports too), temporary files and things of Docker that outlive it. What it prints
    is `place`/output.log."""
    temporary, before = place / "t", _elsewhere()  # a short name: paths of sockets have a limit
    temporary.mkdir()
    with (place / "output.log").open("wb") as log:
        env = {**os.environ, MARK: str(place), "TMPDIR": str(temporary)}
        status = subprocess.run(command, env=env, stdout=log, stderr=log, check=False).returncode
    psutil.wait_procs(_marked(place), timeout=scaled(END_S))
    left = [f"process {one.pid} ({one.info['name']})" for one in _marked(place)]  # anew: one may have left a child
    # pytest keeps the files of its last runs on purpose, also one that a test has started.
    left += [f"file {path.name}" for path in sorted(temporary.iterdir()) if not path.match("pytest-of-*")]
    return status, left + sorted(_elsewhere() - before)


def _marked(place: Path) -> list[psutil.Process]:
    everybody = psutil.process_iter(["environ", "name"])
    return [one for one in everybody if (one.info["environ"] or {}).get(MARK) == str(place)]


def _elsewhere() -> set[str]:
    """A cluster goes to /tmp where a test's own TMPDIR is too long."""
    return {f"file {path}" for path in Path("/tmp").glob("kcontroller-*")} | _in_docker()


def _in_docker() -> set[str]:
    """That there is no answer counts as left, unless there was none before either."""
    kinds = {"container": "-aq", "network": "-q", "volume": "-q"}
    try:
        return {f"{kind} {name}" for kind, flag in kinds.items() for name in _said("docker", kind, "ls", flag).split()}
    except (OSError, subprocess.CalledProcessError):
        return {"whatever is in Docker, which does not answer"}


def _said(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def play(workers: int) -> bool:
    """Once, on the wheel; whether all was well. If not, what it printed and made is kept."""
    place, commit = Path(tempfile.mkdtemp()), _said("git", "describe", "--always", "--dirty")
    junit = place / "junit.xml"
    options = ("-n", str(workers), f"--junitxml={junit}", f"--basetemp={place / 'tests'}")
    status, left = left_by([sys.executable, "-m", "tox", "run", "-e", "tests", "--", *options], place)
    counts = ElementTree.parse(junit).getroot()[0].attrib if junit.exists() else {}
    tests, skipped, seconds = (float(counts.get(name, 0)) for name in ("tests", "skipped", "time"))
    red = "; ".join([*([f"status {status}"] if status else []), *(f"left: {one}" for one in left)])
    part = f" --part={named}" if (named := os.environ.get("KC_TEST_PART")) else ""
    how = f"`-n {workers}{part}`, Python {platform.python_version()}, {skipped:.0f} skipped"
    print(f"| {commit} | {how} | {tests:,.0f} | {red or 'none'} | {seconds:,.0f} |", flush=True)
    if red:
        print(f"see {place / 'output.log'}", file=sys.stderr)
    else:
        shutil.rmtree(place)
    return not red


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="the whole suite again and again")
    parser.add_argument("times", type=int)
    parser.add_argument("workers", type=int)
    args = parser.parse_args()
    sys.exit(not all(play(args.workers) for _ in range(args.times)))
