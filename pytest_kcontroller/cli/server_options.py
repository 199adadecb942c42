"""The options that choose a real cluster's ZooKeeper, toxiproxy server and node image, named as in pytest."""

import argparse
from contextlib import AbstractContextManager, nullcontext

from kcontroller_chaos import backends
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.zookeeper import CONTAINER, EMBEDDED, ZOOKEEPER_KINDS
lazy from kcontroller_chaos.search.variables import set_variables
lazy from pytest_kcontroller.infra.proxy.server_choice import BINARY, parse_choice
lazy from pytest_kcontroller.infra.zookeeper.source import image_of


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--zookeeper", choices=ZOOKEEPER_KINDS, default=EMBEDDED, help=f"where ZooKeeper runs (default: {EMBEDDED})")
    add("--zookeeper-image", metavar="IMAGE", help="ZooKeeper container image (default: zookeeper:3.9)")
    add(
        "--toxiproxy",
        metavar="SERVER",
        help="toxiproxy server to use: embedded, path, container[=IMAGE] or a URL "
        "(default: $KCONTROLLER_TOXIPROXY, else embedded)",
    )
    add(
        "--node-base",
        metavar="IMAGE",
        help="base image for nodes that run in containers (default: $KCONTROLLER_NODE_BASE, else python:X.Y-slim)",
    )
    add(
        "--node-requirements",
        action="append",
        default=[],
        metavar="NAMES",
        help="what nodes in containers need: paths such as `.`, installed distributions, and variables as env:NAME; "
        "may be repeated (default: $KCONTROLLER_NODE_REQUIREMENTS)",
    )


def zookeeper_image(args: argparse.Namespace, backend: str) -> str | None:
    """Returns ZooKeeper's image, or None if it does not run in a container. Raises UsageError.

    Also prints a note for each of the other options that the backend ignores.
    """
    _note_ignored(args, backends.backend(backend))
    kind = backends.backend(backend).zookeeper_kind(args.zookeeper or EMBEDDED)
    if kind != CONTAINER and args.zookeeper_image is None:
        return None

    return image_of(kind, args.zookeeper_image, option="--zookeeper-image")


def _note_ignored(args: argparse.Namespace, backend: backends.Backend) -> None:
    ignored = {"--toxiproxy": args.toxiproxy} if backend.simulated else {}
    if not backend.containers:
        ignored |= {"--node-base": args.node_base, "--node-requirements": args.node_requirements}
    for option, value in ignored.items():
        if value:
            print_note(f"{option} has no effect on backend {backend.name}")


def exported(args: argparse.Namespace) -> AbstractContextManager[None]:
    """Sets the environment variables that pass the other options to every process of a run. Raises UsageError."""
    if "toxiproxy" not in args:
        return nullcontext()
    values = {
        "KCONTROLLER_TOXIPROXY": args.toxiproxy,
        "KCONTROLLER_NODE_BASE": args.node_base,
        "KCONTROLLER_NODE_REQUIREMENTS": " ".join(args.node_requirements),
    }
    given = {name: value for name, value in values.items() if value}
    if not given:
        return nullcontext()
    try:
        parse_choice(args.toxiproxy or "")
    except ValueError as error:
        raise UsageError(str(error), where="--toxiproxy", hint=f"the value `path` runs {BINARY} from PATH") from None
    return set_variables(given)
