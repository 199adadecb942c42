"""Recognises a plugin's fault that has the name or a base class of a built-in fault, but not its behaviour."""

from __future__ import annotations

from functools import cache

from kcontroller_chaos.faults import Fault, kcontroller_faults
from pytest_kcontroller.plugin.precedence import is_builtin


@cache
def replaces_builtin(fault: type[Fault]) -> bool:
    """A subclass of the built-in fault does not count, because what is known about that fault still applies."""
    return not _extends_builtin(fault) and any(builtin.kind == fault.kind for builtin in kcontroller_faults())


def inherits_foreign_effects(fault: type[Fault]) -> bool:
    """Whether a plugin's own kind of fault only inherits the effects of a built-in one. It may well have others."""
    return is_builtin(fault.declared_effects.__module__) and not _extends_builtin(fault)


def _extends_builtin(fault: type[Fault]) -> bool:
    return any(is_builtin(base.__module__) and vars(base).get("kind") == fault.kind for base in fault.__mro__)
