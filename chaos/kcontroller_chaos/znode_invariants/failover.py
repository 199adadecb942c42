"""The invariant that another node takes over from a leader in time."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.analysis.faults import describe_faults, fault_periods
from kcontroller_chaos.analysis.intervals import FOREVER, Stretches, end_us, seconds
from kcontroller_chaos.analysis.judge import Obligation, Ruling, count, decide, worst
from kcontroller_chaos.analysis.ownership.owners import unowned_znodes
from kcontroller_chaos.analysis.ownership.terms import Term, terms
from kcontroller_chaos.analysis.ownership.timelines import timelines
from kcontroller_chaos.analysis.ownership.vacancies import Chance, Vacancy, vacancies
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import (
    RUN_LONGER,
    US_PER_S,
    ZnodeInvariant,
    parameter,
    unchecked,
    unknown_layout,
)
from kcontroller_chaos.znode_invariants.ownership import LEADER_PATH
from pytest_kcontroller.utils.wording import abridge


@dataclass(kw_only=True, eq=False)
class FailoverWithin(ZnodeInvariant):
    """After the leader is stopped by a fault, exits, steps down or loses its znode, another node leads in time.

    A node leads when it owns the znode and, if the program prints claims, claims it. Without a znode, the claim is
    enough. A fault on a node that may be next in line subtracts the delay that it can have caused, or restarts the time.
    """

    rule = "failover-within"
    kind = LIVENESS
    expected = "another node leads in time"
    source = "ZooKeeper's transaction log, and the program's leadership claims if it prints any"
    path: str = parameter(..., LEADER_PATH)
    within_s: float = parameter(..., "the limit, including the session timeout", unit="s", least=0.001)

    def check(self, history: History) -> Verdict:
        found = self._vacancies(history)
        by_failover = defaultdict[tuple[Term, int], list[Ruling]](list)
        for vacancy in _strictest_first(found):
            by_failover[vacancy.term, vacancy.to_us].append(self._ruling(vacancy))
        return replace(self._verdict(history, found), obligations=count(map(worst, by_failover.values())))

    def pending(self, history: History) -> bool:
        found = self._vacancies(history)
        return any(map(_is_open, found)) and not any(self._ruling(vacancy).missed for vacancy in found)

    @property
    def min_wait_s(self) -> float:
        return self.within_s

    @property
    def _limit_us(self) -> int:
        return round(self.within_s * US_PER_S)

    def _vacancies(self, history: History) -> list[Vacancy]:
        found: list[Vacancy] = []
        for timeline in timelines(history, Pattern(self.path)).values():
            for term in terms(timeline):
                found += vacancies(term, self._limit_us)
        return found

    def _ruling(self, vacancy: Vacancy) -> Ruling:
        span = (vacancy.from_us, FOREVER if _is_open(vacancy) else vacancy.to_us)
        return decide(Obligation(span, vacancy.best_chance.stretch, self._limit_us, cumulative=True), vacancy.to_us)

    def _is_evidence(self, vacancy: Vacancy) -> bool:
        """Whether another node took over within the limit, without any excuse."""
        replaced = vacancy.filled and vacancy.successor != vacancy.term.node
        return replaced and vacancy.to_us - vacancy.from_us <= self._limit_us

    def _verdict(self, history: History, found: Sequence[Vacancy]) -> Verdict:
        timely = {vacancy.term for vacancy in found if self._is_evidence(vacancy)}
        late = [vacancy for vacancy in found if self._ruling(vacancy).missed]
        if late:
            first = min(late, key=lambda vacancy: vacancy.from_us)
            return self._violation(history, len(timely | {vacancy.term for vacancy in late}), first)

        by_lock = timelines(history, Pattern(self.path))
        vacated = {vacancy.term.timeline.lock for vacancy in found}
        unowned = unowned_znodes(history, Pattern(self.path))
        if layout := unknown_layout(directory for directory in unowned if directory.znode.path not in vacated):
            return layout
        for lock, timeline in by_lock.items():
            if timeline.shared:
                return Verdict.unknown(f"{lock} had several owners at once, so it has no single leader to replace")

        if found:
            return self._without_violation(found, timely)
        if any(terms(timeline) for timeline in by_lock.values()):
            return Verdict.of(0, f"the owner of {self.path} was never stopped and never lost it")
        return Verdict.of(0, f"no node owned {self.path}")

    def _without_violation(self, found: Sequence[Vacancy], timely: Collection[Term]) -> Verdict:
        excused: dict[tuple[str, int], str] = {}
        for vacancy in _strictest_first(found):
            if cause := self._ruling(vacancy).fault:
                excused.setdefault((vacancy.term.timeline.lock, vacancy.to_us), _describe_excuse(vacancy, cause))

        why = "the same node led again, no other node could lead, or the run ended too early"
        reasons = list(excused.values())
        if any(map(_was_cut_short, found)):
            why = f"the run ended before a failover finished or reached the limit: {RUN_LONGER}"
            reasons.append(why)
        if not timely:
            return Verdict.of(0, "; ".join(reasons) or why)
        vacated = {vacancy.term.timeline.lock for vacancy in found}
        covered = {term.timeline.lock for term in timely} | {lock for lock, _ in excused}
        return unchecked(Verdict.of(len(timely)), why, vacated - covered).except_for(excused.values())

    def _violation(self, history: History, checks: int, late: Vacancy) -> Verdict:
        node = late.term.node
        lock = late.term.timeline.lock
        chance = late.best_chance
        start_us, until_us = chance.stretch.spans[0]
        stopped = "exited" if late.from_us == late.term.exited_us else "stopped leading"
        seen = (
            f"node {node} {stopped} at {seconds(late.from_us)}, "
            f"{describe_faults(history, late.from_us, late.from_us)}; {_describe_end(late)}, "
            f"although node {chance.node} could lead from {seconds(start_us)} to {seconds(until_us)}"
            f"{_describe_delays(history, chance)}; the limit is {self.within_s:g} s"
        )
        t_us = until_us - chance.free_us + self._limit_us
        witness = {
            "t_us": t_us,
            "node": node,
            "path": lock,
            "successor": late.successor,
            "from_us": late.from_us,
            "took_us": late.to_us - late.from_us,
        }
        return Verdict.violated(checks, seen=seen, where=f"{seconds(t_us)} into the run, {lock}", witness=witness)


def _strictest_first(found: Sequence[Vacancy]) -> list[Vacancy]:
    """Of one failover's vacancies, the first is one that the fault on the old leader does not excuse."""
    return sorted(found, key=lambda vacancy: (vacancy.stepped_down, vacancy.from_us))


def _is_open(vacancy: Vacancy) -> bool:
    return not vacancy.filled and vacancy.to_us >= end_us(vacancy.term.timeline.history)


def _was_cut_short(vacancy: Vacancy) -> bool:
    """Whether a longer run would have decided it, unlike a vacancy in which no other node could lead."""
    return _is_open(vacancy) and (vacancy.best_chance.node is not None or vacancy.from_us == vacancy.to_us)


def _describe_excuse(vacancy: Vacancy, main_cause: str) -> str:
    timeline = vacancy.term.timeline
    stretch = vacancy.best_chance.stretch
    causes = {block.cause for block in stretch.blocks if block.reaches(vacancy.from_us, vacancy.to_us)}
    causes |= {slowdown.cause for slowdown in stretch.slowdowns}
    begun = (fault for fault in fault_periods(timeline.history) if fault.asked_us <= vacancy.to_us)
    faults = [str(fault) for fault in begun if fault.name in causes]
    period = f"{timeline.lock} had no leader from {seconds(vacancy.from_us)} to {seconds(vacancy.to_us)}"
    if not faults and not stretch.spans:
        return f"{period}, when no other node could lead"
    return f"{period}, excused by {abridge(faults or [main_cause], ' and ', limit=3)}"


def _describe_delays(history: History, chance: Chance) -> str:
    """Returns a clause that names the faults whose delay was subtracted, or nothing if there are none."""
    start_us, until_us = chance.stretch.spans[0]
    faults = {fault.name: str(fault) for fault in fault_periods(history) if fault.asked_us <= until_us}
    causes = []
    for slowdown in chance.stretch.slowdowns:
        if Stretches(slowdowns=(slowdown,)).delay_us(start_us, until_us):
            causes.append(faults.get(slowdown.cause, slowdown.cause))
    if not causes:
        return ""
    subtracted_us = until_us - start_us - chance.free_us
    named = " and ".join(dict.fromkeys(causes))
    return f"; {seconds(chance.free_us)} count, after subtracting {seconds(subtracted_us)} for {named}"


def _describe_end(vacancy: Vacancy) -> str:
    took = seconds(vacancy.to_us - vacancy.from_us)
    term = vacancy.term
    if vacancy.filled:
        return f"node {vacancy.successor} led only {took} later"
    if vacancy.successor is None:
        return f"no other node led in the next {took}"
    if not term.timeline.reporters or (term.to_us is None and term.exited_us is not None):
        return f"the session of an exited process still owned the znode {took} later"
    if term.to_us is None:
        return f"it still owned the znode {took} later, but had not claimed it again"
    return f"node {vacancy.successor} took the znode, but had not claimed it {took} later"
