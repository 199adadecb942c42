"""Reads the process tree from Linux's /proc. Imports only the standard library, so that relay processes stay small."""

from pytest_kcontroller.infra.supervision.supervisor import descendants, parent_of

__all__ = ["descendants", "lineage"]


def lineage(pid: int) -> list[int]:
    """Returns `pid` followed by its ancestors, the parent first."""
    found = [pid]
    while (parent := parent_of(str(found[-1]))) and parent not in found:
        found.append(parent)
    return found
