"""`kcontroller report DIR_OR_URL... -o OUT`: builds an HTML page, CI summaries and tables from many runs."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.cli.output.step_summary import append_failure, appending_errors
from pytest_kcontroller.errors import ExitCode, MissingExtraError, UsageError
from pytest_kcontroller.runtime.garbage import rare_collections
from pytest_kcontroller.utils.text import MAX_LENGTH, printable
lazy from kcontroller_chaos.comparison.result import Comparison
lazy from kcontroller_reports.inputs.read import find_sources
lazy from kcontroller_reports.inputs.scan import check_directories, preview
lazy from kcontroller_reports.output.comparisons import comparisons_md
lazy from kcontroller_reports.output.markdown import append_comparisons, append_summary
lazy from kcontroller_reports.output.overview import overview_text
lazy from kcontroller_reports.output.sections import check_plugins
lazy from kcontroller_reports.output.shortfall_text import shortfall_line
lazy from kcontroller_reports.report import (
    JUNIT,
    MARKDOWN,
    PAGE,
    SUMMARY,
    TABLES,
    Report,
    check_output,
    preload,
    write_comparisons,
    write_report,
)
lazy from kcontroller_reports.spark.cluster import check_executors
lazy from kcontroller_reports.spark.filesystem import Location
lazy from kcontroller_reports.spark.session import spark_session, submitted_session
lazy from pytest_kcontroller.utils.file_kinds import STORE, is_empty_directory, wrong_kind

HELP = "build a report from many runs: HTML, Markdown, JUnit, JSON, Parquet (uses Spark)"

PRINTED_REMARKS = 10
"""The `--json` document has the others."""


class _Request(NamedTuple):
    inputs: Sequence[Location]
    out: Location
    store: Location | None
    everything: bool
    plugins: Sequence[str]
    spark_options: dict[str, Any]
    submitted: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    text = "directories to search recursively for runs, shard summaries and comparisons; Hadoop URLs work too"
    parser.add_argument("directories", nargs="*", type=_nonempty, metavar="DIR_OR_URL", help=text)
    text = "output directory or URL; an earlier report in it is replaced"
    parser.add_argument("-o", "--out", type=_nonempty, default="report", help=text)
    text = "add the runs to this store, and compare them with its earlier runs"
    parser.add_argument("--store", type=_nonempty, metavar="DIR_OR_URL", help=text)
    text = "report every run in the store, not only the given ones; implied without inputs"
    parser.add_argument("--all", action="store_true", help=text)
    arguments.add_spark_options(parser)
    arguments.add_plugin(parser, "load this plugin module, which adds sections to the report; may be repeated")
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller campaign run builtin:smoke --backend sim  # creates runs/",
            "kcontroller report runs",
            "kcontroller campaign run builtin:zombie --backend sim --shard 1/2 --out shard-1",
            "kcontroller campaign run builtin:zombie --backend sim --shard 2/2 --out shard-2",
            "kcontroller report runs shard-*/ -o nightly",
            "kcontroller report runs --store history  # marks failures as new or known",
        ],
        statuses="0 report written, whatever the verdicts; 4 report written, but the latest night is incomplete;\n"
        "2 invalid option or path, 5 no runs found, 6 no Spark",
    )


def _nonempty(text: str) -> str:
    """An argument type. It keeps the string, because Path would merge the slashes of a URL."""
    arguments.nonempty_path(text)
    return text


def run(args: argparse.Namespace, *, submitted: bool = False) -> int:
    """With `submitted`, uses the session of the `spark-submit` that started this process."""
    # Imports and plots create many objects, and little garbage.
    with rare_collections(), appending_errors("report"):
        return _run(args, submitted)


def _run(args: argparse.Namespace, submitted: bool) -> int:
    try:
        import jinja2  # noqa: F401
        import matplotlib  # noqa: F401
        import pyspark  # noqa: F401
    except ImportError as missing:
        raise MissingExtraError("kcontroller report", "reports") from missing
    request = _checked_request(args, submitted)
    document: dict[str, Any] = {"runs": 0, "verdicts": {}, "files": {}, "remarks": []}
    return run_documented("report", args.json, lambda: _build(request, document), lambda: document)


def _checked_request(args: argparse.Namespace, submitted: bool) -> _Request:
    """Checks all that needs no Spark: the options, local paths and plugins."""
    if not args.store and args.all:
        raise UsageError("there is no store to report", where="--all", hint="add --store DIR_OR_URL")
    if not args.store and not args.directories:
        raise UsageError("no runs were given", hint="pass directories or URLs that contain runs, or --store")
    inputs = [Location.of(text) for text in args.directories]
    out = Location.of(args.out)
    store = Location.of(args.store) if args.store else None
    spark_options = arguments.spark_options(args)
    check_directories(at.local for at in inputs if at.local)
    if store:
        _check_store(store, out, must_exist=not inputs)
    if out.local:
        check_output(out.local)
    if args.plugin:
        check_plugins(args.plugin)
    return _Request(inputs, out, store, args.all or not inputs, args.plugin, spark_options, submitted)


def _check_store(store: Location, out: Location, *, must_exist: bool) -> None:
    if f"{store.url}/".startswith(f"{out.url}/") or out.url.startswith(f"{store.url}/"):
        hint = "use separate directories for --store and -o"
        raise UsageError("the store and the report overlap", where=str(store), hint=hint)
    if (
        store.local
        and (error := wrong_kind(store.local, "a report store", STORE))
        and not is_empty_directory(store.local)
    ):
        raise error
    if store.local and not store.is_dir() and (must_exist or store.exists()):
        problem = "this is not a directory" if store.exists() else "there is no such store"
        raise UsageError(problem, where=str(store), hint="pass an existing store, or runs and a new directory")


def _build(request: _Request, document: dict[str, Any]) -> int:
    """Writes the report, and fills in the `--json` document as it goes."""
    _progress("looking for runs")
    paths = [at.local for at in request.inputs if at.local]
    if not request.everything and request.out.local and len(paths) == len(request.inputs):
        found = preview(paths)
        document["runs"] = found.runs  # an estimate, which remains only if the report fails
        if not found.runs:
            return _report_without_runs(request.out, found.remarks, found.comparisons, document)
    _progress("starting Spark, which takes a while")
    session = submitted_session if request.submitted else spark_session
    with preload(), session(**request.spark_options, tell=_progress) as spark:
        check_executors(spark, [at for at in (*request.inputs, request.out, request.store) if at])
        if not request.out.local:
            check_output(request.out)
        sources = find_sources(spark, request.inputs)
        if sources.is_empty and not request.everything:
            return _report_without_runs(request.out, sources.remarks, sources.comparisons, document)
        _warn(sources.remarks, document)
        report = write_report(
            spark,
            sources if request.inputs else None,
            request.out,
            store=request.store,
            everything=request.everything,
            plugins=request.plugins,
            progress=_progress,
        )
    _warn(report.remarks, document)
    _print_overview(request.out, report, sources.comparisons, document)
    return _judge(report)


def _judge(report: Report) -> ExitCode:
    """Prints what makes the latest night incomplete. The step summary already has it."""
    for shortfall in report.shortfalls:
        print(printable(f"incomplete: {shortfall_line(shortfall)}", 10 * MAX_LENGTH), file=sys.stderr)
    return ExitCode.UNKNOWN if report.shortfalls else ExitCode.OK


def _report_without_runs(
    out: Location, remarks: Sequence[str], comparisons: Sequence[Comparison], document: dict[str, Any]
) -> int:
    _warn(remarks, document)
    if not comparisons:
        problem = "there is nothing to report: no run directory (one with a run.json) was found"
        print(problem, file=sys.stderr)
        append_failure("report", problem)
        return ExitCode.NOTHING_RAN
    write_comparisons(comparisons, out)
    _append_to_step_summary(lambda file: append_comparisons(file, comparisons_md(comparisons)))
    print(f"for GitHub: {out / MARKDOWN}\nreport: {out / PAGE}")
    document["files"] = {"page": str(out / PAGE), "markdown": str(out / MARKDOWN)}
    return ExitCode.OK


def _append_to_step_summary(append: Callable[[Path], None]) -> None:
    if github := os.environ.get("GITHUB_STEP_SUMMARY"):
        try:
            append(Path(github))
        except OSError as error:
            print(
                f"{github}: cannot be written ({error.strerror}); report.md is not in the step summary",
                file=sys.stderr,
            )


def _print_overview(out: Location, report: Report, comparisons: Sequence[Comparison], document: dict[str, Any]) -> None:
    print(overview_text(report.overview))
    _append_to_step_summary(
        lambda file: append_summary(file, report.summary, report.overview, comparisons_md(comparisons), report.sections)
    )
    for name, purpose in ((MARKDOWN, "for GitHub"), (JUNIT, "for CI"), (SUMMARY, "for tools"), (TABLES, "every row")):
        print(f"{purpose}: {out / name}")
    print(f"report: {out / PAGE}")
    files = {"page": PAGE, "markdown": MARKDOWN, "junit": JUNIT, "summary": SUMMARY, "tables": TABLES}
    document["runs"] = report.summary.total
    document["verdicts"] = dict(sorted(report.summary.verdicts.items()))
    document["files"] = {name: str(out / file) for name, file in files.items()}


def _warn(remarks: Sequence[str], document: dict[str, Any]) -> None:
    document["remarks"] += remarks
    for remark in remarks[:PRINTED_REMARKS]:
        print(printable(remark, 10 * MAX_LENGTH), file=sys.stderr)  # file names can contain control characters
    if hidden := remarks[PRINTED_REMARKS:]:
        print(f"and {len(hidden)} more; --json lists them", file=sys.stderr)


def _progress(step: str) -> None:
    print(f"... {step}", file=sys.stderr, flush=True)
