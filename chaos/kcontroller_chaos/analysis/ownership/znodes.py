"""The lifetimes of znodes, and their roles in the lock recipes, derived from ZooKeeper's transaction log.

The log has no flag for a sequential znode. ZooKeeper appends the number of children that the parent has ever had, so a
znode is sequential if its name ends in that number, and so does every sibling's name with the same prefix.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache

from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.checking import WRITES, accepted
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.history.transactions import WIPE
from kcontroller_chaos.history.typed import ZkTxnLine
from pytest_kcontroller.cluster.owners import CURATOR_GUARD, CURATOR_LEASES, KAZOO_GUARD, KAZOO_LEASE, SEQUENCE
from pytest_kcontroller.model.history import NodeReady, ProgramEnded, RunEnded, SessionGranted, ZkTree

DELETED = "deleted"
"""A znode ended by a delete request."""
CLOSED = "closed"
"""A znode ended because a client closed its session."""
EXPIRED = "expired"
"""A znode ended because its session expired."""
WIPED = "wiped"
"""A znode ended with all of ZooKeeper's data."""

_SEQUENCE_DIGITS = 10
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
        if znode.guards:
            return False
        if self.matches(znode.path):
            return True
        return znode.lock != znode.path and (self.matches(parent_of(znode.path)) or self.matches(znode.lock))

    def variable_names(self, path: str) -> list[frozenset[str]]:
        """Returns, for each name of a matching path that has a wildcard, that name and the text that `*` stands for.

        The texts of several wildcards in one name are joined, because `orders` alone does not identify `orders-1`.
        """
        parts = self.text.split("/")
        names = path.split("/")
        parts += ["*"] * (len(names) - len(parts))
        result = []
        for part, name in zip(parts, names, strict=True):
            if "*" not in part:
                continue
            match = _compiled(part).fullmatch(name)
            if match is not None:
                result.append(frozenset((name, "/".join(match.groups()))))
        return result


@lru_cache(maxsize=64)
def _compiled(text: str) -> re.Pattern[str]:
    parts = re.split(r"(\*\*|\*)", text)
    wildcards = {"**": "(.+)", "*": "([^/]*)"}
    return re.compile("".join(wildcards.get(part, re.escape(part)) for part in parts))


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


def txns(history: History) -> Iterator[ZkTxnLine]:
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

    def end(znode: Lifetime, txn: ZkTxnLine, how: str) -> None:
        znode.to_zxid = int(txn["zxid"])
        znode.to_us = int(txn["t_us"])
        znode.end = how
        znode.ended_by = str(txn["session"])

    for txn in txns(history):
        session = str(txn["session"])
        if txn["type"] == "close-session":
            owned = [path for path, znode in existing.items() if znode.ephemeral and znode.session == session]
            for path in owned:
                end(existing.pop(path), txn, CLOSED if txn.get("cxid") else EXPIRED)
        elif txn["type"] == WIPE:
            for path in list(existing):
                end(existing.pop(path), txn, WIPED)

        for op in accepted(txn):
            if op["type"] == "delete" and op["path"] in existing:
                end(existing.pop(op["path"]), txn, DELETED)
            elif op["type"] in _CREATES:
                znode = Lifetime(
                    path=op["path"],
                    session=session,
                    ephemeral=bool(op.get("ephemeral")),
                    from_zxid=int(txn["zxid"]),
                    from_us=int(txn["t_us"]),
                    container=op["type"] == "create-container",
                    sequence=numeric_suffix(op["path"]),
                    has_data=bool(op.get("data")),
                )
                existing[znode.path] = znode
                result.append(znode)

    _clear_false_sequences(result)
    _mark_semaphores(result)
    return tuple(result)


def _clear_false_sequences(znodes: Sequence[Lifetime]) -> None:
    """Clears the `sequence` of the znodes that only look sequential.

    A znode is not sequential if a client, and not ZooKeeper, has ever put ten digits after its prefix.
    """
    children: dict[str, int] = {}  # the number ever created, for each znode whose creation is in the log
    client_prefixes: set[str] = set()
    for znode in znodes:
        parent = parent_of(znode.path)
        if parent in children:
            if znode.sequence not in (None, children[parent]):
                client_prefixes.add(znode.path[:-_SEQUENCE_DIGITS])
            children[parent] += 1
        children[znode.path] = 0

    for znode in znodes:
        # Readers are exempt, because Curator gives a downgraded lock the writer's number.
        if znode.path[:-_SEQUENCE_DIGITS] in client_prefixes and not znode.reads:
            znode.sequence = None


def _mark_semaphores(znodes: Collection[Lifetime]) -> None:
    """Marks the leases and the internal locks of semaphores.

    In a semaphore, a session creates its lease while it is a candidate of the internal lock.

    One such lease shows the recipe. Another may come without a candidate, if the client's session expired in between.
    """
    candidates: dict[tuple[str, str], list[Lifetime]] = {}
    internal: set[str] = set()
    for znode in znodes:
        if not znode.ephemeral:
            continue
        # If the znode is a lease, these are its semaphore and the internal lock.
        parent, _, name = znode.path.rpartition("/")
        if parent.endswith(CURATOR_LEASES) and znode.sequence is not None:
            semaphore = parent_of(parent)
            lock = semaphore + CURATOR_GUARD
        else:
            semaphore = parent
            lock = semaphore + KAZOO_GUARD if KAZOO_LEASE.fullmatch(name) else ""

        waiting = candidates.get((lock, znode.session), [])
        waiting[:] = [guard for guard in waiting if guard.to_zxid is None or guard.to_zxid > znode.from_zxid]
        if waiting or lock in internal:
            znode.semaphore = semaphore
            znode.guard = waiting[0] if waiting else None
            internal.add(lock)
        elif znode.sequence is not None:
            candidates.setdefault((parent, znode.session), []).append(znode)

    timed = {parent_of(znode.path) for znode in znodes if znode.path.endswith(_TIMED_LEASE) and not znode.ephemeral}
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
    result: dict[str, int] = {}
    grants: dict[int, list[Event]] = {}
    for event in history.of(SessionGranted, ProgramEnded):
        if event["kind"] == SessionGranted.kind:
            grants.setdefault(event["node"], []).append(event)
            continue
        for grant in grants.pop(event["node"], ()):
            if 0 <= last_us - event["t_us"] < AFTERMATH_TIMEOUTS * grant["timeout_ms"] * 1000:
                result[grant["session"]] = event["t_us"]

    resumed = {txn["session"] for txn in txns(history) if txn["t_us"] > result.get(txn["session"], last_us)}
    return {session: t_us for session, t_us in result.items() if session not in resumed}


def values(history: History, pattern: Pattern) -> Iterator[tuple[ZkTxnLine, str, object]]:
    """Yields (transaction, path, data) for every write of data to a matching znode."""
    for txn in txns(history):
        for op in accepted(txn):
            if op["type"] in (*WRITES, *_CREATES) and pattern.matches(op["path"]):
                yield txn, op["path"], op.get("data")
