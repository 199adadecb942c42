"""Measures one pytest process with a test on Kafka, in turns with an earlier release.

    python benchmarks/kafka_suite.py [--against 2.1.0] [--rounds 3] [--only JOB...]

The test creates a topic, writes 100 records, reads them with a consumer group, and calls `check()`. `manual` is the two
cases of the earlier release's application page, with the corrected service. `sim` is the first test of Getting started.

Each checkout has its own empty cache, but shares the downloaded jars. The first run with a release is printed as `cold`,
and the second, which writes the class archive, as `second`. The other figures are medians of the rounds after those.
CPU time is that of the whole process tree. pytest loads no other plugin.
"""

from __future__ import annotations

import argparse
import os
import re
import statistics
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from commands import Timed
from process_tree import time_tree
from revisions import ROOT, environment_of, worktree

from pytest_kcontroller.infra.cache import cache_directory

GROUP_TEST = """
import time

import pytest
from confluent_kafka import Consumer


@pytest.mark.kcontroller(backend="kafka", nodes={nodes}, kafka_release="{release}")
def test_a_group_reads_all_records(kcluster):
    began_s = time.monotonic()
    kcluster.create_topic("orders", partitions=3, replication_factor={nodes})
    kcluster.produce("orders", [str(number) for number in range(100)])
    consumer = Consumer(kcluster.client_config() | {{"group.id": "billing", "auto.offset.reset": "earliest"}})
    consumer.subscribe(["orders"])
    assert consumer.poll(60).value()
    print("first record after", time.monotonic() - began_s)
    assert len(consumer.consume(99, 60)) == 99
    consumer.close()
    kcluster.check()
"""
COMMIT = "            consumer.commit(order, asynchronous=False)\n"
WRITE = "            write_invoice(config, order)\n"


@dataclass(frozen=True, slots=True)
class Job:
    files: dict[str, str]
    release: str = ""
    arguments: tuple[str, ...] = ()


def example(page: Path, name: str) -> str:
    return page.read_text().partition(f'title="{name}"\n')[2].partition("```")[0]


def jobs_of(old_tree: Path) -> dict[str, Job]:
    jobs = {
        f"{release}x{nodes}": Job({"test_group.py": GROUP_TEST.format(release=release, nodes=nodes)}, release)
        for release in ("4.4.0", "3.9.1")
        for nodes in (1, 3)
    }
    (page,) = old_tree.glob("docs/1-manual/*kafka-application.md")
    service = example(page, "billing.py").replace(COMMIT + WRITE, WRITE + COMMIT)
    jobs["manual"] = Job({"billing.py": service, "test_billing.py": example(page, "test_billing.py")}, "3.9.1")
    (page,) = old_tree.glob("docs/1-manual/*getting-started.md")
    jobs["sim"] = Job({"test_leaders.py": example(page, "test_leaders.py")}, arguments=("--kc-backend=sim",))
    return jobs


def time_job(job: Job, tree: Path, scratch: Path) -> Timed:
    environment = environment_of(tree) | {
        "KCONTROLLER_CACHE": str(scratch / f"cache-{tree.name}"),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONPYCACHEPREFIX": str(scratch / "bytecode"),
    }
    environment.setdefault("KCONTROLLER_KAFKA_CACHE", f"{cache_directory()}/kafka")
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    command = [sys.executable, "-m", "pytest", "-qs", "-p", "pytest_kcontroller.pytest_plugin", *job.arguments]
    with tempfile.TemporaryDirectory() as folder:
        for name, text in job.files.items():
            Path(folder, name).write_text(text)
        return time_tree(command, Path(folder), environment)


def print_row(name: str, old: list[Timed], new: list[Timed]) -> None:
    figures = {
        "CPU": [[run.cpu_s for run in runs] for runs in (old, new)],
        "elapsed": [[run.elapsed_s for run in runs] for runs in (old, new)],
    }
    waits = [re.findall(r"first record after (\S+)", "".join(run.output for run in runs)) for runs in (old, new)]
    if all(waits):
        figures["first record"] = [list(map(float, texts)) for texts in waits]
    cells = []
    for label, values in figures.items():
        before_s, now_s = map(statistics.median, values)
        cells.append(f"{label} {before_s:.1f} to {now_s:.1f} s ({now_s / before_s:.2f})")
    print(f"{name:<16}{'; '.join(cells)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--against", metavar="REV", default="2.1.0")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", metavar="JOB", help="such as 4.4.0x1, 3.9.1x3, manual or sim")
    args = parser.parse_args()

    with worktree(args.against) as old_tree, tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        jobs = jobs_of(old_tree)
        for tree in (old_tree, ROOT):
            time_job(jobs["sim"], tree, scratch)  # writes most of the bytecode
        cached = {""}
        for name in args.only or jobs:
            job = jobs[name]
            if job.release not in cached:
                cached.add(job.release)
                cold = time_job(job, old_tree, scratch)
                print_row(f"{name} cold", [cold], [time_job(job, ROOT, scratch)])
                print_row(f"{name} second", [cold], [time_job(job, ROOT, scratch)])
            old = []
            new = []
            for _ in range(args.rounds):
                old.append(time_job(job, old_tree, scratch))
                new.append(time_job(job, ROOT, scratch))
            print_row(name, old, new)
    print(f"load {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main()
