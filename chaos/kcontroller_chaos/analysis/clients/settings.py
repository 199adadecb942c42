"""Which values a Kafka setting may have had during a run, and when an operator allowed unclean elections."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.analysis.clients.delays import CLOCK_SLACK_US, Delays
from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.checking import WRITES, accepted, is_topic
from kcontroller_chaos.effects import DATA, DataLoss, Exit, Halt, LinkEffect, LogDirOffline
from kcontroller_chaos.history.operations import ADMIN_CLIENT, CONSUME, PRODUCE
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    AdminFail,
    AdminInfo,
    AdminInvoke,
    AdminOk,
    RunConfig,
    RunTiming,
    TestAction,
    WorkloadStarted,
)
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION, KafkaSetting, Value
from pytest_kcontroller.model.topic_config import TOPIC_KEYS
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG,
    CONFIG_CHANGES,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
)
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

ELECT_UNCLEAN = "elect_unclean"
FIRST_SCHEMA = 5
"""Earlier runs have their static settings only if the timed invariants were on."""
_TOPIC_NAMES = {key.synonym: name for name, key in TOPIC_KEYS.items()}
_DEFAULT_PATH = config_path(BROKER_CONFIGS, DEFAULT)
_BROKER_PREFIX = _DEFAULT_PATH.removesuffix(DEFAULT)

_Znodes = Mapping[str, Mapping[str, str]]
"""Path -> the values in that config znode."""


@dataclass(frozen=True, slots=True)
class _Change:
    """A write of a config znode, or a notification, which has no `values`."""

    t_us: int
    path: str
    values: Mapping[str, str] | None


class Settings:
    """A node may go on using a value that was replaced, until it has had the time to read the new one."""

    def __init__(self, history: History) -> None:
        self._history = history
        recorded = history.of(RunConfig, RunTiming)
        self._static: Mapping[str, Any] = recorded[-1]["config"] if recorded else {}
        self._is_known = bool(recorded) or history.schema >= FIRST_SCHEMA
        self._delays = Delays(fault for fault in attempts(history) if _can_delay(fault))
        self._changes: list[_Change] = []
        self._created_us: dict[str, int] = {}
        self._timelines: dict[tuple[str, str], list[tuple[Span, set[Any]]]] = {}
        for txn in history.txns:
            for op in accepted(txn):
                self._apply(op, txn["t_us"])

    def _apply(self, op: Event, t_us: int) -> None:
        path, written = op["path"], op["type"] in WRITES
        if is_topic(path):
            self._created_us.setdefault(path.rpartition("/")[2], t_us)
        elif path.startswith(f"{CONFIG_CHANGES}/"):
            self._changes += [_Change(t_us, path, None)] if written else []
        elif path.startswith(f"{CONFIG}/"):
            try:
                values = decode_config(str(op["data"] or "").encode(), path) if written else {}
            except CorruptZnodeError:  # the nodes keep the values that they have
                return
            self._changes.append(_Change(t_us, path, values))

    def static(self, setting: KafkaSetting[Value]) -> Value:
        return setting.of(self._static)

    def possible(self, setting: KafkaSetting[Value], topic: str, from_us: int, to_us: int) -> set[Value]:
        """Returns the values that any node may have used for the topic in this period."""
        if (key := (setting.name, topic)) not in self._timelines:
            self._timelines[key] = list(self._timeline(setting, topic))
        spans = self._timelines[key]
        return {value for (start, end), values in spans if start <= to_us and from_us <= end for value in values}

    def _timeline(self, setting: KafkaSetting[Value], topic: str) -> Iterator[tuple[Span, set[Value]]]:
        """A topic's config is read directly. The controller reads that of the brokers only after a notification."""
        own_path, created_us = config_path(TOPIC_CONFIGS, topic), self._created_us.get(topic, -FOREVER)
        written, notified = dict[str, Mapping[str, str]](), dict[str, Mapping[str, str]]()
        since_us, values = -FOREVER, self._defaults(setting, {})
        for change in self._changes:
            if change.values is None:
                notified = dict(written)
            elif change.path == own_path or change.path.startswith(_BROKER_PREFIX):
                written[change.path] = change.values
            own = setting.parse(written.get(own_path, {}).get(_TOPIC_NAMES[setting.name]))
            now = self._defaults(setting, written) | self._defaults(setting, notified) if own is None else {own}
            if now != values:
                if change.t_us > created_us or own is None:
                    yield (since_us, self._delays.done_by(change.t_us)), values
                since_us, values = change.t_us - CLOCK_SLACK_US, now
        yield (since_us, FOREVER), values

    def _defaults(self, setting: KafkaSetting[Value], znodes: _Znodes) -> set[Value]:
        """Returns the value of each broker for a topic that sets none."""
        parsed = {path: setting.parse(values.get(setting.name)) for path, values in znodes.items()}
        own = {value for path, value in parsed.items() if path.startswith(_BROKER_PREFIX) and value is not None}
        return own if parsed.get(_DEFAULT_PATH) is not None else own | {self.static(setting)}

    def allows_unclean_election(self, topic: str, t_us: int) -> bool:
        """Whether the config or a request may have allowed the unclean election that was written at `t_us`."""
        return (
            not self._is_known
            or True in self.possible(UNCLEAN_LEADER_ELECTION, topic, t_us, t_us)
            or any(start - CLOCK_SLACK_US <= t_us <= self._delays.done_by(end) for start, end in self._requests(topic))
        )

    def _requests(self, topic: str) -> Iterator[Span]:
        """Yields the periods in which an unclean election may have been requested. User code need not record that."""
        steps = defaultdict[str, list[int]](list)
        for event in self._history.of(AdminInvoke, AdminOk, AdminFail, AdminInfo):
            if event["action"] == ELECT_UNCLEAN and event.get("topic", "") in ("", topic):
                steps[event["op"]].append(event["t_us"])
        yield from ((times[0], times[-1] if len(times) > 1 else FOREVER) for times in steps.values())
        yield from (fault.possible for fault in attempts(self._history) if not fault.declared)
        for event in self._history.of(WorkloadStarted, TestAction):
            if event.get("name") not in (PRODUCE, CONSUME, ADMIN_CLIENT):
                yield event["t_us"], FOREVER


def _can_delay(fault: FaultPeriod) -> bool:
    """A node that is killed reads its configs again when it starts, and replication carries no config or request."""
    return not fault.effects or not all(
        isinstance(effect, DataLoss | Halt | LogDirOffline)
        or (isinstance(effect, Exit) and not effect.graceful)
        or (isinstance(effect, LinkEffect) and effect.link == DATA)
        for effect in fault.effects
    )
