"""Options, argument types and checks that several commands share."""

import argparse
import json
import math
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos import backends
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.rng import MAX_SEED
lazy from pytest_kcontroller.cli.unused_plugins import note_unused_in_cluster
lazy from pytest_kcontroller.cluster.controllers import MAX_CONTROLLERS
lazy from pytest_kcontroller.infra.kafka.sources import selected_source
lazy from pytest_kcontroller.plugin.manager import load_plugins

CHOICE_FORMS = 'NAME, NAME:KEY=VALUE,KEY=VALUE or a JSON object with "name"'
_NAME_BEFORE_OPTIONS = re.compile(r"([^=]*):(?=[^=:]*=)")
_NEXT_OPTION = re.compile(r",\s*(?=[A-Za-z_][\w.-]*\s*=)|\s*\Z")


def add_epilog(parser: argparse.ArgumentParser, *, examples: Sequence[str], statuses: str) -> None:
    """Ends the parser's `--help` with example commands and its exit statuses."""
    lines = "\n".join(f"  {example}" for example in examples)
    parser.epilog = f"examples:\n{lines}\n\nexit status: {statuses}"
    parser.formatter_class = argparse.RawDescriptionHelpFormatter


def add_json(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print one JSON object instead of text")


def add_plugin(parser: argparse.ArgumentParser, text: str = "load this plugin module; may be repeated") -> None:
    parser.add_argument("--plugin", action="append", default=[], metavar="MODULE", help=text)


def add_backend(parser: argparse.ArgumentParser, text: str, choices: Sequence[str] = backends.NAMES) -> None:
    """Adds `--backend`, `--kafka-release` and `--controllers`. `chosen_backend` reads them."""
    parser.add_argument("--backend", choices=choices, help=text)
    kafka = backends.with_releases().name
    text = f"Kafka release to run, such as 2.8.2, or jars:DIR, image:NAME or command:CMD; implies --backend {kafka}"
    parser.add_argument("--kafka-release", metavar="VERSION", help=text)
    text = f"add N built-in nodes that only control, and lead Kafka's brokers; unless 0, implies --backend {kafka}"
    parser.add_argument("--controllers", type=int, metavar="N", help=text)


def chosen_backend(args: argparse.Namespace) -> str | None:
    """Returns the name of the backend that the options select, if any. Raises UsageError.

    Also makes the paths in `args.kafka_release` absolute.
    """
    name: str | None = args.backend
    if args.controllers is not None and not 0 <= args.controllers <= MAX_CONTROLLERS:
        raise UsageError(f"must be 0 to {MAX_CONTROLLERS}, not {args.controllers}", where="--controllers")
    if args.kafka_release is not None:
        option = "--kafka-release"
        try:
            args.kafka_release = str(selected_source(args.kafka_release))
        except UsageError as error:
            raise UsageError(error.what, where=option, hint=error.hint) from None
    elif args.controllers:
        option = "--controllers"
    else:
        return name
    kafka = backends.with_releases().name
    if name not in (None, kafka):
        what = f"backend {name!r} runs no Apache Kafka brokers"
        raise UsageError(what, where=option, hint=f"remove it, or use --backend {kafka}")
    return kafka


def add_output(parser: argparse.ArgumentParser, *flags: str) -> None:
    """Adds `--json` and the option for run directories, which is `-o`/`--out` unless `flags` names it."""
    text = "parent directory of the run directories (default: runs)"
    parser.add_argument(*(flags or ("-o", "--out")), type=nonempty_path, default=Path("runs"), help=text)
    add_json(parser)


def add_overrides(parser: argparse.ArgumentParser) -> None:
    """Adds the options that override a campaign file. `overrides` reads them."""
    parser.add_argument("--mutant", metavar="NAME", help="reintroduce this known bug in every node")
    add_plugin_choices(parser)


def overrides(args: argparse.Namespace) -> dict[str, Any]:
    """Returns the `RunSpec` fields that `add_overrides` and `add_output` set."""
    return {"out": args.out, "mutant": args.mutant, **plugin_choices(args)}


def add_plugin_choices(parser: argparse.ArgumentParser) -> None:
    """Adds `--selector`, `--assignment` and `--plugin`. `plugin_choices` reads them."""
    text = "leader selector for an election reason or for `all`, with options as NAME:KEY=VALUE,...; may be repeated"
    parser.add_argument("--selector", action="append", default=[], metavar="REASON=NAME", help=text)
    text = "replica assignment strategy to use, with options as NAME:KEY=VALUE,..."
    parser.add_argument("--assignment", metavar="NAME", help=text)
    add_plugin(parser)


def plugin_choices(args: argparse.Namespace) -> dict[str, Any]:
    """Returns `selectors`, `assignment` (None if not given) and `plugins`. Raises UsageError."""
    texts: dict[str, str] = {}
    for text in args.selector:
        reason, _, name = text.partition("=")
        if not name or not set(reason).isdisjoint(":{"):
            raise UsageError(f"{text!r} is not REASON=NAME", where="--selector", hint="for example all=least-loaded")
        if reason in texts:
            problem = f"reason {reason} has two selectors, {texts[reason]} and {name}"
            raise UsageError(problem, where="--selector", hint="give one selector for each reason")
        texts[reason] = name
    selectors = {reason: plugin_choice(text, "--selector") for reason, text in texts.items()}
    assignment = None if args.assignment is None else plugin_choice(args.assignment, "--assignment")
    return {"selectors": selectors, "assignment": assignment, "plugins": args.plugin}


def checked_plugin_choices(args: argparse.Namespace) -> dict[str, Any]:
    """Returns the `plugin_choices` that were given, after creating each plugin once. Raises UsageError."""
    choices: dict[str, Any] = plugin_choices(args) | {"plugins": tuple(args.plugin)}
    if choices["selectors"] or choices["assignment"] is not None:
        plugins = load_plugins(args.plugin)
        plugins.selectors_for(choices["selectors"], where="--selector")
        if choices["assignment"] is not None:
            plugins.assignments.make(choices["assignment"], where="--assignment")
    return {key: value for key, value in choices.items() if value}


def note_unused_choices(modules: Sequence[str], selectors: Mapping[str, Any], assignment: Any) -> None:
    """Prints what has no effect in the plugins of a command that starts nodes without a campaign."""
    if not modules and not selectors and assignment is None:
        return
    note_unused_in_cluster(load_plugins(modules), modules, selectors, assignment)


def plugin_choice(text: str, option: str) -> str | dict[str, Any]:
    """Parses a plugin choice in one of the `CHOICE_FORMS`, and returns the name, or a table with "name" and options.

    Each value is JSON if possible, and a string otherwise. A comma ends a value only before the next `KEY=`, so
    `brokers=1,2` is the string "1,2" and `brokers=[1,2]` is a list. Raises UsageError, located at `option`.
    """
    hint = f"write {CHOICE_FORMS}"
    if text.lstrip().startswith("{"):
        try:
            table: dict[str, Any] = json.loads(text)
        except (ValueError, RecursionError) as error:
            raise UsageError(f"{text!r} is not valid JSON: {error}", where=option, hint=hint) from None
        if not isinstance(table.get("name"), str):
            raise UsageError(f'{text!r} has no "name"', where=option, hint=hint)
        return table
    if (match := _NAME_BEFORE_OPTIONS.match(text)) is None:
        return text
    table = {"name": match[1]}
    rest = text[match.end() :]
    while rest:
        key, _, rest = rest.partition("=")
        if not match[1] or not re.fullmatch(r"[\w.-]+", key := key.strip()):
            raise UsageError(f"{text!r} does not choose a plugin", where=option, hint=hint)
        if key in table:
            raise UsageError(f"{text!r} sets `{key}` twice", where=option, hint="give each option once")
        table[key], rest = _option_value(key, rest.lstrip(), option)
    return table


def setting_value(key: str, value: Any, option: str) -> Any:
    """Returns the value of a KEY=VALUE setting, parsed as a plugin choice if the key chooses a plugin."""
    chooses = key == "assignment" or key.startswith("selectors.")
    return plugin_choice(value, option) if chooses and isinstance(value, str) else value


def choice_with_options(text: str, pairs: Sequence[str]) -> dict[str, Any]:
    """Returns the table for the argument NAME, which is a plugin choice, and the values of `--option`."""
    choice = plugin_choice(text, "NAME")
    table = {"name": choice} if isinstance(choice, str) else choice
    options = dict(key_value(pair, "--option", "for example weight=0.3") for pair in pairs)
    if twice := sorted(options.keys() & table.keys() - {"name"}):
        raise UsageError(f"`{twice[0]}` is also set in {text!r}", where="--option", hint="give each option once")
    return options | table


def _option_value(key: str, text: str, option: str) -> tuple[Any, str]:
    """Returns the value at the start of `text`, and the options that follow it."""
    try:
        value, end = json.JSONDecoder().raw_decode(text)
        if separator := _NEXT_OPTION.match(text, end):
            return value, text[separator.end() :]
    except ValueError, RecursionError:
        pass
    if text.startswith(("[", "{", '"')):
        hint = f"""put strings in double quotes, and quote the whole choice for the shell: 'NAME:{key}=["a","b"]'"""
        raise UsageError(f"the value of `{key}` is not valid JSON: {text}", where=option, hint=hint)
    value, *rest = _NEXT_OPTION.split(text, maxsplit=1)
    return value, "".join(rest)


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
    except ValueError, RecursionError:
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
