"""Tells a strategy's caller what `allows` returned, even if an overridden `assign` replaces the base class's error."""

from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from types import BuiltinMethodType, MethodType

from pytest_kcontroller.model.situations import ALLOWS_NONE, ALLOWS_VALUE

_UNEVALUATED = (Iterator, Coroutine, MethodType, BuiltinMethodType)
_seen: ContextVar[set[str] | None] = ContextVar("allows_results", default=None)


@contextmanager
def collecting_allows(seen: set[str]) -> Iterator[None]:
    """Adds the situation of each result in this thread to `seen`."""
    token = _seen.set(seen)
    try:
        yield
    finally:
        _seen.reset(token)


def observe_allows(result: object) -> bool:
    """Returns whether a result of `allows` accepts the broker. None does not.

    Raises TypeError for a result that is true whatever the broker, such as a generator.
    """
    if type(result) is not bool and isinstance(result, _UNEVALUATED):
        kind = type(result).__name__
        raise TypeError(f"allows() returned a {kind} object, which is always true; return True or False")
    if (seen := _seen.get()) is not None:
        seen.add(ALLOWS_NONE if result is None else ALLOWS_VALUE)
    return bool(result)
