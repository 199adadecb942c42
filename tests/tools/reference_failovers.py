"""Bounds the part of a failover that is the reference service's own, when further faults occur inside it.

The work file shows what each node waited for. Of the harness's records, only the times of faults and stalls are used.
The names of the member znodes must contain the session.
"""

import itertools
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from tests.tools.reference_work import RESOLUTION_S, Delay, Record


@dataclass(frozen=True)
class Fault:
    """The times are on the clock of the work file. `node` is None for a fault on ZooKeeper or between nodes."""

    node: int | None
    from_s: float
    applied_s: float
    """The fault took effect between `from_s` and this time. On a busy machine, the two are seconds apart."""
    to_s: float


@dataclass(frozen=True)
class Moment:
    """The time from one record to the next. `latest` has each node's last record, and `faults` the active faults."""

    record: Record
    length_s: float
    latest: dict[int, Record]
    faults: list[Fault]

    @property
    def members(self) -> set[str]:
        """The live sessions, according to the newest poll."""
        return set(max(self.latest.values(), key=lambda record: record.contact_s).members)

    @property
    def preparing(self) -> list[Record]:
        return [record for record in self.latest.values() if record.next_since_s and record.member in self.members]

    def runs(self, node: int) -> bool:
        return self.record.time_s + self.length_s - self.latest[node].time_s < RESOLUTION_S

    def has_fault(self, node: int) -> bool:
        return any(fault.node in (None, node) for fault in self.faults)

    def is_injecting(self, node: int) -> bool:
        return any(fault.node == node and self.record.time_s < fault.applied_s for fault in self.faults)

    def is_connected(self, member: str) -> bool:
        record = self.latest[node_of(member)]
        return record.member == member and record.connected and self.runs(record.node)

    def is_healthy(self, member: str) -> bool:
        return self.is_connected(member) and not self.has_fault(node_of(member))


def node_of(member: str) -> int:
    return int(member.partition("-")[0])


def measure_own_delay(
    records: list[Record], faults: list[Fault], stalls: list[Fault], *, successor_is_visible: bool, races: bool = False
) -> Delay:
    """`successor_is_visible` is whether a node already owns the leader's path while it prepares.

    `stalls` are those of the machine, which may count or not. If the design `races`, no standby has to wait for another.
    """
    without_work = find_gaps(list(replay(records, faults + stalls)), lambda record: bool(record.term))
    without_connected_work = find_gaps(
        list(replay(records, faults)), lambda record: bool(record.term) and record.connected
    )
    least_s = max((measure_undisturbed(gap, successor_is_visible) for gap in without_work), default=0)
    most_s = max((measure_one_attempt(gap, races) for gap in without_connected_work), default=0)
    return Delay(max(least_s - RESOLUTION_S, 0), most_s + RESOLUTION_S)


def replay(records: list[Record], faults: list[Fault]) -> Iterator[Moment]:
    latest: dict[int, Record] = {}
    for record, following in itertools.pairwise(records):
        latest = latest | {record.node: record}
        active = [fault for fault in faults if fault.from_s < following.time_s and record.time_s < fault.to_s]
        yield Moment(record, following.time_s - record.time_s, latest, active)


def find_gaps(moments: list[Moment], leads: Callable[[Record], bool]) -> list[list[Moment]]:
    """Returns the moments from each record of a leader to the next one."""
    starts = [index for index, moment in enumerate(moments) if leads(moment.record)]
    return [moments[start:end] for start, end in itertools.pairwise((*starts, len(moments)))]


def measure_one_attempt(gap: list[Moment], races: bool) -> float:
    """Returns how long the failover took without the repetitions and standstills that further faults caused.

    That is the wait for one session, one preparation, and any time in which healthy nodes did nothing. A limit must cover
    a session timeout, so the session is a successor's if that wait was longer, as after a graceful stop of the leader.
    """
    leader = gap[0].record
    start_s = min([leader.contact_s, *(fault.from_s for fault in gap[0].faults if fault.node == leader.node)])
    waited_s = leader.time_s - start_s
    idle_s = 0.0
    enough = any if races else all
    prepared_s: Counter[float | None] = Counter()
    for moment in gap:
        if leader.member in moment.members:
            waited_s += moment.length_s
        elif moment.preparing:
            for record in moment.preparing:
                if moment.runs(record.node) or not moment.has_fault(record.node):
                    prepared_s[record.next_since_s] += moment.length_s
        elif moment.members and enough(map(moment.is_healthy, moment.members)):
            idle_s += moment.length_s
    return max(waited_s, measure_expiry_wait(gap)) + max(prepared_s.values(), default=0) + idle_s


def measure_expiry_wait(gap: list[Moment]) -> float:
    """Returns the longest time in which no healthy node prepared, and the session of a hindered one was yet to expire."""
    survivors = set(filter(gap[-1].is_connected, gap[-1].members))
    waited_s: Counter[str] = Counter()
    for moment in gap:
        if not any(moment.is_healthy(record.member) for record in moment.preparing):
            for member in itertools.filterfalse(moment.is_healthy, moment.members - survivors):
                waited_s[member] += moment.length_s
    return max(waited_s.values(), default=0)


def measure_undisturbed(gap: list[Moment], successor_is_visible: bool) -> float:
    """Returns the longest time that the possible successors spent healthy, without losing a connection or session.

    Unless the successor is visible, an observer cannot rule out that the others waited for any one of the live sessions.
    The invariant promises that another node leads, so the former leader alone is no successor.
    """
    leader = gap[0].record
    longest_s = 0.0
    healthy_s = 0.0
    for moment, following in itertools.pairwise(gap):
        successors = moment.members - {leader.member}
        if successor_is_visible and moment.preparing:
            successors = {record.member for record in moment.preparing}
        deposing = leader.member in moment.members and moment.is_injecting(leader.node)
        has_other_node = any(node_of(member) != leader.node for member in successors)
        if has_other_node and all(map(moment.is_healthy, successors)) and not deposing:
            healthy_s += moment.length_s
        longest_s = max(longest_s, healthy_s)
        reconnected = any(
            moment.latest[node].connected_s != following.latest[node].connected_s for node in map(node_of, successors)
        )
        if reconnected or successors - following.members:
            healthy_s = 0
    return longest_s
