"""Recognises a plugin's fault that has the name or a base class of a built-in fault, but not its behaviour."""

from collections.abc import Sequence
from functools import cache

from kcontroller_chaos.effects import Effect
from kcontroller_chaos.faults import Fault, kcontroller_faults
from pytest_kcontroller.plugin.precedence import is_builtin


@cache
def replaces_builtin(fault: type[Fault]) -> bool:
    """A subclass of the built-in fault does not count, because what is known about that fault still applies."""
    return not _extends_builtin(fault) and any(builtin.kind == fault.kind for builtin in kcontroller_faults())


def effects_of(fault: Fault) -> Sequence[Effect] | None:
    """Returns None for a plugin's own kind that only inherits a built-in declaration. It may well have other effects."""
    if is_builtin(fault.declared_effects.__module__) and not _extends_builtin(type(fault)):
        return None
    return fault.declared_effects()


def _extends_builtin(fault: type[Fault]) -> bool:
    return any(is_builtin(base.__module__) and vars(base).get("kind") == fault.kind for base in fault.__mro__)
