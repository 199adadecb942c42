"""Finds the session that owns a znode: the owner of an ephemeral znode, or the winner of a lock or election recipe.

In those recipes (ZooKeeper's, kazoo's, Curator's, go-zookeeper's) the path itself is not ephemeral. Each candidate
creates a sequential child, and the lowest number wins. A semaphore is owned by the session with its oldest lease.
"""

import re
from collections.abc import Iterable, Sequence

from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import abridge
from pytest_kcontroller.zookeeper.session import GetChildren, GetData, NoNodeError, UnexpectedZkError, ZkSession

SEQUENCE = re.compile(r"\d{10}$")
"""The suffix of a sequential znode. It is read without a sign, because the hyphen in Curator's `latch-0000000001` is a
separator, and the counter only overflows after two billion children.
"""

KAZOO_LEASE = re.compile(r"[0-9a-f]{32}")
"""The name of a lease of kazoo's Semaphore. It is random, so it can end in ten digits."""
KAZOO_GUARD = "-__lock__"
"""kazoo's Semaphore creates a lease in PATH while it holds the lock PATH-__lock__."""
CURATOR_LEASES = "/leases"
"""Curator's InterProcessSemaphoreV2 creates its leases in PATH/leases."""
CURATOR_GUARD = "/locks"
"""The semaphore holds the lock PATH/locks while it creates a lease."""

MAX_LISTED = 6
"""Maximum number of children that an error message lists."""


def lowest_sequential(children: Iterable[str]) -> str | None:
    """Returns the sequential child with the lowest number, or None if no child is sequential."""
    numbered = {name: int(found[0]) for name in children if (found := SEQUENCE.search(name)) is not None}
    return min(numbered, key=lambda name: (numbered[name], name), default=None)


async def read_owner(session: ZkSession, path: str) -> int:
    """Returns the session that owns `path`, its lowest sequential child or its oldest lease, or 0 if there is none."""
    try:
        if owner := await ephemeral_owner(session, path):
            return owner
        directory = path.rstrip("/")
        names = await _children(session, path)
        if CURATOR_LEASES[1:] in names and lowest_sequential(names) is None:
            directory += CURATOR_LEASES
            names = await _children(session, directory)
        if (first := lowest_sequential(name for name in names if not KAZOO_LEASE.fullmatch(name))) is not None:
            return await ephemeral_owner(session, f"{directory}/{first}")
        await ephemeral_owner(session, directory + KAZOO_GUARD)  # without it, the children are no leases
        leases = [await session.submit(GetData(f"{directory}/{name}")) for name in names]
        stats = [stat for lease in leases if (stat := getattr(lease, "stat", None)) is not None]
        return int(min(stats, key=lambda stat: stat.czxid).ephemeral_owner) if stats else 0
    except NoNodeError:
        return 0


async def _children(session: ZkSession, path: str) -> Sequence[str]:
    return getattr(await session.submit(GetChildren(path)), "names", ())


async def describe_children(session: ZkSession, path: str) -> str:
    """Describes the children of `path`, or of its nearest existing ancestor, for an error message."""
    parent = path.rstrip("/") or "/"
    while True:
        try:
            names = await _children(session, parent)
        except NoNodeError:
            parent = parent.rpartition("/")[0] or "/"
            continue
        except UnexpectedZkError:  # for example, an ACL
            return f"{parent} is not readable"
        children = abridge([printable(name, 100) for name in names], limit=MAX_LISTED)
        return f"{parent} has {children or 'no children'}"


async def ephemeral_owner(session: ZkSession, path: str) -> int:
    """Returns the session that owns the znode, or 0 if it is persistent. Raises NoNodeError."""
    found = await session.submit(GetData(path))
    return int(getattr(getattr(found, "stat", None), "ephemeral_owner", 0))
