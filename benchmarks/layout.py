"""Measures the cost of simulating a cluster with a production-sized layout.

    python benchmarks/layout.py [--brokers 30] [--partitions 5000] [--topics 250] [--against TOPICS]
                                [--revision REVISION] [--keep] [--json]

Writes the output of `kafka-topics.sh --describe` for brokers in three racks, with three replicas per partition. The
campaign kills the controller, and then a whole rack. One seed runs and is evaluated in this process. Times are CPU
seconds, which depend less on background load. Memory is the peak resident size of the process.

`--against` also runs the same partitions in that many topics, in a new process, and reports the ratio of the CPU times.
`--revision` does the same for the same layout on an older revision.
"""

from __future__ import annotations

import argparse
import json
import resource
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from revisions import ROOT, measured_in, worktree

from kcontroller_chaos import backends
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.search import InProcessExecutor, RunSpec, run

FIRST_ID, RACKS = 1001, "abc"
CAMPAIGN = """
[campaign]
name = "layout"
duration_s = 20

[cluster]
layout = "describe.txt"
racks = {{ {racks} }}

[[faults]]
kind = "kill"
target = "controller"
at_s = 1
duration_s = 5

[[faults]]
kind = "kill"
target = "rack:a"
at_s = 10
duration_s = 5
"""


def main() -> None:
    parser = argparse.ArgumentParser(description="measure a simulated cluster with a large layout")
    for name, default in (("brokers", 30), ("partitions", 5000), ("topics", 250)):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help="default: %(default)s")
    parser.add_argument("--against", type=int, metavar="TOPICS", help="compare with this number of topics")
    parser.add_argument("--revision", help="compare with this revision")
    parser.add_argument("--keep", action="store_true", help="write a run directory, as `campaign run` does")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    args = parser.parse_args()
    if args.brokers < len(RACKS) or not all(
        1 <= n <= args.partitions for n in (args.topics, args.against) if n is not None
    ):
        parser.error(f"needs at least {len(RACKS)} brokers, one topic, and one partition per topic")
    with tempfile.TemporaryDirectory() as directory:
        folder = Path(directory)
        (folder / "describe.txt").write_text("".join(describe(args.brokers, args.partitions, args.topics)))
        racks = ", ".join(f'{FIRST_ID + n} = "{RACKS[n % len(RACKS)]}"' for n in range(args.brokers))
        (folder / "layout.toml").write_text(CAMPAIGN.format(racks=racks))
        results: dict[str, float] = {"brokers": args.brokers, "partitions": args.partitions, "topics": args.topics}
        results |= measure(folder, keep=args.keep)
    options = [f"--brokers={args.brokers}", f"--partitions={args.partitions}"]
    if args.keep:
        options.append("--keep")
    if args.revision is not None:
        with worktree(args.revision) as tree:
            older_s = measured_in(tree, __file__, *options, f"--topics={args.topics}")["run_cpu_s"]
        results |= {"revision_cpu_s": older_s, "revision_ratio": round(results["run_cpu_s"] / older_s, 2)}
    if args.against is not None:
        other_s = measured_in(ROOT, __file__, *options, f"--topics={args.against}")["run_cpu_s"]
        results |= {"against_cpu_s": other_s, "ratio": round(results["run_cpu_s"] / other_s, 2)}
    print(json.dumps(results) if args.json else "\n".join(f"{name:<20}{value:,}" for name, value in results.items()))


def describe(brokers: int, partitions: int, topics: int) -> Iterator[str]:
    for topic in range(topics):
        numbers = range(topic, partitions, topics)
        yield f"Topic: topic-{topic}\tPartitionCount: {len(numbers)}\tReplicationFactor: {len(RACKS)}\tConfigs: \n"
        for partition in range(len(numbers)):
            ids = [str(FIRST_ID + (topic + partition + n) % brokers) for n in range(len(RACKS))]
            replicas, name = ",".join(ids), f"Topic: topic-{topic}"
            yield f"\t{name}\tPartition: {partition}\tLeader: {ids[0]}\tReplicas: {replicas}\tIsr: {replicas}\n"


def measure(folder: Path, *, keep: bool) -> dict[str, float]:
    started = time.process_time()
    spec = RunSpec.from_file(folder / "layout.toml", backend=backends.simulated().name, keep=keep, out=folder / "runs")
    loaded = time.process_time()
    (summary,) = run(spec, [1], executor=InProcessExecutor())
    finished = time.process_time()
    if summary.verdict != Outcome.HELD:
        raise SystemExit(f"the verdict is {summary.verdict}: {summary.error or summary.violated or summary.parts}")
    return {
        "layout_kib": (folder / "describe.txt").stat().st_size // 1024,
        "campaign_kib": len(spec.campaign) // 1024,
        "load_cpu_s": round(loaded - started, 2),
        "run_cpu_s": round(finished - loaded, 2),
        "peak_mib": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024,
        "run_directory_mib": sum(file.stat().st_size for file in folder.glob("runs/**/*")) // 2**20,
    }


if __name__ == "__main__":
    main()
