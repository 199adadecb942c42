"""Each partition's timeline: the periods in which it stayed unchanged, and when the controller had to maintain it.

A `Life` ends for good when its topic is tampered with, because the brokers' views may then differ from ZooKeeper's.
A `PartitionPeriod` is exempt only until the controller has caught up, and has work to do again.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.facts.changes import (
    Change,
    EpochChange,
    MarkerChange,
    PlanChange,
    StateChange,
    TopicChange,
)
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.history import RunTiming
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC


@dataclass(slots=True, kw_only=True)
class PartitionPeriod:
    """A partition between two changes. `assignment` is None if only /admin/reassign_partitions names the partition."""

    tp: TopicPartition
    start_us: int
    end_us: int = FOREVER
    assignment: Assignment | None
    state: LeaderAndIsr | None
    requested: tuple[int, ...] | None
    """The partition's entry in /admin/reassign_partitions."""
    exempt: bool
    """Whether nothing is due: the topic is being deleted, or its znodes do not show what the controller knows."""


class Phase(NamedTuple):
    """A partition from `start_us` until its next phase. `state` is None before its first leader."""

    start_us: int
    assignment: Assignment
    state: LeaderAndIsr | None


@dataclass(slots=True)
class Life:
    """A partition from its creation until the controller no longer has to maintain it.

    That is when its topic is marked for deletion, or when another client changes its state or replicas. No controller
    watches for such a change.
    """

    tp: TopicPartition
    phases: list[Phase]
    end_us: int = FOREVER
    new_id_us: int = FOREVER
    """When the topic got a second id (KAFKA-14190). Brokers then reject its LeaderAndIsr requests."""

    def spans(self, holds: Callable[[Phase], bool]) -> Iterator[Span]:
        """Yields the longest spans in which every phase satisfies `holds`."""
        since_us = None
        for phase in self.phases:
            if holds(phase):
                if since_us is None:
                    since_us = phase.start_us
            elif since_us is not None:
                yield since_us, phase.start_us
                since_us = None
        if since_us is not None:
            yield since_us, self.end_us

    def snapshot(self) -> tuple[object, ...]:
        """Returns the values of all fields now. The next history of the run may continue this life."""
        return self.tp, self.end_us, self.new_id_us, *self.phases

    @property
    def brokers(self) -> list[int]:
        """Every broker that was ever assigned a replica."""
        return sorted({broker for phase in self.phases for broker in phase.assignment.replicas})

    @property
    def witness(self) -> dict[str, Any]:
        return {"topic": self.tp.topic, "partition": self.tp.partition}


@dataclass(slots=True)
class Timelines:
    """The partitions of a run, each list in the order of time."""

    partitions: dict[TopicPartition, list[PartitionPeriod]] = field(default_factory=dict)
    topics: dict[str, dict[int, list[PartitionPeriod]]] = field(default_factory=dict)
    """The same lists by topic and partition number."""
    lives: list[Life] = field(default_factory=list)
    """A recreated topic has new lives."""
    new_ids: set[str] = field(default_factory=set)
    """The topics whose id was replaced. Brokers reject such a topic from then on, as in Kafka (KAFKA-14190)."""

    def each_partition(self) -> Iterator[PartitionPeriod]:
        return (period for periods in self.partitions.values() for period in periods)


@lru_cache(maxsize=1)  # several invariants read the same history
def timelines(history: History) -> Timelines:
    """Returns the timelines of a history. Do not modify them, because they are cached."""
    facts = facts_of(history)
    timings = history.of(RunTiming)
    deletes = DELETE_TOPIC.of(timings[-1]["config"] if timings else {})
    builder = memo_of(history).fold(
        _Builder,
        facts.changes,
        lambda: _Builder(deletes=deletes),
        lambda builder, changes: builder.extend(changes, facts.nodes),
        given=(deletes, facts.nodes),
    )
    return builder.result


@dataclass(slots=True)
class _Topic:
    """A topic until a node deletes it. If a tool does, the controller may take a new one of this name for the same."""

    lives: dict[int, Life] = field(default_factory=dict)
    new_id_us: int = FOREVER
    ended: bool = False

    def end(self, t_us: int) -> None:
        if self.ended:
            return
        for life in self.lives.values():
            life.end_us = t_us
        self.ended = True


class _Builder:
    def __init__(self, *, deletes: bool) -> None:
        self.result = Timelines()
        self._deletes = deletes
        self._topics: dict[str, _Topic] = {}
        self._assignments: dict[str, Mapping[int, Assignment]] = {}
        self._states: dict[TopicPartition, StateChange] = {}
        self._requested: Mapping[TopicPartition, tuple[int, ...]] = {}
        self._marked: set[str] = set()
        self._edited: set[str] = set()
        """The topics in which a tool made a change that the controller ignores until the next failover."""

    def extend(self, changes: Iterable[Change], nodes: Mapping[str, int]) -> None:
        for change in changes:
            self.apply(change, by_node=change.write.session in nodes)

    def apply(self, change: Change, *, by_node: bool) -> None:
        t_us = change.write.t_us
        if isinstance(change, StateChange):
            self._states[change.tp] = change
            topic = self._topics.get(change.tp.topic)
            if topic and not (by_node and change.state and change.tp.partition in topic.lives):
                topic.end(t_us)
            self._update(change.tp, t_us)
        elif isinstance(change, TopicChange):
            self._change_topic(change, by_node=by_node)
        elif isinstance(change, MarkerChange):
            self._mark(change)
        elif isinstance(change, PlanChange):
            self._requested = change.targets
            for tp in {**change.before, **change.targets}:
                self._update(tp, t_us)
        elif isinstance(change, EpochChange):
            edited = sorted(self._edited)
            self._edited = set()
            for name in edited:
                self._update_topic(name, t_us)

    def _change_topic(self, change: TopicChange, *, by_node: bool) -> None:
        self._assignments[change.name] = change.partitions
        if change.deleted:
            self._delete_topic(change, by_node=by_node)
        else:
            self._write_topic(change, by_node=by_node)

        for number in {**change.before, **change.partitions}:
            self._update(TopicPartition(change.name, number), change.write.t_us)

    def _write_topic(self, change: TopicChange, *, by_node: bool) -> None:
        name = change.name
        t_us = change.write.t_us
        topic = self._topics.setdefault(name, _Topic(ended=self._deletes and name in self._marked))
        if change.topic is None:
            topic.end(t_us)
            return

        for number, before in change.before.items():
            after = change.topic.partitions.get(number)
            if after is None or (not by_node and after.replicas != before.replicas):
                topic.end(t_us)
            if change.write.own is None and after != before:
                self._edited.add(name)

        if change.last_id is not None and change.topic_id not in (None, change.last_id):
            self.result.new_ids.add(name)
            topic.new_id_us = min(topic.new_id_us, t_us)

    def _delete_topic(self, change: TopicChange, *, by_node: bool) -> None:
        name = change.name
        t_us = change.write.t_us
        topic = self._topics.get(name)
        if topic is None:
            return
        topic.end(t_us)
        if by_node:
            del self._topics[name]

    def _mark(self, change: MarkerChange) -> None:
        name = change.name
        if change.deleted:
            self._marked.discard(name)
            if change.write.own is None:  # the controller may have queued the deletion already
                self._edited.add(name)
        else:
            self._marked.add(name)
            if self._deletes and name in self._topics:
                self._topics[name].end(change.write.t_us)
        self._update_topic(name, change.write.t_us)

    def _update_topic(self, name: str, t_us: int) -> None:
        for number in self._assignments.get(name, ()):
            self._update(TopicPartition(name, number), t_us)

    def _update(self, tp: TopicPartition, t_us: int) -> None:
        """Starts a new phase and a new period if the partition has changed."""
        name = tp.topic
        written = self._states.get(tp)
        assignment = self._assignments.get(name, {}).get(tp.partition)
        state = written.state if written else None
        if assignment is not None and not self._topics[name].ended:
            self._continue_life(self._topics[name], tp, Phase(t_us, assignment, state))

        # No controller watches states, so it does not know of one that another client has changed.
        unknown = written is not None and (written.write.own is None or (state is None and not written.deleted))
        now = PartitionPeriod(
            tp=tp,
            start_us=t_us,
            assignment=assignment,
            state=None if unknown else state,
            requested=self._requested.get(tp),
            exempt=unknown or name in self._marked or name in self._edited or name in self.result.new_ids,
        )

        earlier = self.result.partitions.setdefault(tp, [])
        if earlier:
            if earlier[-1].state is now.state and replace(earlier[-1], start_us=t_us) == now:
                return
            earlier[-1].end_us = t_us
        else:
            self.result.topics.setdefault(name, {})[tp.partition] = earlier
        earlier.append(now)

    def _continue_life(self, topic: _Topic, tp: TopicPartition, phase: Phase) -> None:
        life = topic.lives.get(tp.partition)
        if life is None:
            life = Life(tp, [phase])
            topic.lives[tp.partition] = life
            self.result.lives.append(life)
        elif life.phases[-1].state is not phase.state or life.phases[-1].assignment != phase.assignment:
            life.phases.append(phase)
        life.new_id_us = topic.new_id_us
