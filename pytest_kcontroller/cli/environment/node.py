"""`kcontroller node`: one node in the foreground, for scripts and for mixing with Kafka's own brokers."""

import argparse
import dataclasses
import os
import socket
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any
lazy import asyncio

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.failures import note_override
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import clean_pasted, printable
lazy from pytest_kcontroller.errors import EnvironmentFailure
lazy from pytest_kcontroller.infra.supervision.directories import session_directory
lazy from pytest_kcontroller.model.cluster import Address
lazy from pytest_kcontroller.node.process import run_node
lazy from pytest_kcontroller.node.properties import read_properties
lazy from pytest_kcontroller.node.settings import NodeSettings
lazy from pytest_kcontroller.plugin.manager import load_plugins
lazy from pytest_kcontroller.runtime.ports import Stream
lazy from pytest_kcontroller.runtime.real import SocketTransport

HELP = "run one node in the foreground"

HOST = "127.0.0.1"
PORT = 9092
MAX_ID = 2**31 - 1
"""Broker ids are 32-bit integers in Kafka's protocol."""
OPTIONS = {"node_id": "--id", "zookeeper": "--zookeeper", "listen": "--host and --port"}
"""Settings that `--set` rejects, because their dedicated options always have a value."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "properties",
        nargs="?",
        type=arguments.nonempty_path,
        metavar="FILE",
        help="Kafka's server.properties, in place of --id, --zookeeper, --host and --port",
    )
    parser.add_argument("--id", type=int, dest="node_id", help="broker id, 0 or more")
    parser.add_argument(
        "--zookeeper", action="append", metavar="HOST:PORT[/CHROOT]", help="ZooKeeper servers, comma-separated"
    )
    parser.add_argument("--host", help=f"address to listen on (default: {HOST})")
    parser.add_argument("--port", type=int, help=f"port to listen on; 0 picks a free one (default: {PORT})")
    parser.add_argument(
        "--directory",
        type=arguments.nonempty_path,
        metavar="DIR",
        help="the node's data directory, which holds meta.properties (default: a temporary directory)",
    )
    parser.add_argument(
        "--set",
        action="append",
        default=[],
        dest="settings",
        metavar="KEY=VALUE",
        help="a node setting (rack, session_timeout_ms, selectors.all, ...) or a Kafka setting "
        "(see the source checkout's docs/3-reference/nodes.md); VALUE is JSON or a plain string; may be repeated",
    )
    arguments.add_plugin_choices(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "docker run --rm -d -p 127.0.0.1:2181:2181 zookeeper:3.9  # or the address that `kcontroller up` prints",
            "kcontroller node --id 0 --zookeeper 127.0.0.1:2181",
            "kcontroller node --id 1 --zookeeper 127.0.0.1:2181 --port 0 --set controlled.shutdown.max.retries=5",
            "kcontroller node --id 2 --zookeeper 127.0.0.1:2181 --port 0 --directory node-2  # persists the cluster id",
        ],
        statuses="0 after SIGTERM, 2 invalid option, 6 ZooKeeper is unreachable or the port is in use, 130 Ctrl-C",
    )


def run(args: argparse.Namespace) -> int:
    base = _from_options(args) if args.properties is None else _from_properties(args)
    values = _settings(args.settings, [field.name for field in dataclasses.fields(NodeSettings)])
    if isinstance(rack := values.get("rack"), str):
        values["rack"] = clean_pasted(rack).strip()
    values = base | values | {"config": base.get("config", {}) | values["config"]}
    for name in ("plugins", "kafka_compat", "also_listen"):
        if isinstance(value := values.get(name), str | list):
            values[name] = (value,) if isinstance(value, str) else tuple(value)
    settings = NodeSettings(**values)
    args.plugin = [*settings.plugins, *args.plugin]
    choices = arguments.checked_plugin_choices(args)
    if "selectors" in choices:
        choices["selectors"] = _override_selectors(settings.selectors, choices["selectors"], args.plugin)
    settings = replace(settings, **choices)
    arguments.note_unused_choices(args.plugin, settings.selectors, settings.assignment)
    if args.properties is None:
        _check_can_listen(settings.listen)
    if args.directory is not None or "directory" in values:
        if args.directory is not None:
            settings = replace(settings, directory=str(args.directory))
        _make_directory(Path(settings.directory))
        return run_node(settings)
    with session_directory() as directory:
        return run_node(replace(settings, directory=str(directory)))


def _override_selectors(base: Mapping[str, Any], flags: Mapping[str, Any], modules: list[str]) -> dict[str, Any]:
    """Applies `--selector` to the selectors of `--set`, with a note for each one that it replaces."""
    plugins = load_plugins(modules)
    for key, choice in {**flags, **plugins.expand_selectors(flags)}.items():
        if base.get(key, choice) != choice:
            note_override("--selector", base[key], choice, f"selectors.{key} is also set")
    return plugins.override_selectors(base, flags)


def _from_options(args: argparse.Namespace) -> dict[str, Any]:
    required = {"--id": args.node_id, "--zookeeper": args.zookeeper}
    if missing := [option for option, value in required.items() if value is None]:
        what = f"the following arguments are required: {', '.join(missing)}"
        raise UsageError(what, hint="add them, or pass a server.properties file")
    host = HOST if args.host is None else args.host
    port = PORT if args.port is None else args.port
    if not 0 <= args.node_id <= MAX_ID:
        raise UsageError(f"a broker id must be 0 to {MAX_ID}, not {args.node_id}", where="--id")
    if not 0 <= port <= 65535:
        raise UsageError(f"a port must be 0 to 65535, not {port}", where="--port")
    return {"node_id": args.node_id, "zookeeper": _connect_string(args.zookeeper), "listen": f"{host}:{port}"}


def _connect_string(values: list[str]) -> str:
    """Joins the values of `--zookeeper`. No server can follow a chroot, so then the last value wins."""
    earlier = ",".join(values[:-1])
    if "/" in earlier:
        note_override("--zookeeper", earlier, values[-1], "the chroot must follow the last server")
        return values[-1]
    return ",".join(values)


def _from_properties(args: argparse.Namespace) -> dict[str, Any]:
    given = {"--id": args.node_id, "--zookeeper": args.zookeeper, "--host": args.host, "--port": args.port}
    for option, value in given.items():
        if value is not None:
            raise UsageError(f"{args.properties} sets this", where=option, hint="remove the option")
    values, ignored = read_properties(args.properties)
    if ignored:
        print(printable(f"{args.properties}: a built-in node ignores {', '.join(ignored)}", 4000), file=sys.stderr)
    return values


def _check_can_listen(listen: str) -> None:
    """Raises if the address is unusable. The node itself would only notice after connecting to ZooKeeper."""
    address = Address.parse(listen)

    async def serve(stream: Stream) -> None:
        stream.close()

    async def attempt() -> None:
        await (await SocketTransport().listen(address, serve)).close()

    try:
        asyncio.run(attempt())
    except (socket.gaierror, UnicodeError) as error:
        problem = f"{address.host!r} is not a valid address: {getattr(error, 'strerror', None) or error}"
        raise UsageError(
            problem, where="--host", hint="use an address or name of this machine, such as 127.0.0.1"
        ) from None
    except OSError as error:
        problem = f"cannot listen on {address}: {error.strerror or error}"
        hint = "use an address of this machine and a free port (--port 0 picks one)"
        raise EnvironmentFailure(problem, where="--host and --port", hint=hint) from None


def _make_directory(directory: Path) -> None:
    """Creates the directory. Raises UsageError if the node could not write to it."""
    try:
        directory.mkdir(parents=True, exist_ok=True)
        problem = None if os.access(directory, os.W_OK | os.X_OK) else "not writable"
    except OSError as error:
        problem = "not a directory" if isinstance(error, FileExistsError) else str(error.strerror)
    except ValueError as error:  # a NUL in the name
        problem = str(error)
    if problem is not None:
        raise UsageError(
            f"{str(directory)!r}: {problem}", where="--directory", hint="use a writable directory for this node only"
        )


def _settings(pairs: list[str], known: list[str]) -> dict[str, Any]:
    """Parses `--set`. A dotted key is a Kafka setting, unless it starts with `config.`, `selectors.` or `links.`."""
    values: dict[str, Any] = {}
    tables: dict[str, dict[str, object]] = {"config": {}, "selectors": {}, "links": {}}
    for pair in pairs:
        key, value = arguments.key_value(pair, "--set")
        if option := OPTIONS.get(key):
            raise UsageError(f"{key!r} has a dedicated option", where="--set", hint=f"use {option}")
        value = arguments.setting_value(key, value, "--set")
        table, dot, rest = key.partition(".")
        if dot and table in tables:
            tables[table][rest] = value
        elif dot:
            tables["config"][key] = value
        elif key in known and key not in tables:
            values[key] = value
        else:
            raise UsageError(f"unknown setting {key!r}", where="--set", hint=f"known settings: {', '.join(known)}")
    return {**values, **tables}
