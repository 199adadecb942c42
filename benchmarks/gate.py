"""Measures a gate with default settings on a team's layout, and what a record costs on a wide topic.

    python benchmarks/gate.py [--against REVISION] [--only gate large wide]

`gate` is one seed on 12 brokers and 200 partitions, in topics of 20. One producer writes to all of them, and a leader is
killed for 45 s. `large` is the same file with 2,000 partitions. `wide` writes the same number of records to 8 and to 80
partitions on three brokers. CPU time includes the start of the command, and memory is the peak resident size.
"""

from __future__ import annotations

import argparse
import random  # noqa: TID251 - a fixed layout, outside any simulation
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from drain import Cost, cost_of, lowest
from revisions import ROOT, worktree

BROKERS = 12
PARTITIONS_PER_TOPIC = 20
ROUNDS = 3
GATE = """
[campaign]
name = "gate"
duration_s = 60

[cluster]
layout = "layout.txt"

[thresholds]
max_longest_outage_s = 40

[[workload]]
kind = "produce"

[[faults]]
kind = "kill"
target = "node:1"
at_s = 0
duration_s = 45
"""
RECORDS = """
campaign = {{ name = "records", duration_s = 6 }}
topics = [{{ name = "orders", partitions = {partitions}, replication_factor = 3 }}]
workload = [{{ kind = "produce", rate = {rate} }}]
faults = [{{ kind = "session_expiry", at_s = 5 }}]
"""


def describe(partitions: int) -> Iterator[str]:
    """Yields the output of kafka-topics. Each partition has a random broker of each of three racks."""
    draw = random.Random(1)
    for number in range(partitions):
        topic, partition = divmod(number, PARTITIONS_PER_TOPIC)
        if partition == 0:
            yield f"Topic: t{topic}\tPartitionCount: {PARTITIONS_PER_TOPIC}\tReplicationFactor: 3\tConfigs: \n"
        replicas = [draw.choice(range(rack, BROKERS + 1, 3)) for rack in draw.sample((1, 2, 3), 3)]
        ids = ",".join(map(str, replicas))
        yield f"\tTopic: t{topic}\tPartition: {partition}\tLeader: {replicas[0]}\tReplicas: {ids}\tIsr: {ids}\n"


def gate(folder: Path, partitions: int, tree: Path = ROOT) -> Cost:
    (folder / "layout.txt").write_text("".join(describe(partitions)))
    (folder / "gate.toml").write_text(GATE)
    return cost_of(folder / "gate.toml", tree)


def records(folder: Path, partitions: int) -> Cost:
    (folder / "records.toml").write_text(RECORDS.format(partitions=partitions, rate=160 / partitions))
    return cost_of(folder / "records.toml", ROOT)


def report(name: str, cost: Cost, base: Cost) -> None:
    ratio = cost.cpu_s / base.cpu_s
    print(
        f"{name}: {cost.cpu_s:.1f} and {base.cpu_s:.1f} CPU s, ratio {ratio:.3f}; {cost.peak_mib:,.0f} MiB", flush=True
    )


def main() -> None:
    parser = argparse.ArgumentParser(description="measure a gate on a team's layout, and records on a wide topic")
    parser.add_argument("--against", default="2.0.0", metavar="REVISION", help="for `gate`; default: %(default)s")
    parser.add_argument("--only", nargs="+", choices=("gate", "large", "wide"), default=("gate", "large", "wide"))
    args = parser.parse_args()

    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        if "wide" in args.only:
            rounds = [(records(folder, 80), records(folder, 8)) for _ in range(ROUNDS)]
            wide, narrow = (lowest(list(costs)) for costs in zip(*rounds, strict=True))
            report("80 partitions against 8", wide, narrow)
        if "gate" in args.only:
            earlier = stack.enter_context(worktree(args.against))
            report(f"200 partitions against {args.against}", gate(folder, 200), gate(folder, 200, earlier))
        if "large" in args.only:
            report("2,000 partitions against 200", gate(folder, 2000), gate(folder, 200))


if __name__ == "__main__":
    main()
