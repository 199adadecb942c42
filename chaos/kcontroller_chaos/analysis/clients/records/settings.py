"""Which values a Kafka setting may have had during a run, and when unclean elections were allowed."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import partial
from itertools import pairwise
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.facts.replay import BROKER_CONFIG_PREFIX, facts_of
from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.health.model import step_us, undisturbed
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, Stretches, merged
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US
from kcontroller_chaos.effects import DATA, DataLoss, Exit, Halt, LinkEffect, LogDirOffline
from kcontroller_chaos.history.operations import ADMIN_CLIENT, CONSUME, PROBE, PRODUCE
from kcontroller_chaos.history.read import History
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
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION, KafkaSetting
from pytest_kcontroller.model.topic_config import TOPIC_KEYS
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
)

ELECT_UNCLEAN = "elect_unclean"
FIRST_SCHEMA = 5
"""Earlier runs have their static settings only if the timed invariants were on."""
_TOPIC_NAMES = {key.synonym: name for name, key in TOPIC_KEYS.items()}
_DEFAULT_PATH = config_path(BROKER_CONFIGS, DEFAULT)

_Znodes = Mapping[str, Mapping[str, str]]
"""Path -> the values in that config znode."""


class _Step(NamedTuple):
    """The values that a node can read for a topic from this time on. `is_own` is True if the topic sets one."""

    t_us: int
    values: set[Any]
    is_own: bool = False
    readable: bool = True


class Settings:
    """The values that Kafka's settings may have had during a run.

    A node may go on using a value that was replaced, until it has had the time to read the new one.
    """

    def __init__(self, history: History) -> None:
        self._history = history
        recorded = history.of(RunConfig, RunTiming)
        self._static: Mapping[str, Any] = recorded[-1]["config"] if recorded else {}
        self._is_known = bool(recorded) or history.schema >= FIRST_SCHEMA
        calm = undisturbed(filter(can_delay, attempts(history)))
        self._read_by = partial(calm.done_by, work_us=step_us(history))
        self._facts = facts_of(history)
        self._created_us = {change.name: change.write.t_us for change in reversed(self._facts.topics)}
        self._timelines: dict[tuple[str, str], list[tuple[Span, set[Any]]]] = {}

    def static[Value: (bool, int)](self, setting: KafkaSetting[Value]) -> Value:
        return setting.of(self._static)

    def may_compact(self, topic: str) -> bool:
        return any("compact" in value for value in self._ever(topic, "cleanup.policy"))

    def limits_retention(self, topic: str) -> bool:
        """Whether the topic may have had another retention than Kafka's default of a week."""
        return next(self._ever(topic, "retention."), None) is not None

    def limits_tombstones(self, topic: str) -> bool:
        """Whether the topic may have kept tombstones for another time than Kafka's default of a day."""
        return any(self._ever(topic, "delete.retention.")) or any(self._ever(topic, "cleaner.delete.retention."))

    def _ever(self, topic: str, prefix: str) -> Iterator[str]:
        """Yields each value that the topic or a broker was ever given for the topic configs with this prefix."""
        dynamic = [change.values or {} for change in self._facts.configs_for(topic)]
        for values in (self._static, *dynamic):
            for name, value in values.items():
                if name.removeprefix("log.").startswith(prefix):
                    yield str(value)

    def possible[Value: (bool, int)](
        self, setting: KafkaSetting[Value], topic: str, from_us: int, to_us: int
    ) -> set[Value]:
        """Returns the values that any node may have used for the topic in this period."""
        key = (setting.name, topic)
        if key not in self._timelines:
            self._timelines[key] = list(self._timeline(setting, topic))

        possible: set[Value] = set()
        for (start, end), values in self._timelines[key]:
            if start <= to_us and from_us <= end:
                possible |= values
        return possible

    def certainly_enabled(self, setting: KafkaSetting[bool], topic: str) -> Stretches:
        """Returns when a controller that reads the setting must find it on. It may do anything with a corrupt config."""
        steps = [*self._steps(setting, topic), _Step(FOREVER, set())]
        spans = ((step.t_us, later.t_us) for step, later in pairwise(steps) if step.values == {True} and step.readable)
        return ALWAYS.within(merged(spans))

    def _timeline[Value: (bool, int)](
        self, setting: KafkaSetting[Value], topic: str
    ) -> Iterator[tuple[Span, set[Value]]]:
        first, *steps = self._steps(setting, topic)
        since_us = first.t_us
        values = first.values
        created_us = self._created_us.get(topic, -FOREVER)
        for step in steps:
            if step.values != values:
                is_set_at_creation = step.is_own and step.t_us <= created_us  # the former values never applied
                if not is_set_at_creation:
                    yield (since_us, self._read_by(step.t_us)), values
                since_us = step.t_us - CLOCK_SLACK_US
                values = step.values
        yield (since_us, FOREVER), values

    def _steps[Value: (bool, int)](self, setting: KafkaSetting[Value], topic: str) -> Iterator[_Step]:
        """Yields the values that the setting may have for the topic, at the start and after each change.

        A topic's config is read directly. The controller reads that of the brokers only after a notification.
        """
        own_path = config_path(TOPIC_CONFIGS, topic)
        own_name = _TOPIC_NAMES[setting.name]
        written: dict[str, Mapping[str, str]] = {}
        notified: dict[str, Mapping[str, str]] = {}
        corrupt: set[str] = set()
        yield _Step(-FOREVER, self._defaults(setting, {}))
        for change in self._facts.configs_for(topic):
            path = change.path
            values = change.values
            if change.notified and path == own_path:
                continue
            if change.notified:
                notified = dict(written)
            elif values is None:  # the nodes keep the values that they have
                corrupt.add(path)
            else:
                written[path] = values
                text = values.get(own_name if path == own_path else setting.name)
                if text is None or setting.accepts(text):
                    corrupt.discard(path)
                else:
                    corrupt.add(path)

            own = setting.parse(written.get(own_path, {}).get(own_name))
            if own is None:
                defaults = self._defaults(setting, written) | self._defaults(setting, notified)
                yield _Step(change.write.t_us, defaults, readable=not corrupt)
            else:
                yield _Step(change.write.t_us, {own}, is_own=True, readable=not corrupt)

    def _defaults[Value: (bool, int)](self, setting: KafkaSetting[Value], znodes: _Znodes) -> set[Value]:
        """Returns the value of each broker for a topic that sets none."""
        parsed = {path: setting.parse(values.get(setting.name)) for path, values in znodes.items()}
        own = {value for path, value in parsed.items() if path.startswith(BROKER_CONFIG_PREFIX) and value is not None}
        return own if parsed.get(_DEFAULT_PATH) is not None else own | {self.static(setting)}

    def allows_unclean_election(self, topic: str, t_us: int) -> bool:
        """Whether the config or a request may have allowed the unclean election that was written at `t_us`."""
        return (
            not self._is_known
            or True in self.possible(UNCLEAN_LEADER_ELECTION, topic, t_us, t_us)
            or any(start - CLOCK_SLACK_US <= t_us <= self._read_by(end) for start, end in self._requests(topic))
        )

    def _requests(self, topic: str) -> Iterator[Span]:
        """Yields the periods in which an unclean election may have been requested. User code need not record that."""
        steps = defaultdict[str, list[int]](list)
        for event in self._history.of(AdminInvoke, AdminOk, AdminFail, AdminInfo):
            if event["action"] == ELECT_UNCLEAN and event.get("topic", "") in ("", topic):
                steps[event["op"]].append(event["t_us"])
        for times_us in steps.values():
            is_complete = len(times_us) > 1
            yield times_us[0], times_us[-1] if is_complete else FOREVER

        yield from (fault.possible for fault in attempts(self._history) if not fault.declared)
        for event in self._history.of(WorkloadStarted, TestAction):
            if event.get("name") not in (PRODUCE, CONSUME, PROBE, ADMIN_CLIENT):
                yield event["t_us"], FOREVER


def can_delay(fault: FaultPeriod) -> bool:
    """Whether the fault can delay a config or a request.

    A node that is killed reads its configs again when it starts, and replication carries no config or request.
    """
    return not fault.effects or not all(
        isinstance(effect, DataLoss | Halt | LogDirOffline)
        or (isinstance(effect, Exit) and not effect.graceful)
        or (isinstance(effect, LinkEffect) and effect.link == DATA)
        for effect in fault.effects
    )
