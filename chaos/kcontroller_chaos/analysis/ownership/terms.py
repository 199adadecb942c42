"""The terms of a lock's leaders: when each stopped leading, and who led next.

A term is a node's ownership of the lock or, if the lock has claims but no znode, one claim.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER, Span, end_us
from kcontroller_chaos.analysis.ownership.leadership_claims import Claim
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.timelines import Timeline
from kcontroller_chaos.analysis.ownership.znodes import lifetimes
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited, SessionGranted


class Successor(NamedTuple):
    """The next leader, with the earliest times at which it can have owned the lock, and led."""

    node: int | None
    owns_us: int
    leads_us: int


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Term:
    timeline: Timeline
    node: int
    owned: Ownership | None
    """None if the lock has no znode."""
    from_us: int
    to_us: int | None
    successor: Successor | None
    exited_us: int | None
    """When its process exited, if that was during the term and no later process resumed the session."""
    stepped_down_us: int | None
    """When its last claim ended, if that was during the term."""
    led: bool = True
    """False for an owner that never claimed the lock, or that had exited before its turn came."""
    unclaimed: Sequence[Span] = ()
    """The periods between its claims."""
    restarts: Sequence[Span] = ()
    """The periods from an exit until a new process resumed the session."""

    def covers(self, t_us: int) -> bool:
        return self.from_us <= t_us and (self.to_us is None or t_us <= self.to_us)


def terms(timeline: Timeline) -> list[Term]:
    """Returns the terms by start. A lock that had several owners at once has none."""
    if timeline.shared:
        return []
    if timeline.owners:
        return list(_terms_of_owners(timeline))
    return [_term_of_claim(timeline, index) for index in range(len(timeline.claims))]


def exit_before_turn_us(history: History, owned: Ownership) -> int | None:
    """Returns when the owner exited, if the lock passed to a candidate that it had left behind."""
    for exited_us, resumed_us in _downtimes(history, owned):
        if exited_us <= owned.from_us and resumed_us == FOREVER:
            return exited_us
    return None


def _terms_of_owners(timeline: Timeline) -> Iterator[Term]:
    history = timeline.history
    last_us = end_us(history)
    live_leads = [lead for lead in timeline.leads if exit_before_turn_us(history, lead.owned) is None]
    leaders = {lead.owned for lead in live_leads}
    for owned in timeline.owners:
        if owned.node is None:
            continue
        until_us = owned.to_us or last_us
        leads = timeline.leads_in(owned)
        gaps = [(lead.to_us, resumed.from_us) for lead, resumed in pairwise(leads)]
        downtimes = [(start, end) for start, end in _downtimes(history, owned) if owned.from_us < start <= until_us]
        successor = None
        for lead in live_leads:
            if lead.owned.from_zxid > owned.from_zxid:
                successor = Successor(lead.owned.node, lead.owned.from_us, lead.from_us)
                break
        yield Term(
            timeline=timeline,
            node=owned.node,
            owned=owned,
            from_us=owned.from_us,
            to_us=owned.to_us,
            successor=successor,
            exited_us=next((start for start, end in downtimes if end == FOREVER), None),
            stepped_down_us=leads[-1].to_us if leads and leads[-1].to_us < until_us else None,
            led=owned in leaders,
            unclaimed=[(start, end) for start, end in gaps if start < end],
            restarts=[(start, end) for start, end in downtimes if end < FOREVER],
        )


def _downtimes(history: History, owned: Ownership) -> Iterator[Span]:
    """Yields each exit of the owner since its session created a znode, until that session was resumed or FOREVER."""
    exits_us = _exits_us(history, owned.node)
    if not exits_us:
        return
    own_znodes = (znode for znode in lifetimes(history) if znode.session == owned.session)
    created_us = min(znode.from_us for znode in own_znodes)
    grants_us = [grant["t_us"] for grant in history.of(SessionGranted) if grant["session"] == owned.session]
    for exited_us in exits_us:
        if exited_us > created_us:
            yield exited_us, min((t_us for t_us in grants_us if t_us >= exited_us), default=FOREVER)


def _exits_us(history: History, node: int | None) -> list[int]:
    return [event["t_us"] for event in history.of(ProcessExited) if event["node"] == node]


def _term_of_claim(timeline: Timeline, index: int) -> Term:
    """Returns the term of a claim. It ends with the claim, or when the next claim supersedes it."""
    claim = timeline.claims[index]
    to_us = claim.to_us
    successor = _remaining_claimant(timeline, claim)
    if index + 1 < len(timeline.claims):
        following = timeline.claims[index + 1]
        to_us = min(to_us or FOREVER, following.from_us)
        if successor is None or following.earliest_us < successor.leads_us:
            successor = Successor(following.node, following.earliest_us, following.earliest_us)
    ended_us = to_us if to_us == claim.to_us else None
    return Term(
        timeline=timeline,
        node=claim.node,
        owned=None,
        from_us=claim.from_us,
        to_us=to_us,
        successor=successor,
        exited_us=ended_us if ended_us in _exits_us(timeline.history, claim.node) else None,
        stepped_down_us=ended_us,
    )


def _remaining_claimant(timeline: Timeline, ended: Claim) -> Successor | None:
    """Returns the earlier claimant that leads after the claim `ended`, or None.

    An earlier claimant that never withdraws, or that repeats its claim, leads again as soon as it can work.
    """
    if ended.to_us is None:
        return None
    for claim in timeline.claims:
        stands = claim.to_us is None or (claim.repeated_us or 0) > ended.to_us
        if stands and claim.from_us < ended.from_us:
            able_us = timeline.able(claim.node).done_by(ended.to_us, 0)
            if able_us < end_us(timeline.history):
                return Successor(claim.node, able_us, able_us)
    return None
