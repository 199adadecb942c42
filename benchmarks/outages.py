"""Compares the outages of the manual's producer on `sim` with those of default clients on Kafka 3.9.1.

    python benchmarks/outages.py [--rounds 3] [--backends sim kafka] [--out DIR] [--json]

The brokers have Kafka's session timeout of 18 s. Each client sends two records per second to its own partition with
three replicas. On Kafka, the clients are Kafka's Java producer and librdkafka, with default settings. `java`
sends asynchronously, and `java-get` calls `send().get()`. It needs a JDK.

Six faults of 90 s follow each other. First, the other brokers are paused so that node 3 becomes the controller. Before
each fault, a preferred election restores the leaders. A session's expiry depends on the time since its last ping, so
each round starts its faults at another point of the ping interval. The rounds run side by side, as they mostly wait.

A cell is the median and the range of the longest outage during its fault. A run that did not hold is an error.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import shlex
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, applied_faults
from kcontroller_chaos.evaluation.recovery import elections
from kcontroller_chaos.history.read import History, read_history
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars

ROOT = Path(__file__).resolve().parents[1]
CLIENT_SOURCES = ROOT / "benchmarks/clients"
RELEASE = "3.9.1"
BACKENDS = {"sim": ("--backend", "sim"), "kafka": ("--kafka-release", RELEASE)}
CLIENTS = {"sim": ("sim",), "kafka": ("java", "java-get", "librdkafka")}
CONTROLLER = 3
REPLICAS = {"plain": [0, 1, 2], "controller": [CONTROLLER, 0, 1]}
"""Each client has a topic for each of these."""
PING_INTERVAL_MS = 6000
QUIET_MS = 12_000


class Fault(NamedTuple):
    keys: str
    node: int
    topic: str = "plain"


FAULTS = {
    "paused-leader": Fault('kind = "pause"', 0),
    "isolated-leader": Fault('kind = "partition"\nmode = "all"', 0),
    "leader-without-zookeeper": Fault('kind = "partition"\nmode = "zookeeper"', 0),
    "paused-follower": Fault('kind = "pause"', 2),
    "killed-leader": Fault('kind = "kill"', 0),
    "paused-leader-and-controller": Fault('kind = "pause"', CONTROLLER, "controller"),
}
CAMPAIGN = """\
[campaign]
name = "outages"
duration_s = 120
overtime_s = 900

[cluster]
nodes = 4
racks = { 0 = "a", 1 = "a", 2 = "a", 3 = "b" }
session_timeout_ms = 18000

[[faults]]
id = "choose-controller"
kind = "pause"
target = "rack:a"
at_s = 1
duration_s = 25
"""
TOPIC = """
[[topics]]
name = "{name}"
replicas = [{replicas}]
"""
PRODUCER = """
[[workload]]
kind = "produce"
topic = "{topic}"
idempotent = true
request_timeout_s = 30
rate = 2
ready_s = 30
"""
COMMAND = """
[[workload]]
kind = "command"
command = {command}
ready = 'log:"ok"'
ready_s = 180
"""
FAULT = """
[[workload]]
kind = "admin"
action = "elect_preferred"
when = "converged:{previous}"

[[faults]]
id = "{name}"
{fault.keys}
target = "node:{fault.node}"
when = "converged:{previous}"
after_ms = {after_ms}
duration_s = 90
"""

Outages = dict[str, dict[str, list[float]]]
"""Client -> fault -> the seconds in each round."""


def build_campaign(backend: str, after_ms: int) -> str:
    text = CAMPAIGN
    for client in CLIENTS[backend]:
        for role, replicas in REPLICAS.items():
            topic = f"{client}-{role}"
            text += TOPIC.format(name=topic, replicas=replicas) + build_workload(client, topic)
    previous = "choose-controller"
    for name, fault in FAULTS.items():
        text += FAULT.format(name=name, fault=fault, previous=previous, after_ms=after_ms)
        previous = name
    return text


def build_workload(client: str, topic: str) -> str:
    if client == "sim":
        return PRODUCER.format(topic=topic)
    if client in ("java", "java-get"):
        jars = asyncio.run(release_jars(RELEASE, KafkaJarPaths.of()))
        options = [
            "-Xmx128m",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-cp",
            f"{ROOT / 'benchmarks/clients'}:{jars}/*",
        ]
        program = ["java", *options, str(CLIENT_SOURCES / "DefaultProducer.java")]
    else:
        program = [sys.executable, str(ROOT / "docs/examples/outage/producer.py")]
    mode = " get" if client == "java-get" else ""
    return COMMAND.format(command=json.dumps(f"{shlex.join(program)} {{bootstrap}} {topic}{mode}"))


def run_round(campaign: str, backend: str, seed: int, out: Path) -> Path:
    """Returns the directory of the run."""
    out.mkdir(parents=True, exist_ok=True)
    file = out / f"outages-{seed}.toml"
    file.write_text(campaign)
    command = [Path(sys.executable).with_name("kcontroller"), "campaign", "run", file, *BACKENDS[backend]]
    command += ["--seeds", str(seed), "--out", out, "--json"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"{backend}: status {result.returncode}\n{result.stderr}")
    return Path(json.loads(result.stdout)["runs"][0]["directory"])


def add_outages(measured: Outages, run: Path, backend: str) -> None:
    history = read_history(run / "history")
    outages = analyse(history).outages
    assert outages is not None
    for period in applied_faults(history):
        if period.fault not in FAULTS:
            continue
        for client in CLIENTS[backend]:
            partition = f"{client}-{FAULTS[period.fault].topic}-0"
            check_roles(history, period, partition, run)
            own = [outage for outage in outages.outages if outage.partition == partition]
            lengths_us = [outage.length_us for outage in own if period in outages.faults_during(outage)]
            measured[client][period.fault].append(max(lengths_us, default=0) / 1e6)


def check_roles(history: History, period: FaultPeriod, partition: str, run: Path) -> None:
    """Exits unless the fault met the planned controller, leader and ISR."""
    replicas = REPLICAS[FAULTS[str(period.fault)].topic]
    controllers = [entry["node"] for entry in elections(history) if entry["elected_us"] < period.asked_us]
    changes = [change for change in facts_of(history).states if str(change.tp) == partition]
    state = [change.state for change in changes if change.write.t_us < period.asked_us][-1]
    assert state is not None
    if (controllers[-1], state.leader, set(state.isr)) != (CONTROLLER, replicas[0], set(replicas)):
        sys.exit(f"{run}: {period.fault} met the controller {controllers[-1]}, and {partition} had {state}")


def format_cell(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.1f} ({min(seconds):.1f} to {max(seconds):.1f})"


def print_table(measured: Outages) -> None:
    print(f"{'outage in seconds':<30}" + "".join(f"{client:>22}" for client in measured))
    for fault in FAULTS:
        print(f"{fault:<30}" + "".join(f"{format_cell(outages[fault]):>22}" for outages in measured.values()))


def main() -> None:
    parser = argparse.ArgumentParser(description="compare the outages on sim with those of default clients on Kafka")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--backends", nargs="+", choices=BACKENDS, default=list(BACKENDS))
    parser.add_argument("--out", type=Path, metavar="DIR", help="keep the run directories here")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()

    measured: Outages = defaultdict(lambda: defaultdict(list))
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor(args.rounds) as pool:
        for backend in args.backends:
            out = (args.out or Path(directory)) / backend
            rounds = []
            for number in range(args.rounds):
                campaign = build_campaign(backend, QUIET_MS + number * PING_INTERVAL_MS // args.rounds)
                rounds.append(pool.submit(run_round, campaign, backend, number + 1, out))
            for finished in rounds:
                add_outages(measured, finished.result(), backend)

    load = os.getloadavg()[1]
    if args.json:
        print(json.dumps({"rounds": args.rounds, "load": load, "outages_s": measured}))
        return
    print(f"rounds {args.rounds}, load {load:.1f} in the last 5 minutes\n")
    print_table(measured)


if __name__ == "__main__":
    main()
