"""The periods in which a lock had no leader, and for how long another node could have taken over."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod
from kcontroller_chaos.analysis.health.programs import unprovoked_exits_us
from kcontroller_chaos.analysis.health.recoveries import expiry_waits
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Block, Slowdown, Stretches, end_us, merged
from kcontroller_chaos.analysis.ownership.departures import Departure, departure, faults_on, isolates
from kcontroller_chaos.analysis.ownership.interruptions import interruptions
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.terms import Term, exit_before_turn_us
from kcontroller_chaos.analysis.ownership.znodes import DELETED
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import Exit
from pytest_kcontroller.zookeeper.znodes import CONTROLLER


class Chance(NamedTuple):
    """One stretch in which `node` could have led. `free_us` is its length without the delay of slow links."""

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
        timeline = self.term.timeline
        obstacles = self._obstacles()
        standstills = self._standstills()
        chances = []
        blocks = list(obstacles.blocks)
        candidates = set(nodes_of_sessions(timeline.history).values())
        if timeline.lock == CONTROLLER and timeline.history.controllers:
            candidates = set(timeline.history.controllers)
        for node in sorted(candidates - {self.term.node}):
            able = timeline.able(node).blocked(obstacles.blocks).within([(self.from_us, self.to_us)])
            blocks += able.blocks
            for start, end in able.spans:
                delay_us = max(obstacles.delay_us(self.from_us, self.to_us), able.delay_us(start, end))
                delay_us += standstills.delay_us(start, end)
                slowdown = Slowdown(start, end, delay_us, (able & obstacles & standstills).hindrance(start, end))
                stretch = Stretches(((start, end),), (slowdown,), able.blocks)
                chances.append(Chance(node, stretch, stretch.free_us(start, end)))
        if not chances:
            return Chance(None, Stretches(blocks=tuple(blocks)), 0)
        return max(chances, key=lambda chance: chance.free_us)

    def _obstacles(self) -> Stretches:
        """While a node that holds the lock is hindered, no other node can take over. Its own crash is no excuse."""
        blocks = [*self._further_failures(), *self._expiry_waits()]
        slowdowns = []
        for node, since_us, until_us in self._holders():
            if node is None:
                blocks.append(Block(since_us, until_us, "an owner that is no node"))
                continue
            able = self.term.timeline.able(node)
            crashes_us = unprovoked_exits_us(self.term.timeline.history, node)
            for block in able.blocks:
                if block.start_us in crashes_us:
                    continue
                if block.end_us > since_us and block.start_us <= until_us:
                    blocks.append(Block(max(block.start_us, since_us), min(block.end_us, until_us), block.cause))
            for slow in able.slowdowns:
                slowdowns.append(
                    slow._replace(start_us=max(slow.start_us, since_us), end_us=min(slow.end_us, until_us))
                )
        return Stretches(ALWAYS.spans, tuple(slowdowns), tuple(blocks))

    def _holders(self) -> Iterator[tuple[int | None, int, int]]:
        """Yields each node that the others have to wait for, with the start and the end of that period."""
        term = self.term
        if self.stepped_down:
            released_us = term.owned.to_us if term.owned else None
            yield term.node, term.from_us, min(self.to_us, released_us or self.to_us)
        for owned in self._later_owners():
            yield owned.node, owned.from_us, min(self.to_us, owned.to_us or self.to_us)

    def _later_owners(self) -> list[Ownership]:
        if self.term.owned is None:
            return []
        owners = self.term.timeline.owners
        later = owners[owners.index(self.term.owned) + 1 :]
        return [owned for owned in later if owned.from_us < self.to_us]

    def _expiry_waits(self) -> Iterator[Block]:
        """A holder may give up its session in an outage of ZooKeeper. Without a znode, any session may hold the lock."""
        history = self.term.timeline.history
        if self.term.owned is None:
            awaited = list(nodes_of_sessions(history))
        else:
            awaited = [owned.session for owned in (self.term.owned, *self._later_owners())]
        for session in awaited:
            yield from expiry_waits(history, session)

    def _further_failures(self) -> Iterator[Block]:
        """The time restarts if a fault ends the next in line too, because its session has to expire as well."""
        history = self.term.timeline.history
        for owned in self._later_owners():
            exited_us = exit_before_turn_us(history, owned)
            if owned.node is None or exited_us is None:
                continue
            if exited_us not in unprovoked_exits_us(history, owned.node):
                yield Block(exited_us, exited_us, f"the exit of node {owned.node}")
        for fault, delay in interruptions(self.term):
            if delay is None:
                yield Block(fault.asked_us, fault.applied_us, fault.name)

    def _standstills(self) -> Stretches:
        """The delays that faults on other nodes can have caused. Those that overlap count once."""
        causes = {delay: fault.name for fault, delay in interruptions(self.term) if delay is not None}
        by_start = {start: cause for (start, _), cause in causes.items()}
        slowdowns = [Slowdown(start, end, FOREVER, by_start[start]) for start, end in merged(causes)]
        return Stretches(ALWAYS.spans, tuple(slowdowns))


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
        return None  # no znode shows when it released the lock
    return term.to_us


def _was_terminated(term: Term, exited_us: int) -> bool:
    """Whether a fault or a test ended the process, as opposed to an exit by itself."""
    spans = (fault.possible for fault in faults_on(term) if fault.has(Exit))
    return any(start <= exited_us <= end for start, end in spans)
