"""Converts faults and invariants in the forms of release 0.1.0 to the current classes.

A fault was a declaration with `work = {mode: class}`; an instance of that class injected, observed and healed once. An
invariant was a module with `KIND`, `EXPECTED`, `SOURCE` and a function `check`.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass
from functools import cache
from types import ModuleType
from typing import Any

from pytest_kcontroller.compat.plugins import is_former_fault, is_former_invariant
from pytest_kcontroller.errors import UsageError


def current_invariant(offer: Any, base: type) -> Any:
    """Converts a module in the former form to a subclass of `base` (Invariant). Returns anything else as it is."""
    return _invariant(offer, base) if is_former_invariant(offer) else offer


def current_fault_classes(offer: Any) -> list[Any]:
    """One class per mode, the default first, for a declaration in the former form. Anything else is returned as it is.

    Raises UsageError if the declaration is incomplete.
    """
    if not is_former_fault(offer):
        return [offer]
    try:
        return _faults(offer)
    except Exception as error:
        raise UsageError(
            f"the fault {offer.__module__}.{offer.__qualname__} cannot be used: {error!r}",
            hint="it needs `kind`, and for each mode a class in `work` with `ends_session`, `claims` and `may_miss`",
        ) from error


@cache
def _invariant(module: ModuleType, base: type) -> type:
    members = {
        "__module__": module.__name__,
        "name": module.__name__.rpartition(".")[2].replace("_", "-"),
        "kind": module.KIND,
        "expected": module.EXPECTED,
        "source": getattr(module, "SOURCE", None),
        "check": lambda self, history: module.check(history),
    }
    return type("Invariant", (base,), members)


@cache
def _faults(declared: Any) -> list[Any]:
    summary = (sys.modules[declared.__module__].__doc__ or "").strip().removeprefix(f"{declared.kind}: ")
    shared = _subclass(declared, (_Delegating, declared), summary[:1].upper() + summary[1:], kind=declared.kind)
    classes = []
    for mode in getattr(declared, "modes", ()) or [""]:
        work = declared.work[mode]()
        traits = {"ends_session": work.ends_session, "claims": tuple(work.claims), "may_miss": work.may_miss}
        described = getattr(declared, "mode_help", {}).get(mode, "")
        classes.append(_subclass(declared, (shared,), described, mode=mode or None, **traits))
    return classes


def _subclass(declared: type, bases: tuple[type, ...], doc: str, **members: object) -> type:
    created = type(declared.__name__, bases, {"__module__": declared.__module__, "__doc__": doc, **members})
    return dataclass(frozen=True, kw_only=True)(created)


class _FormerInjection:
    """An Injection with the two attributes that it no longer has."""

    def __init__(self, on: Any, parameters: dict[str, Any]) -> None:
        self._on = on
        self.parameters = parameters
        self.asked_us = on.clock.now_us()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._on, name)


class _Delegating:
    """Passes each step to one work object per injection."""

    def _call(self: Any, step: str, on: Any) -> Any:
        if not on.kept:
            on.kept += [self.work[self.mode or ""](), _FormerInjection(on, self.parameters)]
        work, former = on.kept
        return getattr(work, step)(former)

    async def inject(self, on: Any) -> None:
        await self._call("inject", on)

    async def observe(self, on: Any) -> Any:
        return await self._call("observe", on)

    async def heal(self, on: Any) -> None:
        await self._call("heal", on)

    def within_s(self, on: Any) -> Any:
        return self._call("within_s", on)

    @classmethod
    def generate_random(cls: Any, draw: Any) -> Any:
        """Adapts the former `drawn` method, which also took the mode and returned the parameters."""
        former = super().generate_random  # type: ignore[misc]
        return cls(**former(draw, cls.mode)) if former.__code__.co_argcount == 3 else cls()
