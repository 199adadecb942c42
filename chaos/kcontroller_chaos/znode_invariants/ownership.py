"""The invariant that a znode has one owner in ZooKeeper's log."""

from collections.abc import Iterable
from dataclasses import dataclass

from kcontroller_chaos.analysis.ownership.owners import Unowned, unowned_znodes
from kcontroller_chaos.analysis.ownership.timelines import timelines
from kcontroller_chaos.analysis.ownership.znodes import DELETED, Lifetime, Pattern, lifetimes
from kcontroller_chaos.checking import SAFETY, InvariantEntry, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import (
    ZnodeInvariant,
    parameter,
    session_name,
    session_nodes,
    unchecked,
    unknown_layout,
    violation_at,
)

LEADER_PATH = "the leader's ephemeral znode, or the directory of a lock, where the lowest sequence number is the owner"
UNUSED_DIRECTORY = "an empty directory, which never had an owner"


@dataclass(kw_only=True, eq=False)
class OneOwner(ZnodeInvariant):
    """ZooKeeper's log shows that the znode is ephemeral, and that no node deletes it while another node owns it.

    Clients that are not nodes of the system, such as a fault or an administrator, may delete it.
    """

    rule = "one-owner"
    kind = SAFETY
    expected = "the znode is ephemeral, and is removed only by its owner or with its owner's session"
    source = "ZooKeeper's transaction log: ephemeralOwner of the znode"
    path: str = parameter(..., LEADER_PATH)

    def check(self, history: History) -> Verdict:
        pattern = Pattern(self.path)
        nodes = session_nodes(history)
        unowned = unowned_znodes(history, pattern)
        checks = 0
        misused = {directory.znode for directory in unowned if stands_for_a_leader(history, pattern, directory)}
        for znode in lifetimes(history):
            if znode in misused:
                seen = f"{session_name(znode.session, nodes)} created {znode.path} as a persistent znode, which has no owner"
                return violation_at(checks + 1, seen, znode.from_zxid, path=znode.path, session=znode.session)
            if not (znode.ephemeral and pattern.owns(znode)):
                continue
            checks += 1
            if _deleted_by_rival(znode, nodes):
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
        return unchecked(verdict, UNUSED_DIRECTORY, {directory.znode.path for directory in unowned})


def _deleted_by_rival(znode: Lifetime, nodes: dict[str, int] | None) -> bool:
    """Whether another node deleted the znode. If no session's node is known, any other session counts."""
    if znode.end != DELETED or znode.ended_by == znode.session:
        return False
    if nodes is None:
        return True
    return znode.ended_by in nodes and nodes[znode.ended_by] != nodes.get(znode.session)


def stands_for_a_leader(history: History, pattern: Pattern, unowned: Unowned) -> bool:
    """Whether a persistent znode is certainly not just the directory of a lock that nobody has used."""
    znode = unowned.znode
    if unowned.below or znode.container:
        return False
    timeline = timelines(history, pattern).get(znode.path)
    return znode.has_data or znode.lock != znode.path or bool(timeline and (timeline.claims or timeline.owners))


def owned_paths(entries: Iterable[InvariantEntry]) -> list[str]:
    """Returns the paths of the `one-owner` invariants among these entries."""
    prefix = f"{OneOwner.rule}("
    return [entry["name"][len(prefix) : -1] for entry in entries if entry["name"].startswith(prefix)]
