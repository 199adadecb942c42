"""The invariant that only the owner of a lock writes the znodes that the lock protects."""

from bisect import bisect_right
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.analysis.ownership.owners import unowned_znodes
from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.znodes import Pattern, txns
from kcontroller_chaos.checking import SAFETY, Verdict, accepted
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.znode_invariants.invariant import (
    ZnodeInvariant,
    parameter,
    session_name,
    session_nodes,
    unchecked,
    unknown_layout,
    violation_at,
)
from kcontroller_chaos.znode_invariants.ownership import LEADER_PATH
from pytest_kcontroller.model.history import ProcessExited, SessionGranted


class _Write(NamedTuple):
    zxid: int
    session: str
    path: str


@dataclass(kw_only=True, eq=False)
class OnlyOwnerWrites(ZnodeInvariant):
    """Only the process whose session owns the leader's znode creates, sets or deletes the protected znodes.

    Clients that are not nodes of the system, such as a fault or an administrator, are exempt. So are set-up writes
    before the first owner. Of several violations, one that happened under another owner is reported first.
    """

    rule = "only-owner-writes"
    kind = SAFETY
    expected = "every write comes from the process that owns the leader's znode at that transaction"
    source = "ZooKeeper's transaction log: the session of each write, and the owner at that time"
    path: str = parameter(..., LEADER_PATH)
    written_path: str = parameter(..., "the znodes that only the owner may write, such as /my/data/**")

    def check(self, history: History) -> Verdict:
        pattern = Pattern(self.path)
        nodes = session_nodes(history)
        owned = {lock: timeline for lock, timeline in timelines(history, pattern).items() if timeline.owners}
        writes = list(_writes(history, Pattern(self.written_path)))
        own = [write for write in writes if nodes is None or write.session in nodes]
        locks_of = self._locks_of({write.path for write in own}, owned)
        processes = _processes(history)
        wipes = [int(txn["zxid"]) for txn in history.txns if txn["type"] == WIPE]

        checked: set[int] = set()
        without_owner: list[Verdict] = []
        doubt = ""
        for zxid, session, path in own:
            locks = [owned[lock] for lock in locks_of[path]]
            before_first_owner = [_precedes_first_owner(timeline, zxid, wipes) for timeline in locks]
            if all(before_first_owner):
                continue
            checked.add(zxid)

            allowed = processes.get(session, set()) | {session}
            owners = [_owners_at(timeline, zxid) for timeline in locks]
            owns = [not allowed.isdisjoint(sessions) for sessions in owners]
            if all(owns):
                continue
            if any(owns) or any(before_first_owner):
                doubt = doubt or (
                    f"the name {path} does not show which of the locks {self.path} protects it; "
                    "add an only_owner_writes for each lock, with its own written_path"
                )
                continue

            owner = next((sessions[-1] for sessions in owners if sessions), None)
            owner_name = _owner_name(owner, session, nodes)
            of_lock = f" of {locks[0].lock}" if len(locks) == 1 and len(owned) > 1 else ""
            seen = f"{session_name(session, nodes)} wrote {path}, but the owner{of_lock} was {owner_name}"
            violation = violation_at(len(checked), seen, zxid, session=session, path=path, owner=owner)
            if owner is not None:
                return violation
            without_owner.append(violation)

        if without_owner:
            return without_owner[0]
        if doubt:
            return Verdict.unknown(doubt)
        unprotected = [path for path, locks in locks_of.items() if not locks]
        verdict = self._without_violation(history, len(checked), by_nodes=len(own), by_others=len(writes) - len(own))
        return unchecked(verdict, "its lock never had an owner", unprotected)

    def _without_violation(self, history: History, checks: int, *, by_nodes: int, by_others: int) -> Verdict:
        """`by_nodes` and `by_others` count the writes of the system's nodes and of other clients."""
        if not by_nodes:
            why = f"no node wrote {self.written_path}" if by_others else f"{self.written_path} was never written"
            return Verdict.of(0, why)
        if layout := unknown_layout(unowned_znodes(history, Pattern(self.path))):
            return layout
        if not checks:
            return Verdict.of(0, f"{self.written_path} was written only before {self.path} had an owner")
        exempt = [f"the writes of clients that are not nodes ({by_others:,})"] if by_others else []
        return Verdict.of(checks).except_for(exempt)

    def _locks_of(self, paths: Collection[str], locks: Collection[str]) -> dict[str, list[str]]:
        """Maps each written znode to the locks that can protect it: those with corresponding names, or else all."""
        pattern = Pattern(self.path)
        written = Pattern(self.written_path)
        names = {lock: _variable_names(pattern, lock) for lock in locks}
        result: dict[str, list[str]] = {}
        for path in paths:
            own = written.variable_names(path)
            result[path] = [lock for lock in locks if _correspond(names[lock], own)]
        return result if any(result.values()) else {path: list(locks) for path in paths}


def _owner_name(owner: str | None, writer: str, nodes: dict[str, int] | None) -> str:
    if owner is None:
        return "none"
    if nodes is not None and nodes.get(owner) == nodes[writer]:
        return f"another session of the same node, {owner}"
    return session_name(owner, nodes)


def _variable_names(pattern: Pattern, lock: str) -> list[frozenset[str]]:
    """A pattern may match the candidates of a lock instead of its directory."""
    directory = pattern if pattern.matches(lock) else Pattern(pattern.text.rpartition("/")[0])
    return directory.variable_names(lock) if directory.matches(lock) else []


def _correspond(lock: Sequence[frozenset[str]], path: Sequence[frozenset[str]]) -> bool:
    return len(lock) <= len(path) and all(of_lock & of_path for of_lock, of_path in zip(lock, path, strict=False))


def _writes(history: History, pattern: Pattern) -> Iterator[_Write]:
    """Yields each change of a matching znode."""
    for txn in txns(history):
        for op in accepted(txn):
            if op.get("path") and pattern.matches(op["path"]):
                yield _Write(int(txn["zxid"]), str(txn["session"]), op["path"])


def _precedes_first_owner(timeline: Timeline, zxid: int, wipes: Sequence[int]) -> bool:
    """After a wipe, a service sets its znodes up again."""
    begun = bisect_right(timeline.owners, zxid, key=lambda owned: owned.from_zxid)
    return not begun or any(timeline.owners[begun - 1].from_zxid < wipe < zxid for wipe in wipes)


def _owners_at(timeline: Timeline, zxid: int) -> list[str]:
    """Even an exclusive lock can have two, because the writing transaction may itself acquire or release it."""
    begun = bisect_right(timeline.owners, zxid, key=lambda owned: owned.from_zxid)
    first = 0 if timeline.shared else max(0, begun - 2)
    recent = timeline.owners[first:begun]
    return [owned.session for owned in recent if owned.to_zxid is None or zxid <= owned.to_zxid]


def _processes(history: History) -> dict[str, set[str]]:
    """Maps each session of a program to all sessions that its node opened between the same two exits."""
    current: dict[int, set[str]] = {}
    result: dict[str, set[str]] = {}
    for event in history.of(SessionGranted, ProcessExited):
        if event["kind"] == ProcessExited.kind:
            current.pop(event["node"], None)
        else:
            result[event["session"]] = current.setdefault(event["node"], set())
            result[event["session"]].add(event["session"])
    return result
