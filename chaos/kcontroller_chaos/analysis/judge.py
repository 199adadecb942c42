"""Decides whether work was done in time. A rule only says what was due, when, and what that work needs."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from operator import itemgetter
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER, Overdue, Span, Stretches, seconds
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import ObligationCounts, Verdict

MET = "met"
VIOLATED = "violated"
UNDECIDED = "undecided"
WAIVED = "waived"


class Obligation(NamedTuple):
    """Work that was due throughout `span`, and that takes at most `bound_us` within one stretch of `needs`."""

    span: Span
    needs: Stretches
    bound_us: int
    seen: str = ""
    """The state in which the work is not done, such as "orders-0 has no leader"."""
    witness: Mapping[str, Any] = {}
    """The subject: a topic, partition, node or path."""
    resume_us: int | None = None
    """For work on a timer, which goes on during an interruption: the time that it gets afterwards, instead of the bound."""
    stalls: Sequence[Span] = ()
    """When a missed deadline means that there was no working controller."""
    aspect: str = ""
    signs: tuple[str, ...] = ()
    nodes: tuple[int, ...] | None = None
    """As in `Violation`, like the two before."""
    cumulative: bool = False
    """Whether the bound applies to the free time of all stretches together, instead of starting anew in each."""


class Ruling(NamedTuple):
    status: str
    fault: str = ""
    """The fault that waived the obligation."""
    missed: Overdue | None = None
    enforced: bool = True
    """Whether it is evidence. A waived obligation is, if the work was done in time once it could be."""


_MET = Ruling(MET)
_UNDECIDED = Ruling(UNDECIDED, enforced=False)


def is_prompt(obligation: Obligation) -> bool:
    """Whether the work was done within its bound, so that the obligation is met whatever the work needed.

    Such an obligation stays valid as the history grows, although its `needs` end with the history.
    """
    since_us, until_us = obligation.span
    return until_us - since_us <= obligation.bound_us


def decide(obligation: Obligation, end_us: int = FOREVER) -> Ruling:
    """Returns the ruling on one obligation. `end_us` is when the observation ended.

    Work that outlasted its bound is waived if a fault interrupted or slowed what it needs. It is undecided if the run
    ended first, or if it could not be done for another reason.
    """
    if is_prompt(obligation):
        return _MET
    since_us, until_us = obligation.span
    bound_us = obligation.bound_us
    if (missed := _missed(obligation, end_us)) is not None:
        return Ruling(VIOLATED, missed=missed)

    # Health is a cautious estimate, so work is often done just before a stretch begins.
    done = until_us <= end_us and obligation.needs.covers(until_us - 1, bound_us)
    observed_until_us = min(until_us, end_us)
    if observed_until_us - since_us > bound_us:
        fault = obligation.needs.hindrance(since_us, observed_until_us)
        if fault:
            return Ruling(WAIVED, fault, enforced=done)
    return _MET if done else _UNDECIDED


def _missed(obligation: Obligation, end_us: int) -> Overdue | None:
    since_us, until_us = obligation.span
    if not obligation.cumulative:
        return obligation.needs.overdue(since_us, until_us, obligation.bound_us, obligation.resume_us)
    until_us = min(until_us, end_us)
    excess_us = obligation.needs.free_us(since_us, until_us) - obligation.bound_us
    return Overdue(since_us, until_us - excess_us) if excess_us > 0 else None


def worst(rulings: Iterable[Ruling]) -> Ruling:
    """Returns the ruling on a piece of work that has several deadlines."""
    order = (MET, WAIVED, UNDECIDED, VIOLATED)
    return max(rulings, key=lambda ruling: order.index(ruling.status))


def count(rulings: Iterable[Ruling]) -> ObligationCounts:
    """Returns the key `obligations` of an invariant's entry."""
    found = Counter((ruling.status, ruling.fault) for ruling in rulings)
    waived = {fault: number for (status, fault), number in sorted(found.items()) if status == WAIVED}
    return {"met": found[MET, ""], "violated": found[VIOLATED, ""], "undecided": found[UNDECIDED, ""], "waived": waived}


def judge(obligations: Iterable[Obligation], end_us: int) -> Verdict:
    """Returns the verdict of an invariant with these obligations. It reports the earliest deadline that was missed."""
    rulings: list[Ruling] = []
    missed: list[tuple[int, Obligation, Overdue]] = []
    for obligation in obligations:
        ruling = decide(obligation, end_us)
        rulings.append(ruling)
        if ruling.missed is not None:
            missed.append((ruling.missed.deadline_us, obligation, ruling.missed))
    missed.sort(key=itemgetter(0))  # by deadline

    checks = sum(ruling.enforced for ruling in rulings)
    violations = [_violation(obligation, overdue, checks) for _, obligation, overdue in missed]
    why = "faults or the end of the run suspended every deadline" if rulings else ""
    return replace(first_of(violations, checks, why), obligations=count(rulings))


def _violation(obligation: Obligation, missed: Overdue, checks: int) -> Violation:
    since_us, until_us = obligation.span
    start_us, deadline_us = missed
    stall = None
    for start, end in obligation.stalls:
        if start <= deadline_us < end:
            stall = (max(since_us, start), min(until_us, end))
            break

    when = f"at {seconds(deadline_us)}, although no fault had prevented progress since {seconds(start_us)}"
    return Violation(
        checks=checks,
        seen=f"{obligation.seen} {when}",
        where=f"{seconds(deadline_us)} into the run",
        witness={**obligation.witness, "t_us": deadline_us, "due_us": since_us, "healthy_us": start_us},
        aspect=obligation.aspect,
        signs=obligation.signs,
        nodes=obligation.nodes,
        span=(start_us, until_us),
        onset=missed,
        stall=stall,
    )
