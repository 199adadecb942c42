"""The settings of Kafka's brokers that nodes know, by Kafka's names: each is declared here and nowhere else.

Who needs one imports it and asks it: `UNCLEAN_LEADER_ELECTION.of(config)`. A new setting is one declaration here, the place
that reads it, and the test of its effect (tests/integration/node/test_kafka_settings.py). What is not here would have no
effect: it is refused before anything starts.
"""

from __future__ import annotations

import difflib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from pytest_kcontroller.compat.imports import add_former_names
from pytest_kcontroller.model.kafka_names import KAFKA_NAMES
from pytest_kcontroller.model.text import printable

add_former_names(__name__)

Value = TypeVar("Value", bool, int)

MAX_INT = 2**31 - 1
"""The largest number that Kafka's type INT takes."""
MAX_LONG = 2**63 - 1

_BOOLEANS = {"true": True, "false": False}
_INTEGER = re.compile(r"[+-]?[0-9]{1,19}")


@dataclass(frozen=True, slots=True, kw_only=True)
class KafkaSetting(Generic[Value]):
    """`default` has the type of the value: a boolean, or an integer from `least` to `most`."""

    name: str
    default: Value
    help: str
    readers: tuple[str, ...]
    """The modules of pytest_kcontroller that ask for it."""
    dynamic: bool = False
    """It can be changed while nodes run: /config/topics and /config/brokers (KIP-226)."""
    kafka_default: Value | None = None
    """Kafka's own (kafka.server.KafkaConfig, 3.9), where ours is another one."""
    least: int = 1
    most: int = MAX_INT

    @property
    def takes(self) -> str:
        """What it takes, in words."""
        if isinstance(self.default, bool):
            return "true or false"
        unit = " of milliseconds" if self.name.endswith(".ms") else ""
        return f"a whole number{unit}{' above 0' if self.least else ', 0 or more'}"

    def parse(self, value: object) -> Value | None:
        """The value, which may be a string as in server.properties; None if it is invalid."""
        if isinstance(value, str):
            text = value.strip().lower()
            value = int(text) if _INTEGER.fullmatch(text) else _BOOLEANS.get(text)
        if not isinstance(value, int) or isinstance(value, bool) != isinstance(self.default, bool):
            return None
        return type(self.default)(value) if isinstance(value, bool) or self.least <= value <= self.most else None

    def accepts(self, value: object) -> bool:
        return self.parse(value) is not None

    def of(self, config: Mapping[str, Any]) -> Value:
        """The value in `config`, which has been checked (`find_invalid`), or the default."""
        value = self.parse(config.get(self.name))
        return self.default if value is None else value


UNCLEAN_LEADER_ELECTION = KafkaSetting(
    name="unclean.leader.election.enable",
    default=False,
    dynamic=True,
    help="a replica that is not in sync may lead if no other one is alive",
    readers=("controller.term",),
)
DELETE_TOPIC = KafkaSetting(
    name="delete.topic.enable",
    default=True,
    help="topics are deleted when somebody asks for it; `false`: the request is removed, and the topic stays",
    readers=(
        "broker.clients.delete_topics",
        "controller.topic_deletion",
        "controller.events.topic_deletion",
        "fixtures.cluster.admin_api",
    ),
)
AUTO_LEADER_REBALANCE = KafkaSetting(
    name="auto.leader.rebalance.enable",
    default=False,
    kafka_default=True,
    help="leaders go back to the first replicas of their partitions by themselves, for the first time 5 s after a "
    "controller was elected. Off here: a leader changes only when a test or a campaign makes it change",
    readers=("controller.events.auto_preferred_replica_leader_election",),
)
LEADER_IMBALANCE_PER_BROKER_PERCENTAGE = KafkaSetting(
    name="leader.imbalance.per.broker.percentage",
    default=10,
    least=0,
    help="that happens if others lead more than so many percent of the partitions that prefer a broker",
    readers=("controller.events.auto_preferred_replica_leader_election",),
)
LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS = KafkaSetting(
    name="leader.imbalance.check.interval.seconds",
    default=300,
    most=MAX_LONG,
    help="how long the controller waits before it looks again",
    readers=("controller.events.auto_preferred_replica_leader_election",),
)
NUM_PARTITIONS = KafkaSetting(
    name="num.partitions",
    default=1,
    help="how many partitions a topic gets that a client creates without saying so",
    readers=("broker.clients.create_topics",),
)
DEFAULT_REPLICATION_FACTOR = KafkaSetting(
    name="default.replication.factor",
    default=1,
    help="how many replicas those get",
    readers=("broker.clients.create_topics",),
)
CONTROLLED_SHUTDOWN = KafkaSetting(
    name="controlled.shutdown.enable",
    default=True,
    help="a node that is stopped hands its leaders over first; `false`: its session is closed at once",
    readers=("broker.shutdown",),
)
CONTROLLED_SHUTDOWN_TRIES = KafkaSetting(
    name="controlled.shutdown.max.retries",
    default=3,
    least=0,
    help="how often it asks for that, the first time too; a try takes a second at most; `0`: no controlled shutdown",
    readers=("broker.shutdown",),
)
CONTROLLED_SHUTDOWN_BACKOFF_MS = KafkaSetting(
    name="controlled.shutdown.retry.backoff.ms",
    default=300,
    kafka_default=5000,
    least=0,
    most=MAX_LONG,
    help="how long it waits in between",
    readers=("broker.shutdown",),
)
REPLICA_CHECKPOINT_INTERVAL_MS = KafkaSetting(
    name="replica.high.watermark.checkpoint.interval.ms",
    default=5000,
    most=MAX_LONG,
    help="how often a node writes down what it hosts, and so how soon it finds out that its disk is full or has failed",
    readers=("cluster.base", "node.main"),
)
CONTROLLER_SOCKET_TIMEOUT_MS = KafkaSetting(
    name="controller.socket.timeout.ms",
    default=30_000,
    help="how long the controller waits for the answer of a broker, and a broker for the controller's, before the "
    "connection is closed and the request sent again",
    readers=("controller.controller", "node.main"),
)
ZOOKEEPER_CONNECTION_TIMEOUT_MS = KafkaSetting(
    name="zookeeper.connection.timeout.ms",
    default=18_000,
    help="how long a node that starts waits for its first session, before it gives up with status 6",
    readers=("node.main",),
)

KAFKA_CONFIG: tuple[KafkaSetting[Any], ...] = (
    UNCLEAN_LEADER_ELECTION,
    DELETE_TOPIC,
    AUTO_LEADER_REBALANCE,
    LEADER_IMBALANCE_PER_BROKER_PERCENTAGE,
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS,
    NUM_PARTITIONS,
    DEFAULT_REPLICATION_FACTOR,
    CONTROLLED_SHUTDOWN,
    CONTROLLED_SHUTDOWN_TRIES,
    CONTROLLED_SHUTDOWN_BACKOFF_MS,
    REPLICA_CHECKPOINT_INTERVAL_MS,
    CONTROLLER_SOCKET_TIMEOUT_MS,
    ZOOKEEPER_CONNECTION_TIMEOUT_MS,
)
"""All of them, in the order of the docs."""
DYNAMIC = tuple(setting for setting in KAFKA_CONFIG if setting.dynamic)


@dataclass(frozen=True, slots=True)
class InvalidSetting:
    """`what` is wrong with the setting `name`, and a `hint`: what it is for, or the name that is most like it."""

    name: str
    what: str
    hint: str


def _dotted(name: str, value: object) -> str:
    """The first dotted key that TOML turned into these nested tables."""
    while isinstance(value, Mapping) and value:
        part, value = next(iter(value.items()))
        name = f"{name}.{part}"
    return printable(name)


def find_invalid(config: Mapping[str, Any]) -> InvalidSetting | None:
    """The first setting that nodes do not know or whose value is of the wrong kind; None: all is well."""
    known = {setting.name: setting for setting in KAFKA_CONFIG}
    for name, value in config.items():
        if (setting := known.get(name)) is None:
            wrong = unknown_setting(str(name), KAFKA_CONFIG)
            if isinstance(value, Mapping):
                dotted = _dotted(str(name), value)
                what = f"TOML reads {dotted} as nested tables: a name with dots needs quotes"
                return InvalidSetting(wrong.name, what, f'write "{dotted}" = VALUE')
            return wrong
        if not setting.accepts(value):
            limit = f" (at most {setting.most})" if isinstance(value, int) and value > setting.most else ""
            return InvalidSetting(name, f"{name} = {value!r} is not {setting.takes}{limit}", setting.help)
    return None


_COUNTERPARTS = {
    "zookeeper.session.timeout.ms": "set `session_timeout_ms` of the cluster instead",
    "log.dir": "set `log_dirs` of the cluster, the number of log directories, instead",
    "log.dirs": "set `log_dirs` of the cluster, the number of log directories, instead",
    "broker.id": "remove it: a node's id is its broker id",
    "zookeeper.connect": "remove it: a node is given the address of ZooKeeper when it starts",
    "auto.create.topics.enable": "remove it: nodes never create topics automatically",
}


def unknown_setting(name: str, supported: Sequence[KafkaSetting[Any]]) -> InvalidSetting:
    """The error for a name that is not in `supported`. Only a misspelt name gets a spelling suggestion."""
    names = sorted(setting.name for setting in supported)
    listed = f"the supported settings are {', '.join(names)}"
    if name in KAFKA_NAMES:
        what = f"{name!r} is a Kafka setting that nodes do not have"
        return InvalidSetting(name, what, _COUNTERPARTS.get(name, f"remove it; {listed}"))
    hint = listed
    for close in difflib.get_close_matches(name, KAFKA_NAMES, n=1, cutoff=0.8):
        if close in names:
            hint = f"did you mean `{close}`?"
        elif close in _COUNTERPARTS:
            hint = f"if you mean `{close}`, {_COUNTERPARTS[close]}"
    return InvalidSetting(name, f"nodes do not know Kafka's setting {name!r}", hint)


def docs_table() -> str:
    """The table of docs/kafka-settings.md, in Markdown."""
    lines = ["| setting | value | default | what |", "|---|---|---|---|"]
    for setting in KAFKA_CONFIG:
        default = f"`{str(setting.default).lower()}`"
        if setting.kafka_default is not None:
            default += f" (Kafka: {setting.kafka_default})"
        what = setting.help + ("; can be changed while nodes run" if setting.dynamic else "")
        lines.append(f"| `{setting.name}` | {setting.takes} | {default} | {what} |")
    return "\n".join(lines) + "\n"
