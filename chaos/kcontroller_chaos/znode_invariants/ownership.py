"""Invariants on the ownership of a znode: one owner, one claimant, and no writes by other sessions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.analysis.intervals import end_us, seconds
from kcontroller_chaos.analysis.ownership.leadership_claims import Claim, claimed_paths, claims, ignored_values
from kcontroller_chaos.analysis.ownership.znodes import (
    DELETED,
    Ownership,
    Pattern,
    has_ended,
    lifetimes,
    lock_of,
    ownerships,
    txns,
)
from kcontroller_chaos.checking import LIVENESS, SAFETY, InvariantEntry, Outcome, Verdict, accepted
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.znode_invariants.invariant import (
    ZnodeInvariant,
    parameter,
    session_name,
    session_nodes,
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
        queues, checks = {lock_of(znode.path) for znode in lifetimes(history) if lock_of(znode.path) != znode.path}, 0
        for znode in lifetimes(history):
            if not pattern.owns(znode.path) or (not znode.ephemeral and znode.path in queues):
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
    epoch.

    A paused process cannot avoid holding its claim too long, but an epoch lets ZooKeeper reject its writes. Overlapping
    claims with different epochs are therefore allowed; `only_owner_writes` checks the fencing.
    """

    rule = "one-believer"
    kind = SAFETY
    expected = "no two nodes claim leadership at once without epochs, or ever with the same epoch"
    source = "the program's output: program.said events"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        verdict = self._check_claims(history)
        notes = (verdict.seen, *ignored_values(history, Pattern(self.path)))
        return replace(verdict, seen="; ".join(filter(None, notes)))

    def _check_claims(self, history: History) -> Verdict:
        all_claims = claims(history, Pattern(self.path))
        fenced, active, by_epoch = 0, list[Claim](), dict[tuple[str, int], Claim]()
        for second in all_claims:
            active = [one for one in active if one.certain_until_us > second.from_us]
            overlapping = [one for one in active if one.lock == second.lock and one.node != second.node]
            same = None if second.epoch is None else by_epoch.setdefault((second.lock, second.epoch), second)
            certain = second.certain_until_us > second.from_us
            conflicts = [one for one in overlapping if certain and None in (one.epoch, second.epoch)]
            conflicts += [same] if same is not None and same.node != second.node else []
            if conflicts:
                return self._violation(history, len(all_claims), conflicts[0], second)
            fenced += any(None not in (one.epoch, second.epoch) for one in overlapping)
            active.append(second)
        printed = [f"; node {one['node']}: {printable(one['otherwise'])}" for one in history.of(ProgramPrinted)][:1]
        why = f"no program printed a leadership claim as a JSON line{''.join(printed)}"
        verdict = Verdict.of(len(all_claims), why)
        if not all_claims and (others := sorted(claimed_paths(history, Pattern(self.path)))):
            return Verdict.of(0, f"no program claimed {self.path}; there are claims only for {', '.join(others[:3])}")
        if not fenced:
            return verdict
        times = "once" if fenced == 1 else f"{fenced} times"
        return replace(verdict, seen=f"claims overlapped {times}, in different epochs")

    def _violation(self, history: History, checks: int, first: Claim, second: Claim) -> Verdict:
        owned = ownerships(history, Pattern(self.path))
        nodes = session_nodes(history)
        owner = next((one for one in owned if one.lock == second.lock and _covers(one, second.from_us)), None)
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


def owned_paths(entries: Iterable[InvariantEntry]) -> list[str]:
    """Returns the paths of the `one-owner` invariants among these entries."""
    prefix = f"{OneOwner.rule}("
    return [one["name"][len(prefix) : -1] for one in entries if one["name"].startswith(prefix)]


def _covers(owned: Ownership, t_us: int) -> bool:
    return owned.from_us <= t_us and (owned.to_us is None or t_us < owned.to_us)


def _claim_witness(claim: Claim) -> dict[str, Any]:
    epoch = {} if claim.epoch is None else {"epoch": claim.epoch}
    return {"node": claim.node, **epoch, "from_us": claim.from_us, "to_us": claim.to_us}


@dataclass(kw_only=True, eq=False)
class OnlyOwnerWrites(ZnodeInvariant):
    """Only the session that owns the leader's znode creates, sets or deletes the protected znodes.

    Clients that are not nodes of the system, such as a fault or an administrator, are exempt. So are set-up writes
    before the first owner. Of several violations, one that happened under another owner is reported first.
    """

    rule = "only-owner-writes"
    kind = SAFETY
    expected = "every write comes from the session that owns the leader's znode at that transaction"
    source = "ZooKeeper's transaction log: the session of each write, and the owner at that time"
    path: str = parameter(..., LEADER_PATH)
    written_path: str = parameter(..., "the znodes that only the owner may write, such as /my/data/**")

    def check(self, history: History) -> Verdict:
        written, nodes = Pattern(self.written_path), session_nodes(history)
        owned, checks, violations = ownerships(history, Pattern(self.path)), 0, list[Verdict]()
        first, idle_reason = (
            min((one.from_zxid for one in owned), default=None),
            f"{self.written_path} was never written",
        )
        for txn, paths in _written(history, written):
            session, zxid = str(txn["session"]), int(txn["zxid"])
            if nodes is not None and session not in nodes:
                idle_reason = f"no node wrote {self.written_path}"
                continue
            if first is None or zxid < first:
                idle_reason = f"{self.written_path} was written only before {self.path} had an owner"
                continue
            checks += 1
            # The writing transaction may itself acquire or release the ownership.
            owners = [one for one in owned if one.from_zxid <= zxid and (one.to_zxid is None or zxid <= one.to_zxid)]
            if any(one.session == session for one in owners):
                continue
            owner = owners[-1].session if owners else None
            owner_name = "none" if owner is None else session_name(owner, nodes)
            if nodes is not None and owner is not None and nodes.get(owner) == nodes[session]:
                owner_name = f"another session of the same node, {owner}"
            seen = f"{session_name(session, nodes)} wrote {paths[0]}, but the owner was {owner_name}"
            violations.append(violation_at(checks, seen, zxid, session=session, path=paths[0], owner=owner))
            if owner is not None:
                return violations[-1]
        return violations[0] if violations else Verdict.of(checks, idle_reason)


def _written(history: History, pattern: Pattern) -> Iterator[tuple[Event, list[str]]]:
    for txn in txns(history):
        if paths := [op["path"] for op in accepted(txn) if pattern.matches(op["path"])]:
            yield txn, paths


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
        last: dict[str, Ownership] = {one.lock: one for one in ownerships(history, Pattern(self.path))}
        for lock, one in last.items():
            if one.to_us is not None:
                nodes, at_us = session_nodes(history), one.to_us
                seen = (
                    f"{lock} has had no owner since {seconds(at_us)}, when {session_name(one.session, nodes)} lost it"
                )
                witness = {"zxid": hex(one.to_zxid or 0), "session": one.session, "path": one.znode, "how": one.end}
                return Verdict.violated(len(last), seen=seen, where=seconds(end_us(history)), witness=witness)
        if not last:
            seen = f"{self.path} never had an owner"
            return Verdict.violated(1, seen=seen, where="the end", witness={"path": self.path})
        return Verdict.of(len(last))
