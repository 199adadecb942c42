"""`kcontroller runner`: runs a command on a copy of the project in a Linux container, and returns its results."""

import argparse
import os
from collections.abc import Sequence
from pathlib import Path

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.errors import UsageError
lazy from kcontroller_chaos.runner.provenance import provenance_variables
lazy from pytest_kcontroller.cli.container.bounds import check_own_bounds
lazy from pytest_kcontroller.cli.container.entry import Setup
lazy from pytest_kcontroller.cli.container.execution import run_command
lazy from pytest_kcontroller.cli.container.image import find_image, with_layer
lazy from pytest_kcontroller.cli.container.isolation import unprivileged, with_engine
lazy from pytest_kcontroller.cli.container.plugins import plugin_distributions
lazy from pytest_kcontroller.cli.container.project import Project
lazy from pytest_kcontroller.cli.container.requirements import Package, listed_in, of_extras, of_package, unread_files
lazy from pytest_kcontroller.cluster.hosts.docker.image import BASE
lazy from pytest_kcontroller.infra.docker.containers import engine, engine_url
lazy from pytest_kcontroller.infra.docker.diagnosis import engine_failure

HELP = "run a command of your project in a Linux container, on any Docker engine"

FORWARDED = (
    "KC_",
    "KCONTROLLER_DEBUG",
    "KCONTROLLER_KAFKA_RELEASE",
    "KCONTROLLER_MAVEN_MIRROR",
    "KCONTROLLER_NODE_BASE",
    "KCONTROLLER_NODE_REQUIREMENTS",
    "PYTEST_ADDOPTS",
)
"""Prefixes of variables. Most others of this package name files or servers on the caller's machine."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.usage = "%(prog)s [OPTIONS] -- COMMAND..."
    add = parser.add_argument
    add("words", nargs=argparse.REMAINDER, metavar="COMMAND", help="the command and its arguments")
    add("--docker", action="store_true", help="allow the docker backend; this amounts to root on the engine's host")
    add("--image", metavar="IMAGE", help="run in this image, which has all dependencies, and install nothing")
    add("--base", metavar="IMAGE", help="base image, with python3 and pip (default: python:X.Y-slim)")
    add("--extras", action="append", metavar="NAME,...", help="extras to install; may be repeated (default: all)")
    text = "more packages to install; may be repeated (default: requirements.txt)"
    add("--requirements", action="append", type=Path, metavar="FILE", help=text)
    add("--exclude", action="append", metavar="GLOB", help="paths that are not copied; may be repeated")
    text = "paths that a remote engine gets although git and .dockerignore ignore them; may be repeated"
    add("--include", action="append", metavar="GLOB", help=text)
    add("--env", action="append", metavar="NAME[=VALUE]", help="pass or set this variable; may be repeated")
    add("--allow-missing", action="store_true", help="run even if the container lacks your invariants or test paths")
    arguments.add_epilog(
        parser,
        examples=["kcontroller runner -- pytest", "kcontroller runner -- kcontroller campaign run builtin:smoke"],
        statuses="0 or any other status of COMMAND, 2 invalid option or file, 6 the engine, an install or a copy failed",
    )


def run(args: argparse.Namespace) -> int:
    command = args.words[1:] if args.words[:1] == ["--"] else args.words
    if not command:
        raise UsageError("there is no command to run", hint="write it after --, as in `kcontroller runner -- pytest`")
    if args.image is not None and (args.base or args.extras or args.requirements or not args.image):
        hint = "name an image that has all dependencies, or leave out --image"
        raise UsageError("needs a name, and excludes --base, --extras and --requirements", where="--image", hint=hint)
    project = Project(Path.cwd(), command, args.exclude or ())
    variables = passed_variables(args.env or ())
    files = args.requirements or Path().glob("requirements.txt")
    listed = [] if args.image else [line for file in files for line in listed_in(file)]
    own = [] if args.image else of_extras(",".join(args.extras or ["all"]))
    package = Package("image") if args.image else of_package(project.root, listed, own_base=bool(args.base))
    expected = sorted({*plugin_distributions(), *package.mapped})
    unread = [] if args.requirements or args.image else [*package.unread, *unread_files(project.root, listed)]
    setup = Setup(kind=package.kind, expected=expected, unread=unread)
    layers = [listed, package.lines]
    check_own_bounds(own, *layers)
    with engine() as client:
        from docker.errors import DockerException
        from requests import RequestException

        from pytest_kcontroller.cli.container.ignored_files import leave_out_ignored

        if "unix:" not in engine_url():
            for note in leave_out_ignored(project, command, args.include or ()):
                print_note(note)
        client.api.timeout = None  # storing an image with Spark can take minutes
        try:
            with with_engine(client) if args.docker else unprivileged(project.root) as isolation:
                image = find_image(client, args.image or args.base or BASE, "--image" if args.image else "--base")
                image = with_layer(client, image, own)
                for lines in layers:
                    image = with_layer(client, image, lines, package.mapped, has_index=package.has_index)
                return run_command(
                    client, image, isolation, project, command, variables, setup=setup, allow_missing=args.allow_missing
                )
        except (DockerException, RequestException) as error:
            raise engine_failure(error) from None


def passed_variables(given: Sequence[str]) -> dict[str, str]:
    """Returns the caller's variables that the command gets, with those of `--env`. Raises UsageError."""
    variables = {name: value for name, value in os.environ.items() if name.startswith(FORWARDED)}
    variables |= provenance_variables()
    for text in given:
        name, equals, value = text.partition("=")
        if not name or not (equals or name in os.environ):
            raise UsageError(f"there is no variable {name!r}", where="--env", hint="export it, or write NAME=VALUE")
        variables[name] = value if equals else os.environ[name]
    return variables
