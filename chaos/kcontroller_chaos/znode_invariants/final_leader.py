"""Decides whether one lock has a leader at the end of a run: by its owners, or by its claims if it has no znode."""

from collections.abc import Iterable
from dataclasses import replace

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.programs import disconnected_since_us
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import FOREVER, end_us, seconds
from kcontroller_chaos.analysis.ownership.owners import Ownership
from kcontroller_chaos.analysis.ownership.sessions import expiring_sessions, sessions
from kcontroller_chaos.analysis.ownership.timelines import Timeline
from kcontroller_chaos.analysis.ownership.znodes import EXPIRED
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import RUN_LONGER, abandoned, session_name, session_nodes


def has_final_leader(timeline: Timeline) -> bool:
    return bool(_leaders(timeline) if timeline.owners else _claimants(timeline))


def check_final_leader(timeline: Timeline, checks: int) -> Verdict:
    """Holds if the lock has a leader at the end, or is passing between leaders that began after the healing."""
    if timeline.owners:
        return _check_owners(timeline, checks)
    if _claimants(timeline):
        return _check_claimants(timeline, checks)
    return _check_unclaimed(timeline, checks)


def _leaders(timeline: Timeline) -> list[Ownership]:
    return [lead.owned for lead in timeline.leads if lead.to_us == FOREVER]


def _claimants(timeline: Timeline) -> list[int]:
    return [claim.node for claim in timeline.claims if claim.to_us is None]


def _check_owners(timeline: Timeline, checks: int) -> Verdict:
    history = timeline.history
    leaders = _leaders(timeline)
    owners = [owner for owner in timeline.owners if owner.to_us is None]
    doubts = [_expiring(timeline, owner, leads=bool(leaders)) for owner in leaders or owners]
    if leaders and None in doubts:
        return Verdict.of(checks)
    for doubt in doubts:
        if doubt is not None:
            return doubt

    last = max(timeline.owners, key=lambda owner: owner.to_zxid or FOREVER)
    name = session_name(last.session, session_nodes(history))
    since_us = last.to_us or max([last.from_us, *(lead.to_us for lead in timeline.leads)])
    if owners:
        seen = f"{name} owns {timeline.lock}, but has not claimed it since {seconds(since_us)}, so no node leads"
    else:
        seen = f"{timeline.lock} has had no owner since {seconds(since_us)}, when {name} lost it"
    if not _is_overdue(timeline, since_us):
        if _was_leaderless_before(timeline, since_us):
            return _too_early(seen)
        return _check_handover(history, checks, seen, (lead.from_us for lead in timeline.leads))

    witness = {"zxid": hex(last.to_zxid or last.from_zxid), "session": last.session, "path": last.znode}
    if last.end:
        witness["how"] = last.end
    return Verdict.violated(checks, seen=seen, where=seconds(end_us(history)), witness=witness)


def _was_leaderless_before(timeline: Timeline, handover_us: int) -> bool:
    """Whether a leader was already overdue when the last hand-over began. The wait for an expiry does not count."""
    ends_us = [lead.to_us for lead in timeline.leads]
    ends_us += [owner.to_us or 0 for owner in timeline.owners if owner.end == EXPIRED]
    since_us = max(ends_us, default=handover_us)
    return unstalled(timeline.history).free_us(since_us, handover_us) > timeline.takeover_us


def _expiring(timeline: Timeline, owner: Ownership, *, leads: bool) -> Verdict | None:
    """Returns `unknown` if the owner may have the lock only because its session has not expired yet."""
    history = timeline.history
    exited = abandoned(history, [owner])
    if exited is not None or owner.node is None:
        return exited
    since_us = disconnected_since_us(history, owner.node, owner.session, possibly=not leads) or timeline.left_us(owner)
    if since_us is None:
        return None
    name = session_name(owner.session, session_nodes(history))
    return Verdict.unknown(
        f"{owner.znode} still belongs to {name}, but that session has not been seen since {seconds(since_us)}; "
        f"the run must last until it is resumed or expires: {RUN_LONGER}"
    )


def _check_claimants(timeline: Timeline, checks: int) -> Verdict:
    """The claim of a node that has lost ZooKeeper may be stale, so it is no evidence of recovery."""
    claimants = _claimants(timeline)
    expiring = expiring_sessions(timeline.history, possibly=False)
    for node in claimants:
        own = [session for session in sessions(timeline.history).values() if session.node == node]
        connected = any(session.to_us is None and session.id not in expiring for session in own)
        if connected or not own:
            return Verdict.of(checks)
    return Verdict.unknown(
        f"node {claimants[0]} claims {timeline.lock}, which has no znode, but is not connected to ZooKeeper; "
        f"the run must last until it reconnects or another node takes over: {RUN_LONGER}"
    )


def _check_unclaimed(timeline: Timeline, checks: int) -> Verdict:
    """A successor may have to wait for any older session to end: the leader's, or that of the node that appoints it."""
    history = timeline.history
    last = max(timeline.claims, key=lambda claim: claim.to_us or 0)
    since_us = last.to_us or 0
    seen = f"{timeline.lock} has no znode, and no node has claimed it since node {last.node} stopped at {seconds(since_us)}"
    if not _is_overdue(timeline, since_us):
        return _check_handover(history, checks, seen, (claim.from_us for claim in timeline.claims))

    free_since_us = max(since_us, _healed_us(history))
    older = [session for session in sessions(history).values() if session.from_us <= free_since_us]
    expiring = expiring_sessions(history, possibly=True)
    for session in older:
        if session.id in expiring:
            return Verdict.unknown(f"{seen}; a session of node {session.node} may still expire: {RUN_LONGER}")
        free_since_us = max(free_since_us, session.to_us or 0)
    if not _is_overdue(timeline, free_since_us):
        return _too_early(seen)

    witness = {"path": timeline.lock, "node": last.node, "t_us": since_us}
    verdict = Verdict.violated(checks, seen=seen, where=seconds(end_us(history)), witness=witness)
    return replace(verdict, expected="a node claims the path at the end, after all faults are healed")


def _is_overdue(timeline: Timeline, since_us: int) -> bool:
    """Whether a node has had the time to take over between this time and the end."""
    return unstalled(timeline.history).free_us(since_us, end_us(timeline.history)) > timeline.takeover_us


def _check_handover(history: History, checks: int, seen: str, lead_starts_us: Iterable[int]) -> Verdict:
    """A hand-over at the very end holds if an earlier leader has shown that the service recovered."""
    healed_us = _healed_us(history)
    if any(start_us >= healed_us for start_us in lead_starts_us):
        return Verdict.of(checks)
    return _too_early(seen)


def _too_early(seen: str) -> Verdict:
    return Verdict.unknown(f"{seen}; the run ended before another node had the time to take over: {RUN_LONGER}")


def _healed_us(history: History) -> int:
    return max((fault.to_us for fault in fault_periods(history)), default=0)
