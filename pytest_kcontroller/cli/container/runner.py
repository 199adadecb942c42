"""`kcontroller runner`: runs a command on a copy of the project in a Linux container, and returns its results."""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from pathlib import Path

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.errors import UsageError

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
    add("--base", metavar="IMAGE", help="base image, with python3 and pip (default: python:X.Y-slim)")
    add("--extras", action="append", metavar="NAME,...", help="extras to install; may be repeated (default: all)")
    text = "more packages to install; may be repeated (default: requirements.txt)"
    add("--requirements", action="append", type=Path, metavar="FILE", help=text)
    add("--exclude", action="append", metavar="GLOB", help="paths that are not copied; may be repeated")
    add("--env", action="append", metavar="NAME[=VALUE]", help="pass or set this variable; may be repeated")
    arguments.add_epilog(
        parser,
        examples=["kcontroller runner -- pytest", "kcontroller runner -- kcontroller campaign run builtin:smoke"],
        statuses="0 or any other status of COMMAND, 2 invalid option or file, 6 the engine, an install or a copy failed",
    )


def run(args: argparse.Namespace) -> int:
    from pytest_kcontroller.cli.container.execution import run_command
    from pytest_kcontroller.cli.container.image import runner_image
    from pytest_kcontroller.cli.container.isolation import unprivileged, with_engine
    from pytest_kcontroller.cli.container.project import Project
    from pytest_kcontroller.cli.container.requirements import listed_in, of_extras, of_package
    from pytest_kcontroller.cluster.hosts.docker.image import BASE
    from pytest_kcontroller.infra.docker.containers import engine
    from pytest_kcontroller.infra.docker.diagnosis import engine_failure

    command = args.words[1:] if args.words[:1] == ["--"] else args.words
    if not command:
        raise UsageError("there is no command to run", hint="write it after --, as in `kcontroller runner -- pytest`")
    project = Project(Path.cwd(), command, args.exclude or ())
    variables = passed_variables(args.env or ())
    files = args.requirements or Path().glob("requirements.txt")
    listed = [line for file in files for line in listed_in(file)]
    package = of_package(project.root)
    layers = [of_extras(",".join(args.extras or ["all"])), listed, package or []]
    with engine() as client:
        from docker.errors import DockerException
        from requests import RequestException

        client.api.timeout = None  # storing an image with Spark can take minutes
        try:
            with with_engine(client) if args.docker else unprivileged(project.root) as isolation:
                image = runner_image(client, args.base or BASE, layers)
                return run_command(client, image, isolation, project, command, variables, install=package is not None)
        except (DockerException, RequestException) as error:
            raise engine_failure(error) from None


def passed_variables(given: Sequence[str]) -> dict[str, str]:
    """Returns the caller's variables that the command gets, with those of `--env`. Raises UsageError."""
    from kcontroller_chaos.runner.provenance import COMMIT_VARIABLE, provenance

    variables = {name: value for name, value in os.environ.items() if name.startswith(FORWARDED)}
    if commit := provenance()["commit"]:
        variables[COMMIT_VARIABLE] = commit
    for text in given:
        name, equals, value = text.partition("=")
        if not name or not (equals or name in os.environ):
            raise UsageError(f"there is no variable {name!r}", where="--env", hint="export it, or write NAME=VALUE")
        variables[name] = value if equals else os.environ[name]
    return variables
