"""Finds and reads runs under local or shared POSIX paths: on the executors, or in the driver if there are few."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession

from kcontroller_reports.inputs import scan, walk
from kcontroller_reports.inputs.findings import MAX_REMARKS, Findings, SummaryFile, check_summary_name
from kcontroller_reports.inputs.frames import ddl, small_frame
from kcontroller_reports.inputs.run_files import RunFiles, read_partition

_FOUND = dict.fromkeys(walk.Found._fields, "string") | {"top": "int", "links": "int"}
_FILES = dict.fromkeys(RunFiles._fields, "string") | {"remarks": "array<string>"}
_RUNS_PER_TASK = 1000


@dataclass(frozen=True, slots=True)
class _FewRuns:
    spark: SparkSession
    runs: Sequence[walk.Found]

    def ids(self) -> DataFrame:
        return small_frame(self.spark, ([run.source] for run in self.runs), {"source": "string"})

    def texts(self, skip: DataFrame | None) -> DataFrame:
        known = set() if skip is None else {row[0] for row in skip.join(self.ids(), "source", "semi").collect()}
        runs = ((run.source, run.path, run.shown) for run in self.runs if run.source not in known)
        return small_frame(self.spark, read_partition(runs), _FILES)


@dataclass(frozen=True, slots=True)
class _ManyRuns:
    runs: DataFrame
    count: int

    def ids(self) -> DataFrame:
        return self.runs.select("source")

    def texts(self, skip: DataFrame | None) -> DataFrame:
        spark = self.runs.sparkSession
        new = self.runs if skip is None else self.runs.join(skip, "source", "anti")
        tasks = new.select("source", "path", "shown").repartition(_tasks(spark, self.count), "path")
        return spark.createDataFrame(tasks.rdd.mapPartitions(read_partition), ddl(_FILES), verifySchema=False)


def find_local(spark: SparkSession, paths: Sequence[Path]) -> Findings:
    """Raises UsageError if one of the paths is neither a readable directory nor a shard summary that Spark reads."""
    scan.check_directories(paths)
    found, folders = walk.expand(paths, scan.DRIVER_LIMIT)
    if folders:
        return _find_on_executors(spark, paths, found, folders)
    found = walk.distinct(found)
    runs = [entry for entry in found if entry.kind == walk.RUN]
    remarks, comparisons = scan.remarks_and_comparisons(paths, found)
    return Findings(_FewRuns(spark, runs), len(runs), _summaries(found), comparisons, remarks)


def _find_on_executors(
    spark: SparkSession, paths: Sequence[Path], found: list[walk.Found], folders: list[walk.Folder]
) -> Findings:
    context = spark.sparkContext
    tasks = _tasks(spark, len(folders))
    walked = context.parallelize(folders, tasks).mapPartitions(walk.walk).union(context.parallelize(found, 1))
    chosen = walked.groupBy(walk.identity, tasks).values().flatMap(walk.choose)
    table = spark.createDataFrame(chosen, ddl(_FOUND), verifySchema=False).persist()  # a later walk could differ
    counts = table.groupBy("kind", "top").count().collect()

    def count(*kinds: str) -> int:
        return sum(row["count"] for row in counts if row["kind"] in kinds)

    rows = []
    if count(walk.SUMMARY, walk.COMPARISON):
        rows += table.where(table["kind"].isin(walk.SUMMARY, walk.COMPARISON)).collect()
    if noted := count(walk.REMARK, walk.REPEATED):
        rows += table.where(table["kind"].isin(walk.REMARK, walk.REPEATED)).orderBy("top", "shown").take(MAX_REMARKS)
    others = sorted((walk.Found(*row) for row in rows), key=lambda entry: entry.path)
    used = {row["top"] for row in counts if row["kind"] != walk.REMARK}
    remarks, comparisons = scan.remarks_and_comparisons(paths, others, used)
    runs = _ManyRuns(table.where(table["kind"] == walk.RUN), count(walk.RUN))
    return Findings(runs, runs.count, _summaries(others), comparisons, remarks, max(0, noted - MAX_REMARKS))


def _tasks(spark: SparkSession, runs: int) -> int:
    return max(spark.sparkContext.defaultParallelism, math.ceil(runs / _RUNS_PER_TASK))


def _summaries(found: Sequence[walk.Found]) -> tuple[SummaryFile, ...]:
    files = [entry for entry in found if entry.kind == walk.SUMMARY]
    for entry in files:
        check_summary_name(Path(entry.path).name, entry.shown)
    return tuple(SummaryFile(f"file://{entry.path}", entry.shown, entry.source, _size(entry.path)) for entry in files)


def _size(path: str) -> int:
    try:
        return Path(path).stat().st_size
    except OSError:
        return 0
