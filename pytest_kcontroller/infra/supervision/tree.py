"""Reads the process tree from Linux's /proc. Imports only the standard library, so that relay processes stay small."""

from __future__ import annotations

import os
from collections import defaultdict

from pytest_kcontroller.infra.supervision.supervisor import parent_of


def lineage(pid: int) -> list[int]:
    """Returns `pid` followed by its ancestors, the parent first."""
    found = [pid]
    while (parent := parent_of(str(found[-1]))) and parent not in found:
        found.append(parent)
    return found


def descendants(*roots: int) -> list[int]:
    """Returns the descendants of `roots`, including zombies. A parent comes before its children."""
    children = defaultdict[int, list[int]](list)
    for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()) if roots else ():  # noqa: PTH208
        parent = parent_of(str(pid))
        children[parent].append(pid)
    found = [child for root in roots for child in children.pop(root, ())]
    for pid in found:  # the list grows
        found.extend(children.pop(pid, ()))
    return found
