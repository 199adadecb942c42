"""Compares the start-up time and CPU cost of this project's ZooKeeper servers with other test harnesses.

    python benchmarks/zookeepers.py [--rounds 5] [--image IMAGE] [--json]

    embedded    the JVM that the `zookeeper` fixture starts
    kazoo       kazoo's test harness (kazoo.testing), on the same jars
    Curator     TestingServer and TestingCluster in an already running JVM; needs Maven and a JDK
    container   IMAGE, which must already be present

Each starts one server and three servers, in a new process every time. The results are the median seconds until a client
has a session, and the median CPU seconds of all processes started for it.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import uuid
from pathlib import Path
from typing import Any, cast

import docker
import psutil
from kazoo.client import KazooClient

from pytest_kcontroller.infra.jvm.java import zookeeper_classpath
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble

HERE = Path(__file__).parent
MARK = "KC_BENCHMARK_START"
TIMEOUT_S = 120.0


def now_s() -> float:
    return time.perf_counter()  # noqa: TID251 - the benchmark measures real time


def cpu_s() -> float:
    """Returns the CPU seconds of all processes that have this measurement's marker in their environment."""
    total = 0.0
    for process in psutil.process_iter():
        try:
            if process.environ().get(MARK) == os.environ[MARK]:
                times = process.cpu_times()
                total += times.user + times.system
        except psutil.Error:
            continue
    return total


async def ensemble_start(servers: int, image: str | None) -> tuple[float, float]:
    client = docker.from_env() if image else None
    before = {container.id for container in client.containers.list()} if client else set()
    with tempfile.TemporaryDirectory() as directory:
        started = now_s()
        ensemble = await Ensemble.start(servers, image, Path(directory, "zookeeper"), logs=Path(directory))
        session(ensemble.connect_string)
        elapsed_s = now_s() - started
        used_cpu_s = cpu_s()
        if client:
            for container in client.containers.list():
                if container.id not in before:
                    used_cpu_s += (
                        cast(Any, container.stats(stream=False))["cpu_stats"]["cpu_usage"]["total_usage"] / 1e9
                    )
        await ensemble.stop()
    return elapsed_s, used_cpu_s


def session(connect_string: str) -> None:
    client = KazooClient(connect_string)
    client.start(TIMEOUT_S)
    client.stop()


def kazoo(servers: int) -> tuple[float, float]:
    os.environ |= {
        "ZOOKEEPER_CLASSPATH": zookeeper_classpath(),
        "ZOOKEEPER_VERSION": "3.9.0",
        "ZOOKEEPER_CLUSTER_SIZE": str(servers),
    }
    from kazoo.testing import KazooTestHarness  # reads these variables at import

    harness = KazooTestHarness()
    started = now_s()
    harness.setup_zookeeper()
    elapsed_s = now_s() - started
    used_cpu_s = cpu_s()
    harness.teardown_zookeeper()
    return elapsed_s, used_cpu_s


def curator(servers: int, classes: Path) -> tuple[float, float]:
    command = ["java", "-cp", f"{classes}:{classes}/*", "Start", str(servers)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as java:
        assert java.stdin and java.stdout
        elapsed_s = float(java.stdout.readline())
        used_cpu_s = cpu_s()
        java.stdin.close()
    return elapsed_s, used_cpu_s


def build_curator(to: Path) -> None:
    shutil.copytree(HERE / "curator", to, dirs_exist_ok=True)
    copy = "mvn --batch-mode --quiet dependency:copy-dependencies -DoutputDirectory=."
    for command in (copy.split(), ["javac", "-cp", "*", "Start.java"]):
        subprocess.run(command, cwd=to, check=True)


def time_start(kind: str, servers: int, image: str, classes: Path) -> tuple[float, float]:
    match kind:
        case "kazoo":
            return kazoo(servers)
        case "Curator":
            return curator(servers, classes)
        case "container":
            return asyncio.run(ensemble_start(servers, image))
        case _:
            return asyncio.run(ensemble_start(servers, None))


def main() -> None:
    parser = argparse.ArgumentParser(description="measure how long ZooKeeper takes to grant its first session")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--image", default="", help="ZooKeeper container image (default: skip containers)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    parser.add_argument("--one", nargs=3, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.one:
        kind, servers, classes = args.one
        print(json.dumps(time_start(kind, int(servers), args.image, Path(classes))))
        return
    kinds = ["embedded", "kazoo"]
    with tempfile.TemporaryDirectory() as classes:
        if shutil.which("mvn") and shutil.which("javac"):
            build_curator(Path(classes))
            kinds.append("Curator")
        if args.image:
            kinds.append("container")
        samples: dict[tuple[str, int], list[tuple[float, float]]] = {(k, n): [] for n in (1, 3) for k in kinds}
        for _ in range(args.rounds):
            for (kind, servers), runs in samples.items():
                command = [sys.executable, __file__, "--image", args.image, "--one", kind, str(servers), classes]
                environment = {**os.environ, MARK: uuid.uuid4().hex}
                with tempfile.TemporaryDirectory() as directory:  # kazoo's harness writes to the current directory
                    result = subprocess.run(
                        command, cwd=directory, env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
                    )
                if result.returncode:
                    sys.exit(f"{kind}, {servers} servers:\n{result.stderr}")
                runs.append(tuple(json.loads(result.stdout.splitlines()[-1])))
    rows = [
        {
            "kind": kind,
            "servers": servers,
            "ready_s": statistics.median(s for s, _ in runs),
            "cpu_s": statistics.median(c for _, c in runs),
        }
        for (kind, servers), runs in samples.items()
    ]
    if args.json:
        print(json.dumps({"load": os.getloadavg()[0], "rows": rows}))
        return
    print(f"{args.rounds} rounds, load {os.getloadavg()[0]:.1f}\n\n{'':<12}{'servers':>8}{'ready s':>9}{'CPU s':>8}")
    for row in rows:
        print(f"{row['kind']:<12}{row['servers']:>8}{row['ready_s']:>9.2f}{row['cpu_s']:>8.2f}")


if __name__ == "__main__":
    main()
