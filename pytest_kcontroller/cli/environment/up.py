"""`kcontroller up`: runs a local cluster until Ctrl-C."""

import argparse
import contextlib
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from kcontroller_chaos import backends
from pytest_kcontroller.cli import arguments, server_options
from pytest_kcontroller.errors import ExitCode, StartError, UsageError
from pytest_kcontroller.model.cluster import MAX_LOG_DIRS, MAX_SESSION_MS, MIN_SESSION_MS
from pytest_kcontroller.model.security import PLAINTEXT, PROTOCOLS
from pytest_kcontroller.model.topology import MAX_NODES, Topology, TopologyError, topology_of
from pytest_kcontroller.utils.text import clean_pasted
lazy from kcontroller_chaos.search.signals import run_interruptibly
lazy from pytest_kcontroller.cli.environment.live_cluster import Topic, event_printer, run_cluster
lazy from pytest_kcontroller.cli.output.json_output import stdout
lazy from pytest_kcontroller.cli.output.streams import discard_output
lazy from pytest_kcontroller.cluster.admin.topics import MAX_PARTITIONS
lazy from pytest_kcontroller.cluster.base import ClusterSettings
lazy from pytest_kcontroller.cluster.capabilities import SECURITY
lazy from pytest_kcontroller.cluster.controllers import check_controllers
lazy from pytest_kcontroller.cluster.kraft.settings import check_kraft_settings
lazy from pytest_kcontroller.cluster.nodes.kafka.security import check_security, check_security_config
lazy from pytest_kcontroller.infra.supervision.directories import session_directory
lazy from pytest_kcontroller.model.topic_names import RULE, topic_name_error

HELP = "start a local cluster; Ctrl-C stops it"

_TOPIC = re.compile(r"([^:]*)(?::([0-9]{1,9})(?::([0-9]{1,9}))?)?")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--nodes",
        default="3",
        metavar="N|ID,...",
        help="number of nodes, or their ids; end a single id with a comma (default: %(default)s)",
    )
    parser.add_argument(
        "--racks",
        action="append",
        default=[],
        metavar="ID=RACK,...",
        help="the nodes' racks; may be repeated (default: no racks)",
    )
    parser.add_argument(
        "--log-dirs", type=int, default=1, metavar="N", help="log directories per node (default: %(default)s)"
    )
    parser.add_argument(
        "--session-timeout-ms",
        type=int,
        default=3000,
        metavar="MS",
        help="the nodes' session timeout (default: %(default)s)",
    )
    parser.add_argument(
        "--topic",
        action="append",
        default=[],
        metavar="NAME[:PARTITIONS[:REPLICAS]]",
        help="create this topic; both numbers default to 1; may be repeated",
    )
    arguments.add_backend(parser, f"how to run the cluster (default: {backends.DEFAULT})", backends.REAL)
    parser.add_argument(
        "--config", action="append", default=[], metavar="NAME=VALUE", help="a Kafka setting; may be repeated"
    )
    parser.add_argument(
        "--security",
        choices=PROTOCOLS,
        default=PLAINTEXT,
        metavar="PROTOCOL",
        help="for the clients of Kafka's brokers: SSL, SASL_PLAINTEXT or SASL_SSL (default: %(default)s)",
    )
    arguments.add_plugin_choices(parser)
    server_options.add_arguments(parser)
    parser.add_argument(
        "--keep",
        type=arguments.nonempty_path,
        metavar="DIR",
        help="keep histories and logs in this directory (default: delete them on exit)",
    )
    parser.add_argument("--json", action="store_true", help="print one line of JSON per event instead of text")
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller up",
            "kcontroller up --nodes 5 --topic orders:6:3 --topic audit --session-timeout-ms 1000",
            "kcontroller up --nodes 1001,1002,1003 --racks 1001=a,1002=b,1003=c",
        ],
        statuses="130 after Ctrl-C or SIGTERM, 2 invalid option, 6 the cluster did not start or ZooKeeper exited",
    )


def run(args: argparse.Namespace) -> int:
    topology = _topology(args.nodes, args.racks)
    limits = {"log_dirs": (1, MAX_LOG_DIRS), "session_timeout_ms": (MIN_SESSION_MS, MAX_SESSION_MS)}
    for name, (minimum, maximum) in limits.items():
        if not minimum <= (value := getattr(args, name)) <= maximum:
            raise UsageError(f"must be {minimum} to {maximum}, not {value}", where=f"--{name.replace('_', '-')}")
    topics = _topics(args.topic, len(topology.ids))
    backend = backends.backend(arguments.chosen_backend(args) or backends.DEFAULT)
    config = _config(args.config)
    if (invalid := backend.find_invalid_config(config, args.kafka_release)) is not None:
        raise UsageError(invalid.what, where="--config", hint=invalid.hint)
    choices = arguments.checked_plugin_choices(args)
    arguments.note_unused_choices(args.plugin, choices.get("selectors", {}), choices.get("assignment"))
    image = server_options.zookeeper_image(args, backend.name)
    settings = ClusterSettings(
        nodes=len(topology.ids),
        ids=topology.ids,
        racks=topology.racks,
        log_dirs=args.log_dirs,
        session_timeout_ms=args.session_timeout_ms,
        zookeeper_image=image,
        config=config,
        kafka_release=args.kafka_release,
        controllers=args.controllers or 0,
        security=args.security,
        **choices,
    )
    check_controllers(settings, on_kafka=backend.releases, where="--controllers")
    if backend.runs_kraft(args.kafka_release):
        check_kraft_settings(settings)
    if settings.is_secure:
        backend.check_has({SECURITY: "--security"}, release=args.kafka_release)
    check_security(settings, where="--security")
    check_security_config(settings, where="--config")
    backend.check_platform(zookeeper_image=image is not None)
    backend.load().check(image, args.kafka_release)
    emit = event_printer(as_json=args.json)
    with _directory(args.keep) as directory:
        try:
            run_interruptibly(run_cluster(backend, settings, directory, topics, emit), _print_stopping)
        except KeyboardInterrupt:
            pass
        except StartError:
            if args.keep is None:
                print("kcontroller: the logs are deleted on exit; use --keep DIR to keep them", file=sys.stderr)
            raise
    files = "all files were removed" if args.keep is None else f"histories and logs are in {args.keep}"
    try:
        emit(f"stopped; {files}", "stopped", kept=None if args.keep is None else str(args.keep))
    except OSError:  # a closed stdout must not change the exit status
        discard_output(stdout())
    return ExitCode.INTERRUPTED


def _print_stopping() -> None:
    with contextlib.suppress(OSError):  # stdout may be closed
        print("stopping ...", flush=True)


def _config(texts: Sequence[str]) -> dict[str, str]:
    config: dict[str, str] = {}
    for text in texts:
        name, equals, value = map(str.strip, text.partition("="))
        if not equals:
            raise UsageError(f"{text!r} is not NAME=VALUE", where="--config", hint="write min.insync.replicas=2")
        config[name] = value
    return config


def _topology(nodes: str, racks: Sequence[str]) -> Topology:
    try:
        return topology_of(_nodes(clean_pasted(nodes)), _racks(racks))
    except TopologyError as error:
        raise UsageError(error.problem, where=f"--{error.key}", hint=error.hint) from None


def _nodes(text: str) -> int | list[int]:
    try:
        if "," in text:
            return [int(node) for node in text.strip().removesuffix(",").split(",")]
        count = int(text)
    except ValueError:
        what = f"{text!r} is not a number of nodes or a list of ids"
        raise UsageError(what, where="--nodes", hint="write 3, or 1001,1002,1003") from None
    if not 1 <= count <= MAX_NODES:
        hint = f"for one node with this id, add a comma: --nodes {count}," if count > 0 else ""
        raise UsageError(f"must be 1 to {MAX_NODES}, not {count}", where="--nodes", hint=hint)
    return count


def _racks(texts: Sequence[str]) -> dict[str, str]:
    racks: dict[str, str] = {}
    for entry in (entry for text in texts for entry in clean_pasted(text).split(",")):
        node, equals, name = map(str.strip, entry.partition("="))
        if not equals:
            raise UsageError(f"{entry!r} is not ID=RACK", where="--racks", hint="write 0=a,1=a,2=b")
        if node in racks:
            raise UsageError(f"node {node} is repeated", where="--racks", hint="give each node one rack")
        racks[node] = name
    return racks


def _topics(texts: Sequence[str], nodes: int) -> list[Topic]:
    topics: list[Topic] = []
    for text in texts:
        if (match := _TOPIC.fullmatch(text)) is None:
            raise UsageError(f"{text!r} is not NAME[:PARTITIONS[:REPLICAS]]", where="--topic", hint="orders:6:3")
        if (problem := topic_name_error(match[1])) is not None:
            raise UsageError(problem, where="--topic", hint=RULE)
        topic = Topic(match[1], int(match[2] or 1), int(match[3] or 1))
        if topic.partitions < 1 or topic.replicas < 1:
            raise UsageError(f"{text!r} needs at least 1 partition and 1 replica", where="--topic")
        if topic.partitions > MAX_PARTITIONS:
            problem = f"{topic.partitions} partitions of {topic.name} are too many"
            raise UsageError(problem, where="--topic", hint=f"use 1 to {MAX_PARTITIONS}")
        if topic.replicas > nodes:
            problem = f"{topic.replicas} replicas of {topic.name} do not fit on {nodes} nodes"
            raise UsageError(problem, where="--topic", hint="start more nodes (--nodes), or use fewer replicas")
        if topic.name in [other.name for other in topics]:
            raise UsageError(f"duplicate topic {topic.name}", where="--topic")
        topics.append(topic)
    return topics


@contextlib.contextmanager
def _directory(keep: Path | None) -> Iterator[Path]:
    if keep is None:
        with session_directory() as directory:
            yield directory
        return
    try:
        keep.mkdir(parents=True, exist_ok=True)
        has_files = any(keep.iterdir())
    except OSError as error:
        raise UsageError(f"{keep}: {error.strerror}", where="--keep") from None
    if has_files:
        raise UsageError(f"{keep} is not empty", where="--keep", hint="use a new or empty directory")
    yield keep
