"""Reads runs, summarises them and writes the report. The output is replaced completely or not at all."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession

from kcontroller_chaos.comparison.result import Comparison
from kcontroller_reports.aggregates.summary import Summary, summarize
from kcontroller_reports.columns import verdict
from kcontroller_reports.formatting import pluralize
from kcontroller_reports.inputs.read import read_runs, write_inputs
from kcontroller_reports.inputs.scan import RunLocation
from kcontroller_reports.output.comparisons import comparisons_md, comparisons_page
from kcontroller_reports.output.junit import junit_xml
from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import Overview, build_overview
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.summary_json import summary_json
from kcontroller_reports.tables import Tables, build_tables, without_duplicates
from pytest_kcontroller.errors import UsageError

#: The files of a report. A directory that holds anything else is never replaced.
PAGE, MARKDOWN, JUNIT, SUMMARY, TABLES = "report.html", "report.md", "junit.xml", "summary.json", "tables"
_PARTS = frozenset({PAGE, MARKDOWN, JUNIT, SUMMARY, TABLES})
_UNFINISHED = ".unfinished-report-"


@dataclass(frozen=True, slots=True)
class Report:
    """A written report. `remarks` describe damaged and duplicate runs."""

    page: Path
    summary: Summary
    overview: Overview
    remarks: tuple[str, ...]


def check_output(out: Path) -> None:
    """Raises UsageError if `out` cannot be written or holds anything but an older report."""
    hint = "choose another directory with -o"
    try:
        if os.path.lexists(out) and not out.is_dir():
            raise UsageError("not a directory or a link to one", where=str(out), hint=hint)
        parts = {entry.name for entry in out.iterdir()} if out.exists() else set[str]()
        parent = next(folder for folder in (out.absolute(), *out.absolute().parents) if folder.exists())
    except OSError as error:
        raise UsageError(f"cannot list this directory ({error.strerror})", where=str(out), hint=hint) from None
    foreign = sorted(name for name in parts - _PARTS if not name.startswith(_UNFINISHED))
    if foreign:
        raise UsageError(
            f"this directory contains files that are not part of a report ({', '.join(foreign[:3])})",
            where=str(out),
            hint="pass -o a new directory, or one that holds an older report",
        )
    try:
        Path(tempfile.mkdtemp(prefix=_UNFINISHED, dir=parent)).rmdir()
    except OSError as error:
        raise _unwritable(parent, error) from None
    if TABLES in parts and not os.access(out / TABLES, os.W_OK):  # moving a directory needs write access to it
        raise UsageError("no permission to replace this part of the older report", where=str(out / TABLES), hint=hint)


def _unwritable(where: Path, error: OSError) -> UsageError:
    message = f"cannot write to this directory ({error.strerror})"
    return UsageError(message, where=str(where), hint="choose another directory with -o")


def write_report(
    spark: SparkSession,
    places: Sequence[RunLocation],
    out: Path,
    remarks: Sequence[str] = (),
    progress: Callable[[str], None] = lambda _: None,
    comparisons: Sequence[Comparison] = (),
) -> Report:
    """Reads the runs at `places` (at least one) and writes the report to `out`.

    `remarks` and `comparisons` from the scan are included in the report. `progress` is called at the start of each
    step. An older report is replaced only when the new one is complete. Raises UsageError as `check_output` does.
    """
    with _replacing(out) as new:
        progress(f"reading {pluralize(len(places), 'run')}")
        inputs = new.parent / "inputs.jsonl"
        write_inputs(places, inputs)
        rows = read_runs(spark, inputs).transform(without_duplicates).persist()
        run_remarks = _remarks(rows)
        tables = build_tables(rows.where("copy_of is null"))
        summary = summarize(tables, (*remarks, *run_remarks))
        overview = build_overview(summary)
        progress("drawing the page")
        (new / PAGE).write_text(page_html(summary, overview, comparisons), encoding="utf-8")
        markdown = report_md(summary, overview, comparisons=comparisons_md(comparisons))
        (new / MARKDOWN).write_text(markdown, encoding="utf-8")
        (new / JUNIT).write_bytes(junit_xml(summary))
        (new / SUMMARY).write_text(summary_json(summary, overview), encoding="utf-8")
        progress("writing the tables")
        _write_tables(tables, new / TABLES)
        rows.unpersist()
    return Report(page=out / PAGE, summary=summary, overview=overview, remarks=run_remarks)


def write_comparisons(comparisons: Sequence[Comparison], out: Path) -> None:
    """Writes a report without runs, which consists of the page and the Markdown. Raises as `write_report`."""
    with _replacing(out, (PAGE, MARKDOWN)) as new:
        (new / PAGE).write_text(comparisons_page(comparisons), encoding="utf-8")
        (new / MARKDOWN).write_text(comparisons_md(comparisons), encoding="utf-8")


@contextmanager
def _replacing(out: Path, written: Collection[str] = _PARTS) -> Iterator[Path]:
    """Yields a directory for the parts `written`, which replace `out` if the block succeeds. Its parent is temporary."""
    check_output(out)
    destination = out.absolute()
    destination.parent.mkdir(parents=True, exist_ok=True)
    unfinished = Path(
        tempfile.mkdtemp(prefix=_UNFINISHED, dir=destination if destination.exists() else destination.parent)
    )
    try:
        new = unfinished / "report"
        new.mkdir(mode=0o755)
        yield new
        _replace(destination, new, unfinished / "older", written)
    finally:
        shutil.rmtree(unfinished, ignore_errors=True)


def _remarks(rows: DataFrame) -> tuple[str, ...]:
    noted = rows.where("damage is not null or copy_of is not null").select(
        "directory", "damage", "copy_of", verdict().alias("verdict")
    )
    return tuple(
        f"{row['directory']}: the same run as {row['copy_of']}; counted once"
        if row["copy_of"]
        else f"{row['directory']}: {row['damage']}; its verdict is {row['verdict']}"
        for row in noted.orderBy("directory").collect()
    )


def _write_tables(tables: Tables, folder: Path) -> None:
    folder.mkdir()
    for name, table in tables.named():
        parts = folder / f".{name}"
        order = [column for column, kind in table.dtypes if kind in ("string", "bigint")]
        table.coalesce(1).sortWithinPartitions(*order).write.parquet(str(parts.absolute()))  # the JVM has its own cwd
        (part,) = parts.glob("*.parquet")  # Spark names it by a random id
        part.rename(folder / f"{name}.parquet")
        shutil.rmtree(parts)


def _replace(out: Path, new: Path, older: Path, written: Collection[str] = _PARTS) -> None:
    """Moves the report in `new` to `out`, and the old one to `older`. A failure or interrupt restores the old one.

    An existing directory is kept and only its contents move, because it may be the current directory, a mount point, or
    inside another user's directory. Raises UsageError.
    """
    moves = [(new, out)]
    if out.exists():
        older.mkdir()
        parts = sorted(_PARTS)
        moves = [(out / name, older / name) for name in parts if (out / name).exists()]
        moves += [(new / name, out / name) for name in sorted(written)]
    started: list[tuple[Path, Path]] = []
    try:
        for source, target in moves:
            started.append((source, target))
            source.rename(target)
    except BaseException as error:
        for source, target in reversed(started):
            if target.exists() and not source.exists():
                target.rename(source)
        if isinstance(error, OSError):
            raise _unwritable(out, error) from None
        raise
