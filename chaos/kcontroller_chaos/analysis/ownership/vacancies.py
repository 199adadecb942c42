"""The periods in which a lock had no leader, and for how long another node could have taken over.

For example, nodes 0, 1 and 2 queue for a lock in that order, with a session timeout of 4 s:

     2 s  Node 0, the leader, is killed. The vacancy begins.
     5 s  Node 1 is killed.
     6 s  Node 0's session expires. The lock passes to the znode that node 1 left behind.
     9 s  Node 1's session expires. The lock passes to node 2.
    10 s  Node 2 is paused for 1 s, and keeps its connection.
    16 s  Node 2 claims the lock. The vacancy ends, after 14 s.

`Vacancy.best_chance` finds the time that counts, in four steps:

1. List the nodes that the others had to wait for. Node 1 has a `Turn` from 6 s to 9 s, and node 2 from 9 s to 16 s.
   While a lock has no owner, `places` infers the turns from other znodes.
2. Find what each fault excuses (an `Interruption`). A fault always excuses its own node, but the other nodes only in
   that node's turn. So the second kill excuses node 2 from 6 s to 9 s, and the time restarts after it. The pause only
   delays: it excuses 10 s to 11 s, and the time goes on.
3. For each node but the old leader, split the vacancy where the time restarts, and subtract the delays from each part
   (a `Chance`). Node 1 has 3 s, until its kill. Node 2 has 4 s until 6 s, and then 16 - 9 - 1 = 6 s.
4. Take the longest chance. It is 6 s, so this failover violates a limit of 5 s, and is excused under a limit of 6 s.

The kinds of excuse are closed: repair the existing ones, and add none. Each one can hide a slow failover.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.health.programs import unprovoked_exits_us
from kcontroller_chaos.analysis.health.recoveries import expiry_waits
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Slowdown, Stretches, end_us
from kcontroller_chaos.analysis.ownership.departures import Departure, departure, faults_on, isolates
from kcontroller_chaos.analysis.ownership.interruptions import Interruption, Turn, interruptions
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.places import Handover, Place
from kcontroller_chaos.analysis.ownership.sessions import Session, sessions, sessions_at
from kcontroller_chaos.analysis.ownership.terms import Term
from kcontroller_chaos.analysis.ownership.znodes import DELETED
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import Exit
from pytest_kcontroller.model.history import SessionGranted
from pytest_kcontroller.zookeeper.znodes import CONTROLLER


class Chance(NamedTuple):
    """One stretch in which `node` could have led. `free_us` is its length without the delays of faults."""

    node: int | None
    stretch: Stretches
    free_us: int


@dataclass(frozen=True)
class Vacancy:
    """A period in which the leader of `term` did not lead, and no other node did."""

    term: Term
    from_us: int
    to_us: int
    successor: int | None = None
    """The node that has the lock at `to_us`."""
    filled: bool = False
    """Whether the successor leads at `to_us`."""
    stepped_down: bool = False
    """Whether the leader only ended its claim, so that the others may have to wait until it releases the lock."""

    @cached_property
    def best_chance(self) -> Chance:
        """The longest time that any other node had to take over. Its `node` is None if no node had any."""
        chances: list[Chance] = []
        obstacles = list(self._waits)
        for node in self._candidates():
            own = Turn(node, self.from_us, self.to_us, certain=True)
            own_excuses = self._interruptions(own, self.term.timeline.able(node).blocks)
            excuses = [*self._shared_excuses, *own_excuses]
            chances += self._chances_of(own, excuses)
            obstacles += _restarts(excuses)
        if not chances:
            return Chance(None, Stretches(blocks=tuple(obstacles)), 0)
        return max(chances, key=lambda chance: chance.free_us)

    def _candidates(self) -> list[int]:
        """Returns the nodes that may replace the leader."""
        timeline = self.term.timeline
        nodes = set(nodes_of_sessions(timeline.history).values())
        if timeline.lock == CONTROLLER and timeline.history.controllers:
            nodes = set(timeline.history.controllers)
        return sorted(nodes - {self.term.node})

    def _chances_of(self, own: Turn, excuses: Sequence[Interruption]) -> Iterator[Chance]:
        """Splits the vacancy where the time restarts for one node, and subtracts the delays from each part."""
        unblocked = ALWAYS.blocked([*self._waits, *_restarts(excuses)])
        parts = unblocked.within([(self.from_us, self.to_us)])
        causes = (*self._waits, *(excuse.excused for excuse in excuses))
        for start_us, part_end_us in parts.spans:
            # A fault does not excuse a limit that had passed before it began, so a chance also ends at each fault.
            fault_starts_us = [excuse.begun_us for excuse in excuses if start_us < excuse.begun_us < part_end_us]
            for until_us in (part_end_us, *fault_starts_us):
                standstills = _standstills(excuses, start_us, until_us)
                slow_links = self._slow_links([own, *self._line], start_us, until_us)
                stretch = Stretches(((start_us, until_us),), (*standstills, *slow_links), causes)
                yield Chance(own.node, stretch, stretch.free_us(start_us, until_us))

    @cached_property
    def _line(self) -> list[Turn]:
        """The turns of the nodes that the others may have to wait for. Without a znode, that is any node."""
        term = self.term
        history = term.timeline.history
        turns = []
        if self.stepped_down:
            released_us = term.owned.to_us if term.owned else None
            turns.append(Turn(term.node, term.from_us, min(self.to_us, released_us or FOREVER), certain=True))
        for owned in self._owners[1:]:
            if owned.node is not None:
                until_us = min(self.to_us, owned.to_us or FOREVER)
                turns.append(Turn(owned.node, owned.from_us, until_us, certain=True, session=owned.session))
        for place in dict.fromkeys(self._queued_elsewhere()):
            turns.append(Turn(place.node, place.from_us, place.to_us, certain=False, session=place.session))
        if term.owned is None:
            targets = (node for fault in fault_periods(history) for node in fault.nodes)
            for node in sorted({*nodes_of_sessions(history).values(), *targets}):
                likely = node in self._likely_claimants
                turns.append(Turn(node, self.from_us, self.to_us, certain=False, likely=likely))
        return turns

    @cached_property
    def _owners(self) -> list[Ownership]:
        """The leader's ownership, and the later ones that began by the end."""
        if self.term.owned is None:
            return []
        owners = self.term.timeline.owners
        return [owned for owned in owners[owners.index(self.term.owned) :] if owned.from_us <= self.to_us]

    def _queued_elsewhere(self) -> Iterator[Place]:
        """Yields the first places in line that other znodes show while the lock has no owner."""
        for former, following in zip(self._owners, [*self._owners[1:], None], strict=False):
            handover = Handover(
                history=self.term.timeline.history,
                lock=self.term.timeline.lock,
                leader=former.node,
                elected_us=former.from_us,
                successor=following.node if following else None,
                from_us=former.to_us or FOREVER,
                to_us=following.from_us if following else self.to_us,
            )
            yield from handover.first_places()

    @cached_property
    def _likely_claimants(self) -> set[int | None]:
        """The node that claimed the lock next, and those that other znodes put first in line."""
        handover = Handover(
            history=self.term.timeline.history,
            lock=self.term.timeline.lock,
            leader=self.term.node,
            elected_us=self.term.from_us,
            successor=self.successor,
            from_us=self._released_us,
            to_us=self.to_us,
        )
        return {self.successor, *(place.node for place in handover.first_places())}

    @cached_property
    def _shared_excuses(self) -> list[Interruption]:
        """What the faults on the nodes in line excuse for every node."""
        excuses: list[Interruption] = []
        for turn in self._line:
            found = self._interruptions(turn, self._excusable(turn))
            excuses += found if turn.likely else self._narrow_for_bystander(turn, found)
        return excuses

    def _narrow_for_bystander(self, turn: Turn, found: Iterable[Interruption]) -> Iterator[Interruption]:
        """Yields the excuses that remain if nothing shows that the node was next.

        A fault on it must then stop it, and a restart counts from its start.
        """
        faults = [fault for fault in reversed(fault_periods(self.term.timeline.history)) if turn.node in fault.nodes]
        for excuse in found:
            begun = (fault for fault in faults if fault.asked_us <= excuse.begun_us)
            fault = next((fault for fault in begun if fault.name == excuse.excused.cause), None)
            if fault is None:
                yield excuse
            elif fault.stops(turn.node):
                until_us = max(excuse.begun_us, fault.applied_us) if excuse.restarts else FOREVER
                yield excuse._replace(excused=excuse.excused._replace(end_us=min(excuse.excused.end_us, until_us)))

    @cached_property
    def _waits(self) -> list[Block]:
        """The waits for sessions that no node uses: of another client, or given up in an outage of ZooKeeper."""
        history = self.term.timeline.history
        awaited = {owned.session for owned in self._owners if owned.from_us < self.to_us}
        awaited |= {place.session for place in self._queued_elsewhere()}
        waits: list[Block] = []
        for session in sorted(awaited if self.term.owned else nodes_of_sessions(history)):
            waits += expiry_waits(history, session)
        for owned in self._owners:
            if owned.node is None:
                waits.append(Block(owned.from_us, owned.to_us or FOREVER, "an owner that is no node"))
        return waits

    def _excusable(self, turn: Turn) -> list[Block]:
        """Returns the blocks of this turn's node that can excuse other nodes.

        A node's own crash excuses no other node. Nor does the old leader, until it is back in line.
        """
        history = self.term.timeline.history
        since_us = -FOREVER
        if turn.node == self.term.node and not turn.certain:
            grants_us = (grant["t_us"] for grant in history.of(SessionGranted) if grant["node"] == turn.node)
            since_us = min((t_us for t_us in grants_us if t_us > self.from_us), default=FOREVER)
        crashes_us = unprovoked_exits_us(history, turn.node)
        blocks = self.term.timeline.able(turn.node).blocks
        provoked = [block for block in blocks if block.start_us > since_us and block.start_us not in crashes_us]
        return [block for block in provoked if not self._has_left_the_line(turn, block.start_us)]

    def _has_left_the_line(self, turn: Turn, t_us: int) -> bool:
        """Whether a claimant that znodes put first in line has since lost its sessions, and another one takes over."""
        if self.term.owned or turn.certain or turn.node == self.successor or t_us <= self._released_us:
            return False
        return turn.likely and not sessions_at(self.term.timeline.history, turn.node, t_us)

    def _interruptions(self, turn: Turn, blocks: Iterable[Block]) -> Iterator[Interruption]:
        for block in blocks:
            if block.start_us <= turn.to_us and turn.from_us < turn.to_us:
                yield from interruptions(self.term.timeline.history, turn, block, self._released_us)

    @cached_property
    def _released_us(self) -> int:
        """When a takeover can have begun: at the end of the leader's znode or session, or else at once."""
        term = self.term
        held = _sessions_in(term)
        ends_us = [term.owned.to_us] if term.owned else [session.to_us for session in held]
        return min((t_us for t_us in ends_us if t_us and t_us <= self.to_us), default=self.from_us)

    def _slow_links(self, turns: Iterable[Turn], from_us: int, to_us: int) -> list[Slowdown]:
        """Returns how much each fault slowed the turns in this period. A fault that slows several nodes counts once."""
        longest = Counter[str]()
        for turn in turns:
            if turn.node == self.term.node and not turn.certain:
                continue
            delays = Counter[str]()
            for slow in self.term.timeline.able(turn.node).slowdowns:
                alone = Stretches(slowdowns=(slow,))
                delays[slow.cause] += alone.delay_us(max(from_us, turn.from_us), min(to_us, turn.to_us))
            longest |= delays
        return [Slowdown(from_us, to_us, delay_us, cause) for cause, delay_us in longest.items()]


def _restarts(excuses: Iterable[Interruption]) -> list[Block]:
    return [excuse.excused for excuse in excuses if excuse.restarts]


def _standstills(found: Iterable[Interruption], from_us: int, to_us: int) -> Iterator[Slowdown]:
    """Yields the delays of the faults that began before `to_us`. Those that overlap count once."""
    for delay in sorted(excuse.excused for excuse in found if not excuse.restarts and excuse.begun_us < to_us):
        from_us = max(from_us, delay.start_us)
        if from_us < delay.end_us:
            yield Slowdown(from_us, delay.end_us, FOREVER, delay.cause)
            from_us = delay.end_us


def vacancies(term: Term, limit_us: int) -> Iterator[Vacancy]:
    """Yields the vacancies in and after a term. Those with the same end are one failover, with different excuses.

    A fault that is healed within `limit_us` starts none if the same node leads next.
    """
    for from_us, to_us in term.unclaimed:
        yield Vacancy(term, from_us, to_us, term.node, filled=True, stepped_down=True)
    for from_us, to_us in term.restarts:
        if not _was_terminated(term, from_us):
            yield Vacancy(term, from_us, to_us, term.node, filled=True)

    left = departure(term)
    final = _until_successor(term)
    # Without a znode, a leader may resign because there is nothing left to lead.
    if term.owned is not None or left is not None:
        if term.stepped_down_us is not None and term.stepped_down_us <= final.to_us:
            yield replace(final, from_us=term.stepped_down_us, stepped_down=True)
        start_us = _start_us(term, left, regained=final.successor == term.node, limit_us=limit_us)
        if start_us is not None:
            yield replace(final, from_us=start_us, to_us=max(start_us, final.to_us))

    stops = [fault for fault in faults_on(term) if fault.stops(term.node)]
    for fault in stops:
        from_us, to_us = fault.certain
        to_us = min(to_us, final.to_us)
        if from_us < to_us and fault is not _stopped_by(term, left):
            yield Vacancy(term, from_us, to_us)


def _until_successor(term: Term) -> Vacancy:
    """Returns an empty vacancy that ends when the next node leads, or with the run."""
    if term.successor is not None:
        node, _, leads_us = term.successor
        return Vacancy(term, leads_us, leads_us, node, filled=node is not None)
    last_us = end_us(term.timeline.history)
    owner = next((owned.node for owned in term.timeline.owners if owned.to_us is None), None)
    return Vacancy(term, last_us, last_us, owner)


def _stopped_by(term: Term, left: Departure | None) -> FaultPeriod | None:
    """Returns the fault that ended the term by stopping the leader."""
    if left is None or left.cause is None:
        return None
    if not left.cause.stops(term.node) and not isolates(left.cause, term):
        return None
    if term.owned is not None and term.owned.end == DELETED and (term.to_us or 0) > left.cause.to_us:
        return None  # the leader outlived the fault and resigned later
    if left.cause.fault is None and term.to_us is None and term.exited_us is None:
        return None  # the leader and its znode outlived the test's action
    return left.cause


def _start_us(term: Term, left: Departure | None, *, regained: bool, limit_us: int) -> int | None:
    """Returns the time from which a hindrance of the old leader excuses nothing."""
    exited_us = term.exited_us if term.led else None
    fault = _stopped_by(term, left)
    if left is not None and fault is not None:
        if not regained or fault.to_us - fault.applied_us > limit_us:
            return left.start_us
        if exited_us is not None and _was_terminated(term, exited_us):
            # Only the expiry of its session will show which node leads next.
            return term.to_us or end_us(term.timeline.history)
    if exited_us is not None:
        return exited_us
    if term.owned is None and term.stepped_down_us is not None:
        return _sessions_ended_us(term, term.stepped_down_us)  # no znode shows when it released the lock
    return term.to_us


def _sessions_ended_us(term: Term, stepped_down_us: int) -> int | None:
    """Returns when the leader had stepped down and lost all sessions of its term, if no node led by then."""
    ended_us = max((session.to_us or FOREVER for session in _sessions_in(term)), default=FOREVER)
    return max(ended_us, stepped_down_us) if ended_us < _until_successor(term).to_us else None


def _sessions_in(term: Term) -> list[Session]:
    """Returns the leader's sessions that overlap its term.

    The leader's session may be recorded only after the start of its term.
    """
    own = (session for session in sessions(term.timeline.history).values() if session.node == term.node)
    opened = (session for session in own if session.from_us <= (term.to_us or FOREVER))
    return [session for session in opened if (session.to_us or FOREVER) > term.from_us]


def _was_terminated(term: Term, exited_us: int) -> bool:
    """Whether a fault or a test ended the process, as opposed to an exit by itself."""
    spans = (fault.possible for fault in faults_on(term) if fault.has(Exit))
    return any(start <= exited_us <= end for start, end in spans)
