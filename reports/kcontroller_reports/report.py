"""Reads runs, summarises them and writes the report. The output is replaced completely or not at all."""

from __future__ import annotations

import threading
import uuid
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import chain, islice
from pathlib import Path

from pyspark import StorageLevel
from pyspark.sql import DataFrame, SparkSession

from kcontroller_chaos.comparison.result import Comparison
from kcontroller_reports.aggregates.collect import summarize
from kcontroller_reports.aggregates.failures import with_cause
from kcontroller_reports.aggregates.history.shortfalls import Shortfall, find_shortfalls
from kcontroller_reports.aggregates.listing import Examples, all_remarks, all_runs, with_messages
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import SHOWN_REMARKS, StoreCounts, Summary
from kcontroller_reports.destination import JUNIT, MARKDOWN, PAGE, SUMMARY, TABLES, check_output, local_file, replacing
from kcontroller_reports.inputs.read import Sources, read_rows, reading_errors
from kcontroller_reports.output.campaign_files import with_portable_campaigns
from kcontroller_reports.output.junit import write_junit
from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import Overview, build_overview
from kcontroller_reports.output.summary_json import summary_writer
from kcontroller_reports.spark.cluster import is_local
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.spark.tuning import tune
from kcontroller_reports.store import Store, merge
from kcontroller_reports.tables import Tables, sorted_tables, with_run_columns, without_duplicates
from pytest_kcontroller.utils.wording import pluralize
lazy from kcontroller_reports.output.comparisons import comparisons_md, comparisons_page
lazy from kcontroller_reports.output.page import page_html
lazy from kcontroller_reports.output.sections import Section

__all__ = [
    "JUNIT", "MARKDOWN", "PAGE", "SUMMARY", "TABLES", "Report", "check_output", "preload", "write_comparisons",
    "write_report",
]  # fmt: skip

_THREADS = 9  # one for each table and aggregate


@dataclass(frozen=True, slots=True)
class Report:
    """A written report. `remarks` describe the first damaged and duplicate runs, and problems with plugins."""

    page: Path | Location  # a Location only for a URL
    summary: Summary
    overview: Overview
    remarks: tuple[str, ...]
    sections: tuple[Section, ...]
    shortfalls: tuple[Shortfall, ...]  # what makes the latest night incomplete


@contextmanager
def preload() -> Iterator[None]:
    """Imports matplotlib and the page's modules in a thread while the block runs. Start Spark in the block."""

    def load() -> None:
        with suppress(Exception):  # drawing the page raises it again
            from kcontroller_reports.output import descriptions, page, sections  # noqa: F401

            descriptions.describe("fault", None)  # loads the catalogue

    with ThreadPoolExecutor(1, "preload") as thread:
        thread.submit(load)
        yield


def write_report(
    spark: SparkSession,
    sources: Sources | None,
    out: Location | Path,
    *,
    store: Location | Path | None = None,
    everything: bool = False,
    plugins: Sequence[str] = (),
    progress: Callable[[str], None] = lambda _: None,
) -> Report:
    """Writes the report on the runs of `sources` to `out`. An older report is replaced only when the new one is complete.

    The runs are added to `store`, which supplies their past. With `everything`, or without `sources`, the report covers
    every stored run. `plugins` are modules that add sections. `progress` is called at the start of each step.
    Raises UsageError for an unusable input, store or output, and if there is no run.
    """
    out = Location.of(out)
    with replacing(out) as new, ExitStack() as stack:
        progress(f"reading {_described(sources)}")
        rows, given, stored, counts = _read(spark, sources, store, everything, stack)
        runs = rows.where("copy_of IS NULL")
        threads = stack.enter_context(_spark_threads(spark))
        (new / TABLES).mkdirs()
        tables = sorted_tables(runs)
        writes = [threads.submit(_write_table, tables, name, new) for name in tables]
        of_night = None if given is None else threads.submit(find_shortfalls, given.where("copy_of IS NULL"))
        summary, of_failures = summarize(rows, stored, threads)

        from kcontroller_reports.output import sections  # imports matplotlib

        added = sections.collect(Tables(runs), plugins)
        shortfalls = (*(of_night.result() if of_night else ()), *(Shortfall("plugin", text) for text in added.errors))
        general = (*(sources.remarks if sources else ()), *added.remarks)
        remarks = all_remarks(rows) if summary.remark_count else iter(())
        first = tuple(islice(remarks, SHOWN_REMARKS))
        omitted = summary.remark_count - len(first)
        summary = replace(
            summary, remarks=(*general, *first), remark_count=len(general) + summary.remark_count, store=counts
        )
        examples = _write_lists(new, summary, chain(general, first, remarks), all_runs(runs), shortfalls)
        summary = examples.added_to(summary, of_failures)
        progress("drawing the page")
        summary = with_portable_campaigns(summary, new, out)
        overview = _write_pages(new, summary, sources.comparisons if sources else (), added.sections, shortfalls)
        progress("writing the tables")
        for write in writes:
            write.result()
    more = [f"and {pluralize(omitted, 'more remark')} about runs, in {SUMMARY}"] if omitted else []
    page = (out / PAGE).local or out / PAGE
    return Report(page, summary, overview, (*added.remarks, *first, *more), added.sections, shortfalls)


def write_comparisons(comparisons: Sequence[Comparison], out: Location | Path) -> None:
    """Writes a report without runs, which consists of the page and the Markdown. Raises as `write_report`."""
    with replacing(Location.of(out), (PAGE, MARKDOWN)) as new:
        (new / PAGE).write_bytes(comparisons_page(comparisons).encode())
        (new / MARKDOWN).write_bytes(comparisons_md(comparisons).encode())


def _described(sources: Sources | None) -> str:
    if sources is None or sources.is_empty:
        return "the store"
    counts = ((sources.directories, "run", "runs"), (len(sources.summaries), "shard summary", "shard summaries"))
    return " and ".join(pluralize(*count) for count in counts if count[0])


def _read(
    spark: SparkSession, sources: Sources | None, store: Location | Path | None, everything: bool, stack: ExitStack
) -> tuple[DataFrame, DataFrame | None, DataFrame | None, StoreCounts | None]:
    """Returns the rows to report, those of `sources`, and the store's rows and counts.

    They can be queried until `stack` is closed.
    """
    if sources is not None:
        tune(spark, sources.estimated_runs)
    if store is not None:
        given = None if sources is None or sources.is_empty else sources
        opened = Store.open(spark, Location.of(store), create=given is not None)
        merged = merge(opened, given, everything=everything)
        stack.enter_context(opened.reading_errors())
        rows = _prepared(merged.scope, stack)
        counts = StoreCounts(merged.added, merged.stored)
        if merged.given is None:
            return rows, None, merged.all, counts
        return rows, without_duplicates(merged.given) if everything else rows, merged.all, counts
    if sources is None:
        raise ValueError("a report needs sources or a store")
    stack.enter_context(reading_errors())
    rows = _prepared(read_rows(spark, sources), stack)
    return rows, rows, None, None


def _prepared(rows: DataFrame, stack: ExitStack) -> DataFrame:
    """Adds the columns that the queries share, and evaluates the rows once."""
    spark = rows.sparkSession
    if spark.conf.get("spark.sql.shuffle.partitions") == "1":
        rows = rows.coalesce(1)  # Spark then plans no shuffle
    rows = rows.transform(without_duplicates).transform(with_run_columns).transform(with_cause).transform(with_messages)
    if is_local(spark.sparkContext.master):
        # Unlike a cache, this keeps the reading out of each query's plan. It cannot survive the loss of an executor.
        return rows.localCheckpoint(storageLevel=StorageLevel.MEMORY_AND_DISK)
    stack.callback(rows.persist(StorageLevel.MEMORY_AND_DISK).unpersist)
    rows.count()
    return rows


@contextmanager
def _spark_threads(spark: SparkSession) -> Iterator[Executor]:
    """Yields threads for queries. If the block fails, their jobs are cancelled, so that none writes afterwards."""
    context = spark.sparkContext
    tag = f"report-{uuid.uuid4().hex}"
    threads = ThreadPoolExecutor(_THREADS, "query", initializer=context.addJobTag, initargs=(tag,))
    ended = threading.Event()

    def cancel() -> None:
        with suppress(Exception):  # the JVM may be gone, and the block's error is the one to report
            context.cancelJobsWithTag(tag)
            while not ended.wait(0.1):  # a query that was still being planned starts its job later
                context.cancelJobsWithTag(tag)

    try:
        yield threads
    except BaseException:
        # An interrupt leaves this thread's connection to the JVM unusable.
        threading.Thread(target=cancel, name="cancel", daemon=True).start()
        raise
    finally:
        threads.shutdown(cancel_futures=True)
        ended.set()


def _write_table(tables: Tables, name: str, new: Location) -> None:
    parts = new.parent / name
    tables[name].write.options(**parts.options, maxRecordsPerFile="0").parquet(parts.url)
    (part,) = (file for file in parts.list() if file.name.endswith(".parquet"))  # Spark names it by a random id
    part.rename(new / TABLES / f"{name}.parquet")


def _write_lists(
    new: Location, summary: Summary, remarks: Iterable[str], runs: Iterable[Run], shortfalls: Sequence[Shortfall]
) -> Examples:
    """Writes summary.json and junit.xml in one pass over `runs`, and returns the runs to show."""
    examples = Examples(summary)
    with (
        local_file(new / SUMMARY) as summary_path,
        local_file(new / JUNIT) as junit_path,
        summary_path.open("w", encoding="utf-8") as summary_file,
        junit_path.open("wb") as junit_file,
        summary_writer(summary_file, summary, remarks) as add_result,
    ):

        def passing_through() -> Iterator[Run]:
            for run in runs:
                add_result(run)
                examples.add(run)
                yield run

        write_junit(junit_file, summary.setups, passing_through(), summary.history.missing, shortfalls)
    return examples


def _write_pages(
    new: Location,
    summary: Summary,
    comparisons: Sequence[Comparison],
    sections: Sequence[Section],
    shortfalls: Sequence[Shortfall],
) -> Overview:
    overview = build_overview(summary, shortfalls)
    (new / PAGE).write_bytes(page_html(summary, overview, comparisons, sections).encode())
    markdown = report_md(summary, overview, comparisons=comparisons_md(comparisons), sections=sections)
    (new / MARKDOWN).write_bytes(markdown.encode())
    return overview
