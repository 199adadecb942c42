"""Tracks the controller, the live brokers, and how many leaders and replicas each has.

Any client may have written the znodes, so data that the controller could not read is ignored.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from heapq import merge

from kcontroller_chaos.analysis.facts.changes import (
    Change,
    ControllerChange,
    MarkerChange,
    RegistrationChange,
    StateChange,
    TopicChange,
)
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.checking import controller_id
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import ProcessExited, RunEnded, RunStarted

_NO_LEADER = -1


@dataclass(slots=True)
class Partition:
    replicas: tuple[int, ...]
    leader: int = _NO_LEADER
    last_leader: int = _NO_LEADER
    """The latest leader other than -1."""
    isr: tuple[int, ...] = ()
    reassigning: bool = False


class Placement:
    """The cluster after the changes applied so far. The counts leave out topics that are marked for deletion.

    `controllers` are the nodes that only control. They register, but do not count as brokers.
    """

    def __init__(self, controllers: Collection[int] = ()) -> None:
        self._controllers = controllers
        self.live: dict[int, str | None] = {}
        """The rack of each broker that is registered and whose process has not exited since it registered."""
        self.racks: dict[int, str | None] = {}
        """The latest rack of each broker that has ever registered."""
        self.controller: int | None = None
        """The broker that holds /controller, unless its process has exited."""
        self.partitions = 0
        self.never_led = 0
        """The number of partitions that have not had a leader yet."""
        self.leaders = Counter[int]()
        """Broker -> the number of state znodes that name it as the leader, whether or not it is live."""
        self.replicas = Counter[int]()
        self.leader_moves = 0
        self.replicas_moved = 0
        self.moved_from: set[int] = set()
        """The brokers that a reassignment has removed from a partition."""
        self._topics: dict[str, dict[int, Partition]] = {}
        self.deleting: set[str] = set()

    @property
    def down(self) -> set[int]:
        """The brokers that have registered before, and are not live."""
        return self.racks.keys() - self.live.keys()

    @property
    def leaderless(self) -> int:
        """The number of partitions without a live leader."""
        return self.partitions - sum(self.leaders[broker] for broker in self.live)

    @property
    def offline(self) -> int:
        """The number of partitions for which ZooKeeper names no leader. A dead leader is named until it is replaced."""
        return self.leaders[_NO_LEADER]

    def each_partition(self) -> Iterator[Partition]:
        for topic, partitions in self._topics.items():
            if topic not in self.deleting:
                yield from partitions.values()

    def apply(self, step: Change | Event) -> None:
        """Applies a change or a process exit."""
        if isinstance(step, StateChange):
            self._elect(step)
        elif isinstance(step, TopicChange):
            self._assign(step)
        elif isinstance(step, MarkerChange):
            self._mark(step.name, deleting=not step.deleted)
        elif isinstance(step, RegistrationChange):
            self._registration(step)
        elif isinstance(step, ControllerChange):
            self.controller = controller_id(step.write.data)
        elif not isinstance(step, Change):
            self.live.pop(step["node"], None)
            if step["node"] == self.controller:
                self.controller = None

    def _registration(self, change: RegistrationChange) -> None:
        broker = change.broker
        if broker in self._controllers:
            return
        value = change.write.json
        if change.deleted:
            self.live.pop(broker, None)
        elif change.created:
            self.live[broker] = None
        if broker in self.live:
            if isinstance(value, dict) and isinstance(value.get("rack"), str):
                self.live[broker] = value["rack"]  # Kafka creates the znode without data, then sets it
            self.racks[broker] = self.live[broker]

    def _mark(self, topic: str, *, deleting: bool) -> None:
        self._count(topic, -1)
        if deleting:
            self.deleting.add(topic)
        else:
            self.deleting.discard(topic)
        self._count(topic, 1)

    def _assign(self, change: TopicChange) -> None:
        if change.topic is None and not change.deleted:
            return
        topic = change.name
        self._count(topic, -1)
        before = self._topics.get(topic, {})
        after: dict[int, Partition] = {}
        for number, assignment in change.partitions.items():
            partition = before.get(number) or Partition(assignment.replicas)
            after[number] = partition
            partition.reassigning = assignment.reassigning
            if partition.replicas != assignment.replicas:
                self.replicas_moved += len(set(assignment.replicas) - set(partition.replicas))
                self.moved_from |= set(partition.replicas) - set(assignment.replicas)
                partition.replicas = assignment.replicas
        self._topics[topic] = after
        self._count(topic, 1)

    def _elect(self, change: StateChange) -> None:
        tp = change.tp
        state = change.state
        partition = self._topics.get(tp.topic, {}).get(tp.partition)
        if partition is None or (state is None and not change.deleted):
            return

        partition.isr = () if state is None else state.isr
        leader = _NO_LEADER if state is None else state.leader
        if leader == partition.leader:
            return
        if tp.topic not in self.deleting:
            self.leaders[partition.leader] -= 1
            self.leaders[leader] += 1
            if leader >= 0 and partition.last_leader not in (_NO_LEADER, leader):
                self.leader_moves += 1
            if leader >= 0 and partition.last_leader == _NO_LEADER:
                self.never_led -= 1
        partition.leader = leader
        if leader >= 0:
            partition.last_leader = leader

    def _count(self, topic: str, sign: int) -> None:
        """Adds a topic to the counts, or subtracts it."""
        if topic in self.deleting:
            return
        for partition in self._topics.get(topic, {}).values():
            self.partitions += sign
            if partition.last_leader == _NO_LEADER:
                self.never_led += sign
            self.leaders[partition.leader] += sign
            for broker in partition.replicas:
                self.replicas[broker] += sign


def replay(history: History, placement: Placement) -> Iterator[int]:
    """Applies the run's changes and process exits to `placement`. Yields how long each of its states lasted."""
    now_us = int(history.of(RunStarted)[0]["t_us"])
    end_us = int((history.of(RunEnded) or history.events)[-1]["t_us"])
    for step in by_time(facts_of(history).changes, history.of(ProcessExited)):
        t_us = _time_us(step)
        if t_us > end_us:
            break  # the harness is stopping the cluster
        if t_us > now_us:
            yield t_us - now_us
            now_us = t_us
        placement.apply(step)
    if end_us > now_us:
        yield end_us - now_us


def by_time(changes: Iterable[Change], exits: Iterable[Event]) -> Iterable[Change | Event]:
    """Keeps the changes in zxid order, even where a clock change has made their times go backwards."""
    return merge(changes, exits, key=_time_us)


def _time_us(step: Change | Event) -> int:
    return step.write.t_us if isinstance(step, Change) else int(step["t_us"])
