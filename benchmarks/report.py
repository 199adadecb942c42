"""Measures `kcontroller report`: start-up, 10,000 and 100,000 runs, the store, and DuckDB on the same tables.

    python benchmarks/report.py [--only SECTION ...] [--cache DIR] [--rounds 3] [--against REVISION] [--json]

    small        3 runs, against a bare Spark session that runs one query and writes one Parquet file; with the
                 Spark jobs and py4j calls of each, counted in a separate call
    cached       3 runs with a written class cache, against `--against`; KCONTROLLER_JAVA selects the Java
    directories  10,000 run directories, against release 0.2.0 or `--against`, on runs that it created
    shards       10,000 and 100,000 runs in shard summaries
    store        adding 100 runs to a store of 100,000, against a report on those 100 alone
    duckdb       the same SQL aggregates in Spark and DuckDB, on the tables of 100,000 runs

The inputs are copies of 100 real simulated runs of explore.toml. Each copy has its own id, seed and time, and every 500
runs are one night with its own commit. `--cache` keeps the inputs for later calls. They need about 1 GB.

Every command runs in a new process. CPU seconds include all its descendants. Driver memory is the peak resident memory
of the Python process and the JVM together; in local mode, that JVM also runs the tasks. Short commands are repeated
`--rounds` times, in turns, and the medians are printed.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import psutil
from revisions import ROOT, environment_of, worktree

from kcontroller_chaos.history.shard_summary import SUFFIX, SummaryWriter, has_passed
from kcontroller_reports.spark.session import ARCHIVE_AFTER_REPORTS

RELEASE = "0.2.0"
RUNS_PER_NIGHT = 500
SAMPLE_EVERY_S = 0.1
KCONTROLLER = [sys.executable, "-P", "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
Figures = dict[str, float]
Results = dict[str, Figures]

_QUERY = 'spark.range(1000).selectExpr("id % 3 as k").groupBy("k").count().coalesce(1).write.parquet(sys.argv[1])'
BARE_SESSIONS = {
    "bare session, Spark's defaults": f"""
import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.master("local[*]").getOrCreate()
{_QUERY}
spark.stop()""",
    "bare session, the report's settings": f"""
import sys
from kcontroller_reports.spark.session import spark_session
with spark_session() as spark:
    {_QUERY}""",
}

# Precedes a program, and prints its counts when it stops Spark.
_COUNTING = """
import itertools, json
from py4j.clientserver import ClientServerConnection
from pyspark.sql import SparkSession
calls, send, stop = itertools.count(), ClientServerConnection.send_command, SparkSession.stop
def counted_send(self, command):
    next(calls)
    return send(self, command)
def counted_stop(self):
    counts = {"py4j_calls": next(calls), "spark_jobs": self._jsc.sc().dagScheduler().numTotalJobs()}
    print("counts:", json.dumps(counts))
    stop(self)
ClientServerConnection.send_command, SparkSession.stop = counted_send, counted_stop
"""

_PERCENTILE = "percentile_disc({}) within group (order by recovery_us)"
AGGREGATES = [
    "select setup, verdict, count(*), sum(duration_us) from runs group by all",
    f"""select setup, kind, mode, count(*), {_PERCENTILE.format(0.5)}, {_PERCENTILE.format(0.95)}, max(recovery_us)
        from faults where recovery_us is not null group by setup, kind, mode""",
    "select setup, kind, mode, count(*), count(applied_us), count(observed_us), count(healed_us) from faults group by all",
    "select setup, invariant, verdict, count(*), sum(checks) from invariants group by all",
]
_ENGINE = """
import json, sys, time
tables, queries = sys.argv[1], json.loads(sys.argv[2])
{connect}
    for name in ("runs", "faults", "invariants"):
        engine.sql(f"create temporary view {{name}} as select * from {table}")
    started_s = time.perf_counter()
    rows = [[list(row) for row in engine.sql(query).{fetch}()] for query in queries]
    print(json.dumps({{"query_s": time.perf_counter() - started_s, "rows": rows}}))"""
ENGINES = {
    "Spark": _ENGINE.format(
        connect="from kcontroller_reports.spark.session import spark_session\n"
        "from kcontroller_reports.spark.tuning import tune\n"
        "with spark_session() as engine:\n"
        "    tune(engine, int(sys.argv[3]))",
        table="parquet.`{tables}/{name}.parquet`",
        fetch="collect",
    ),
    "DuckDB": _ENGINE.format(
        connect="import duckdb\nwith duckdb.connect() as engine:", table="'{tables}/{name}.parquet'", fetch="fetchall"
    ),
}


def _now_s() -> float:
    return time.perf_counter()  # noqa: TID251 - the benchmark measures real time


def measure(command: Sequence[object], env: dict[str, str] | None = None) -> tuple[Figures, str]:
    """Runs a command until its last descendant has exited. Returns its figures and its output."""
    # Sampling sees processes that no parent waits for, such as Spark's Python workers and a bare session's JVM.
    cpu_s: dict[psutil.Process, float] = {}
    driver_bytes, wall_s = 0, None
    with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
        started_s, waited_s = _now_s(), sum(os.times()[2:4])
        root = psutil.Popen(list(map(str, command)), env=env, stdout=output, stderr=errors)
        alive = {psutil.Process(root.pid)}
        while alive:
            with suppress(psutil.NoSuchProcess):
                alive.update(root.children(recursive=True))
            resident = 0
            for process in list(alive):
                try:
                    cpu_s[process] = sum(process.cpu_times()[:2])
                    if process.status() == psutil.STATUS_ZOMBIE:
                        alive.remove(process)
                    elif process.pid == root.pid or process.name() == "java":
                        resident += process.memory_info().rss
                except psutil.NoSuchProcess:
                    alive.discard(process)
            driver_bytes = max(driver_bytes, resident)
            if wall_s is None and all(process.pid != root.pid for process in alive):
                wall_s = _now_s() - started_s
            time.sleep(SAMPLE_EVERY_S)  # noqa: TID251 - the sampling interval
        status = root.wait()
        output.seek(0)
        errors.seek(0)
        if status not in (0, 4):  # the copied runs are no complete night
            sys.exit(f"a measured command exited with status {status}:\n{errors.read()[-3000:]}")
        total_s = max(sum(cpu_s.values()), sum(os.times()[2:4]) - waited_s)
        return {"wall_s": wall_s or 0.0, "cpu_s": total_s, "driver_mb": driver_bytes / 1e6}, output.read()


def count_calls(program: str, *arguments: object) -> Figures:
    """Runs a Python program, and returns its numbers of py4j calls and Spark jobs."""
    _, output = measure([sys.executable, "-P", "-c", _COUNTING + program, *arguments], environment_of(ROOT))
    (line,) = (line for line in output.splitlines() if line.startswith("counts:"))
    counts: Figures = json.loads(line.removeprefix("counts:"))
    return counts


def copied_run(run: dict[str, Any], number: int) -> dict[str, Any]:
    """The run.json of copy `number`."""
    night, place = divmod(number, RUNS_PER_NIGHT)
    started = datetime.fromisoformat("2026-01-01T00:00:00Z") + timedelta(days=night, seconds=10 * place)
    ended = started + (datetime.fromisoformat(run["ended"]) - datetime.fromisoformat(run["started"]))
    times = {
        name: at.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        for name, at in (("started", started), ("ended", ended))
    }
    commit = hashlib.sha256(str(night).encode()).hexdigest()[:40]
    return {**run, **times, "run": f"{started:%Y%m%dT%H%M%S}-seed-{number}", "seed": number, "commit": commit}


class Inputs:
    """Creates each input on first use, in `cache`."""

    def __init__(self, cache: Path, real: int) -> None:
        self.cache, self.real = cache / f"from-{real}-runs", real

    def _cached(self, name: str, create: Callable[[Path], None]) -> Path:
        done, partial = self.cache / name, self.cache / f"{name}.partial"
        if not done.exists():
            print(f"creating {done}", file=sys.stderr)
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir(parents=True)
            create(partial)
            partial.rename(done)
        return done

    def real_runs(self, tree: Path) -> list[Path]:
        """Runs made by the code in `tree`."""

        def create(out: Path) -> None:
            options = ["--backend", "sim", "--seeds", f"1..{self.real}", "--jobs", "2", "-o", str(out)]
            command = [*KCONTROLLER, "campaign", "run", str(tree / "chaos/campaigns/explore.toml"), *options]
            status = subprocess.run(
                command, cwd=tree, env=environment_of(tree), stdout=subprocess.DEVNULL, check=False
            ).returncode
            if len(list(out.glob("*/*/verdicts.json"))) != self.real:  # a run that does not hold is a valid input
                sys.exit(f"the campaign did not finish {self.real} runs (exit status {status})")

        return sorted(self._cached(f"real-{_label(tree)}", create).glob("*/*/"))

    def directories(self, count: int, tree: Path = ROOT) -> Path:
        """Run directories in which every file but run.json is a hard link."""

        def create(out: Path) -> None:
            originals = self.real_runs(tree)
            for number in range(count):
                original = originals[number % len(originals)]
                run = copied_run(json.loads((original / "run.json").read_text()), number)
                copy = out / "explore" / run["run"]
                shutil.copytree(original, copy, copy_function=os.link, ignore=shutil.ignore_patterns("run.json"))
                (copy / "run.json").write_text(json.dumps(run, indent=1))

        return self._cached(f"directories-{count}-{_label(tree)}", create)

    def shards(self, count: int, first: int = 0) -> Path:
        """One shard summary per night."""

        def create(out: Path) -> None:
            documents = [
                [json.loads((run / name).read_text()) for name in ("run.json", "verdicts.json")]
                for run in self.real_runs(ROOT)
            ]
            passing = [(run, verdicts) for run, verdicts in documents if has_passed(verdicts)]
            for start in range(first, first + count, RUNS_PER_NIGHT):
                with SummaryWriter(out / f"from-{start:06}{SUFFIX}") as writer:
                    for number in range(start, min(start + RUNS_PER_NIGHT, first + count)):
                        original, verdicts = passing[number % len(passing)]
                        run = copied_run(original, number)
                        writer.add(f"explore/{run['run']}", run, verdicts)

        return self._cached(f"shards-{count}-from-{first}", create)


def _label(tree: Path) -> str:
    if tree == ROOT:
        return "current"
    return subprocess.check_output(["git", "-C", str(tree), "rev-parse", "--short=10", "HEAD"], text=True).strip()


class Benchmark:
    """Each section yields rows: the figures of a command, or a ratio."""

    def __init__(self, args: argparse.Namespace, work: Path) -> None:
        self.args, self.work = args, work
        self.inputs = Inputs((args.cache or work / "inputs").absolute(), args.real)

    def report(self, runs: Path, *options: object, tree: Path = ROOT) -> Figures:
        out = self.work / f"report-{runs.name}"
        shutil.rmtree(out, ignore_errors=True)
        figures, _ = measure([*KCONTROLLER, "report", runs, "-o", out, *options], environment_of(tree))
        return {**figures, "page_mb": (out / "report.html").stat().st_size / 1e6}

    def warm_up(self, tree: Path = ROOT) -> None:
        """Lets the report cache Spark's classes, as it does after its first few calls on a machine."""
        for _ in range(self.args.warm_up):
            self.report(self.inputs.directories(3, tree), tree=tree)

    def small(self) -> Iterator[tuple[str, Figures]]:
        def bare(program: str) -> Figures:
            with tempfile.TemporaryDirectory() as out:
                env = {**environment_of(ROOT), "SPARK_LOCAL_IP": "127.0.0.1"}
                return measure([sys.executable, "-c", program, Path(out, "counts")], env)[0]

        rounds = [
            [self.report(self.inputs.directories(3)), *map(bare, BARE_SESSIONS.values())]
            for _ in range(self.args.rounds)
        ]
        report, *sessions = _medians(rounds)
        yield "3 runs", report
        for name, session in zip(BARE_SESSIONS, sessions, strict=True):
            yield name, session
            yield f"ratio: 3 runs / {name}", _ratio(report, session)
        with tempfile.TemporaryDirectory() as out:
            arguments = ("report", self.inputs.directories(3), "-o", Path(out, "report"))
            yield "counts: 3 runs", count_calls(KCONTROLLER[-1], *arguments)
            name = "bare session, the report's settings"
            yield f"counts: {name}", count_calls(BARE_SESSIONS[name], Path(out, "counts"))

    def cached(self) -> Iterator[tuple[str, Figures]]:
        against = self.args.against
        with worktree(against) as tree:
            runs = self.inputs.directories(3, tree)
            self.warm_up(tree)
            rounds = [[self.report(runs, tree=tree), self.report(runs)] for _ in range(self.args.rounds)]
        release, current = _medians(rounds)
        yield f"3 runs, {against}", release
        yield "3 runs, current", current
        yield f"ratio: 3 runs, current / {against}", _ratio(current, release)

    def directories(self) -> Iterator[tuple[str, Figures]]:
        count, against = self.args.directories, self.args.against
        with worktree(against) as tree:
            runs = self.inputs.directories(count, tree)
            self.warm_up(tree)
            release = self.report(runs, tree=tree)
        yield f"{count:,} directories, {against}", release
        current = self.report(runs)
        yield f"{count:,} directories, current", current
        yield f"ratio: current / {against}", _ratio(current, release)
        yield f"{count:,} directories of the current schema", self.report(self.inputs.directories(count))

    def shards(self) -> Iterator[tuple[str, Figures]]:
        count = self.args.packed
        tenth = self.report(self.inputs.shards(count // 10))
        yield f"{count // 10:,} packed runs", tenth
        whole = self.report(self.inputs.shards(count))
        yield f"{count:,} packed runs", whole
        yield "ratio: ten times the runs", _ratio(whole, tenth)

    def store(self) -> Iterator[tuple[str, Figures]]:
        count, added, store = self.args.packed, self.args.added, self.work / "store"
        figures = self.report(self.inputs.shards(count), "--store", store)
        size = sum(file.stat().st_size for file in store.rglob("*.parquet"))
        yield f"{count:,} packed runs into a new store", {**figures, "store_mb": size / 1e6}
        nights = [self.inputs.shards(added, count + number * RUNS_PER_NIGHT) for number in range(self.args.rounds)]
        alone, adding = _medians([[self.report(runs), self.report(runs, "--store", store)] for runs in nights])
        yield f"{added} runs alone", alone
        yield f"{added} runs added to the store", adding
        yield "ratio: added / alone", _ratio(adding, alone)

    def duckdb(self) -> Iterator[tuple[str, Figures]]:
        runs = self.inputs.shards(self.args.packed)
        tables = self.work / f"report-{runs.name}" / "tables"
        if not tables.exists():
            self.report(runs)
        figures, answers = {}, {}
        for name, program in ENGINES.items():
            measured, output = measure(
                [sys.executable, "-c", program, tables, json.dumps(AGGREGATES), self.args.packed]
            )
            printed = json.loads(output.splitlines()[-1])
            figures[name] = {**measured, "query_s": printed["query_s"]}
            answers[name] = [set(map(tuple, rows)) for rows in printed["rows"]]
            yield f"aggregates in {name}", figures[name]
        if answers["Spark"] != answers["DuckDB"]:
            sys.exit("Spark and DuckDB computed different aggregates")
        yield "ratio: Spark / DuckDB", _ratio(figures["Spark"], figures["DuckDB"])


SECTIONS = ("small", "cached", "directories", "shards", "store", "duckdb")


def _medians(rounds: Sequence[Sequence[Figures]]) -> list[Figures]:
    """The median figures of each command over all rounds."""
    return [
        {key: statistics.median(figures[key] for figures in command) for key in command[0]}
        for command in zip(*rounds, strict=True)
    ]


def _ratio(figures: Figures, base: Figures) -> Figures:
    return {key.removesuffix("_s"): figures[key] / base[key] for key in figures if key.endswith("_s")}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=SECTIONS, default=SECTIONS, help="the sections to measure")
    parser.add_argument("--cache", type=Path, help="directory that keeps the inputs")
    parser.add_argument("--prepare", action="store_true", help="only create the inputs in --cache")
    parser.add_argument(
        "--against", default=RELEASE, metavar="REVISION", help="the baseline of `cached` and `directories`"
    )
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--warm-up", type=int, default=ARCHIVE_AFTER_REPORTS + 1, help="number of unmeasured reports")
    parser.add_argument("--real", type=int, default=100, help="number of real runs")
    parser.add_argument("--directories", type=int, default=10_000, help="number of run directories")
    parser.add_argument("--packed", type=int, default=100_000, help="number of runs in shard summaries")
    parser.add_argument("--added", type=int, default=100, help="number of runs to add to the store")
    parser.add_argument("--json", action="store_true")
    args = parser.parse_args()
    if args.prepare and args.cache is None:
        parser.error("--prepare needs --cache")
    results: Results = {}
    with tempfile.TemporaryDirectory() as work:
        benchmark = Benchmark(args, Path(work))
        if args.prepare:
            with worktree(args.against) as release:
                for tree in (ROOT, release):
                    benchmark.inputs.directories(args.directories, tree)
            benchmark.inputs.shards(args.packed // 10)
            benchmark.inputs.shards(args.packed)
            return
        benchmark.warm_up()
        for section in args.only:
            for name, figures in getattr(benchmark, section)():
                results[name] = figures
                if not args.json:
                    print(f"{name:<54}", *(f"{key} {value:<8.2f}" for key, value in figures.items()), flush=True)
    if args.json:
        print(json.dumps(results))


if __name__ == "__main__":
    main()
