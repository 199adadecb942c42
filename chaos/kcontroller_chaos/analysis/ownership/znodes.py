"""The lifetimes of znodes, and their roles in the lock recipes, derived from ZooKeeper's transaction log.

The log has no flag for a sequential znode. ZooKeeper appends the number of children that the parent has ever had, so a
znode is sequential if its name ends in that number, and so does every sibling's name with the same prefix.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache

from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.checking import WRITES, accepted
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.transactions import WIPE
from pytest_kcontroller.cluster.owners import CURATOR_GUARD, CURATOR_LEASES, KAZOO_GUARD, KAZOO_LEASE, SEQUENCE
from pytest_kcontroller.model.history import NodeReady, ProgramEnded, RunEnded, SessionGranted, ZkTree

DELETED, CLOSED, EXPIRED, WIPED = "deleted", "closed", "expired", "wiped"
"""How a znode ends: by a delete request, with its closed or expired session, or with all of ZooKeeper's data."""
_CREATES = ("create", "create2", "create-container", "create-ttl")
_READER = re.compile(r"(__rlock__|__READ__)\d{10}$")
"""A candidate of kazoo's ReadLock, or of the read lock of Curator's InterProcessReadWriteLock."""
_TIMED_LEASE = "/lease_holder"
"""kazoo's NonBlockingLease names its holder in this znode. The lock beside it only guards the update."""


@dataclass(frozen=True, slots=True)
class Pattern:
    """A znode path in which `*` matches within one name, and a final `**` matches everything below."""

    text: str

    def matches(self, path: str) -> bool:
        return _compiled(self.text).fullmatch(path) is not None

    def owns(self, znode: Lifetime) -> bool:
        """Whether the znode matches, or is a candidate or a lease of a lock that matches."""
        names = (znode.path, parent_of(znode.path), znode.lock) if znode.lock != znode.path else (znode.path,)
        return not znode.guards and any(map(self.matches, names))

    def variable_names(self, path: str) -> list[frozenset[str]]:
        """Returns, for each name of a matching path that has a wildcard, that name and the text that `*` stands for.

        The texts of several wildcards in one name are joined, because `orders` alone does not identify `orders-1`.
        """
        parts = self.text.split("/")
        names = path.split("/")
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
    has_data: bool = False
    """Whether it was created with data."""
    sequence: int | None = None
    """The number of a sequential znode."""
    semaphore: str = ""
    """For a lease, the path of its semaphore."""
    guard: Lifetime | None = None
    """For a lease, the candidate of the semaphore's internal lock under which it was created."""
    guards: bool = False
    """Whether it is the internal lock of a semaphore or of a timed lease, or a candidate in it."""

    @property
    def lock(self) -> str:
        """The semaphore of a lease, the directory of a sequential znode, or the path of any other znode."""
        return self.semaphore or (self.path if self.sequence is None else parent_of(self.path))

    @property
    def reads(self) -> bool:
        return _READER.search(self.path) is not None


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
                    has_data=bool(op.get("data")),
                )  # fmt: skip
                if (parent := parent_of(znode.path)) in children:
                    if znode.sequence not in (None, children[parent]):
                        chosen.add(znode.path[:-10])
                    children[parent] += 1
                existing[znode.path] = znode
                children[znode.path] = 0
                result.append(znode)
    for znode in result:
        if znode.path[:-10] in chosen and not znode.reads:  # Curator gives a downgraded lock the writer's number
            znode.sequence = None
    _mark_semaphores(result)
    return tuple(result)


def _mark_semaphores(znodes: Collection[Lifetime]) -> None:
    """In a semaphore, a session creates its lease while it is a candidate of the internal lock.

    One such lease shows the recipe. Another may come without a candidate, if the client's session expired in between.
    """
    candidates = dict[tuple[str, str], list[Lifetime]]()
    internal = set[str]()
    for znode in (one for one in znodes if one.ephemeral):
        parent, _, name = znode.path.rpartition("/")
        semaphore = parent
        lock = parent + KAZOO_GUARD if KAZOO_LEASE.fullmatch(name) else ""
        if parent.endswith(CURATOR_LEASES) and znode.sequence is not None:
            semaphore = parent_of(parent)
            lock = parent_of(parent) + CURATOR_GUARD
        waiting = candidates.get((lock, znode.session), [])
        waiting[:] = [one for one in waiting if one.to_zxid is None or one.to_zxid > znode.from_zxid]
        if waiting or lock in internal:
            znode.semaphore, znode.guard = semaphore, next(iter(waiting), None)
            internal.add(lock)
        elif znode.sequence is not None:
            candidates.setdefault((parent, znode.session), []).append(znode)
    timed = {parent_of(one.path) for one in znodes if one.path.endswith(_TIMED_LEASE) and not one.ephemeral}
    for znode in znodes:
        parent = parent_of(znode.path)
        znode.guards = znode.path in internal or parent in internal or (znode.ephemeral and parent in timed)


def ancestors(path: str) -> Iterator[str]:
    """Yields the directories above a znode, without the root."""
    while (path := parent_of(path)) != "/":
        yield path


def abandoned_sessions(history: History) -> Mapping[str, int]:
    """Maps sessions that may be about to expire to the time at which all processes of their node exited.

    A later process has resumed a session that writes after the exit, or that outlasts it by two timeouts.
    """
    last_us = end_us(history)
    result = dict[str, int]()
    grants = dict[int, list[Event]]()
    for event in history.of(SessionGranted, ProgramEnded):
        if event["kind"] == SessionGranted.kind:
            grants.setdefault(event["node"], []).append(event)
            continue
        for grant in grants.pop(event["node"], ()):
            if 0 <= last_us - event["t_us"] < AFTERMATH_TIMEOUTS * grant["timeout_ms"] * 1000:
                result[grant["session"]] = event["t_us"]
    resumed = {txn["session"] for txn in txns(history) if txn["t_us"] > result.get(txn["session"], last_us)}
    return {session: t_us for session, t_us in result.items() if session not in resumed}


def values(history: History, pattern: Pattern) -> Iterator[tuple[Event, str, object]]:
    """Yields (transaction, path, data) for every write of data to a matching znode."""
    for txn in txns(history):
        for op in accepted(txn):
            if op["type"] in (*WRITES, *_CREATES) and pattern.matches(op["path"]):
                yield txn, op["path"], op.get("data")
