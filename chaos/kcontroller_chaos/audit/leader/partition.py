"""One led partition: its ISR, its followers' positions and the bounds of its high watermark.

An observer does not see when a leader decides on an ISR change or reads a config. So the model keeps a floor and a
ceiling for the high watermark. Each response that reports the high watermark must lie between them, and resets both.
"""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.audit.configs import PROPAGATION_US, Configs
from kcontroller_chaos.audit.logs import StoredLog
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import LeaderAndIsrPartitionState
from pytest_kcontroller.wire.records import BatchHeader


@dataclass(slots=True, eq=False)
class Broker:
    """One process of a node."""

    id: int
    configs: Configs
    max_lag_us: int
    led: dict[TopicPartition, Led] = field(default_factory=dict)
    live: dict[int, int] | None = None
    """The brokers that are live in its metadata, each with the time since when. None if the history has no metadata."""
    died_us: dict[int, int] = field(default_factory=dict)
    """When each broker last ceased to be live in its metadata."""
    config_needed_us: dict[str, int] = field(default_factory=dict)
    """When it began to read each topic's config, or -FOREVER if it had the config in time."""
    configured: set[str] = field(default_factory=set)
    """The topics whose config it certainly has, because it has appended a produced batch."""
    failed_dirs: tuple[str, ...] = ()
    has_disk_fault: bool = False
    offline_us: dict[TopicPartition, int] = field(default_factory=dict)
    """When each replica in a failed log directory went offline."""
    unmodelled: set[TopicPartition] = field(default_factory=set)
    """The partitions that it began to lead with a damaged metadata file, and that are therefore not in `led`."""
    requests: dict[tuple[int, int | None], int | None] = field(default_factory=dict)
    """(API, follower or None) -> when its last such request ended, or None while one is in flight."""

    def was_live(self, broker: int, since_us: int) -> bool:
        return self.live is None or broker in self.live or self.died_us.get(broker, -FOREVER) >= since_us


@dataclass(slots=True)
class Position:
    """A follower in one leader epoch (kafka.cluster.Replica)."""

    caught_up_us: int
    """The last time at which it is known to have had the leader's whole log. Its lag is measured from then."""
    behind_us: int
    """When it fell behind the leader's log end, usually by an append. Meaningless while it is at the log end.

    A follower at the log end does not lag, however old `caught_up_us` is. So its removal is not due before this time.
    """
    silent_us: int
    """When its next fetch is overdue. The leader must then send it a BeginQuorumEpoch request."""
    end: int = -1
    """The offset of its last fetch, which is its log end offset. -1 before the first fetch from this leader."""
    highest: int = 0
    """The highest offset at which it has fetched."""
    fetched_us: int = -FOREVER
    """The time of its last fetch."""
    leader_end: int = FOREVER
    """The leader's log end offset at the last fetch."""
    is_assumed: bool = False
    """Whether `caught_up_us` holds only if the leader had an unsent ISR change. It cannot lower the ceiling then."""


class Proposal(NamedTuple):
    """The ISR that an AlterPartition request proposes, with the epochs of the state that it replaces."""

    leader_epoch: int
    partition_epoch: int
    isr: tuple[int, ...]


class Owed(NamedTuple):
    """An AlterPartition request that the leader must send. `rule` and `description` go into the finding if it does not."""

    due_us: int
    rule: str
    description: str


@dataclass(slots=True, eq=False)
class Wait:
    """A request that may wait. `ready_us` is when its response certainly became due."""

    ready_us: int = FOREVER
    reason: str = ""
    led: list[Led] = field(default_factory=list)
    """The partitions on which it waits."""

    def make_ready(self, now_us: int, reason: str) -> None:
        if now_us < self.ready_us:
            self.ready_us = now_us
            self.reason = reason

    def end(self) -> None:
        for led in self.led:
            led.waits.pop(self, None)


class Awaited(NamedTuple):
    """A request waits until the log end, or if `committed` the high watermark, reaches `offset`."""

    offset: int
    committed: bool
    fenced: bool = False
    """Whether a new leader epoch ends the wait."""
    produced: bool = False
    """Whether it is a Produce request. Its wait also ends if the leader resigns or the ISR becomes too small."""


class Led:
    """The model of a partition that a broker leads. The package's docstring has an example.

    It lives for as long as the broker leads the partition without interruption. An idle partition has no `log`.
    """

    def __init__(self, broker: Broker, tp: TopicPartition, log: StoredLog | None, now_us: int) -> None:
        self.broker = broker
        self.tp = tp
        self.resigned = False
        self.waits: dict[Wait, Awaited] = {}
        """The waiting requests, each with the offset that it waits for."""
        self.isr: tuple[int, ...] = ()
        """The ISR that the controller last confirmed to the leader."""
        self.small_isr_us: dict[int, int] = {}
        """ISR size -> when the ISR last had it, for the sizes in the past."""
        self.followers: dict[int, Position] = {}
        self.set_log(log, now_us)

    def set_log(self, log: StoredLog | None, now_us: int) -> None:
        self.log = log
        self.end = 0 if log is None else log.end_offset
        """The leader's log end offset."""
        self.reported = 0
        """The high watermark that the leader has shown, by reporting it or by acknowledging a batch with acks=all."""
        self.reported_us = now_us
        """When a response last contained the high watermark."""
        self.floor = 0
        """The lowest valid high watermark: the leader must have committed the records below it.

        It assumes the slowest correct leader, which waits for every follower that may be joining the ISR.
        """
        self.ceiling = self.end
        """The highest valid high watermark: the leader cannot have committed a record at or above it.

        It assumes the fastest correct leader, which waits only for the maximal ISR and the caught-up live followers.
        """
        self.producers: dict[int, list[BatchHeader]] | None = None
        if log is not None:
            self.broker.config_needed_us.setdefault(self.tp.topic, now_us)

    def begin_epoch(self, state: LeaderAndIsrPartitionState, topic_id: bytes, now_us: int) -> None:
        """Adopts a new leader epoch. If it directly follows this broker's last one, ISR members keep their end offsets."""
        earlier = self.followers if self.followers and state.leader_epoch == self.epoch + 1 else {}
        self.topic_id = topic_id
        self.epoch: int = state.leader_epoch
        self.replicas = state.replicas
        self.outdated = False
        """Whether the controller has rejected a change as stale. The leader then waits for a new epoch."""
        self.settle(state.isr, state.partition_epoch, now_us)
        self.reset_followers(now_us)
        for follower, position in self.followers.items():
            if follower in earlier and follower in state.isr:
                position.end = earlier[follower].end

    def reset_followers(self, now_us: int) -> None:
        """Each ISR member gets the full lag time for its first fetch."""
        self.epoch_start = self.end
        """The log end offset at the start of the leader epoch. A follower must reach it to join the ISR."""
        self.stepped_us = now_us
        """When the leader last had to recompute its high watermark (`step`)."""
        members = self.maximal_isr
        self.followers = {
            replica: Position(now_us if replica in members or replica in self.may_join else -FOREVER, now_us, now_us)
            for replica in self.replicas
            if replica != self.broker.id
        }
        for follower, position in self.followers.items():
            position.is_assumed = follower in self.may_join and follower not in members

    def settle(self, isr: tuple[int, ...], partition_epoch: int, now_us: int) -> None:
        """Adopts a state without a pending change."""
        if self.isr:
            self.small_isr_us[len(self.isr)] = now_us
        self.isr = isr
        self.partition_epoch = partition_epoch
        self.settled_us = now_us
        """When the leader adopted this state."""
        self.pending: Proposal | None = None
        """The change that the leader has requested, and that the controller may have applied."""
        self.may_join: set[int] = set()
        """The followers that have fetched far enough to join the ISR. The leader may have decided to add them."""
        self.may_leave: set[int] = set()
        """The members that lagged for too long, and have fetched since. The leader may have decided to remove them."""
        self.owed: Owed | None = None
        """The addition or the retry that the leader must request next. For a removal, see `lagging_since`."""

    @property
    def batches(self) -> Sequence[BatchHeader]:
        return () if self.log is None else self.log.batches

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        """The brokers that the controller may elect (KIP-497)."""
        return self.isr if self.pending is None else self.isr + self.pending.isr

    def min_isr(self, since_us: int) -> tuple[int, int]:
        """Returns the lowest and the highest min.insync.replicas since this time, capped by the replica count."""
        values = [config.min_isr for config in self.broker.configs.in_use(self.broker.id, self.tp.topic, since_us)]
        return min(*values, len(self.replicas)), min(max(values), len(self.replicas))

    def isr_sizes(self, since_us: int) -> list[int]:
        return [len(self.isr), *(size for size, t_us in self.small_isr_us.items() if t_us >= since_us)]

    def lagging_since(self, follower: int) -> int:
        """Returns the time after which a follower may be removed, unless it fetches. It may be in the future."""
        if (position := self.followers.get(follower)) is None:
            return self.settled_us
        if position.end == self.end:
            return FOREVER
        return max(position.caught_up_us + self.broker.max_lag_us, position.behind_us - 1)

    def is_settled_at(self, offset: int) -> bool:
        """Whether the log ends at `offset`, and the leader has reported all of it as committed."""
        return offset == self.end == self.reported == self.floor == self.ceiling

    def raise_ceiling(self, now_us: int) -> None:
        """Raises `ceiling` to what the leader may have committed. Call it before each change, and before reading it."""
        if self.ceiling < self.end and not self.resigned and len(self.isr) >= self.min_isr(self.stepped_us)[0]:
            live = self.broker.live or ()
            since_us = now_us - self.broker.max_lag_us
            joining = [
                follower for follower, at in self.followers.items() if at.caught_up_us >= since_us and follower in live
            ]
            fetched = [
                follower
                for follower in joining
                if self.followers[follower].end >= 0 and not self.followers[follower].is_assumed
            ]
            self.ceiling = max(self.ceiling, self._lowest((*self.maximal_isr, *fetched)))

    def step(self, now_us: int) -> None:
        """Call it after each change at which a leader must advance its high watermark."""
        self.raise_ceiling(now_us)
        self.stepped_us = now_us
        self.raise_floor(now_us)

    def raise_floor(self, now_us: int) -> None:
        """Raises `floor` to what the leader must have committed, and marks the requests whose response is now due."""
        broker = self.broker
        topic = self.tp.topic
        if self.floor < self.end:
            has_config = topic in broker.configured or now_us > broker.config_needed_us[topic] + PROPAGATION_US
            if has_config and len(self.isr) >= self.min_isr(now_us)[1]:
                since_us = self.stepped_us - broker.max_lag_us
                joining = [follower for follower, at in self.followers.items() if at.caught_up_us >= since_us]
                live = [follower for follower in joining if broker.was_live(follower, self.stepped_us)]
                self.floor = max(self.floor, self._lowest((*self.maximal_isr, *sorted(self.may_join), *live)))
        for wait, awaited in list(self.waits.items()) if self.waits else ():
            if awaited.offset <= (self.floor if awaited.committed else self.end):
                what = "high watermark" if awaited.committed else "log end"
                wait.make_ready(now_us, f"the {what} of {self.tp} reached offset {awaited.offset}")
                del self.waits[wait]
            elif awaited.produced and len(self.isr) < self.min_isr(now_us)[0]:
                wait.make_ready(now_us, f"the ISR of {self.tp} fell below min.insync.replicas")

    def _lowest(self, members: Sequence[int]) -> int:
        lowest = self.end
        for member in members:
            if member != self.broker.id:
                lowest = min(lowest, self.followers[member].end if member in self.followers else -1)
        return lowest

    def describe(self) -> str:
        ends = ", ".join(
            f"{follower} at {at.end}" if at.end >= 0 else f"{follower} not yet"
            for follower, at in self.followers.items()
        )
        pending = "" if self.pending is None else f", requested ISR {list(self.pending.isr)}"
        minimum = self.min_isr(FOREVER)[0]
        return (
            f"leader epoch {self.epoch}, log end {self.end}, ISR {list(self.isr)}{pending}, "
            f"min.insync.replicas {minimum}, followers fetched: {ends or 'none'}"
        )

    def end_of_epoch(self, epoch: int) -> tuple[int, int]:
        """Returns the largest epoch up to `epoch` that has records, and the offset at which it ends (KIP-279)."""
        if not 0 <= epoch <= self.epoch:
            return -1, -1
        batches = self.batches
        later = bisect_right(batches, epoch, key=attrgetter("leader_epoch"))
        known = batches[later - 1].leader_epoch if later and epoch != self.epoch else epoch
        return known, batches[later].base_offset if later < len(batches) else self.end


def index_of(batches: Sequence[BatchHeader], offset: int) -> int:
    """Returns the index of the batch that holds `offset`, or the number of batches if it is past the end."""
    return bisect_right(batches, offset, key=attrgetter("next_offset"))
