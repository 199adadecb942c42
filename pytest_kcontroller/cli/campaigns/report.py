"""`kcontroller report DIR... -o OUT`: builds an HTML page, CI summaries and tables from run directories."""

from __future__ import annotations

import argparse
import os
import sys
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.errors import ExitCode, MissingExtraError
from pytest_kcontroller.model.text import MAX_LENGTH, printable

if TYPE_CHECKING:
    from kcontroller_chaos.comparison.result import Comparison
    from kcontroller_reports.report import Report

HELP = "build a report from many runs: HTML, Markdown, JUnit, JSON, Parquet (uses Spark)"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "directories",
        nargs="+",
        type=Path,
        metavar="DIR",
        help="directories to search recursively for runs and comparisons",
    )
    parser.add_argument(
        "-o",
        "--out",
        type=arguments.nonempty_path,
        default=Path("report"),
        help="output directory; an earlier report in it is replaced",
    )
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller campaign run builtin:smoke --backend sim  # creates runs/",
            "kcontroller report runs",
            "kcontroller campaign run builtin:zombie --backend sim --shard 1/2 --out shard-1",
            "kcontroller report runs shard-*/ -o nightly",
        ],
        statuses="0 report written, whatever the verdicts; 2 invalid option or path, 5 no runs found, 6 no Spark",
    )


def run(args: argparse.Namespace) -> int:
    try:
        import jinja2  # noqa: F401
        import matplotlib  # noqa: F401
        import pyspark  # noqa: F401
    except ImportError as missing:
        raise MissingExtraError("kcontroller report", "reports") from missing
    from kcontroller_reports.inputs.scan import check_directories
    from kcontroller_reports.report import check_output

    check_directories(args.directories)
    check_output(args.out)
    document: dict[str, Any] = {"runs": 0, "verdicts": {}, "files": {}, "remarks": []}
    return run_documented("report", args.json, lambda: _build(args, document), lambda: document)


def _build(args: argparse.Namespace, document: dict[str, Any]) -> int:
    """Writes the report, and fills in the `--json` document as it goes."""
    from kcontroller_reports.inputs.scan import find_runs
    from kcontroller_reports.report import write_report
    from kcontroller_reports.spark.session import spark_session

    _progress("looking for runs")
    found = find_runs(args.directories)
    _warn(found.remarks, document)
    runs = document["runs"] = len(found.places)
    if found.comparisons and not runs:
        _report_comparisons(args, found.comparisons, document)
        return ExitCode.OK
    if not runs:
        print("there is nothing to report: no run directory (one with a run.json) was found", file=sys.stderr)
        return ExitCode.NOTHING_RAN
    _progress(f"{runs} run{'' if runs == 1 else 's'} found; starting Spark, which takes a while")
    with spark_session(tell=_progress) as spark:
        report = write_report(spark, found.places, args.out, found.remarks, _progress, found.comparisons)
    _warn(report.remarks, document)
    _print_overview(args, report, found.comparisons, document)
    return ExitCode.OK


def _report_comparisons(args: argparse.Namespace, comparisons: Sequence[Comparison], document: dict[str, Any]) -> None:
    from kcontroller_reports.output.comparisons import comparisons_md
    from kcontroller_reports.output.markdown import append_comparisons
    from kcontroller_reports.report import MARKDOWN, PAGE, write_comparisons

    write_comparisons(comparisons, args.out)
    _append_to_step_summary(lambda file: append_comparisons(file, comparisons_md(comparisons)))
    print(f"for GitHub: {args.out / MARKDOWN}\nreport: {args.out / PAGE}")
    document["files"] = {"page": str(args.out / PAGE), "markdown": str(args.out / MARKDOWN)}


def _append_to_step_summary(append: Callable[[Path], None]) -> None:
    if github := os.environ.get("GITHUB_STEP_SUMMARY"):
        try:
            append(Path(github))
        except OSError as error:
            print(
                f"{github}: cannot be written ({error.strerror}); report.md is not in the step summary",
                file=sys.stderr,
            )


def _print_overview(
    args: argparse.Namespace, report: Report, comparisons: Sequence[Comparison], document: dict[str, Any]
) -> None:
    from kcontroller_reports.output.comparisons import comparisons_md
    from kcontroller_reports.output.markdown import append_summary
    from kcontroller_reports.output.overview import overview_text
    from kcontroller_reports.report import JUNIT, MARKDOWN, PAGE, SUMMARY, TABLES

    print(overview_text(report.overview))
    _append_to_step_summary(
        lambda file: append_summary(file, report.summary, report.overview, comparisons_md(comparisons))
    )
    for name, purpose in ((MARKDOWN, "for GitHub"), (JUNIT, "for CI"), (SUMMARY, "for tools"), (TABLES, "every row")):
        print(f"{purpose}: {args.out / name}")
    print(f"report: {args.out / PAGE}")
    files = {"page": PAGE, "markdown": MARKDOWN, "junit": JUNIT, "summary": SUMMARY, "tables": TABLES}
    verdicts = Counter(run.verdict for run in report.summary.runs)
    document["runs"], document["verdicts"] = len(report.summary.runs), dict(sorted(verdicts.items()))
    document["files"] = {name: str(args.out / file) for name, file in files.items()}


def _warn(remarks: Sequence[str], document: dict[str, Any]) -> None:
    document["remarks"] += remarks
    for remark in remarks:
        print(printable(remark, 10 * MAX_LENGTH), file=sys.stderr)  # file names can contain control characters


def _progress(step: str) -> None:
    print(f"... {step}", file=sys.stderr, flush=True)
