"""Recognises a plugin's fault that has the name of a built-in fault, but not its behaviour."""

from __future__ import annotations

from functools import cache

from kcontroller_chaos.faults import Fault, kcontroller_faults
from pytest_kcontroller.plugin.precedence import is_builtin


@cache
def replaces_builtin(fault: type[Fault]) -> bool:
    """A subclass of the built-in fault does not count, because what is known about that fault still applies."""
    if any(is_builtin(base.__module__) and vars(base).get("kind") == fault.kind for base in fault.__mro__):
        return False
    return any(builtin.kind == fault.kind for builtin in kcontroller_faults())
