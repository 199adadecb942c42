"""The clock of one consumer: whether it makes progress, has recovered from a fault, or has stalled.

Progress is a commit that advances, or the handling of a message that it has not handled since the last healing. A
partition stalls if it has a due record and no progress for the consumer's patience. The clock starts again after each
fault, and at a restarted consumer's first fetch. It rests while the consumer works off a backlog in any partition, or
the run cannot read its topics.

See docs/3-reference/applications.md (Progress).
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from kcontroller_chaos.analysis.clients.applications.channels import Channel, Input, Lane, Position, Stall
from kcontroller_chaos.analysis.clients.applications.expectation import Expectation
from kcontroller_chaos.analysis.clients.records.commands import Application
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.tolerances import AFTER_HEALING_US
from pytest_kcontroller.model.cluster import TopicPartition


@dataclass(slots=True)
class Faults:
    """What the consumers need to know of a run's faults."""

    first_us: int = FOREVER
    healed_us: int | None = None
    active: dict[str, int] = field(default_factory=dict)
    """When each of the active faults was asked for."""


class Progress:
    """One `command` with input topics. Give it everything in the order of time, and call `advance` in between."""

    def __init__(self, name: str, application: Application, faults: Faults, scale: float) -> None:
        self.name = name
        self.application = application
        self._faults = faults
        self._catch_up_us = round(application.catch_up_s * scale * 1e6)
        entries = [Expectation(**entry) for entry in application.expect if "source" in entry]
        self.channels = [Channel(entry.source, entry) for entry in entries]
        self.channels += [Channel(topic, None) for topic in application.consumes]
        self.positions = defaultdict[str, Position](Position)
        """By the partition's name."""
        self.session_us = 0
        """The session timeout of its groups."""
        self.first_us: int | None = None
        self.stopped_us = FOREVER
        self.had_its_time = False
        """Whether the wait at the end found it done or stalled, so that more time would not have helped."""
        self.exited_copies = 0
        self.prints_steps = False
        self.restarts = 0
        self.restarted_us = 0
        self._restarts_at_progress = 0
        self._is_rejoining = False
        self._rested_us = 0
        """The last time at which its clock rested."""
        self.lags: list[tuple[int, int]] = []
        """The time and the new value of each change of its lag."""
        self.rewound_commits = 0
        self.recoveries_us: dict[str, int] = {}
        """The time from each fault's healing until it had worked again in every partition."""
        self.unrecovered: dict[str, int] = {}
        """When the other faults were healed."""

    # What happened

    def add_input(self, t_us: int, channel: Channel, tp: TopicPartition, offset: int, identity: bytes) -> None:
        if t_us > self.stopped_us:
            channel.late[identity] = t_us, tp
            return
        if tp.partition not in channel.lanes:
            channel.lanes[tp.partition] = Lane(tp, self.positions[str(tp)])
        lane = channel.lanes[tp.partition]
        message = Input(offset, identity, t_us)
        is_new = identity not in channel.places
        channel.places[identity].append((lane, message))
        lane.add(message, is_handled=identity in channel.handled)
        if is_new and identity in channel.handled:  # the run saw the output first
            self._visit(t_us, channel, identity)

    def add_output(self, t_us: int, channel: Channel, identities: Iterable[bytes]) -> None:
        channel.outputs += 1
        for identity in identities:
            channel.handled[identity].append(t_us)
            if identity in channel.places:
                self._visit(t_us, channel, identity)

    def _visit(self, t_us: int, channel: Channel, identity: bytes) -> None:
        places = channel.places[identity]
        if len(channel.handled[identity]) == 1:
            for lane, message in places:
                lane.settle(message)
        lane, message = places[0]
        lane.visit(t_us, message.offset)
        if identity not in channel.since_healing:
            channel.since_healing.add(identity)
            self._add_progress(t_us, lane.position, message.written_us, channel.handled[identity][-1])

    def add_commit(self, t_us: int, partition: str, offset: int) -> None:
        """A client may commit where it starts, and Spring does so before its first fetch. That is no progress."""
        position = self.positions[partition]
        self.rewound_commits += offset < position.last_commit
        position.last_commit = offset
        if offset <= position.committed:
            return
        is_beyond_start = position.starts and offset not in position.starts
        if position.committed or is_beyond_start:
            lanes = [lane for _, lane in self.lanes() if lane.position is position]
            written_us = min((lane.written_us(offset - 1, t_us) for lane in lanes), default=t_us)
            self._add_progress(t_us, position, written_us, t_us)
        position.committed = offset

    def _add_progress(self, t_us: int, position: Position, written_us: int, handled_us: int) -> None:
        """`handled_us` is before `t_us` if the run could not read the input at first."""
        if self.first_us is None:
            self.first_us = self._rested_us = t_us
        position.progress_us = max(handled_us, position.progress_us or 0)
        self._restarts_at_progress = self.restarts
        if t_us - written_us > self._startup_us + AFTER_HEALING_US:  # a backlog, for which other partitions may wait
            self.rest(t_us)

    def add_healing(self, t_us: int, fault: str) -> None:
        self.rest(t_us)
        self.unrecovered[fault] = t_us
        for channel in self.channels:
            channel.since_healing.clear()

    def add_restart(self, t_us: int) -> None:
        """The group waits for the ended process from now on. A loop of crashes does not rest the clock for ever."""
        if self.restarts == self._restarts_at_progress:
            self.rest(t_us)
            self._is_rejoining = True
        self.restarts += 1
        self.restarted_us = t_us

    def add_fetch(self, t_us: int, partition: str, offset: int) -> None:
        """Adds a connection's first fetch. A restarted consumer may repeat a long pause once it has its partitions."""
        if t_us < self._faults.first_us:
            self.positions[partition].starts.append(offset)
        if self._is_rejoining:
            self._is_rejoining = False
            self.rest(t_us)

    def rest(self, t_us: int) -> None:
        self._rested_us = max(self._rested_us, t_us)

    def advance(self, now_us: int) -> None:
        """Notes the stalls, the recoveries and the lag at this time."""
        if self.first_us is None or now_us > self.stopped_us:
            return
        lag = max(map(self._lag, self._checked_channels()))
        if not self.lags or self.lags[-1][1] != lag:
            self.lags.append((now_us, lag))
        for fault, healed_us in list(self.unrecovered.items()):
            awaits_input = self.last_us < healed_us and now_us < self.stopped_us
            if not awaits_input and self.has_worked_since(healed_us, now_us):
                self.recoveries_us[fault] = max(0, self.last_us - self.unrecovered.pop(fault))
        if not self._faults.active and not self.has_exited:
            for channel, lane in self.lanes():
                lane.stall = lane.stall or self._stall(channel, lane, now_us)

    def _stall(self, channel: Channel, lane: Lane, now_us: int) -> Stall | None:
        index = self._first_due(channel, lane)
        if index == len(lane.pending):
            return None
        patience_us = self.patience_us
        if lane.pending[-1].offset < lane.position.committed:  # no rebalance will bring these records back
            patience_us -= self.rejoin_us
        waiting = lane.pending[index]
        progress_us = lane.position.progress_us
        quiet_us = now_us - max(progress_us or 0, self._rested_us, waiting.written_us)
        return Stall(now_us, progress_us, waiting, patience_us) if quiet_us > patience_us else None

    # What follows from it

    @property
    def _startup_us(self) -> int:
        return 0 if self.first_us is None else self.first_us - self.application.started_us

    @property
    def rejoin_us(self) -> int:
        """How long its group can be blocked.

        A killed member keeps its partitions for its session. If its successor is killed while it waits to join, that
        one's session begins only afterwards.
        """
        return self.session_us * (2 if self.restarts - self._restarts_at_progress > 1 else 1)

    @property
    def patience_us(self) -> int:
        return self._startup_us + self.rejoin_us + self._catch_up_us

    @property
    def last_us(self) -> int:
        """The time of its last progress in any partition, or 0."""
        return max((position.progress_us or 0 for position in self.positions.values()), default=0)

    @property
    def greatest_lag(self) -> int:
        return max((lag for _, lag in self.lags), default=0)

    @property
    def has_start(self) -> bool:
        """Whether the run saw it fetch before the first fault."""
        return any(position.starts for position in self.positions.values())

    @property
    def has_exited(self) -> bool:
        return self.exited_copies == self.application.copies

    @property
    def stalled_us(self) -> int:
        """The time of its first stall, or FOREVER."""
        return min((lane.stall.t_us for _, lane in self.lanes() if lane.stall), default=FOREVER)

    @property
    def is_done(self) -> bool:
        return not any(map(self._lag, self._checked_channels()))

    def shows_only_commits(self, channel: Channel) -> bool:
        return channel.entry is None and not self.prints_steps

    def is_checked(self, channel: Channel) -> bool:
        """Commits say nothing more about a topic whose outputs are checked."""
        has_outputs = any(other.entry and other.source == channel.source for other in self.channels)
        return not (self.shows_only_commits(channel) and has_outputs)

    def _checked_channels(self) -> Iterator[Channel]:
        return filter(self.is_checked, self.channels)

    def lanes(self) -> Iterator[tuple[Channel, Lane]]:
        for channel in self._checked_channels():
            for lane in channel.lanes.values():
                yield channel, lane

    def missing(self, channel: Channel, lane: Lane) -> list[Input]:
        """Returns the due records that have not been handled."""
        return lane.pending[self._first_due(channel, lane) :]

    def too_early(self, lane: Lane) -> list[Input]:
        """Returns the records that have not been handled, and are not due."""
        return lane.pending[: lane.index_of(lane.start(self._faults.first_us))]

    def _first_due(self, channel: Channel, lane: Lane) -> int:
        start = lane.start(self._faults.first_us)
        return lane.index_of(max(start, lane.position.committed) if self.shows_only_commits(channel) else start)

    def _lag(self, channel: Channel) -> int:
        return sum(len(lane.pending) - self._first_due(channel, lane) for lane in channel.lanes.values())

    def has_worked_since(self, since_us: int, now_us: int) -> bool:
        """Whether it has gone past a newer record in each partition. One that gets none must have no backlog."""
        for channel, lane in self.lanes():
            fresh = lane.first_written_after(since_us)
            if fresh is None and now_us < since_us + AFTER_HEALING_US:
                return False
            index = max(self._first_due(channel, lane), lane.index_of(lane.reached))
            if index < len(lane.pending) and (fresh is None or lane.pending[index].offset <= fresh.offset):
                return False
        return True
