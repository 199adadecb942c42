"""Finds and reads runs at a Hadoop URL with Spark's file source. No Python runs on the executors."""

import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from pyspark.sql import DataFrame, SparkSession

from kcontroller_chaos.comparison import storage
from kcontroller_chaos.comparison.result import Comparison
from kcontroller_chaos.history.shard_summary import SUFFIX, CorruptSummaryError
from kcontroller_reports.inputs.findings import MAX_REMARKS, Findings, SummaryFile, check_summary_name
from kcontroller_reports.inputs.scan import no_runs
from kcontroller_reports.inputs.walk import HIDDEN_NAME
from kcontroller_reports.spark.filesystem import Location, strings
from pytest_kcontroller.errors import UsageError

_DOCUMENTS = "_metadata.file_name in ('run.json', 'verdicts.json')"  # Spark applies this to the listing
_FOLDER = "left(path, length(path) - length(_metadata.file_name) - 1) as location"
_STATE = "concat(length, '@', unix_millis(modificationTime)) as state"
_NAME = "_metadata.file_name as name"


@dataclass(frozen=True, slots=True)
class _RemoteRuns:
    files: DataFrame
    runs: DataFrame

    def ids(self) -> DataFrame:
        return self.runs.select("source")

    def texts(self, skip: DataFrame | None) -> DataFrame:
        new = self.runs if skip is None else self.runs.join(skip, "source", "anti")
        contents = self.files.where(_DOCUMENTS).selectExpr(_FOLDER, _NAME, "string(content) as text")
        run, verdicts = (
            contents.where(f"name = '{name}.json'").selectExpr("location", f"text as {name}")
            for name in ("run", "verdicts")
        )
        return (
            new.join(run, "location")
            .join(verdicts, "location", "left")
            .selectExpr(
                *(
                    "source",
                    "location",
                    "location as directory",
                    "run",
                    "verdicts",
                    "cast(array() as array<string>) as remarks",
                ),
                *(f"string(null) as {name}" for name in ("run_unread", "verdicts_unread", "read_error")),
            )
        )


def find_remote(spark: SparkSession, top: Location) -> Findings:
    """Lists the files below `top` once, without reading the runs. Raises UsageError."""
    if not top.exists():
        raise UsageError("there is no such directory", where=str(top), hint="pass directories that contain runs")
    if top.name.endswith(SUFFIX) and not top.is_dir():
        check_summary_name(top.name, str(top))
    entries = top.list()  # names a missing permission more clearly than Spark
    names = f"{{run.json,verdicts.json,{storage.FILE},*{SUFFIX}}}"
    reader = spark.read.format("binaryFile").options(**top.options, recursiveFileLookup=True, pathGlobFilter=names)
    files = reader.load(top.url)
    listed = _listed(files)
    hidden, unreadable = _find_hidden(entries, listed) if top.is_dir() else ([], [])
    for file in unreadable:
        check_summary_name(file.name, str(file))
    if hidden:  # Spark reads a hidden directory only if it is named
        files = reader.load([top.url, *(directory.url for directory in hidden)])
        listed = _listed(files)
    others = sorted(files.where(f"not {_DOCUMENTS}").selectExpr("path", "length", _STATE).collect())
    summaries = tuple(
        SummaryFile(path, path, f"{path} {state}", size) for path, size, state in others if path.endswith(SUFFIX)
    )
    _reject_empty_summaries(listed, summaries)
    folders = (
        files.where(_DOCUMENTS)
        .selectExpr(_FOLDER, _NAME, _STATE)
        .groupBy("location")
        .pivot("name", ["run.json", "verdicts.json"])
        .agg({"state": "max"})
        .toDF("location", "run", "verdicts")
        .selectExpr("location", "run is not null as is_run", "concat_ws(' ', location, run, verdicts) as source")
        .persist()
    )
    counts = {row[0]: row[1] for row in folders.groupBy("is_run").count().collect()}
    count = counts.get(True, 0)
    incomplete = counts.get(False, 0)
    shown = folders.where("not is_run").orderBy("location").take(MAX_REMARKS) if incomplete else []
    remarks = [f"{row['location']}: looks like a run but has no run.json; skipped" for row in shown]
    remarks += [f"{file}: {HIDDEN_NAME}" for file in unreadable]
    if not count and not others:
        remarks.append(no_runs(top))
    comparisons = []
    for path in (row["path"] for row in others if not row["path"].endswith(SUFFIX)):
        try:
            comparisons.append(_read_comparison(Location(path)))
        except UsageError as error:
            remarks.append(f"{path}: {error.what}; skipped")
    runs = _RemoteRuns(files, folders.where("is_run").drop("is_run"))
    return Findings(runs, count, summaries, tuple(comparisons), tuple(remarks), incomplete - len(shown))


def _listed(files: DataFrame) -> list[str]:
    """The percent-encoded URLs of the files that Spark has listed."""
    frame: Any = files._jdf
    return strings(frame.inputFiles())


def _find_hidden(entries: Sequence[Location], listed: Sequence[str]) -> tuple[list[Location], list[Location]]:
    """Returns the directories and the shard summaries that Spark has skipped for their names, among and below `entries`.

    This lists only the directories that are not runs. Hidden ones count on a local disk, so they must at a URL too.
    """
    paths = [unquote(urlsplit(url).path) for url in listed]
    known = {*paths, *(path.removesuffix("/run.json") for path in paths)}
    directories: list[Location] = []
    summaries: list[Location] = []
    pending = list(entries)
    while pending:
        entry = pending.pop()
        if f"/{entry.url.split('/', 3)[3]}" in known:
            continue
        is_hidden = entry.name.startswith((".", "_"))
        if entry.is_dir():
            directories += [entry] if is_hidden else []
            children = entry.list()
            pending += [] if entry / "run.json" in children else children
        elif is_hidden and entry.name.endswith(SUFFIX):
            summaries.append(entry)
    return sorted(directories), sorted(summaries)


def _reject_empty_summaries(listed: Sequence[str], summaries: tuple[SummaryFile, ...]) -> None:
    """Spark lists empty files, but gives them no row. An upload that broke off must not pass for a shard without runs."""
    names = {summary.url for summary in summaries}
    for url in sorted(unquote(url) for url in listed if url.endswith(SUFFIX)):
        if url not in names and url.replace(":///", ":/", 1) not in names:
            raise CorruptSummaryError(url)


def _read_comparison(file: Location) -> Comparison:
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder, storage.FILE)
        copy.write_bytes(file.read_bytes())
        return storage.read_comparison(copy)
