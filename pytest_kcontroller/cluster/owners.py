"""Finds the session that owns a znode: the owner of an ephemeral znode, or the winner of a lock or election recipe.

In those recipes (ZooKeeper's, kazoo's, Curator's, go-zookeeper's) the path itself is not ephemeral. Each candidate
creates a sequential child, and the lowest number wins.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from pytest_kcontroller.model.text import printable
from pytest_kcontroller.model.wording import abridge
from pytest_kcontroller.zookeeper.session import GetChildren, GetData, NoNodeError, UnexpectedZkError, ZkSession

SEQUENCE = re.compile(r"\d{10}$")
"""The suffix of a sequential znode. It is read without a sign, because the hyphen in Curator's `latch-0000000001` is a
separator, and the counter only overflows after two billion children.
"""

MAX_LISTED = 6
"""Maximum number of children that an error message lists."""


def lowest_sequential(children: Iterable[str]) -> str | None:
    """Returns the sequential child with the lowest number, or None if no child is sequential."""
    numbered = {name: int(found[0]) for name in children if (found := SEQUENCE.search(name)) is not None}
    return min(numbered, key=lambda name: (numbered[name], name), default=None)


async def read_owner(session: ZkSession, path: str) -> int:
    """Returns the session that owns `path` or its lowest sequential child, or 0 if there is none."""
    try:
        if owner := await ephemeral_owner(session, path):
            return owner
        first = lowest_sequential(getattr(await session.submit(GetChildren(path)), "names", ()))
        return await ephemeral_owner(session, f"{path.rstrip('/')}/{first}") if first is not None else 0
    except NoNodeError:
        return 0


async def describe_children(session: ZkSession, path: str) -> str:
    """Describes the children of `path`, or of its nearest existing ancestor, for an error message."""
    parent = path.rstrip("/") or "/"
    while True:
        try:
            names = getattr(await session.submit(GetChildren(parent)), "names", ())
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
