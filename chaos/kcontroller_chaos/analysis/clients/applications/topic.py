"""The input of the record checks: what was declared and reported about a topic, and its logs."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field

from kcontroller_chaos.analysis.clients.applications.logs import Baseline, Log
from kcontroller_chaos.analysis.clients.applications.matching import Mention
from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition

Identity = Callable[[ConsumedRecord], Hashable]


@dataclass(slots=True, kw_only=True, eq=False)
class Sent(Mention):
    """A record that was acknowledged, or else may have been written."""

    acknowledged: bool
    sent_us: int
    """A time before it was sent."""
    acks: int | None = None
    node: int | None = None
    leader_epoch: int = -1
    timestamp_ms: int | None = None


@dataclass(slots=True, kw_only=True)
class Past:
    """What happened on a topic between the setup of the wider fixtures that use it and the running test."""

    baseline: Baseline = field(default_factory=Baseline)
    """From before the oldest of those fixtures, or else that of the test."""
    fixture_expected: set[Hashable] | None = None
    tests_expected: set[Hashable] = field(default_factory=set)
    tests_sent: list[Sent] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class Routing:
    """Where the expected messages of a topic and its alternatives are."""

    alternatives: Sequence[Topic]
    """Each expects all messages that may reach it."""
    first_records: Mapping[Hashable, Mapping[str, ConsumedRecord]]
    """By identity and topic."""


@dataclass(slots=True, kw_only=True)
class Topic:
    """What a test declared and reported about one topic, and its logs by partition."""

    name: str
    sent: Sequence[Sent]
    consumers: Mapping[str, Sequence[Mention]]
    identity: Identity | None = None
    allow_duplicates: bool = False
    order_without_keys: bool = False
    expected: Sequence[Hashable] | None = None
    expected_by: Mapping[str, Sequence[Hashable]] = field(default_factory=dict)
    """The messages of each consumer that does not process all of them."""
    final: Mapping[bytes, Hashable] = field(default_factory=dict)
    """The value or identity on which each of these keys must end."""
    sinks: Sequence[str] = ()
    """The consumers that must end on each key's final value."""
    alternative_of: str = ""
    """The topic whose `expect` lets messages arrive here instead."""
    routing: Routing | None = None
    """Set by `alternatives.route`, which also narrows `expected`."""
    baseline: Baseline = field(default_factory=Baseline)
    past: Past = field(default_factory=Past)
    began_us: int = -FOREVER
    """When the test got a cluster that earlier tests had used."""
    is_tracked: bool = True
    """False for a topic that the test only wrote. Nothing but its duplicates can be checked."""
    logs: Mapping[int, Log] = field(default_factory=dict)

    @property
    def must_stay_empty(self) -> bool:
        return self.expected is not None and not self.expected and self.routing is None

    @property
    def only_allows_duplicates(self) -> bool:
        """Whether the test said nothing else about the topic."""
        is_declared = self.expected is not None or self.final or self.identity
        return self.allow_duplicates and not (is_declared or self.sent or self.consumers)

    def logs_of(self, report: Mention) -> dict[TopicPartition, Log]:
        """Returns the partitions that may have the record."""
        logs = self.logs.items()
        return {TopicPartition(self.name, number): log for number, log in logs if report.partition in (None, number)}
