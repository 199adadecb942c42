"""The lifetimes and owners of znodes, derived from ZooKeeper's transaction log.

An ephemeral znode is owned by the session that created it, until it is deleted or the session ends. A lock in the kazoo
and Curator recipes is a directory of sequential znodes, and is owned by the session with the lowest sequence number.

The log has no flag for a sequential znode. ZooKeeper appends the number of children that the parent has ever had, so a
znode is sequential if its name ends in that number, and so does every sibling's name with the same prefix.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Protocol, TypeVar

from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.checking import WRITES, accepted
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.transactions import WIPE
from pytest_kcontroller.cluster.owners import SEQUENCE
from pytest_kcontroller.model.history import NodeReady, ProgramEnded, RunEnded, SessionGranted, ZkTree

DELETED, CLOSED, EXPIRED, WIPED = "deleted", "closed", "expired", "wiped"
"""How a znode ends: by a delete request, with its closed or expired session, or with all of ZooKeeper's data."""
_CREATES = ("create", "create2", "create-container", "create-ttl")


class _HasLock(Protocol):
    lock: str


_OfLock = TypeVar("_OfLock", bound=_HasLock)


@dataclass(frozen=True, slots=True)
class Pattern:
    """A znode path in which `*` matches within one name, and a final `**` matches everything below."""

    text: str

    def matches(self, path: str) -> bool:
        return _compiled(self.text).fullmatch(path) is not None

    def owns(self, znode: Lifetime) -> bool:
        """Whether the znode matches, or is a candidate in the queue of a lock that matches."""
        return self.matches(znode.path) or (znode.sequence is not None and self.matches(znode.lock))

    def variable_names(self, path: str) -> list[frozenset[str]]:
        """Returns, for each name of a matching path that has a wildcard, that name and the text that `*` stands for.

        The texts of several wildcards in one name are joined, because `orders` alone does not identify `orders-1`.
        """
        parts, names = self.text.split("/"), path.split("/")
        parts += ["*"] * (len(names) - len(parts))
        found = (_compiled(part).fullmatch(name) for part, name in zip(parts, names, strict=True) if "*" in part)
        return [frozenset((match[0], "/".join(match.groups()))) for match in found if match is not None]


@lru_cache(maxsize=64)
def _compiled(text: str) -> re.Pattern[str]:
    parts = re.split(r"(\*\*|\*)", text)
    return re.compile("".join({"**": "(.+)", "*": "([^/]*)"}.get(part, re.escape(part)) for part in parts))


def path_error(text: str) -> tuple[str, str] | None:
    """Returns a message and a hint if the path or pattern is invalid, otherwise None."""
    hint = "use a path such as /my/leader, /my/members/* or /my/data/**"
    if not text.startswith("/") or text == "/":
        return f"{text!r} is not a valid znode path: it must start with `/` and cannot be the root", hint
    if text.endswith("/") or "//" in text or not text.isprintable():
        return f"{text!r} is not a valid znode path: it has an empty name or an unprintable character", hint
    if "**" in text.removesuffix("/**"):
        return f"{text!r}: `**` is allowed only as the whole last name", hint
    return None


@dataclass(slots=True, kw_only=True, eq=False)
class Lifetime:
    """One znode from its creation to its end. `to_zxid` is None if it still exists at the end of the history.

    `ended_by` is the session that deleted it or that it ended with.
    """

    path: str
    session: str
    ephemeral: bool
    from_zxid: int
    from_us: int
    to_zxid: int | None = None
    to_us: int | None = None
    end: str = ""
    ended_by: str = ""
    container: bool = False
    sequence: int | None = None
    """The number of a sequential znode."""

    @property
    def lock(self) -> str:
        """The directory of a sequential znode, or the path of any other znode."""
        return self.path if self.sequence is None else parent_of(self.path)


@dataclass(slots=True, kw_only=True, eq=False)
class Ownership:
    """`session` owns `lock`, a znode or lock directory, through `znode`. `end` is how the znode ended, or empty."""

    lock: str
    znode: str
    session: str
    from_zxid: int
    from_us: int
    to_zxid: int | None = None
    to_us: int | None = None
    end: str = ""

    def covers(self, t_us: int) -> bool:
        return self.from_us <= t_us and (self.to_us is None or t_us < self.to_us)


def has_ended(history: History) -> bool:
    """Whether the history includes a final check."""
    return bool(history.of(RunEnded, ZkTree, NodeReady))


def txns(history: History) -> Iterator[Event]:
    """Returns ZooKeeper's transactions up to the final check, in zxid order."""
    last_us = end_us(history)
    return (txn for txn in history.txns if int(txn["t_us"]) <= last_us)


def parent_of(path: str) -> str:
    return path.rpartition("/")[0] or "/"


def numeric_suffix(path: str) -> int | None:
    """Returns the last ten digits of a name that can be that of a sequential znode."""
    result = SEQUENCE.search(path)
    return None if result is None else int(result[0])


@lru_cache(maxsize=1)  # every znode invariant of a run reads the same history
def lifetimes(history: History) -> tuple[Lifetime, ...]:
    """Returns the lifetime of every znode, in order of creation."""
    result: list[Lifetime] = []
    existing: dict[str, Lifetime] = {}
    children: dict[str, int] = {}
    """The number of children ever created, for each znode whose creation is in the log."""
    chosen = set[str]()
    """The prefixes after which a client, and not ZooKeeper, has put ten digits."""

    def end(znode: Lifetime, txn: Event, how: str) -> None:
        znode.to_zxid, znode.to_us, znode.end, znode.ended_by = (
            int(txn["zxid"]),
            int(txn["t_us"]),
            how,
            str(txn["session"]),
        )

    for txn in txns(history):
        session = str(txn["session"])
        if txn["type"] == "close-session":
            for path in [path for path, znode in existing.items() if znode.ephemeral and znode.session == session]:
                end(existing.pop(path), txn, CLOSED if txn.get("cxid") else EXPIRED)
        elif txn["type"] == WIPE:
            for path in list(existing):
                end(existing.pop(path), txn, WIPED)
        for op in accepted(txn):
            if op["type"] == "delete" and op["path"] in existing:
                end(existing.pop(op["path"]), txn, DELETED)
            elif op["type"] in _CREATES:
                znode = Lifetime(
                    path=op["path"], session=session, ephemeral=bool(op.get("ephemeral")),
                    from_zxid=int(txn["zxid"]), from_us=int(txn["t_us"]),
                    container=op["type"] == "create-container", sequence=numeric_suffix(op["path"]),
                )  # fmt: skip
                if (parent := parent_of(znode.path)) in children:
                    if znode.sequence not in (None, children[parent]):
                        chosen.add(znode.path[:-10])
                    children[parent] += 1
                existing[znode.path], children[znode.path] = znode, 0
                result.append(znode)
    for znode in result:
        if znode.path[:-10] in chosen:
            znode.sequence = None
    return tuple(result)


def directories(history: History, pattern: Pattern) -> set[str]:
    """Returns the znodes that only hold others: containers, lock directories, and the ancestors of matching znodes."""
    result = set[str]()
    for znode in lifetimes(history):
        if znode.container:
            result.add(znode.path)
        if pattern.owns(znode):
            parent = parent_of(znode.path)
            while parent != "/":
                result.add(parent)
                parent = parent_of(parent)
    return result


def abandoned_sessions(history: History) -> Mapping[str, int]:
    """Maps sessions that may be about to expire to the time at which all processes of their node exited.

    A later process has resumed a session that writes after the exit, or that outlasts it by two timeouts.
    """
    last_us, result, grants = end_us(history), dict[str, int](), dict[int, list[Event]]()
    for event in history.of(SessionGranted, ProgramEnded):
        if event["kind"] == SessionGranted.kind:
            grants.setdefault(event["node"], []).append(event)
            continue
        for grant in grants.pop(event["node"], ()):
            if 0 <= last_us - event["t_us"] < AFTERMATH_TIMEOUTS * grant["timeout_ms"] * 1000:
                result[grant["session"]] = event["t_us"]
    resumed = {txn["session"] for txn in txns(history) if txn["t_us"] > result.get(txn["session"], last_us)}
    return {session: t_us for session, t_us in result.items() if session not in resumed}


def ownerships(history: History, pattern: Pattern) -> tuple[Ownership, ...]:
    """Returns the periods of ownership of the matching znodes and locks, sorted by start."""
    changes: list[tuple[int, bool, Lifetime]] = []
    for znode in lifetimes(history):
        if znode.ephemeral and pattern.owns(znode):
            changes.append((znode.from_zxid, True, znode))
            if znode.to_zxid is not None:
                changes.append((znode.to_zxid, False, znode))
    existing: dict[str, list[Lifetime]] = {}
    current: dict[str, tuple[Lifetime, Ownership]] = {}
    result: list[Ownership] = []
    for zxid, begins, znode in sorted(changes, key=lambda moment: moment[:2]):
        lock, at_us = znode.lock, znode.from_us if begins or znode.to_us is None else znode.to_us
        queue = existing.setdefault(lock, [])
        queue.append(znode) if begins else queue.remove(znode)
        owner = min(queue, key=lambda one: one.sequence or 0, default=None)
        if not begins and znode.end == WIPED:
            owner = None  # the other candidates vanish in the same transaction
        holder, owned = current.get(lock, (None, None))
        if holder is owner:
            continue
        if owned is not None:
            owned.to_zxid, owned.to_us, owned.end = zxid, at_us, "" if begins else znode.end
            del current[lock]
        if owner is not None:
            begun = Ownership(lock=lock, znode=owner.path, session=owner.session, from_zxid=zxid, from_us=at_us)
            current[lock] = owner, begun
            result.append(begun)
    return tuple(result)


def by_lock(items: Iterable[_OfLock]) -> dict[str, list[_OfLock]]:
    """Groups ownerships or claims by their lock, and keeps their order."""
    result: dict[str, list[_OfLock]] = {}
    for item in items:
        result.setdefault(item.lock, []).append(item)
    return result


def values(history: History, pattern: Pattern) -> Iterator[tuple[Event, str, object]]:
    """Yields (transaction, path, data) for every write of data to a matching znode."""
    for txn in txns(history):
        for op in accepted(txn):
            if op["type"] in (*WRITES, *_CREATES) and pattern.matches(op["path"]):
                yield txn, op["path"], op.get("data")
