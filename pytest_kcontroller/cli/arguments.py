"""Options, argument types and checks that several commands share."""

from __future__ import annotations

import argparse
import json
import math
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.rng import MAX_SEED


def add_epilog(parser: argparse.ArgumentParser, *, examples: Sequence[str], statuses: str) -> None:
    """Ends the parser's `--help` with example commands and its exit statuses."""
    lines = "\n".join(f"  {example}" for example in examples)
    parser.epilog = f"examples:\n{lines}\n\nexit status: {statuses}"
    parser.formatter_class = argparse.RawDescriptionHelpFormatter


def add_json(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print one JSON object instead of text")


def add_plugin(parser: argparse.ArgumentParser, text: str = "load this plugin module; may be repeated") -> None:
    parser.add_argument("--plugin", action="append", default=[], metavar="MODULE", help=text)


def add_zookeeper(parser: argparse.ArgumentParser) -> None:
    from pytest_kcontroller.infra.zookeeper import EMBEDDED, ZOOKEEPER_KINDS

    parser.add_argument(
        "--zookeeper", choices=ZOOKEEPER_KINDS, default=EMBEDDED, help="where ZooKeeper runs (default: %(default)s)"
    )
    parser.add_argument("--zookeeper-image", metavar="IMAGE", help="ZooKeeper container image (default: zookeeper:3.9)")


def add_output(parser: argparse.ArgumentParser, *flags: str) -> None:
    """Adds `--json` and the option for run directories, which is `-o`/`--out` unless `flags` names it."""
    text = "parent directory of the run directories (default: runs)"
    parser.add_argument(*(flags or ("-o", "--out")), type=nonempty_path, default=Path("runs"), help=text)
    add_json(parser)


def add_overrides(parser: argparse.ArgumentParser) -> None:
    """Adds the options that override a campaign file. `overrides` reads them."""
    parser.add_argument("--mutant", metavar="NAME", help="reintroduce this known bug in every node")
    text = "leader selector to use for an election reason; may be repeated"
    parser.add_argument("--selector", action="append", default=[], metavar="REASON=NAME", help=text)
    parser.add_argument("--assignment", metavar="NAME", help="replica assignment strategy to use")
    add_plugin(parser)


def overrides(args: argparse.Namespace) -> dict[str, Any]:
    """Returns the `RunSpec` fields that `add_overrides` and `add_output` set."""
    selectors: dict[str, str] = {}
    for text in args.selector:
        reason, _, name = text.partition("=")
        if not name:
            raise UsageError(f"{text!r} is not REASON=NAME", where="--selector", hint="for example offline=noop")
        if reason in selectors:
            problem = f"reason {reason} has two selectors, {selectors[reason]} and {name}"
            raise UsageError(problem, where="--selector", hint="give one selector for each reason")
        selectors[reason] = name
    options = {"mutant": args.mutant, "assignment": args.assignment, "plugins": args.plugin}
    return {"out": args.out, "selectors": selectors, **options}


def add_spark_options(parser: argparse.ArgumentParser) -> None:
    """Adds `--master` and `--conf`. `spark_options` reads them."""
    text = "Spark master, such as spark://HOST:7077 or local[4] (default: an embedded local session)"
    parser.add_argument("--master", metavar="URL", help=text)
    text = "Spark setting, which overrides the built-in one; may be repeated"
    parser.add_argument("--conf", action="append", default=[], metavar="KEY=VALUE", help=text)


def spark_options(args: argparse.Namespace) -> dict[str, Any]:
    """Returns the arguments `master` and `conf` of `spark_session`. Errors omit the values, which may be secrets."""
    if args.master == "":
        raise UsageError("the URL is empty", where="--master", hint="omit the option to use a local session")
    conf: dict[str, str] = {}
    for number, pair in enumerate(args.conf, 1):
        key, equals, value = pair.partition("=")
        if not equals or not key.startswith("spark."):
            raise UsageError(
                f"setting {number} is not KEY=VALUE with a key that starts with `spark.`",
                where="--conf",
                hint="for example spark.executor.memory=2g; prefix a Hadoop setting with `spark.hadoop.`",
            )
        conf[key] = value
    return {"master": args.master, "conf": conf}


def nonempty_path(text: str) -> Path:
    """An argument type. It rejects the empty string, which usually comes from an unset shell variable."""
    if not text:
        raise argparse.ArgumentTypeError("the path is empty; use . for the current directory")
    return Path(text)


def seconds(text: str) -> float:
    """An argument type for a finite, positive duration."""
    value = float(text)
    if not 0 < value < math.inf:
        raise argparse.ArgumentTypeError(f"{text} is not a positive number of seconds")
    return value


def key_value(pair: str, option: str, hint: str = "") -> tuple[str, Any]:
    """Splits KEY=VALUE. The value is parsed as JSON if possible, and is a string otherwise."""
    key, equals, text = pair.partition("=")
    if not equals or not key:
        raise UsageError(f"{pair!r} is not KEY=VALUE", where=option, hint=hint)
    try:
        return key, json.loads(text)
    except (ValueError, RecursionError):
        return key, text


def check_minimums(args: argparse.Namespace, **minimums: float) -> None:
    """Raises UsageError if one of the named options is below its minimum."""
    for name, minimum in minimums.items():
        value = getattr(args, name)
        if value is not None and not value >= minimum:  # also rejects NaN
            raise UsageError(
                f"{value:g} is too small", where=f"--{name.replace('_', '-')}", hint=f"use {minimum:g} or more"
            )


def check_seed(seed: int | None, option: str) -> None:
    if seed is not None and not 0 <= seed <= MAX_SEED:
        raise UsageError(f"{seed} is not a valid seed", where=option, hint=f"use 0 to {MAX_SEED}")
