"""Invariants on the ownership of a znode: one owner, no claim beside the owner's, and a leader at the end."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import permutations
from typing import Any

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.programs import disconnected_since_us
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import FOREVER, end_us, seconds
from kcontroller_chaos.analysis.ownership.epochs import falling_epoch
from kcontroller_chaos.analysis.ownership.leadership_claims import SHUTDOWN_US, Claim, claimed_paths, ignored_values
from kcontroller_chaos.analysis.ownership.owners import Ownership, Unowned, unowned_znodes
from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.znodes import DELETED, Pattern, has_ended, lifetimes
from kcontroller_chaos.analysis.tolerances import RECORD_SLACK_US
from kcontroller_chaos.checking import LIVENESS, SAFETY, InvariantEntry, Outcome, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.znode_invariants.invariant import (
    ZnodeInvariant,
    abandoned,
    noted,
    parameter,
    session_name,
    session_nodes,
    unchecked,
    unknown_layout,
    violation_at,
)
from pytest_kcontroller.model.history import ProgramPrinted
from pytest_kcontroller.model.text import printable

LEADER_PATH = "the leader's ephemeral znode, or the directory of a lock, where the lowest sequence number is the owner"
_EXCUSED = "claims overlap only while a former owner cannot know of its loss, and has a lower epoch than its successor"
_UNUSED = "an empty directory, which never had an owner"


@dataclass(kw_only=True, eq=False)
class OneOwner(ZnodeInvariant):
    """At most one session owns the znode in ZooKeeper's log: the znode is ephemeral, and only its owner deletes it.

    Clients that are not nodes of the system, such as a fault or an administrator, may delete it.
    """

    rule = "one-owner"
    kind = SAFETY
    expected = "the znode is ephemeral, and is removed only by its owner or with its owner's session"
    source = "ZooKeeper's transaction log: ephemeralOwner of the znode"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        pattern, nodes = Pattern(self.path), session_nodes(history)
        unowned, checks = unowned_znodes(history, pattern), 0
        misused = {one.znode for one in unowned if _stands_for_a_leader(history, pattern, one)}
        for znode in lifetimes(history):
            if znode in misused:
                seen = f"{session_name(znode.session, nodes)} created {znode.path} as a persistent znode, which has no owner"
                return violation_at(checks + 1, seen, znode.from_zxid, path=znode.path, session=znode.session)
            if not (znode.ephemeral and pattern.owns(znode)):
                continue
            checks += 1
            if (
                znode.end == DELETED
                and znode.ended_by != znode.session
                and not (nodes is not None and znode.ended_by not in nodes)
                and not (nodes is not None and nodes.get(znode.session) == nodes[znode.ended_by])
            ):
                seen = f"{session_name(znode.ended_by, nodes)} deleted {znode.path} of {session_name(znode.session, nodes)}"
                sessions = {"session": znode.ended_by, "owner": znode.session}
                return violation_at(checks, seen, znode.to_zxid, path=znode.path, **sessions)
        if layout := unknown_layout(unowned):
            return layout
        if unowned and not checks:
            return Verdict.unknown(
                f"{unowned[0].znode.path} is empty and not ephemeral: it is the directory of a lock that was never "
                "used, or a leader's znode that should be ephemeral"
            )
        verdict = Verdict.of(checks, f"{self.path} was never created")
        return unchecked(verdict, _UNUSED, {one.znode.path for one in unowned})


def _stands_for_a_leader(history: History, pattern: Pattern, unowned: Unowned) -> bool:
    """Whether a persistent znode is certainly not just the directory of a lock that nobody has used."""
    znode = unowned.znode
    if unowned.below or znode.container:
        return False
    timeline = timelines(history, pattern).get(znode.path)
    return znode.has_data or znode.lock != znode.path or bool(timeline and (timeline.claims or timeline.owners))


@dataclass(kw_only=True, eq=False)
class OneClaimant(ZnodeInvariant):
    """At most one node claims leadership in the program's output: only the owner does, no two in the same epoch, and no
    later owner in a lower one.

    A former owner that cannot yet know of its loss may still claim, if its successor's epoch is higher. That lets a
    store reject its writes; `only_owner_writes` checks the fencing.
    """

    rule = "one-believer"
    kind = SAFETY
    expected = "only the owner claims leadership, in an epoch of its own"
    source = "the program's output: program.said events"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        return noted(self._check_claims(history), *ignored_values(history, Pattern(self.path)))

    def pending(self, history: History) -> bool:
        undecided = any(any(_open_overlaps(one)) for one in timelines(history, Pattern(self.path)).values())
        return undecided and self._check_claims(history).verdict != Outcome.VIOLATED

    def _check_claims(self, history: History) -> Verdict:
        pattern = Pattern(self.path)
        claimed = [one for one in timelines(history, pattern).values() if one.claims]
        if not (checks := sum(len(one.claims) for one in claimed)):
            return self._without_claims(history)
        wipes = [int(txn["zxid"]) for txn in history.txns if txn["type"] == WIPE]
        fenced, doubts, excused = 0, list[str](), list[str]()
        for timeline in claimed:
            meetings = [one for one in _meetings(timeline.claims) if not _share(timeline, *one[:2])]
            for first, second, _ in (one for one in meetings if one[2]):
                paths = (first.path, second.path)
                if pattern.matches(second.lock) or first.path == second.path or second.lock in paths:
                    return self._violation(timeline, checks, first, second)
                doubts.append(
                    f"node {first.node} claims {first.path} and node {second.node} claims {second.path}, which are "
                    f"sequential znodes; if they are the candidates of one lock, set `path` to {second.lock}"
                )
            if not timeline.shared and (pair := falling_epoch(timeline, wipes)) is not None:
                return self._fallen(checks, *pair)
            if not doubts and (claim := next(_unfounded_claims(timeline), None)) is not None:
                return self._unfounded(timeline, checks, claim)
            overlaps = [(first, second) for first, second, conflicts in meetings if not conflicts]
            for first, second in overlaps if timeline.owners and not doubts else ():
                if why := _why_not_excused(timeline, first, second):
                    verdict = self._violation(timeline, checks, first, second)
                    return noted(replace(verdict, expected=_EXCUSED), why)
                excused.append(f"{_overlap(first, second)}, when the former owner could not yet know of its loss")
            fenced += len({second for _, second in overlaps})
            excused += _shutdown_overlaps(timeline)
        doubts += (why for timeline in claimed for _, why in timeline.silent_owners())
        if doubts := [*doubts, *(why for timeline in claimed for why in _open_overlaps(timeline))]:
            return Verdict.unknown(doubts[0])
        times = "once" if fenced == 1 else f"{fenced} times"
        verdict = noted(
            Verdict.of(checks).except_for(excused),
            f"claims overlapped {times}, in different epochs" if fenced else "",
            next((note for timeline in claimed for note in _lower_claims(timeline.claims)), ""),
        )
        unclaimed = [lock for lock, one in timelines(history, pattern).items() if one.owners and not one.claims]
        return unchecked(verdict, "no program claimed it", unclaimed)

    def _without_claims(self, history: History) -> Verdict:
        if others := sorted(claimed_paths(history, Pattern(self.path))):
            return Verdict.of(0, f"no program claimed {self.path}; there are claims only for {', '.join(others[:3])}")
        printed = [f"; node {one['node']}: {printable(one['otherwise'])}" for one in history.of(ProgramPrinted)][:1]
        return Verdict.of(0, f"no program printed a leadership claim as a JSON line{''.join(printed)}")

    def _fallen(self, checks: int, earlier: Claim, later: Claim) -> Verdict:
        seen = f"node {later.node} claims epoch {later.epoch}, which is lower than the epoch {earlier.epoch} of an "
        seen += f"earlier owner, node {earlier.node}; a store that compares epochs would reject the new leader"
        witness: dict[str, Any] = {"node": later.node, "nodes": [earlier.node, later.node], "path": self.path}
        witness |= {"t_us": later.read_us, "lock": later.lock, "believed": [*map(_claim_witness, (earlier, later))]}
        where = f"{seconds(later.from_us)} into the run, {later.lock}"
        verdict = Verdict.violated(checks, seen=seen, where=where, witness=witness)
        return replace(verdict, expected="each owner claims an epoch that is not lower than those of earlier owners")

    def _unfounded(self, timeline: Timeline, checks: int, claim: Claim) -> Verdict:
        lost = timeline.latest(claim.node, claim.from_us)
        owner, witness = _owner_at(timeline, claim.from_us)
        seen = f"node {claim.node} claims to lead{'' if claim.epoch is None else f' in epoch {claim.epoch}'}, but "
        seen += "had never owned the znode" if lost is None else f"had lost the znode at {seconds(lost.to_us or 0)}"
        witness |= {"node": claim.node, "nodes": [claim.node], "path": self.path, "t_us": claim.read_us}
        witness |= {"lock": claim.lock, "believed": [_claim_witness(claim)]}
        where = f"{seconds(claim.from_us)} into the run, {claim.lock}"
        verdict = Verdict.violated(checks, seen=f"{seen}; {owner}", where=where, witness=witness)
        return replace(verdict, expected="a node claims leadership only after it has become the owner")

    def _violation(self, timeline: Timeline, checks: int, first: Claim, second: Claim) -> Verdict:
        owner, of_owner = _owner_at(timeline, second.from_us)
        lost = [one for one in timeline.owners_of.get(first.node, ()) if one.to_us and first.from_us <= one.to_us]
        epochs = f" in epoch {first.epoch}" if first.epoch is not None and first.epoch == second.epoch else ""
        until = "the end" if first.to_us is None else seconds(first.to_us)
        seen = f"node {first.node} (from {seconds(first.from_us)} to {until}) and node {second.node} "
        seen += f"both claim to lead{epochs}; {owner}"
        witness: dict[str, Any] = {"node": second.node, "nodes": [first.node, second.node], "path": self.path}
        witness |= {"t_us": second.read_us, "lock": second.lock}
        witness["believed"] = [_claim_witness(first), _claim_witness(second)]
        witness |= of_owner
        if lost:
            witness["lost"] = {"session": lost[0].session, "zxid": hex(lost[0].to_zxid or 0), "how": lost[0].end}
        where = f"{seconds(second.from_us)} into the run, {second.lock}"
        return Verdict.violated(checks, seen=seen, where=where, witness=witness)


def _owner_at(timeline: Timeline, t_us: int) -> tuple[str, dict[str, Any]]:
    """Names the owner for a message and for a witness."""
    if (owner := next((one for one in timeline.owners if one.covers(t_us)), None)) is None:
        return "the owner in ZooKeeper was none", {}
    witness = {"zxid": hex(owner.from_zxid), "owner": owner.session, "owner_znode": owner.znode}
    return f"the owner in ZooKeeper was {_name(timeline, owner)}", witness


def _name(timeline: Timeline, owner: Ownership) -> str:
    return session_name(owner.session, session_nodes(timeline.history))


def _unfounded_claims(timeline: Timeline) -> Iterator[Claim]:
    """Yields the claims that began when the node could know that it was not the owner.

    The history may lack the transaction behind a line of its last moment, and a buffer can hold a whole claim.
    """
    last_us = end_us(timeline.history) - RECORD_SLACK_US
    for claim in timeline.claims if timeline.owners else ():
        owned = timeline.latest(claim.node, claim.from_us)
        if claim.from_us > last_us or (owned is not None and claim.certain_until_us <= claim.from_us):
            continue
        begins_us = (claim.from_us, max(claim.earliest_us, owned.from_us if owned else 0))
        if all(timeline.could_know(claim.node, t_us) for t_us in begins_us):
            yield claim


def _share(timeline: Timeline, first: Claim, second: Claim) -> bool:
    """Whether the claimants owned the lock together, as readers or with leases of a semaphore."""
    one, other = timeline.latest(first.node, second.from_us), timeline.latest(second.node, second.from_us)
    return one is not None and other is not None and (one.coexists(other) or (one.reads and other.reads))


def _why_not_excused(timeline: Timeline, first: Claim, second: Claim) -> str:
    """Returns what is wrong with an overlap of claims in different epochs, or an empty string."""
    from_us, to_us = second.from_us, min(first.certain_until_us, second.certain_until_us)
    for claim, other in ((first, second), (second, first)) if from_us < to_us else ():
        if timeline.claims_knowingly(claim, from_us, to_us):
            return f"node {claim.node} went on claiming after it could know that it was not the owner"
        lost, successor = timeline.latest(claim.node, from_us), timeline.latest(other.node, from_us)
        if lost and successor and lost.from_zxid < successor.from_zxid and (claim.epoch or 0) > (other.epoch or 0):
            return f"the epoch {other.epoch} does not fence the former owner's epoch {claim.epoch}"
    return ""


def _open_overlaps(timeline: Timeline) -> Iterator[str]:
    """Describes the former owners that still claim beside another node. Nothing shows yet that they will step down."""
    current = [one for one in timeline.claims if one.to_us is None]
    for claim, other in permutations(current, 2):
        lost = timeline.latest(claim.node, end_us(timeline.history))
        if lost and lost.to_us and not lost.removed_by_another and not _share(timeline, claim, other):
            yield (
                f"node {claim.node} lost {timeline.lock} at {seconds(lost.to_us)}, and still claims it beside node "
                f"{other.node}; let the run last until it can know of its loss"
            )


def _overlap(first: Claim, second: Claim) -> str:
    return f"the claims of nodes {first.node} and {second.node} on {second.lock} at {seconds(second.from_us)}"


def _shutdown_overlaps(timeline: Timeline) -> Iterator[str]:
    """Describes the claims that began while the process of an earlier claimant was still shutting down."""
    for first in (one for one in timeline.claims if one.shutdown_us):
        for second in timeline.claims:
            during = 0 <= second.from_us - first.certain_until_us < first.shutdown_us
            if during and second.node != first.node and not _share(timeline, first, second):
                yield f"{_overlap(first, second)}, in the {SHUTDOWN_US / 1e6:g} s that node {first.node} has to exit"


def _meetings(all_claims: Sequence[Claim]) -> Iterator[tuple[Claim, Claim, bool]]:
    """Yields (first, second, whether they conflict) for claims of two nodes that overlap or have the same epoch."""
    active, by_epoch = dict[str, list[Claim]](), dict[tuple[str, int], Claim]()
    for second in all_claims:
        current = [one for one in active.get(second.lock, ()) if one.certain_until_us > second.from_us]
        active[second.lock] = [*current, second]
        overlapping = [one for one in current if one.node != second.node]
        if second.certain_until_us > second.from_us:
            yield from ((one, second, True) for one in overlapping if None in (one.epoch, second.epoch))
        if second.epoch is not None:
            if (same := by_epoch.setdefault((second.lock, second.epoch), second)).node != second.node:
                yield same, second, True
            yield from ((one, second, False) for one in overlapping if one.epoch is not None)


def _lower_claims(all_claims: Sequence[Claim]) -> Iterator[str]:
    """Describes the epochs that fell without a violation: after a wipe, in a delayed line, or without an owner."""
    highest: dict[str, int] = {}
    for claim in all_claims:
        if claim.epoch is not None:
            if claim.epoch < (top := highest.setdefault(claim.lock, claim.epoch)):
                yield f"node {claim.node} claimed the lower epoch {claim.epoch} after {top}, at {seconds(claim.from_us)}"
            highest[claim.lock] = max(top, claim.epoch)


def owned_paths(entries: Iterable[InvariantEntry]) -> list[str]:
    """Returns the paths of the `one-owner` invariants among these entries."""
    prefix = f"{OneOwner.rule}("
    return [one["name"][len(prefix) : -1] for one in entries if one["name"].startswith(prefix)]


def _claim_witness(claim: Claim) -> dict[str, Any]:
    epoch = {} if claim.epoch is None else {"epoch": claim.epoch}
    return {"node": claim.node, **epoch, "from_us": claim.from_us, "to_us": claim.to_us}


@dataclass(kw_only=True, eq=False)
class OwnedAfterHealing(ZnodeInvariant):
    """At the end of the run, some session owns the znode and, if the program prints claims, its node claims it.

    This is the liveness counterpart of `one_owner`.
    """

    rule = "owned-after-healing"
    kind = LIVENESS
    expected = "the znode has an owner at the end, after all faults are healed"
    source = "ZooKeeper's transaction log, and the program's leadership claims if it prints any"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        return self._check_now(history) if has_ended(history) else Verdict.unknown("the run did not finish")

    def pending(self, history: History) -> bool:
        if self._check_now(history).verdict != Outcome.HELD:
            return True
        owned = (one for one in timelines(history, Pattern(self.path)).values() if one.owners)
        return not all(map(_leaders, owned))

    def _check_now(self, history: History) -> Verdict:
        pattern = Pattern(self.path)
        by_lock, unowned = timelines(history, pattern), unowned_znodes(history, pattern)
        owned = [one for one in by_lock.values() if one.owners]
        verdicts = [verdict for one in owned if (verdict := _final_state(one, len(owned))) is not None]
        if violated := [one for one in verdicts if one.verdict == Outcome.VIOLATED]:
            return violated[0]
        existing = [one for one in unowned if one.znode.to_us is None and one.znode.lock == one.znode.path]
        vacant = [one.znode.path for one in existing if _stands_for_a_leader(history, pattern, one)]
        vacant += [one.znode.path for one in existing if one.znode.path in by_lock and not one.below]
        layout = unknown_layout(unowned)
        if vacant or not (owned or layout):
            path = min(vacant, default=self.path)
            return Verdict.violated(1, seen=f"{path} never had an owner", where="the end", witness={"path": path})
        held = unchecked(Verdict.of(len(owned)), _UNUSED, {one.znode.path for one in existing})
        return layout or next(iter(verdicts), held)


def _leaders(timeline: Timeline) -> list[Ownership]:
    return [lead.owned for lead in timeline.leads if lead.to_us == FOREVER]


def _final_state(timeline: Timeline, checks: int) -> Verdict | None:
    """Returns None if the lock has a leader at the end, or is passing between leaders that began after the healing."""
    history, lock, last_us = timeline.history, timeline.lock, end_us(timeline.history)
    leaders, owners = _leaders(timeline), [one for one in timeline.owners if one.to_us is None]
    doubts = [_expiring(timeline, one, leads=bool(leaders)) for one in leaders or owners]
    if leaders or any(doubts):
        return None if leaders and None in doubts else next(filter(None, doubts))
    last = max(timeline.owners, key=lambda one: one.to_zxid or FOREVER)
    since_us = last.to_us or max([last.from_us, *(lead.to_us for lead in timeline.leads)])
    if owners:
        seen = (
            f"{_name(timeline, last)} owns {lock}, but has not claimed it since {seconds(since_us)}, so no node leads"
        )
    else:
        seen = f"{lock} has had no owner since {seconds(since_us)}, when {_name(timeline, last)} lost it"
    if unstalled(history).free_us(since_us, last_us) > timeline.takeover_us:
        witness = {"zxid": hex(last.to_zxid or last.from_zxid), "session": last.session, "path": last.znode}
        witness |= {"how": last.end} if last.end else {}
        return Verdict.violated(checks, seen=seen, where=seconds(last_us), witness=witness)
    healed_us = max((one.to_us for one in fault_periods(history)), default=0)
    if any(lead.from_us >= healed_us for lead in timeline.leads):
        return None
    return Verdict.unknown(f"{seen}; the run ended before another node had the time to take over")


def _expiring(timeline: Timeline, owner: Ownership, *, leads: bool) -> Verdict | None:
    """Returns `unknown` if the owner may have the lock only because its session has not expired yet."""
    history = timeline.history
    if (exited := abandoned(history, [owner])) is not None or owner.node is None:
        return exited
    if (since_us := disconnected_since_us(history, owner.node, owner.session, possibly=not leads)) is None:
        return None
    return Verdict.unknown(
        f"{owner.znode} still belongs to {_name(timeline, owner)}, but that session has not been seen since "
        f"{seconds(since_us)}; let the run last until it is resumed or expires"
    )
