"""Measures the CPU time that the client relay costs on Kafka 4.

    python benchmarks/client_relay.py [--rounds 3] [--against 2.1.0]

First, an ordinary test without faults on requests runs in turns with this tree and with an earlier release. The CPU time
of all its processes should be at most 1.1 times as much. Then one test sends small requests and megabytes, and reads the
CPU time of the proxy's process and of the relay's.
"""

from __future__ import annotations

import argparse
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from revisions import ROOT, environment_of, worktree

HEAD = """
import psutil
import pytest
from confluent_kafka import Consumer, Producer

pytestmark = pytest.mark.kcontroller(
    backend="kafka", kafka_release="4.4.0", nodes=1, config={"offsets.topic.num.partitions": 1}
)

def produce(kcluster, topic, count, size):
    producer = Producer(kcluster.client_config() | {"linger.ms": 0})
    for number in range(count):
        producer.produce(topic, str(number).ljust(size))
        producer.flush()

def consume(kcluster, topic, count):
    consumer = Consumer(kcluster.client_config() | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while count:
        count -= len(consumer.consume(min(count, 10), 60))
    consumer.close()
"""
ORDINARY = """
def test_it(kcluster):
    kcluster.create_topic("orders")
    produce(kcluster, "orders", 1000, 100)
    consume(kcluster, "orders", 1000)
    kcluster.check()
    processes = [psutil.Process(), *psutil.Process().children(recursive=True)]
    print("=", sum(sum(process.cpu_times()[:4]) for process in processes))
"""
COSTS = """
def cpu_s(module):
    processes = [child for child in psutil.Process().children(recursive=True) if module in " ".join(child.cmdline())]
    return sum(sum(process.cpu_times()[:2]) for process in processes)

def report(name, units, work):
    modules = ("infra.toxiproxy", "infra.kafka_relay")
    before = [cpu_s(module) for module in modules]
    work()
    proxy, relay = ((cpu_s(module) - start) / units * 1000 for module, start in zip(modules, before))
    print(f"= {name}: proxy {proxy:.3f} ms, relay {relay:.3f} ms, ratio {relay / proxy:.2f}")

def test_it(kcluster):
    kcluster.create_topic("small")
    kcluster.create_topic("large")
    report("small Produce request", 10_000, lambda: produce(kcluster, "small", 10_000, 100))
    report("MB produced", 450, lambda: produce(kcluster, "large", 500, 900_000))
    report("MB fetched", 450, lambda: consume(kcluster, "large", 500))
"""


def run_test(tree: Path, test: str) -> list[str]:
    """Returns what the test printed after `= `."""
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "test_it.py").write_text(HEAD + test, encoding="utf-8")
        command = [sys.executable, "-m", "pytest", "-qs", f"--basetemp={directory}/base"]
        output = subprocess.check_output(command, cwd=directory, env=environment_of(tree), text=True)
    return [line.removeprefix("= ") for line in output.splitlines() if line.startswith("= ")]


def ordinary_cpu_s(tree: Path) -> float:
    (seconds,) = run_test(tree, ORDINARY)
    return float(seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description="measure the CPU time that the client relay costs")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--against", default="2.1.0", metavar="REV", help="a revision without the relay")
    args = parser.parse_args()
    with worktree(args.against) as earlier:
        for tree in (earlier, ROOT):
            ordinary_cpu_s(tree)  # fills the caches
        rounds = [(ordinary_cpu_s(earlier), ordinary_cpu_s(ROOT)) for _ in range(args.rounds)]
    for before_s, now_s in rounds:
        print(f"ordinary test: {before_s:.1f} s with {args.against}, {now_s:.1f} s now")
    print(f"median ratio: {statistics.median(now_s / before_s for before_s, now_s in rounds):.2f}")
    print("\n".join(run_test(ROOT, COSTS)))


if __name__ == "__main__":
    main()
