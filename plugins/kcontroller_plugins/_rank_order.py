"""Compares the ranks that a selector or a strategy gives to brokers."""

from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.utils.text import safe_repr

_SEQUENCE_ORDERS = (tuple.__lt__, list.__lt__)


def lowest_ranked(ranks: Mapping[int, Any]) -> list[int]:
    """Returns the brokers that share the lowest rank, in the given order.

    If a comparison raises, its exception keeps its type and traceback, and its message names both brokers.
    """
    if set(map(type, ranks.values())) <= {int, bool}:  # for speed
        least = min(ranks.values())
        return [broker for broker, rank in ranks.items() if rank == least]
    first, *others = ranks
    lowest = [first]
    for broker in others:
        rank = ranks[broker]
        best = ranks[lowest[0]]
        try:
            if _precedes(rank, best):
                lowest = [broker]
            elif rank is best or not _precedes(best, rank):
                lowest.append(broker)
        except Exception as error:
            message = (
                f"rank() returned {safe_repr(best)} for broker {lowest[0]} and {safe_repr(rank)} for broker {broker}, "
                f"which cannot be compared: {safe_repr(error, str)}"
            )
            error.args = (message, *error.args[1:])
            raise
    return lowest


def _precedes(left: Any, right: Any) -> bool:
    """Like `<`, but NaN follows every other value, also as an item of a tuple or list."""
    order = type(left).__lt__
    if order in _SEQUENCE_ORDERS and order is type(right).__lt__:
        for left_item, right_item in zip(left, right, strict=False):
            if not _is_same(left_item, right_item):
                return _precedes(left_item, right_item)
        return len(left) < len(right)
    return bool(left < right) or (_is_nan(right) and not _is_nan(left))


def _is_same(left: Any, right: Any) -> bool:
    """Like `==`, but all NaNs are equal."""
    if left is right or left == right:
        return True
    if isinstance(left, tuple | list) and type(left) is type(right):
        return len(left) == len(right) and all(map(_is_same, left, right, strict=True))
    return _is_nan(left) and _is_nan(right)


def _is_nan(value: Any) -> bool:
    return bool(value != value)  # also finds numpy's NaN and NaT
