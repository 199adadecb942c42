"""The periods in which a leader was without ZooKeeper or without its znode, and what the node did in them.

Such a period is a `Loss`, and the node must step down within a limit after it begins. Two kinds of evidence show whether
it did: its claims, which are its own statements that it leads, and its answers to the clients' writes.

Example: node 1 owns /lock, and is cut off from ZooKeeper from 10 s to 40 s. It acknowledges a write at 12 s, and rejects
one at 13 s and all later ones. So the loss lasts from 10 s to 40 s, it has one `acknowledged` write, and the node has
`stepped_down`. With no claim and no write, the loss would be `unobserved`.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.analysis.clients.records.calls import Call
from kcontroller_chaos.analysis.health.programs import unpaused, without_zookeeper
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, Stretches, end_us, merged
from kcontroller_chaos.analysis.ownership.leadership_claims import Claim
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited


class Leader:
    """What all losses of one node have in common. It has `limit_us` to step down."""

    def __init__(self, history: History, node: int, limit_us: int) -> None:
        self.node = node
        self.limit_us = limit_us
        self.cut_off = without_zookeeper(history, node)
        self.running = unpaused(history, node)
        self.serving = unpaused(history, node, any_process=True)
        self.writes = [write for write in write_analysis(history).writes if write.node == node]
        self.exits_us = [event["t_us"] for event in history.of(ProcessExited) if event["node"] == node]
        self.ownerships: list[Ownership] = []

    def leads_by_other_lock(self, lock: str) -> Stretches:
        """Returns when the node may act as the owner of a lock other than `lock`.

        A write does not name its lock, so one that the node acknowledges at such a time may be for the other lock.
        """
        leading = []
        for owned in self.ownerships:
            if owned.lock != lock:
                leading.append((owned.from_us, FOREVER if owned.to_us is None else self._deadline_us(owned.to_us)))
        overdue = [(self._deadline_us(start), end) for start, end in merged(self.cut_off)]
        return ALWAYS.within(merged(leading)).without((start, end) for start, end in overdue if start < end)

    def _deadline_us(self, from_us: int) -> int:
        """Returns when the time to step down ends, if it begins at `from_us`. Time in a pause does not count."""
        left_us = self.limit_us
        for start, end in self.serving.within([(from_us, FOREVER)]).spans:
            if end - start > left_us:
                return start + left_us
            left_us -= end - start
        return FOREVER


@dataclass(frozen=True)
class Loss:
    """One period in which the owner of a lock was cut off from ZooKeeper, or no longer had the lock's znode."""

    leader: Leader
    timeline: Timeline
    owned: Ownership
    from_us: int
    to_us: int

    @property
    def began_with_znode(self) -> bool:
        """Whether the loss began with the end of the ownership, and not with a cut."""
        return self.from_us == self.owned.to_us

    @property
    def claimed_until_us(self) -> int:
        """The last time in the loss at which the node certainly claimed the lock, or else the start of the loss."""
        ends_us = [min(claim.certain_until_us, self.to_us) for claim in self._claims]
        return max([self.from_us, *ends_us])

    @property
    def still_claimed(self) -> bool:
        """Whether both the loss and a claim last until the end of the run."""
        return self.to_us >= end_us(self.timeline.history) and any(claim.to_us is None for claim in self._claims)

    @cached_property
    def acknowledged(self) -> list[Call]:
        """The writes that the node acknowledged during the loss, except while it led by another lock."""
        other_lock = self.leader.leads_by_other_lock(self.owned.lock).spans
        result = []
        for write in self._writes:
            excused = any(start <= write.end_us and write.start_us <= end for start, end in other_lock)
            if write.outcome == OK and not excused:
                result.append(write)
        return result

    @property
    def stepped_down(self) -> bool:
        """Whether there is evidence, and all of it says so. A node that lost its znode by exiting shows nothing."""
        if self._exited and self.began_with_znode:
            return False
        return bool(self._evidence) and all(self._evidence)

    @property
    def unobserved(self) -> bool:
        """Whether the node ran past the limit, and neither a claim nor a write shows what it did."""
        if self._evidence or self._exited:
            return False
        return self.leader.running.free_us(self.from_us, self.to_us) > self.leader.limit_us

    @cached_property
    def _claims(self) -> list[Claim]:
        """The node's claims between the start of the ownership and the end of the loss."""
        begun = [claim for claim in self.timeline.claims_of.get(self.leader.node, []) if claim.from_us <= self.to_us]
        return [claim for claim in begun if claim.to_us is None or claim.to_us >= self.owned.from_us]

    @cached_property
    def _writes(self) -> list[Call]:
        return [write for write in self.leader.writes if self.from_us <= write.end_us <= self.to_us]

    @property
    def _exited(self) -> bool:
        return any(_during(self.owned, t_us) for t_us in self.leader.exits_us)

    @cached_property
    def _evidence(self) -> list[bool]:
        """Whether the node stepped down: one answer from its claims and one from its writes, if they give one."""
        evidence = []
        if self._claims:
            evidence.append(all(claim.to_us is not None and claim.to_us <= self.to_us for claim in self._claims))
        served = any(write.outcome == OK and _during(self.owned, write.end_us) for write in self.leader.writes)
        if served and self._writes:
            if self._writes[-1].outcome == OK:
                evidence.append(False)
            elif self._rejected_promptly():
                evidence.append(True)
        return evidence

    def _rejected_promptly(self) -> bool:
        """Whether the node rejected a write within the limit after it last served one.

        A rejection long after the loss does not show when the node stepped down.
        """
        served_us = max((write.end_us for write in self._writes if write.outcome == OK), default=self.from_us)
        rejected = [write for write in self._writes if write.outcome != OK and write.end_us >= served_us]
        return any(self.leader.serving.free_us(served_us, write.start_us) <= self.leader.limit_us for write in rejected)


def losses(history: History, pattern: Pattern, limit_us: int) -> list[Loss]:
    """Returns the losses of the owners of the matching locks, by start."""
    leaders: dict[int, Leader] = {}
    result = []
    for timeline in timelines(history, pattern).values():
        for owned in timeline.owners:
            if owned.node is None:
                continue
            if owned.node not in leaders:
                leaders[owned.node] = Leader(history, owned.node, limit_us)
            leader = leaders[owned.node]
            leader.ownerships.append(owned)
            for from_us, to_us in merged(_periods(timeline, owned, leader.cut_off)):
                result.append(Loss(leader, timeline, owned, from_us, to_us))
    return sorted(result, key=lambda loss: loss.from_us)


def _periods(timeline: Timeline, owned: Ownership, cut_off: Sequence[Span]) -> Iterator[Span]:
    """Yields each cut that began during the ownership, and the time from its end until the node owns the lock again."""
    for start, end in cut_off:
        if _during(owned, start):
            yield start, end
    if owned.to_us is None:
        return
    own = timeline.owners_of[owned.node]
    if timeline.shared and any(lease.covers(owned.to_us) for lease in own):
        return  # it keeps another lease
    later = own[own.index(owned) + 1 :]
    yield owned.to_us, later[0].from_us if later else end_us(timeline.history)


def _during(owned: Ownership, t_us: int) -> bool:
    return owned.covers(t_us) or t_us == owned.to_us
