"""Who owned each znode or lock, derived from ZooKeeper's transaction log.

An ephemeral znode is owned by the session that created it, until it is deleted or the session ends. A lock in the kazoo
and Curator recipes is a directory of sequential znodes, and is owned by the session with the lowest sequence number.
Readers that no writer precedes own it together, and so do the leases of a semaphore.
"""

from __future__ import annotations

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
from pytest_kcontroller.model.text import int_or_none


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
        return all(a.to_zxid is None or b.from_zxid < a.to_zxid for a, b in ((self, other), (other, self)))


def ownerships(history: History, pattern: Pattern) -> tuple[Ownership, ...]:
    """Returns the periods of ownership of the matching znodes and locks, sorted by start."""
    by_lock: dict[str, list[Lifetime]] = {}
    for znode in lifetimes(history):
        if znode.ephemeral and pattern.owns(znode):
            by_lock.setdefault(znode.lock, []).append(znode)
    nodes = nodes_of_sessions(history)
    owned = (one for znodes in by_lock.values() for one in _ownerships(znodes, nodes, _max_leases(history, znodes[0])))
    return tuple(sorted(owned, key=lambda one: one.from_zxid))


def _max_leases(history: History, znode: Lifetime) -> int | None:
    """kazoo writes the limit into a semaphore's directory, if it creates it. Curator does not store it."""
    written = values(history, Pattern(znode.semaphore)) if znode.semaphore == parent_of(znode.path) else ()
    return max((int_or_none(data) or 0 for _, _, data in written), default=0) or None


def _ownerships(znodes: Sequence[Lifetime], nodes: Mapping[str, int], limit: int | None) -> Iterator[Ownership]:
    """Yields each ownership of one lock when it begins, and completes it when it ends."""
    changes = [(one.from_zxid, one.from_us, one) for one in znodes]
    ends = ((end, one) for one in znodes for end in (one, one.guard) if end is not None)
    changes += [(end.to_zxid, end.to_us or 0, one) for end, one in ends if end.to_zxid is not None]
    queue = list[Lifetime]()
    current = dict[Lifetime, Ownership]()
    for (zxid, at_us), changed in groupby(sorted(changes, key=lambda one: one[0]), key=lambda one: one[:2]):
        queue += [one for _, _, one in changed if one.from_zxid == zxid]
        queue = [one for one in queue if one.to_zxid != zxid]
        holders = _holders(queue, zxid)[:limit]
        for znode in [one for one in current if one not in holders]:
            owned = current.pop(znode)
            owned.to_zxid = zxid
            owned.to_us = at_us
            if znode.to_zxid == zxid:
                owned.end, owned.ended_by = znode.end, nodes.get(znode.ended_by)
        for znode in [one for one in holders if one not in current]:
            current[znode] = Ownership(
                lock=znode.lock, znode=znode.path, session=znode.session, node=nodes.get(znode.session),
                reads=znode.reads, from_zxid=zxid, from_us=at_us,
            )  # fmt: skip
            yield current[znode]


def _holders(queue: Sequence[Lifetime], zxid: int) -> list[Lifetime]:
    """Returns the znodes that hold a lock after this transaction, of those that exist, in order of creation."""
    if queue and queue[0].semaphore:
        # A lease that has to wait for another one keeps the internal lock.
        return [queue[0], *(one for one in queue[1:] if not one.guard or (one.guard.to_zxid or zxid + 1) <= zxid)]
    ordered = sorted(queue, key=lambda one: one.sequence or 0)
    return list(takewhile(lambda one: one.reads, ordered)) or ordered[:1]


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
        for path in filter(below.__contains__, ancestors(znode.path)):
            below[path][znode.path] = None
    return [Unowned(znode, list(below[znode.path])) for znode in found]
