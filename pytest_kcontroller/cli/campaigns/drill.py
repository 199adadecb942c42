"""`kcontroller drill`: runs an unmodified Kafka application through every drill. Its options stand for a campaign."""

import argparse
import os
import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from pytest_kcontroller import shell
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.campaigns.campaign import planned_runs
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.cli.output.step_summary import appending_errors
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.utils.text import printable
lazy from kcontroller_chaos.campaign.drill_tables import KAFKA_RELEASE
lazy from kcontroller_chaos.campaign.drills.files import SUFFIX, known_drills
lazy from kcontroller_chaos.campaign.drills.merging import Drills
lazy from kcontroller_chaos.campaign.secret_entries import split_secrets
lazy from kcontroller_chaos.campaign.toml_format import document_lines
lazy from kcontroller_chaos.catalogue import load_catalogue
lazy from kcontroller_chaos.search import LocalExecutor, RunSpec
lazy from pytest_kcontroller.cli.campaigns.drill_batch import DrillBatch, default_jobs

HELP = "run your Kafka application through kills, rebalances and failed requests"
PARTITIONS = 3
_LABEL = "drills.toml"
_PLAIN = re.compile(r"[\w@%+=:,./{}-]+")
"""A word that needs no quotes. `shlex.quote` would put them around each placeholder."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    text = "the application, after all options; {bootstrap} is the brokers' address"
    add("words", nargs=argparse.REMAINDER, metavar="-- COMMAND", help=text)
    add("--list", action="store_true", help="explain each drill, and exit")

    add = parser.add_argument_group("the application").add_argument
    add("--input", metavar="TOPIC", help="the topic that it reads; leave it out if it only produces")
    add("--value", default='{"id": {n}}', help="a valid input, where {n} is a unique number (default: %(default)s)")
    add("--key", help="the inputs' key, which may have {n} or {partition} (default: none)")
    add("--rate", type=float, default=2, metavar="N", help="inputs per second and partition (default: %(default)s)")
    text = "the topic that gets each input's number; repeat it for topics that may get it instead, such as dead letters"
    add("--output", action="append", default=[], metavar="TOPIC", help=text)
    add(
        "--sink",
        metavar="COMMAND",
        help="instead of --output, a command that prints the numbers in its database; no shell runs it",
    )
    add("--env", action="append", default=[], metavar="NAME=VALUE", help="an environment variable; may be repeated")
    text = "a file that is copied to {dir}, with its placeholders replaced; may be repeated"
    add("--template", action="append", default=[], metavar="FILE", help=text)
    add("--ready-s", type=arguments.seconds, metavar="S", help="the time that it needs to start (default: 30)")

    add = parser.add_argument_group("what is unusual about it").add_argument
    text = "when it may handle an input twice (default: allowed)"
    add("--duplicates", choices=("allowed", "after-crash", "never"), help=text)
    add("--in-order", action="store_true", help="the outputs of one key must keep the order of their inputs")
    add("--respawn", action="store_true", help="it may exit after an error, because a supervisor restarts it")
    add("--singleton", action="store_true", help="only one copy may run")
    text = "also run this drill, or the one in this .toml file; may be repeated"
    add("--also", action="append", default=[], metavar="DRILL", help=text)
    add("--skip", action="append", default=[], metavar="DRILL", help="leave this drill out; may be repeated")

    add = parser.add_argument_group("the runs").add_argument
    add("--save", type=Path, metavar="FILE", help="write the campaign for `campaign run` and pytest, and run nothing")
    add("--only", action="append", metavar="DRILL", help="run only this drill; may be repeated")
    add("--kafka-release", metavar="VERSION", help="the brokers' release (default: 4.4.0)")
    add("--security", metavar="PROTOCOL", help="require SSL, SASL_PLAINTEXT or SASL_SSL")
    add("--jobs", type=int, metavar="N", help="drills at a time (default: one more than the cores, at most 6)")
    add("--fail-fast", action="store_true", help="start no new drill after the first failure")
    add("-v", "--verbose", action="store_true", help="show all that each drill checked")
    arguments.add_plugin(parser)
    arguments.add_output(parser)
    parser.set_defaults(seeds="1", shard="1/1", max_seconds=None)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller drill --list",
            "kcontroller drill --input orders --output invoices --env KAFKA={bootstrap} -- java -jar billing.jar",
        ],
        statuses="0 held, 1 violated, 2 invalid option, 4 unknown, 6 environment, 130 Ctrl-C",
    )


def run(args: argparse.Namespace) -> int:
    if args.list:
        return _list(args)
    with appending_errors("drill"), _without_lines():
        spec = _spec(args)
        drills = spec.for_drills(args.only)
        return _run(spec, planned_runs(drills, args), args) if args.save is None else _save(spec, args.save)


@contextmanager
def _without_lines() -> Iterator[None]:
    """Removes the place from an error in the campaign, because the user has written no such file."""
    try:
        yield
    except UsageError as error:
        if re.search(rf"(^|/){re.escape(_LABEL)}:(:|\d)", error.where):
            raise UsageError(error.what, hint=error.hint.replace("`env`", "--env")) from None
        raise


def _list(args: argparse.Namespace) -> int:
    own = [Path(name) for name in args.also if name.endswith(SUFFIX)]
    for name, file in known_drills(load_catalogue(args.plugin or ()), own).items():
        print(f"{name}{f' (only with --also {name})' if file.drill.on_request else ''}")
        print(f"    {printable(file.drill.description)}")
        if file.drill.mistake:
            print(f"    It fails if {printable(file.drill.mistake)}.")
    return ExitCode.OK


def _spec(args: argparse.Namespace) -> RunSpec:
    text = "\n".join(document_lines(_document(args))).lstrip() + "\n"
    return RunSpec(campaign=text, file=str(_folder(args) / _LABEL), out=args.out, plugins=tuple(args.plugin or ()))


def _folder(args: argparse.Namespace) -> Path:
    """Returns the directory at which the campaign's paths of drills start."""
    return args.save.parent if args.save else Path()


def _document(args: argparse.Namespace) -> dict[str, Any]:
    if not (args.input or args.output):
        hint = "before the command, pass --input and --output, or for a producer only --output"
        raise UsageError("no topic is named", hint=hint)
    if args.sink and (args.output or not args.input):
        raise UsageError("--sink needs --input, and replaces --output", hint="pass --input TOPIC --sink COMMAND")
    if args.save and args.only:
        raise UsageError("--only cannot be saved", hint="use --skip, or run FILE::DRILL")
    if args.input in args.output:
        raise UsageError(f"{args.input!r} is both the input and an output", hint="check --input and --output")

    topics = list(dict.fromkeys(filter(None, (args.input, *args.output))))
    produce = {
        "kind": "produce",
        "topic": args.input,
        "value": args.value,
        "key": args.key,
        "rate": args.rate,
        "idempotent": True,
    }
    declared = {name: getattr(args, name) for name in ("duplicates", "in_order", "respawn", "singleton", "skip")}
    also = [os.path.relpath(name, _folder(args)) if name.endswith(".toml") else name for name in args.also]
    return {
        "campaign": {"name": re.sub(r"[^A-Za-z0-9]+", "-", args.save.stem if args.save else "drill")},
        "cluster": _given({"kafka_release": args.kafka_release or KAFKA_RELEASE, "security": args.security}),
        "topics": [{"name": topic, "partitions": PARTITIONS} for topic in topics],
        "workload": [*([_given(produce)] if args.input else []), _command(args)],
        "drills": _given({**declared, "also": also}),
    }


def _command(args: argparse.Namespace) -> dict[str, Any]:
    env = {}
    for pair in args.env:
        name, equals, value = pair.partition("=")
        env[name] = value
        if not equals:
            raise UsageError("a variable has no `=`", where="--env", hint="write NAME=VALUE")
    topic, *alternatives = args.output or [None]
    entry = _given({"source": args.input, "topic": topic, "alternatives": alternatives, "command": args.sink})
    promises_more = args.in_order or args.duplicates in ("after-crash", "never")  # a producer must then print steps
    has_entry = (args.output or args.sink) and (args.input or promises_more)
    keys = {
        "kind": "command",
        "command": _command_line(args.words),
        "env": env,
        "templates": args.template,
        "ready_s": args.ready_s,
        "expect": [entry] if has_entry else None,
        "consumes": [args.input] if args.input and not has_entry else None,
    }
    return _given(keys)


def _command_line(words: list[str]) -> str:
    words = words[1:] if words[:1] == ["--"] else words
    if not words:
        raise UsageError("the application's command is missing", hint="put it last, after --")
    program = words[0]
    if program.endswith(".toml"):
        hint = f"run it with `kcontroller campaign run {shell.quote(program)}`"
        raise UsageError(f"{program} is not a program", hint=hint)
    if " " in program and not Path(program).exists():
        raise UsageError("the command is one word with spaces", hint="remove the quotes around it")
    return " ".join(word if _PLAIN.fullmatch(word) else shlex.quote(word) for word in words)


def _given(keys: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in keys.items() if value}


def _save(spec: RunSpec, file: Path) -> int:
    """The file is meant for a repository, so it names the variable that supplies each secret."""
    if file.suffix != ".toml":
        raise UsageError("a campaign's name must end in .toml", where=str(file))
    text, secrets = split_secrets(spec.campaign)
    try:
        with file.open("x", encoding="utf-8") as saved:
            saved.write(text)
    except OSError as error:
        what = f"cannot write the campaign: {error.strerror}"
        raise UsageError(what, where=str(file), hint="choose a new file in a directory that exists") from None
    print(f"wrote {file}; run it with `kcontroller campaign run {shell.quote(str(file))}`, or with pytest")
    if secrets:
        print(
            f"it names a variable in place of each value that looks like a secret; to run it, set {', '.join(secrets)}"
        )
    return ExitCode.OK


def _run(spec: RunSpec, runs: Sequence[RunSpec], args: argparse.Namespace) -> int:
    batch = DrillBatch(
        runs,
        lambda _: LocalExecutor(min(len(runs), args.jobs or default_jobs())),
        fail_fast=args.fail_fast,
        verbose=args.verbose,
        has_secrets=bool(split_secrets(spec.campaign)[1]),
        left_out={} if args.only else Drills(spec.load_campaign()).left_out,
    )
    return run_documented("drill", args.json, batch.execute, batch.document)
