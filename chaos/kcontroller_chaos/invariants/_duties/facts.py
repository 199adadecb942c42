"""`Due`, which describes one piece of work, and the `Facts` from which the duties derive it."""

from collections.abc import Sequence
from functools import cached_property
from typing import NamedTuple

from kcontroller_chaos.analysis.facts.changes import decoded
from kcontroller_chaos.analysis.facts.partitions import PartitionPeriod, timelines
from kcontroller_chaos.analysis.facts.periods import RequestPeriod
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.health.cluster import health
from kcontroller_chaos.analysis.intervals import FOREVER, Block, Span, Stretches
from kcontroller_chaos.analysis.leftovers import leftovers
from kcontroller_chaos.effects import ProduceFailure
from kcontroller_chaos.history.operations import CONSUME, INVOKE, PROBE, PRODUCE, Operation
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants._duties.disturbed import DisturbedWrites
from pytest_kcontroller.model import kafka_config as settings
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import (
    AdminInvoke,
    WorkloadStarted,
)
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION, decode_partitions


class Led(NamedTuple):
    """A period in which a partition has both an assignment and a state."""

    period: PartitionPeriod
    assignment: Assignment
    state: LeaderAndIsr


class Due(NamedTuple):
    """Work that was due throughout `span`. It gets the bound plus `wait_us` within one stretch of `needs`."""

    what: str
    subject: TopicPartition | str
    """A partition or the path of a znode."""
    span: Span
    needs: Stretches
    wait_us: int | None = 0
    """None for work that is attempted only once, which is overdue if the whole span lies in one stretch."""
    nodes: tuple[int, ...] | None = None
    signs: tuple[str, ...] = ()
    """As in `Violation`, like `nodes`."""


class Facts:
    """What the duties of one run share."""

    def __init__(self, history: History) -> None:
        self.history = history
        self.health = health(history)
        self.periods = timelines(history)
        self.leftovers = leftovers(history)
        self.requests = facts_of(history).requests
        self.maintained = [period for period in self.periods.each_partition() if not period.exempt]
        self.led = [
            Led(period, period.assignment, period.state)
            for period in self.maintained
            if period.assignment and period.state
        ]
        """The periods of partitions that have a state."""
        self.lasting = [led for led in self.led if self._lasts(led.period)]
        """Those that are long enough for work that is attempted only once. Most are not."""
        self.admin_actions: dict[str, list[Event]] = {}
        for event in history.of(AdminInvoke):
            self.admin_actions.setdefault(event["action"], []).append(event)
        self._lasting_of: dict[TopicPartition, list[Led]] = {}
        for led in self.lasting:
            self._lasting_of.setdefault(led.period.tp, []).append(led)

    def _lasts(self, period: PartitionPeriod) -> bool:
        return min(period.end_us, self.health.end_us) - period.start_us >= self.health.bound_us

    def unless_chosen(self, needs: Stretches, reason: ElectionReason, tp: TopicPartition, during: Span) -> Stretches:
        """Returns `needs`, or no stretch at all if the selector answered an election with a choice of its own."""
        choices = self.health.selectors.choices(reason, tp, during)
        return needs.blocked([Block(-FOREVER, FOREVER, choices[0].cause)]) if choices else needs

    def covering(self, start_us: int, end_us: int, tp: TopicPartition | None = None) -> list[Led]:
        """The partitions that did not change between two times, or only `tp` if it did not."""
        lasting = self.lasting if tp is None else self._lasting_of.get(tp, ())
        return [led for led in lasting if led.period.start_us < start_us and led.period.end_us >= end_us]

    def has_records(self, topic: str) -> bool:
        """Whether a client may have written to the topic. A user's client need not name its topics."""
        return topic in self._used_topics or None in self._used_topics

    @cached_property
    def _used_topics(self) -> set[str | None]:
        return {step.get("topic") for step in self.history.operations()}

    @cached_property
    def operations(self) -> list[tuple[int, Operation, Operation | None]]:
        """For each batch and fetch that expects to succeed: its start, its result and its client's previous result."""
        if not self.history.of(WorkloadStarted):
            return []

        disturbed = DisturbedWrites(self.history)
        started: dict[int, int] = {}
        last: dict[tuple[str, int], Operation] = {}
        completed: list[tuple[int, Operation, Operation | None]] = []
        for step in self.history.operations():
            if step["f"] not in (PRODUCE, CONSUME) or step.get("acks") == 0 or step.get(PROBE) or "batch_index" in step:
                continue
            if step["type"] == INVOKE:
                started[step["id"]] = step["t_us"]
            else:
                client = (step["workload"], step["process"])
                start_us = started.pop(step["id"], step["t_us"])
                if disturbed.includes(start_us, step):
                    last.pop(client, None)
                    continue
                completed.append((start_us, step, last.get(client)))
                last[client] = step
        return completed

    @cached_property
    def calm(self) -> Stretches:
        """The stretches without any fault, in which every node is serving."""
        return self.health.serving(*self.health.nodes).blocked(self.faults())

    def faults(self, node: int | None = None) -> list[Block]:
        """The periods of all faults, or of those on one node."""
        blocks = []
        for attempt in attempts(self.history):
            if attempt.effects == (ProduceFailure(),):
                continue  # `operations` leaves out the writes that it has hit
            if attempt.fault is not None and (node is None or node in attempt.nodes):
                blocks.append(Block(attempt.asked_us, attempt.end_us, attempt.name))
        return blocks

    @cached_property
    def fetch_delay_us(self) -> int:
        """How long a follower may take to fetch again: a fetch that is waiting, a back-off, and the next fetch."""
        config = self.health.config
        return 1000 * (settings.REPLICA_FETCH_BACKOFF_MS.of(config) + 2 * settings.REPLICA_FETCH_WAIT_MAX_MS.of(config))


def span_of(period: PartitionPeriod | RequestPeriod) -> Span:
    return period.start_us, period.end_us


def contains(stretches: Stretches, start_us: int, end_us: int) -> bool:
    return any(start <= start_us and end_us <= end for start, end in stretches.spans)


def to_elect(request: RequestPeriod) -> Sequence[TopicPartition] | None:
    """Returns the partitions in a preferred election's znode, or None if the controller cannot read it."""
    return decoded(request.opened, lambda data: decode_partitions(data, PREFERRED_ELECTION))
