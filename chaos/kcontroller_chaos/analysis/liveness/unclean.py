"""When ZooKeeper's configs certainly allowed an unclean election of a topic's partitions."""

from __future__ import annotations

from collections.abc import Mapping

from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, Stretches
from kcontroller_chaos.analysis.liveness.health import health
from kcontroller_chaos.checking import WRITES, accepted
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG_CHANGES,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    decode_config_change,
    parse_bool,
)
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

_DEFAULT_PATH = config_path(BROKER_CONFIGS, DEFAULT)
_BROKER_PREFIX = _DEFAULT_PATH.removesuffix(DEFAULT)


def unclean_allowed(history: History, topic: str) -> Stretches:
    """The controller reads a topic's config for each election, but the brokers' only after a notification."""
    static, own_path = UNCLEAN_LEADER_ELECTION.of(health(history).config), config_path(TOPIC_CONFIGS, topic)
    own: bool | None = None
    written: dict[str, bool | None] = {}
    notified: dict[str, bool | None] = {}
    spans, since_us = list[Span](), -FOREVER if static else None
    for txn in history.txns:
        for op in accepted(txn):
            if op["path"] == own_path:
                own = _setting(op)
            elif op["path"].startswith(_BROKER_PREFIX):
                written[op["path"]] = _setting(op)
            elif op["path"].startswith(f"{CONFIG_CHANGES}/") and _names_brokers(op):
                notified = dict(written)
            else:
                continue
            allowed = (_default(written, static) and _default(notified, static)) if own is None else own
            if allowed and since_us is None:
                since_us = txn["t_us"]
            elif not allowed and since_us is not None:
                spans.append((since_us, txn["t_us"]))
                since_us = None
    return ALWAYS.within(spans if since_us is None else [*spans, (since_us, FOREVER)])


def _default(brokers: Mapping[str, bool | None], static: bool) -> bool:
    """Whether the default is on, whichever node is the controller."""
    return False not in brokers.values() and (static or bool(brokers.get(_DEFAULT_PATH)))


def _setting(op: Event) -> bool | None:
    """Returns the znode's setting, None if it has none, or False if it is unreadable."""
    try:
        values = decode_config(str(op["data"]).encode(), op["path"]) if op["type"] in WRITES else {}
    except CorruptZnodeError:
        return False
    text = values.get(UNCLEAN_LEADER_ELECTION.name)
    return None if text is None else bool(parse_bool(text))


def _names_brokers(op: Event) -> bool:
    try:
        return op["type"] in WRITES and decode_config_change(str(op["data"]).encode(), op["path"])[0] == BROKER_CONFIGS
    except CorruptZnodeError:
        return False
