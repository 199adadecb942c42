"""One active partition on its leader: the followers' positions, the high watermark and the ISR rules. No I/O.

Sources (3.9): kafka.cluster.Partition (maybeIncrementLeaderHW, maybeExpandIsr, maybeShrinkIsr) and
kafka.cluster.Replica.
"""

from collections.abc import Callable
from dataclasses import dataclass

from pytest_kcontroller.broker.log import Log
from pytest_kcontroller.broker.replicas import Replica
from pytest_kcontroller.seams import seam

UNKNOWN_OFFSET = -1


@dataclass(slots=True, kw_only=True)
class Follower:
    """What a leader knows about one follower in the current leader epoch, apart from `end_offset`. None means never."""

    caught_up_us: int | None = None
    """The latest time at which the leader's log ended at or before the follower's current end offset."""
    end_offset: int = UNKNOWN_OFFSET
    fetched_us: int | None = None
    leader_end_at_fetch: int = 0

    def on_fetch(self, offset: int, leader_end: int, now_us: int) -> None:
        """Under constant load a follower never reaches the current log end, so the one at its last fetch counts too."""
        if offset >= leader_end:
            self.caught_up_us = now_us
        elif self.fetched_us is not None and offset >= self.leader_end_at_fetch:
            self.caught_up_us = self.fetched_us
        self.end_offset = offset
        self.fetched_us = now_us
        self.leader_end_at_fetch = leader_end

    def is_caught_up(self, leader_end: int, since_us: int) -> bool:
        """Whether the follower has the whole log, or had it at some time since `since_us`."""
        return self.end_offset == leader_end or (self.caught_up_us is not None and self.caught_up_us >= since_us)


class Leader:
    """Lives for as long as the broker leads the partition without interruption, which may span leader epochs."""

    def __init__(self, log: Log, replica: Replica, max_lag_us: int, now_us: int) -> None:
        self.log = log
        self.replica = replica
        self._max_lag_us = max_lag_us
        self.resigned = False
        """Set when leadership ends. The log may then be truncated, so its high watermark acknowledges nothing."""
        self.configured_min_isr: int | None = None
        """The topic's min.insync.replicas, or None until it has been read from ZooKeeper."""
        self._begin_epoch(replica, now_us)

    def update(self, replica: Replica, now_us: int) -> None:
        """Adopts the partition's current state."""
        if replica.leader_epoch == self.replica.leader_epoch:
            self.replica = replica
            return
        earlier = self.followers
        is_next_epoch = replica.leader_epoch == self.replica.leader_epoch + 1
        self._begin_epoch(replica, now_us)
        # Kafka keeps the end offsets if the leader stays (Replica.resetReplicaState). In a skipped epoch, another broker
        # may have led, and made the followers truncate.
        if is_next_epoch:
            for member in replica.isr:
                if member in earlier and member in self.followers:
                    self.followers[member].end_offset = earlier[member].end_offset

    def _begin_epoch(self, replica: Replica, now_us: int) -> None:
        """Forgets the followers' positions. Each ISR member gets the full lag time for its first fetch."""
        self.replica = replica
        self.epoch_start_offset = self.log.end_offset
        in_sync = replica.maximal_isr
        self.followers = {
            broker: Follower(caught_up_us=now_us if broker in in_sync else None)
            for broker in replica.replicas
            if broker != replica.leader
        }

    @property
    def is_under_min_isr(self) -> bool:
        """Whether the ISR is below min.insync.replicas, capped by the replica count (Partition.effectiveMinIsr)."""
        minimum = self.configured_min_isr
        return minimum is None or len(self.replica.isr) < min(minimum, len(self.replica.replicas))

    def advance_high_watermark(self, live: Callable[[int], bool], now_us: int) -> bool:
        """Raises the high watermark to the lowest end offset in the maximal ISR. Returns whether it moved.

        It also waits for caught-up followers outside the ISR, or under load they could never reach it and join. It
        does not advance while the ISR is too small (KIP-966).
        """
        log = self.log
        lowest = leader_end = log.end_offset
        if log.high_watermark == leader_end or self.is_under_min_isr:
            return False
        in_sync = self.replica.maximal_isr
        since_us = now_us - self._max_lag_us
        if any(member != self.replica.leader and member not in self.followers for member in in_sync):
            return False  # a reassignment is removing this member, which can be elected until it has left the ISR
        for broker, follower in self.followers.items():
            if broker in in_sync or (follower.is_caught_up(leader_end, since_us) and live(broker)):
                lowest = min(lowest, follower.end_offset)
        if lowest <= log.high_watermark:
            return False
        log.high_watermark = lowest
        return True

    def expanded_isr(self, broker: int) -> tuple[int, ...] | None:
        """Returns the ISR with a follower that has just fetched, or None if it is a member or too far behind."""
        isr = self.replica.isr
        end_offset = self.followers[broker].end_offset
        if broker in isr or not may_join_isr(end_offset, self.log.high_watermark, self.epoch_start_offset):
            return None
        return (*isr, broker)

    def shrunk_isr(self, now_us: int) -> tuple[int, ...] | None:
        """Returns the ISR without its lagging and unassigned members, or None if it has none."""
        replica = self.replica
        leader_end = self.log.end_offset
        since_us = now_us - self._max_lag_us
        isr = tuple(
            member
            for member in replica.isr
            if member == replica.leader
            or (member in self.followers and self.followers[member].is_caught_up(leader_end, since_us))
        )
        return None if isr == replica.isr else isr


@seam("broker.may-join-isr")
def may_join_isr(end_offset: int, high_watermark: int, epoch_start_offset: int) -> bool:
    """Whether a follower has every committed record.

    A new leader's high watermark may be behind its predecessor's, so any record from before its epoch may be committed
    (KAFKA-7128).
    """
    return end_offset >= max(high_watermark, epoch_start_offset)
