"""Compares the outages that a producer sees on `sim`, `process` and Kafka's brokers.

    python benchmarks/outages.py [--rounds 3] [--backends sim process kafka] [--out DIR] [--json]

One campaign has three nodes, one partition with three replicas, and a session timeout of 6 s. An idempotent producer sends
five records per second, with a timeout of 1 s. Five faults target a follower, and the same five then target the leader,
which may also be the controller. Each lasts 12 s, and starts 3 s after the cluster has converged from the previous one.

A round runs the campaign with one seed. The backends run side by side, because the real ones mostly wait. A cell is the
median and the range of the longest outage during its fault, from verdicts.json. A run that did not hold is an error.
"""

from __future__ import annotations

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

BACKENDS = {
    "sim": ("--backend", "sim"),
    "process": ("--backend", "process"),
    "kafka": ("--kafka-release", "3.9.1"),
}
FAULTS = {
    "kill": 'kind = "kill"',
    "pause": 'kind = "pause"',
    "isolation": 'kind = "partition"\nmode = "all"',
    "expiry": 'kind = "session_expiry"',
    "stop": 'kind = "graceful_stop"',
}
TARGETS = {"follower": "node:2", "leader": "leader-of:orders-0"}
"""The follower comes first, while node 0 is still the leader."""
CLOSE_S = 2.0
"""A median within this distance of Kafka's counts as agreeing."""
CAMPAIGN = """\
[campaign]
name = "outages"
duration_s = 150

[cluster]
nodes = 3
session_timeout_ms = 6000
config = { "auto.leader.rebalance.enable" = false }

[[topics]]
name = "orders"
replicas = [[0, 1, 2]]

[[workload]]
kind = "produce"
idempotent = true
timeout_s = 1
rate = 5
ready_s = 60
"""
FAULT = """
[[faults]]
id = "{id}"
{keys}
target = "{target}"
{trigger}
duration_s = 12
"""

Outages = dict[str, list[float]]
"""For each fault's id, the seconds in each round."""


def build_campaign() -> str:
    text = CAMPAIGN
    trigger = "at_s = 10"
    for role, target in TARGETS.items():
        for name, keys in FAULTS.items():
            fault = f"{name}-{role}"
            text += FAULT.format(id=fault, keys=keys, target=target, trigger=trigger)
            trigger = f'when = "converged:{fault}"\nafter_ms = 3000'
    return text


def measure(campaign: Path, backend: str, rounds: int, out: Path) -> Outages:
    command = [Path(sys.executable).with_name("kcontroller"), "campaign", "run", campaign, *BACKENDS[backend]]
    command += ["--seeds", f"1..{rounds}", "--out", out]
    earlier = set(out.glob("outages/*/verdicts.json"))
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        sys.exit(f"{backend}: status {result.returncode}\n{result.stdout}\n{result.stderr}")
    return read_outages(sorted(set(out.glob("outages/*/verdicts.json")) - earlier))


def read_outages(paths: list[Path]) -> Outages:
    outages: Outages = {}
    for path in paths:
        for entry in json.loads(path.read_text())["outages"]["longest"]:
            if entry["fault"] is None:
                continue
            if entry["outage_us"] is None:
                sys.exit(f"{path}: the outage during {entry['fault']} was not measured")
            outages.setdefault(entry["fault"], []).append(entry["outage_us"] / 1e6)
    return outages


def format_cell(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.1f} ({min(seconds):.1f} to {max(seconds):.1f})"


def print_table(measured: dict[str, Outages]) -> None:
    print(f"{'outage in seconds':<20}" + "".join(f"{backend:>22}" for backend in measured))
    for name in FAULTS:
        for role in TARGETS:
            fault = f"{name}-{role}"
            print(f"{fault:<20}" + "".join(f"{format_cell(outages[fault]):>22}" for outages in measured.values()))


def print_agreement(measured: dict[str, Outages]) -> None:
    kafka = measured["kafka"]
    for backend, outages in measured.items():
        if backend == "kafka":
            continue
        distances = [abs(statistics.median(outages[fault]) - statistics.median(kafka[fault])) for fault in kafka]
        close = sum(distance <= CLOSE_S for distance in distances)
        print(f"{backend}: {close} of {len(distances)} medians are within {CLOSE_S:g} s of Kafka's")


def main() -> None:
    parser = argparse.ArgumentParser(description="compare a producer's outages on the built-in brokers and on Kafka")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--backends", nargs="+", choices=BACKENDS, default=list(BACKENDS))
    parser.add_argument("--out", type=Path, metavar="DIR", help="keep the run directories here")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, ThreadPoolExecutor() as pool:
        campaign = Path(directory, "outages.toml")
        campaign.write_text(build_campaign())
        out = args.out or Path(directory)
        runs = {name: pool.submit(measure, campaign, name, args.rounds, out / name) for name in args.backends}
        measured = {name: run.result() for name, run in runs.items()}
    load = os.getloadavg()[2]
    if args.json:
        print(json.dumps({"rounds": args.rounds, "load": load, "outages_s": measured}))
        return
    print(f"rounds {args.rounds}, load {load:.1f} in the last 15 minutes\n")
    print_table(measured)
    if "kafka" in measured:
        print_agreement(measured)


if __name__ == "__main__":
    main()
