"""Invariants on the ownership of a znode: one owner, one claimant, and no writes by other sessions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.analysis.intervals import end_us, seconds
from kcontroller_chaos.analysis.ownership.epochs import falling_epoch
from kcontroller_chaos.analysis.ownership.leadership_claims import (
    Claim,
    claimed_paths,
    claims,
    ignored_values,
    silent_owners,
)
from kcontroller_chaos.analysis.ownership.znodes import (
    DELETED,
    Ownership,
    Pattern,
    by_lock,
    directories,
    has_ended,
    lifetimes,
    ownerships,
)
from kcontroller_chaos.checking import LIVENESS, SAFETY, InvariantEntry, Outcome, Verdict, nodes_of_sessions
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
    violation_at,
)
from pytest_kcontroller.model.history import ProgramPrinted
from pytest_kcontroller.model.text import printable

LEADER_PATH = "the leader's ephemeral znode, or the directory of a lock, where the lowest sequence number is the owner"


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
        parents, checks = directories(history, pattern), 0
        for znode in lifetimes(history):
            if not pattern.owns(znode) or (not znode.ephemeral and znode.path in parents):
                continue
            checks += 1
            if not znode.ephemeral:
                seen = f"{session_name(znode.session, nodes)} created {znode.path} as a persistent znode, which has no owner"
                return violation_at(checks, seen, znode.from_zxid, path=znode.path, session=znode.session)
            if (
                znode.end == DELETED
                and znode.ended_by != znode.session
                and not (nodes is not None and znode.ended_by not in nodes)
                and not (nodes is not None and nodes.get(znode.session) == nodes[znode.ended_by])
            ):
                seen = f"{session_name(znode.ended_by, nodes)} deleted {znode.path} of {session_name(znode.session, nodes)}"
                sessions = {"session": znode.ended_by, "owner": znode.session}
                return violation_at(checks, seen, znode.to_zxid, path=znode.path, **sessions)
        return Verdict.of(checks, f"{self.path} was never created")


@dataclass(kw_only=True, eq=False)
class OneClaimant(ZnodeInvariant):
    """At most one node claims leadership in the program's output: no two at once or, with epochs, no two in the same
    epoch, and no later owner in a lower one.

    A paused process cannot avoid holding its claim too long, but an epoch lets ZooKeeper reject its writes. Overlapping
    claims with different epochs are therefore allowed; `only_owner_writes` checks the fencing.
    """

    rule = "one-believer"
    kind = SAFETY
    expected = "no two nodes claim leadership at once without epochs, or ever with the same epoch"
    source = "the program's output: program.said events"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        return noted(self._check_claims(history), *ignored_values(history, Pattern(self.path)))

    def _check_claims(self, history: History) -> Verdict:
        pattern, nodes = Pattern(self.path), nodes_of_sessions(history)
        all_claims, owned = claims(history, pattern), by_lock(ownerships(history, pattern))
        if not all_claims:
            return self._without_claims(history)
        claimed, fenced, doubts = by_lock(all_claims), 0, list[str]()
        for first, second, conflicts in _meetings(all_claims):
            if not conflicts:
                fenced += 1
            elif pattern.matches(second.lock) or first.path == second.path or second.lock in (first.path, second.path):
                return self._violation(history, len(all_claims), first, second)
            elif not doubts:
                doubts.append(
                    f"node {first.node} claims {first.path} and node {second.node} claims {second.path}, which are "
                    f"sequential znodes; if they are the candidates of one lock, set `path` to {second.lock}"
                )
        wipes = [int(txn["zxid"]) for txn in history.txns if txn["type"] == WIPE]
        for lock, own in claimed.items():
            if (pair := falling_epoch(own, owned.get(lock, ()), nodes, wipes)) is not None:
                return self._fallen(len(all_claims), *pair)
        if doubts := doubts or list(silent_owners(history, pattern).values()):
            return Verdict.unknown(doubts[0])
        times = "once" if fenced == 1 else f"{fenced} times"
        verdict = noted(
            Verdict.of(len(all_claims)),
            f"claims overlapped {times}, in different epochs" if fenced else "",
            next(_lower_claims(all_claims), ""),
        )
        return unchecked(verdict, "no program claimed it", owned.keys() - claimed.keys())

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

    def _violation(self, history: History, checks: int, first: Claim, second: Claim) -> Verdict:
        owned = ownerships(history, Pattern(self.path))
        nodes = session_nodes(history)
        owner = next((one for one in owned if one.lock == second.lock and one.covers(second.from_us)), None)
        lost = [one for one in owned if nodes and nodes.get(one.session) == first.node and one.to_us is not None]
        lost = [one for one in lost if one.lock == first.lock and first.from_us <= (one.to_us or 0)]
        epochs = "" if None in (first.epoch, second.epoch) else f" in epoch {first.epoch}"
        until = "the end" if first.to_us is None else seconds(first.to_us)
        seen = f"node {first.node} (from {seconds(first.from_us)} to {until}) and node {second.node} "
        seen += f"both claim to lead{epochs}; "
        seen += f"the owner in ZooKeeper was {'none' if owner is None else session_name(owner.session, nodes)}"
        witness: dict[str, Any] = {"node": second.node, "nodes": [first.node, second.node], "path": self.path}
        witness |= {"t_us": second.read_us, "lock": second.lock}
        witness["believed"] = [_claim_witness(first), _claim_witness(second)]
        if owner is not None:
            witness |= {"zxid": hex(owner.from_zxid), "owner": owner.session, "owner_znode": owner.znode}
        if lost:
            witness["lost"] = {"session": lost[0].session, "zxid": hex(lost[0].to_zxid or 0), "how": lost[0].end}
        where = f"{seconds(second.from_us)} into the run, {second.lock}"
        return Verdict.violated(checks, seen=seen, where=where, witness=witness)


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
            yield from [(one, second, False) for one in overlapping if one.epoch is not None][:1]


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
    """Some session owns the znode at the end of the run. This is the liveness counterpart of `one_owner`."""

    rule = "owned-after-healing"
    kind = LIVENESS
    expected = "the znode has an owner at the end, after all faults are healed"
    source = "ZooKeeper's transaction log"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        return self._check_now(history) if has_ended(history) else Verdict.unknown("the run did not finish")

    def pending(self, history: History) -> bool:
        return self._check_now(history).verdict != Outcome.HELD

    def _check_now(self, history: History) -> Verdict:
        pattern = Pattern(self.path)
        last: dict[str, Ownership] = {one.lock: one for one in ownerships(history, pattern)}
        for lock, one in last.items():
            if one.to_us is not None:
                nodes, at_us = session_nodes(history), one.to_us
                seen = (
                    f"{lock} has had no owner since {seconds(at_us)}, when {session_name(one.session, nodes)} lost it"
                )
                witness = {"zxid": hex(one.to_zxid or 0), "session": one.session, "path": one.znode, "how": one.end}
                return Verdict.violated(len(last), seen=seen, where=seconds(end_us(history)), witness=witness)
        matching = {znode.path for znode in lifetimes(history) if znode.to_us is None and pattern.matches(znode.path)}
        queued = {znode.path for znode in lifetimes(history) if znode.sequence is not None}
        vacant = matching - queued - last.keys()
        vacant = {path for path in vacant if not any(lock.startswith(f"{path}/") for lock in last)}
        if vacant or not last:
            path = min(vacant, default=self.path)
            return Verdict.violated(1, seen=f"{path} never had an owner", where="the end", witness={"path": path})
        return abandoned(history, last.values()) or Verdict.of(len(last))
