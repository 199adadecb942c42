"""Plugins in the forms of release 0.1.0: modules without hooks, and mutants for a seam that has changed.

A fault or an invariant used to be a module that was found by its location. `kcontroller_chaos.compat.plugins` converts
what such a module declares.
"""

from __future__ import annotations

from collections.abc import Callable
from types import ModuleType
from typing import Any

from pytest_kcontroller.compat.signatures import signature

ISR_WITHOUT = "controller.isr-without"
"""The name of a seam that took `(isr, broker)`, and now takes the assigned replicas too."""


def is_former_invariant(offer: object) -> bool:
    """Whether a plugin is an invariant in the former form: a module with `KIND`, `EXPECTED` and `check`."""
    return isinstance(offer, ModuleType) and {"KIND", "EXPECTED", "check"} <= vars(offer).keys()


def is_former_fault(offer: object) -> bool:
    """Whether a fault class has the former form: it declares `work` and leaves `inject` abstract."""
    abstract = getattr(offer, "__abstractmethods__", ())
    return isinstance(offer, type) and "inject" in abstract and isinstance(getattr(offer, "work", None), dict)


def add_missing_hooks(plugin: object, hookimpl: Callable[[Callable[[], object]], object]) -> None:
    """Makes a module without hooks offer the faults or the invariant that it declares in the former way."""
    if not isinstance(plugin, ModuleType):
        return
    names = vars(plugin)
    if any(name.startswith("kcontroller_") and callable(value) for name, value in names.items()):
        return
    if faults := [
        member for member in names.values() if is_former_fault(member) and member.__module__ == plugin.__name__
    ]:
        names["kcontroller_faults"] = hookimpl(lambda: faults)
    if is_former_invariant(plugin):
        names["kcontroller_invariants"] = hookimpl(lambda: [plugin])


def with_current_parameters(seam: str, replacement: Callable[..., Any]) -> Callable[..., Any]:
    """Adapts a mutant's replacement function to the parameters that its seam takes now."""
    if seam == ISR_WITHOUT:
        try:
            signature(replacement).bind((), 0, ())
        except TypeError:
            return lambda isr, broker, replicas: replacement(isr, broker)
    return replacement


def with_former_parameters(seam: str, step: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a seam's original function, so that it also accepts its former parameters."""
    if seam == ISR_WITHOUT:
        return lambda isr, broker, replicas=None: step(isr, broker, isr if replicas is None else replicas)
    return step
