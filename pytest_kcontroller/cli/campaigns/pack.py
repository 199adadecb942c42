"""`kcontroller pack DIR... -o OUT`: writes a compact copy of runs, for a shard to upload."""

import argparse
import sys
from pathlib import Path
from typing import Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.errors import ExitCode
from pytest_kcontroller.utils.text import MAX_LENGTH, printable
from pytest_kcontroller.utils.wording import pluralize
lazy from kcontroller_reports.inputs.pack import pack

HELP = "pack runs for an upload: one file for those that held, directories for the others"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    text = "directories to search recursively for runs, or shard summaries"
    parser.add_argument("directories", nargs="+", type=Path, metavar="DIR", help=text)
    text = "output directory, which must be new or empty"
    parser.add_argument("-o", "--out", type=arguments.nonempty_path, default=Path("packed"), help=text)
    text = "keep the directory of one run that held, preferably with the longest outage, for the report's timeline"
    parser.add_argument("--keep-example", action="store_true", help=text)
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller campaign run builtin:smoke --backend sim  # creates runs/",
            "kcontroller pack runs -o packed",
        ],
        statuses="0 packed, whatever the verdicts; 2 invalid path or damaged shard summary, 5 no runs found",
    )


def run(args: argparse.Namespace) -> int:
    document: dict[str, Any] = {"summary": None, "packed": 0, "copied": 0, "remarks": []}
    return run_documented("pack", args.json, lambda: _pack(args, document), lambda: document)


def _pack(args: argparse.Namespace, document: dict[str, Any]) -> int:
    result = pack(args.directories, args.out, keep_example=args.keep_example)
    summary = str(result.summary) if result.summary else None
    document.update(summary=summary, packed=result.packed, copied=result.copied, remarks=list(result.remarks))
    for remark in result.remarks:
        print(printable(remark, 10 * MAX_LENGTH), file=sys.stderr)  # file names can contain control characters
    if not (result.packed or result.copied or result.comparisons):
        print("there is nothing to pack: no run directory (one with a run.json) was found", file=sys.stderr)
        return ExitCode.NOTHING_RAN
    if summary:
        print(f"{pluralize(result.packed, 'run')} packed into {summary}")
    for count, noun in ((result.copied, "run"), (result.comparisons, "comparison")):
        if count:
            print(f"{pluralize(count, noun)} copied to {args.out}")
    return ExitCode.OK
