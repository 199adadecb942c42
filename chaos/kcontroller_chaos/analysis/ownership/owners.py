"""Who owned each znode or lock, derived from ZooKeeper's transaction log.

An ephemeral znode is owned by the session that created it, until it is deleted or the session ends. A lock in the kazoo
and Curator recipes is a directory of sequential znodes, and is owned by the session with the lowest sequence number.
Readers that no writer precedes own it together, and so do the leases of a semaphore.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby, takewhile
from typing import NamedTuple

from kcontroller_chaos.analysis.ownership.znodes import (
    DELETED,
    Lifetime,
    Pattern,
    ancestors,
    lifetimes,
    parent_of,
    values,
)
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.history.read import History
from pytest_kcontroller.utils.text import int_or_none


@dataclass(slots=True, kw_only=True, eq=False)
class Ownership:
    """`session` of `node` owns `lock`, a znode or a lock's directory, through `znode`.

    `end` is how the znode ended, or empty. `ended_by` is the node whose session deleted it or took it along.
    """

    lock: str
    znode: str
    session: str
    node: int | None
    reads: bool
    from_zxid: int
    from_us: int
    to_zxid: int | None = None
    to_us: int | None = None
    end: str = ""
    ended_by: int | None = None

    @property
    def removed_by_another(self) -> bool:
        """Whether a client other than its node deleted the znode."""
        return self.end == DELETED and self.ended_by != self.node

    def covers(self, t_us: int) -> bool:
        return self.from_us <= t_us and (self.to_us is None or t_us < self.to_us)

    def coexists(self, other: Ownership) -> bool:
        ended_before = self.to_zxid is not None and self.to_zxid <= other.from_zxid
        began_after = other.to_zxid is not None and other.to_zxid <= self.from_zxid
        return not ended_before and not began_after


def ownerships(history: History, pattern: Pattern) -> tuple[Ownership, ...]:
    """Returns the periods of ownership of the matching znodes and locks, sorted by start."""
    by_lock: dict[str, list[Lifetime]] = {}
    for znode in lifetimes(history):
        if znode.ephemeral and pattern.owns(znode):
            by_lock.setdefault(znode.lock, []).append(znode)

    nodes = nodes_of_sessions(history)
    result: list[Ownership] = []
    for znodes in by_lock.values():
        result += _ownerships(znodes, nodes, _max_leases(history, znodes[0]))
    return tuple(sorted(result, key=lambda owned: owned.from_zxid))


def _max_leases(history: History, znode: Lifetime) -> int | None:
    """Returns the semaphore's limit of leases, or None if it is unknown.

    kazoo writes the limit into a semaphore's directory, if it creates it. Curator does not store it.
    """
    if znode.semaphore != parent_of(znode.path):
        return None
    limits = [int_or_none(data) or 0 for _, _, data in values(history, Pattern(znode.semaphore))]
    return max(limits, default=0) or None


class _Change(NamedTuple):
    """A transaction that created `znode`, or ended it or its guard."""

    zxid: int
    t_us: int
    znode: Lifetime


def _changes(znodes: Sequence[Lifetime]) -> list[_Change]:
    changes = [_Change(znode.from_zxid, znode.from_us, znode) for znode in znodes]
    for znode in znodes:
        for ended in (znode, znode.guard):
            if ended is not None and ended.to_zxid is not None:
                changes.append(_Change(ended.to_zxid, ended.to_us or 0, znode))
    return sorted(changes, key=lambda change: change.zxid)


def _ownerships(znodes: Sequence[Lifetime], nodes: Mapping[str, int], limit: int | None) -> Iterator[Ownership]:
    """Yields each ownership of one lock when it begins, and completes it when it ends."""
    queue: list[Lifetime] = []
    current: dict[Lifetime, Ownership] = {}
    for (zxid, at_us), changes in groupby(_changes(znodes), key=lambda change: (change.zxid, change.t_us)):
        queue += [change.znode for change in changes if change.znode.from_zxid == zxid]
        queue = [znode for znode in queue if znode.to_zxid != zxid]
        holders = _holders(queue, zxid)[:limit]

        former_holders = [znode for znode in current if znode not in holders]
        for znode in former_holders:
            owned = current.pop(znode)
            owned.to_zxid = zxid
            owned.to_us = at_us
            if znode.to_zxid == zxid:
                owned.end = znode.end
                owned.ended_by = nodes.get(znode.ended_by)

        new_holders = [znode for znode in holders if znode not in current]
        for znode in new_holders:
            current[znode] = Ownership(
                lock=znode.lock,
                znode=znode.path,
                session=znode.session,
                node=nodes.get(znode.session),
                reads=znode.reads,
                from_zxid=zxid,
                from_us=at_us,
            )
            yield current[znode]


def _holders(queue: Sequence[Lifetime], zxid: int) -> list[Lifetime]:
    """Returns the znodes that hold a lock after this transaction, of those that exist, in order of creation."""
    if queue and queue[0].semaphore:
        return [queue[0], *(lease for lease in queue[1:] if not _is_waiting(lease, zxid))]
    ordered = sorted(queue, key=lambda znode: znode.sequence or 0)
    readers = list(takewhile(lambda znode: znode.reads, ordered))
    return readers or ordered[:1]


def _is_waiting(lease: Lifetime, zxid: int) -> bool:
    """Whether the lease was still waiting for another one after this transaction.

    Such a lease keeps the semaphore's internal lock.
    """
    if lease.guard is None:
        return False
    return not lease.guard.to_zxid or lease.guard.to_zxid > zxid


class Unowned(NamedTuple):
    """A matching znode that is not ephemeral and leads to no lock, with the znodes that were ever below it."""

    znode: Lifetime
    below: Sequence[str]


def unowned_znodes(history: History, pattern: Pattern) -> list[Unowned]:
    """Returns the matching persistent znodes and containers that no recipe explains, in order of creation."""
    matching = [znode for znode in lifetimes(history) if pattern.owns(znode)]
    directories = {path for znode in matching for path in ancestors(znode.path)}
    found = [znode for znode in matching if not znode.ephemeral and znode.path not in directories]

    below: dict[str, dict[str, None]] = {znode.path: {} for znode in found}
    for znode in lifetimes(history):
        for path in ancestors(znode.path):
            if path in below:
                below[path][znode.path] = None
    return [Unowned(znode, list(below[znode.path])) for znode in found]
